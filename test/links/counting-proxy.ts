import { once } from "node:events";
import { createServer, request, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";
import { onTestFinished } from "vitest";

/**
 * A proxy in front of `HOST:PORT` that notes the path and query of each request. `alter` may change a response's headers.
 * `refuse` may give a status and a body, which are then sent without asking the server.
 */
export async function countRequests(
  server: string,
  alter: (path: string, response: IncomingMessage) => void = () => {},
  refuse: (path: string) => readonly [status: number, body: string] | null = () => null,
): Promise<{ readonly at: string; readonly requests: readonly string[] }> {
  const requests: string[] = [];
  const proxy = createServer((asked, response) => {
    const { url: path = "", method, headers } = asked;
    requests.push(path);
    const refusal = refuse(path);
    if (refusal !== null) return void response.writeHead(refusal[0]).end(refusal[1]);
    const passed = request(`http://${server}${path}`, { method, headers }, (answer) => {
      alter(path, answer);
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {});
    });
    passed.on("error", () => response.destroy());
    response.on("close", () => passed.destroy());
    asked.pipe(passed);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => proxy.close().closeAllConnections());
  return { at: `127.0.0.1:${(proxy.address() as AddressInfo).port}`, requests };
}
