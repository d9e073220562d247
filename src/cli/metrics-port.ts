/** `--metrics-listen` of the commands that run for long. */

import { once } from "node:events";
import { createServer } from "node:http";
import { hostAndPort, type HostAndPort } from "../base/lib/host-and-port.ts";
import { CommandFailure, exitCodes } from "./exit-codes.ts";

export async function serveMetrics(
  address: HostAndPort,
  contentType: string,
  render: () => Promise<string>,
): Promise<void> {
  const server = createServer((request, response) => {
    if (request.url?.split("?", 1)[0] !== "/metrics") return void response.writeHead(404).end();
    render().then(
      (text) => response.writeHead(200, { "content-type": contentType }).end(text),
      () => response.writeHead(500).end(),
    );
  });
  server.maxConnections = 100;
  await once(server.listen(address).unref(), "listening").catch(({ message }: Error) => {
    throw new CommandFailure(
      exitCodes.failed,
      `--metrics-listen ${hostAndPort(address)} cannot be used: ${message}.`,
    );
  });
}
