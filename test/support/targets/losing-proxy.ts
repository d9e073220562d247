/** A proxy that loses a response after the member has given it. */

import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

/**
 * The first request goes to `first`, and its connection is cut after `meanwhile`, which gets the status of the lost
 * response. The rest go to `others`. Resolves with the proxy's URL.
 */
export async function losingProxy(
  { first, others = first }: { readonly first: string; readonly others?: string },
  meanwhile: (status: number) => Promise<void>,
): Promise<string> {
  let requests = 0;
  const server = createServer((request, response) => {
    const isLost = (requests += 1) === 1;
    const { method, headers, url } = request;
    const onward = forward(`${isLost ? first : others}${url}`, { method, headers, agent: false }, (reply) => {
      if (isLost) void meanwhile(reply.resume().statusCode!).finally(() => response.destroy());
      else reply.pipe(response.writeHead(reply.statusCode!, reply.headers));
    });
    request.pipe(onward).on("error", () => response.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
