/**
 * An instance of a service for tests of its callers: an HTTP server that answers with its name, or as it is
 * told.
 */

import { createServer, type IncomingHttpHeaders, type Server } from "node:http";
import { onTestFinished } from "vitest";
import { freePortRun } from "../machine/free-ports.ts";

export interface Provider {
  readonly port: number;
  /** Method and path of every request. */
  readonly seen: readonly string[];
  /** As `kill -9`. */
  readonly stop: () => Promise<void>;
}

type Wish = number | "break" | "hang" | { readonly status: number; readonly headers: Record<string, string> };

export async function startProvider(
  name: string,
  answer: (method: string, path: string, headers: IncomingHttpHeaders) => Wish = () => 200,
): Promise<Provider> {
  const seen: string[] = [];
  const server = createServer((request, response) => {
    const { method = "", url = "" } = request;
    seen.push(`${method} ${url}`);
    const wish = answer(method, url, request.headers);
    if (wish === "hang") return;
    if (wish === "break") response.destroy();
    else if (typeof wish === "object") response.writeHead(wish.status, wish.headers).end(name);
    else response.writeHead(wish).end(name);
  });
  // Tests call a provider after it has stopped, so no other server may get its port.
  const port = await freePortRun([0]);
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  onTestFinished(() => stop(server));
  return { port, seen, stop: () => stop(server) };
}

async function stop(server: Server): Promise<void> {
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
}
