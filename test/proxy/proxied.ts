/** A proxy in this process for the service `orders`, its instances, and callers in both versions of HTTP. */

import { once } from "node:events";
import {
  createServer,
  request,
  type IncomingHttpHeaders,
  type RequestListener,
  type RequestOptions,
} from "node:http";
import {
  connect,
  createServer as createHttp2Server,
  type ClientHttp2Session,
  type OutgoingHttpHeaders,
} from "node:http2";
import type { Server, Socket } from "node:net";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { onTestFinished } from "vitest";
import type { DeclarationChange } from "../../src/client/types.ts";
import { ServiceProxy, type ProxyOptions } from "../../src/proxy/proxy.ts";
import { parseRoute } from "../../src/proxy/routes.ts";
import { startClient } from "../support/clients/client-registry.ts";
import { freePortRun } from "../support/machine/free-ports.ts";

export interface Listening {
  readonly port: number;
  /** As `kill -9`. */
  readonly crash: () => Promise<void>;
  readonly restart: () => Promise<unknown>;
}

export async function listen(server: Server): Promise<Listening> {
  // Tests call an instance after its crash, so no other server may get its port.
  const port = await freePortRun([0]);
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => sockets.add(socket.on("close", () => sockets.delete(socket))));
  const restart = () => once(server.listen(port, "127.0.0.1"), "listening");
  const crash = async (): Promise<void> => {
    const closed = new Promise((resolve) => server.close(resolve));
    for (const socket of sockets) socket.destroy();
    await closed;
  };
  await restart();
  onTestFinished(crash);
  return { port, crash, restart };
}

export const http1Instance = (handle: RequestListener): Promise<Listening> =>
  listen(createServer({ maxHeaderSize: 100_000 }, handle));

export function http2Instance(
  handle: Parameters<ReturnType<typeof createHttp2Server>["on"]>[1],
  options = {},
): Promise<Listening> {
  return listen(
    createHttp2Server(options)
      .on("stream", (stream) => stream.on("error", () => {}))
      .on("stream", handle),
  );
}

/** Without `random`, the proxy tries the instances in the order of their ids. */
export async function startProxy(
  instances: Readonly<Record<string, DeclarationChange>>,
  {
    route = "orders",
    random = () => 0,
    ...options
  }: Partial<ProxyOptions> & { route?: string; random?: () => number } = {},
) {
  const { fake, registry } = await startClient(1, {}, { random });
  for (const [id, { port, host, scheme, version, tags }] of Object.entries(instances))
    fake.put(
      "orders",
      id,
      JSON.parse(JSON.stringify({ port, host, scheme, version, tags })) as DeclarationChange,
    );
  const proxy = await ServiceProxy.open(registry, [parseRoute(route)], { host: "127.0.0.1", ...options });
  onTestFinished(() => proxy.close());
  const { url, list } = proxy.routes[0]!;
  await list.ready({ min: 0 });
  return { fake, proxy, url, list, port: Number(new URL(url).port) };
}

export interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly trailers: IncomingHttpHeaders;
  readonly body: Buffer;
  readonly text: string;
}

/** A list of parts is sent chunked. Rejects if the response breaks off. */
export function ask(
  url: string,
  { body, ...options }: RequestOptions & { body?: Buffer | string | readonly Buffer[] | undefined } = {},
): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { agent: false, ...options }, (response) => {
      buffer(response).then((all) => {
        const { statusCode, headers, trailers } = response;
        resolve({ status: statusCode!, headers, trailers, body: all, text: all.toString() });
      }, reject);
    });
    sent.on("error", reject);
    if (Array.isArray(body)) Readable.from(body).pipe(sent.setHeader("transfer-encoding", "chunked"));
    else sent.end(body);
  });
}

export function http2Caller(url: string): ClientHttp2Session {
  const session = connect(url).on("error", () => {});
  onTestFinished(() => session.destroy());
  return session;
}

export const grpcHeaders = {
  ":method": "POST",
  ":path": "/shop.Orders/Place",
  "content-type": "application/grpc",
  te: "trailers",
};

/** `trailers`: the headers too, if the response has nothing else. */
export async function askGrpc(
  session: ClientHttp2Session,
  body: Buffer | string,
  more: OutgoingHttpHeaders = {},
): Promise<Reply> {
  const stream = session.request({ ...grpcHeaders, ...more });
  let trailers: IncomingHttpHeaders | undefined;
  stream.on("trailers", (all: IncomingHttpHeaders) => (trailers = all)).end(body);
  const [[headers], all] = await Promise.all([
    once(stream, "response") as Promise<[IncomingHttpHeaders]>,
    buffer(stream),
  ]);
  return {
    status: Number(headers[":status"]),
    headers,
    trailers: trailers ?? headers,
    body: all,
    text: all.toString(),
  };
}
