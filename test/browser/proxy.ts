/** A reverse proxy on loopback, for one test. */

import * as http from "node:http";
import * as https from "node:https";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import type { TlsCredentials } from "../../src/base/lib/tls-credentials.ts";

interface Target {
  readonly port: number;
  readonly path: string;
  /** Default: the Host of the request. */
  readonly host?: string;
}

/**
 * Passes each request on to its target. For null it answers with a page of its own. With `tls`, both of its sides are
 * encrypted. Resolves with its port.
 */
export async function startProxy(
  targetOf: (request: http.IncomingMessage) => Target | null,
  tls?: TlsCredentials & { readonly ca: string },
): Promise<number> {
  const { request } = tls === undefined ? http : https;
  const listener: http.RequestListener = (incoming, outgoing) => {
    const { method, headers } = incoming;
    const target = targetOf(incoming);
    if (target === null) return void outgoing.setHeader("Content-Type", "text/html").end("<p>Hello</p>");
    const { port, path, host = headers.host } = target;
    const passedOn = request({ port, method, path, headers: { ...headers, host }, ca: tls?.ca }, (answer) => {
      outgoing.writeHead(answer.statusCode ?? 0, answer.headers);
      answer.pipe(outgoing);
    });
    passedOn.on("error", () => outgoing.destroy());
    incoming.pipe(passedOn);
  };
  const proxy =
    tls === undefined
      ? http.createServer(listener)
      : https.createServer({ cert: tls.cert, key: tls.key }, listener);
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    proxy.closeAllConnections();
    proxy.close();
  });
  return (proxy.address() as AddressInfo).port;
}
