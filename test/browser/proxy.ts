/** A reverse proxy on loopback, for one test. */

import { createServer, request, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

interface Target {
  readonly port: number;
  readonly path: string;
  /** Default: the Host of the request. */
  readonly host?: string;
}

/** Passes each request on to its target. For null it answers with a page of its own. Resolves with its port. */
export async function startProxy(targetOf: (request: IncomingMessage) => Target | null): Promise<number> {
  const proxy = createServer((incoming, outgoing) => {
    const { method, headers } = incoming;
    const target = targetOf(incoming);
    if (target === null) return void outgoing.setHeader("Content-Type", "text/html").end("<p>Hello</p>");
    const { port, path, host = headers.host } = target;
    const passedOn = request({ port, method, path, headers: { ...headers, host } }, (answer) => {
      outgoing.writeHead(answer.statusCode ?? 0, answer.headers);
      answer.pipe(outgoing);
    });
    passedOn.on("error", () => outgoing.destroy());
    incoming.pipe(passedOn);
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    proxy.closeAllConnections();
    proxy.close();
  });
  return (proxy.address() as AddressInfo).port;
}
