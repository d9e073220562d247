/** One port of the proxy. It takes HTTP/1.1 and HTTP/2 without TLS, and makes a call to its service of each request. */

import { once } from "node:events";
import { createServer as createHttp1Server, ServerResponse, type IncomingMessage } from "node:http";
import {
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { refuseOrClose } from "../base/net/unreadable-http.ts";
import type { Service } from "../client/discovery/service.ts";
import { failureOf, ProxyFailure } from "./failures.ts";
import { Http1Call, respondWithFailure } from "./http1.ts";
import { failStream, Http2Call } from "./http2.ts";
import { sessionOptions, sessionWindowBytes, streamWindowBytes, type Instances } from "./instances.ts";
import { proxyLimits } from "./limits.ts";
import type { ServiceMetrics } from "./metrics.ts";
import type { Entrance } from "./proxied-call.ts";

/** How a connection of HTTP/2 begins (RFC 9113, 3.4). No method of HTTP/1.1 begins so. */
const preface = "PRI";

export class ServicePort implements Entrance {
  readonly service: string;
  readonly instances: Instances;
  port = 0;
  readonly #list: Service;
  readonly #metrics: ServiceMetrics | undefined;
  readonly #listener = createServer({ allowHalfOpen: true, noDelay: true, keepAlive: true }, (socket) =>
    this.#accept(socket),
  );
  readonly #http1 = createHttp1Server({
    maxHeaderSize: proxyLimits.headerBytes,
    headersTimeout: proxyLimits.headersMs,
    requestTimeout: 0,
    keepAliveTimeout: proxyLimits.callerIdleMs,
    optimizeEmptyRequests: true,
    // Java's client offers an upgrade to HTTP/2 with every first request.
    shouldUpgradeCallback: ({ headers }) => headers.upgrade?.toLowerCase() === "websocket",
  });
  readonly #http2 = createHttp2Server({
    ...sessionOptions,
    settings: {
      maxConcurrentStreams: proxyLimits.calls,
      maxHeaderListSize: proxyLimits.headerBytes,
      initialWindowSize: streamWindowBytes,
    },
    // A caller may cancel all its calls at once.
    streamResetBurst: proxyLimits.calls,
    streamResetRate: proxyLimits.calls,
  });
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<ServerHttp2Session>();
  #calls = 0;
  #onIdle: (() => void) | null = null;

  constructor(list: Service, instances: Instances, metrics: ServiceMetrics | undefined) {
    this.service = list.name;
    this.instances = instances;
    this.#list = list;
    this.#metrics = metrics;
    this.#listener.maxConnections = proxyLimits.connections;
    // Beyond its limit Node would drop headers silently. Their size has a bound.
    this.#http1.maxHeadersCount = 0;
    this.#http1.on("request", (request, response) => void this.#serveHttp1(request, response, false));
    this.#http1.on("clientError", refuseOrClose);
    this.#http1.on("upgrade", (request, socket, head) =>
      this.#serveWebSocket(request, socket as Socket, head),
    );
    this.#http2.on("session", (session: ServerHttp2Session) => {
      session.setLocalWindowSize(sessionWindowBytes);
      this.#sessions.add(session.on("close", () => this.#sessions.delete(session)));
    });
    this.#http2.on(
      "stream",
      (stream: ServerHttp2Stream, headers: IncomingHttpHeaders, _: number, raw: readonly string[]) => {
        void this.#serveHttp2(stream, headers, raw);
      },
    );
  }

  readonly failedLate = (url: string): void => this.#metrics?.failedLate(url);

  /** Rejects with the system's error, such as EADDRINUSE. */
  async listen(host: string, port: number): Promise<void> {
    await once(this.#listener.listen({ host, port, backlog: 4_096 }), "listening");
    // Without free file descriptors, an accept fails. The port works again when calls have ended.
    this.#listener.on("error", () => {});
    this.port = (this.#listener.address() as AddressInfo).port;
    // This starts the server's timeouts.
    this.#http1.emit("listening");
  }

  /**
   * Takes no new connections, and resolves when no call is in progress. Callers are told to leave their connections,
   * or a busy one would stay until its calls are cut.
   */
  async drain(): Promise<void> {
    this.#listener.close();
    for (const session of this.#sessions) session.close();
    if (this.#calls > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }

  /** Ends all calls. */
  close(): void {
    this.#listener.close();
    this.#http1.close();
    for (const socket of this.#sockets) socket.destroy();
    this.instances.close();
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket);
    // Node's `flushHeaders` names no encoding, and UTF-8 would change the bytes of a header.
    socket.setDefaultEncoding("latin1");
    const giveUp = (): void => void socket.destroy();
    // Go's and Java's clients open connections that they may use much later.
    socket.setTimeout(proxyLimits.callerIdleMs, giveUp).on("error", giveUp).on("end", giveUp);
    socket.on("close", () => this.#sockets.delete(socket));
    const choose = (): void => {
      const begin = socket.read(preface.length) as Buffer | null;
      if (begin === null) return;
      if (begin.length < preface.length) return giveUp();
      socket.off("readable", choose).off("end", giveUp).setTimeout(0, giveUp).unshift(begin);
      if (begin.toString("latin1") !== preface) return void this.#http1.emit("connection", socket);
      socket.allowHalfOpen = false;
      this.#http2.emit("connection", socket);
    };
    socket.on("readable", choose);
  }

  async #serveHttp1(request: IncomingMessage, response: ServerResponse, isWebSocket: boolean): Promise<void> {
    let call: Http1Call | undefined;
    this.#calls += 1;
    response.on("close", () => {
      this.#callEnded();
      if (!response.writableFinished) call?.abandon();
      // The instance has responded without reading all of it. Some callers read only after their last byte.
      else if (!request.complete) request.unpipe().resume();
    });
    try {
      this.#mustHaveRoom();
      call = new Http1Call(this, request, isWebSocket);
      const body = call.keepBody();
      if (body !== null) await body;
      const exchange = await this.#list.call(call);
      if (!this.#listener.listening) response.shouldKeepAlive = false;
      exchange.relay(response);
    } catch (error) {
      call?.abandon();
      if (!response.destroyed) respondWithFailure(response, this.#failed(error));
    }
  }

  /** Node hands over the bare socket, but a refusal is an ordinary response. */
  #serveWebSocket(request: IncomingMessage, socket: Socket, head: Buffer): void {
    const response = new ServerResponse(request);
    socket.unshift(head);
    response.shouldKeepAlive = false;
    try {
      response.assignSocket(socket);
    } catch {
      // The response to an earlier request of this connection is still being sent.
      return void socket.destroy();
    }
    response.on("finish", () => socket.destroySoon());
    socket.on("drain", () => response.emit("drain"));
    void this.#serveHttp1(request, response, true);
  }

  async #serveHttp2(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    raw: readonly string[],
  ): Promise<void> {
    let call: Http2Call | undefined;
    this.#calls += 1;
    stream.on("error", () => {});
    stream.on("close", () => {
      this.#callEnded();
      call?.abandon();
    });
    try {
      this.#mustHaveRoom();
      call = new Http2Call(this, stream, headers, raw);
      (await this.#list.call(call)).relay(stream);
    } catch (error) {
      call?.abandon();
      if (!stream.destroyed) failStream(stream, headers, this.#failed(error));
    }
  }

  #mustHaveRoom(): void {
    if (this.#calls > proxyLimits.calls)
      throw new ProxyFailure(
        503,
        "overloaded",
        `${this.service}: the proxy has ${proxyLimits.calls} calls in progress`,
      );
  }

  #callEnded(): void {
    this.#calls -= 1;
    if (this.#calls === 0) this.#onIdle?.();
  }

  #failed(error: unknown): ProxyFailure {
    const failure = failureOf(this.service, error);
    this.#metrics?.failed(failure.code);
    return failure;
  }
}
