/** One call in HTTP/1.1: from Node's server, through undici, and back. Both parse and frame, so no bytes pass unread. */

import { STATUS_CODES, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse } from "node:http";
import { PassThrough, pipeline, type Duplex } from "node:stream";
import type { Dispatcher } from "undici";
import type { Exchange, Failure } from "../client/calls/sendable.ts";
import { whyFromPage } from "./browsers.ts";
import { errorHeader, invalidRequest, ProxyFailure } from "./failures.ts";
import type { Connections } from "./instances.ts";
import { proxyLimits } from "./limits.ts";
import { isOwnHost, ProxiedCall, type Entrance } from "./proxied-call.ts";

/** They concern one connection (RFC 9110, 7.6.1). Node's server has answered `Expect` already. */
const ofOneHop = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "proxy-authorization",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
  "http2-settings",
  "expect",
]);

export class Http1Call extends ProxiedCall<Http1Exchange> {
  readonly method: string;
  readonly path: string;
  /** Known only after `keepBody`. */
  isKept = true;
  /** A body that is not kept is read only when an instance is connected. */
  readonly isIntact = true;
  readonly request: IncomingMessage;
  readonly entrance: Entrance;
  readonly isWebSocket: boolean;
  body: Buffer | null = null;
  readonly #headers: string[] = [];
  readonly #isOwnHost: boolean;

  /** Throws a ProxyFailure for a request that is not passed on. */
  constructor(entrance: Entrance, request: IncomingMessage, isWebSocket: boolean) {
    super();
    this.entrance = entrance;
    this.request = request;
    this.method = request.method!;
    this.path = request.url!;
    this.isWebSocket = isWebSocket;
    this.#isOwnHost = isOwnHost(request.headers.host, entrance);
    const fault = this.#copyHeaders() ?? faultOf(request, isWebSocket);
    if (fault !== null) throw invalidRequest(entrance.service, fault);
    const fromPage = this.#isOwnHost ? whyFromPage(request) : null;
    if (fromPage !== null) throw new ProxyFailure(403, "browser", `${entrance.service}: ${fromPage}`);
  }

  /** Reads a small body into memory. Null if there is nothing to wait for. Rejects if the caller leaves. */
  keepBody(): Promise<void> | null {
    const { request } = this;
    const { "content-length": length = "0", "transfer-encoding": encoding } = request.headers;
    this.isKept = encoding === undefined && Number(length) <= proxyLimits.keptBodyBytes;
    if (!this.isKept || Number(length) === 0) return null;
    return new Promise((resolve, reject) => {
      const chunks: Buffer[] = [];
      request.on("data", (chunk: Buffer) => chunks.push(chunk)).on("error", reject);
      request.on("end", () => {
        this.body = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
        resolve();
      });
    });
  }

  /** A redirect to the instance's own address would lead the caller past the proxy. */
  ownLocation(location: string, instanceUrl: string): string {
    const isOfInstance = this.#isOwnHost && `${location}/`.startsWith(`${instanceUrl}/`);
    return isOfInstance
      ? `http://${this.request.headers.host}${location.slice(instanceUrl.length)}`
      : location;
  }

  /** WebSocket servers compare `Origin` with `Host`. So if it names the proxy, both name the instance. */
  headersFor(instanceUrl: string): string[] {
    const { origin, host } = this.request.headers;
    if (origin === undefined || !this.#isOwnHost || origin !== `http://${host}`) return this.#headers;
    const isOrigin = (i: number): boolean => i % 2 === 1 && this.#headers[i - 1]!.toLowerCase() === "origin";
    return this.#headers.map((text, i) => (isOrigin(i) ? new URL(instanceUrl).origin : text));
  }

  protected open(url: string): Http1Exchange {
    return new Http1Exchange(this, this.entrance.instances.at(url));
  }

  /** Returns a fault, or null. Without `Host`, undici sends the address of the instance. */
  #copyHeaders(): string | null {
    const { rawHeaders, headers } = this.request;
    const named = namedIn(headers.connection);
    let hosts = 0;
    for (let i = 0; i < rawHeaders.length; i += 2) {
      const name = rawHeaders[i]!.toLowerCase();
      if (name === "host") hosts += 1;
      const isDropped = ofOneHop.has(name) || named.includes(name) || (name === "host" && this.#isOwnHost);
      if (!isDropped) this.#headers.push(rawHeaders[i]!, rawHeaders[i + 1]!);
    }
    return hosts > 1 ? "the request has two Host headers" : null;
  }
}

/** Node's parser has refused two lengths already, and a length beside an encoding. */
function faultOf({ url, headers, httpVersion }: IncomingMessage, isWebSocket: boolean): string | null {
  if (!url!.startsWith("/"))
    return "this port leads only to that service, so use it as the base URL, and not as HTTP_PROXY";
  const { "transfer-encoding": encoding, "content-length": length = "0" } = headers;
  if (isWebSocket && (encoding !== undefined || Number(length) > 0))
    return "a request for a WebSocket has no body";
  if (encoding === undefined || (encoding.toLowerCase() === "chunked" && httpVersion === "1.1")) return null;
  return "the only Transfer-Encoding is chunked, in HTTP/1.1";
}

/** The headers that `Connection` declares to be of one hop. */
function namedIn(connection: string | readonly string[] | undefined): readonly string[] {
  if (connection === undefined || connection === "keep-alive") return [];
  return String(connection)
    .toLowerCase()
    .split(/\s*,\s*/);
}

/** The request at one instance, and then its response. */
export class Http1Exchange implements Exchange<Http1Exchange>, Dispatcher.DispatchHandler {
  readonly response: Promise<Http1Exchange>;
  isConnecting = true;
  status = 0;
  readonly #call: Http1Call;
  readonly #connections: Connections;
  readonly #upload: PassThrough | null;
  #resolve!: (exchange: Http1Exchange) => void;
  #reject!: (error: Error) => void;
  #controller: Dispatcher.DispatchController | null = null;
  #headers: IncomingHttpHeaders = {};
  #statusText: string | undefined;
  #tunnel: Duplex | null = null;
  /** What has arrived before `relay`. Most responses are whole by then, and take one write. */
  #early: Buffer[] = [];
  #earlyBytes = 0;
  #trailers: IncomingHttpHeaders | null = null;
  #error: Error | null = null;
  #to: ServerResponse | null = null;

  constructor(call: Http1Call, connections: Connections) {
    this.#call = call;
    this.#connections = connections;
    this.#upload = call.isKept ? null : new PassThrough();
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    const { method, path } = call;
    const headers = call.headersFor(connections.origin);
    const [body, upgrade] = [this.#upload ?? call.body, call.isWebSocket ? "websocket" : null];
    // With the same `servername` for all requests, undici keeps its connections when `Host` changes.
    connections.http1.dispatch({ method, path, headers, body, upgrade, servername: connections.url }, this);
  }

  abort(given?: Error): void {
    if (this.#error !== null || this.#trailers !== null) return;
    const reason = given ?? new Error("the response is no longer needed");
    this.#error = reason;
    this.#reject(reason);
    if (this.#tunnel === null) this.#controller?.abort(reason);
    else this.#tunnel.destroy();
  }

  judge(error: unknown): Failure {
    const { code, message } = error as NodeJS.ErrnoException;
    const isInvalid = code === "UND_ERR_INVALID_ARG" || code === "UND_ERR_NOT_SUPPORTED";
    const mistake = isInvalid ? invalidRequest(this.#call.entrance.service, message) : undefined;
    return { outcome: "unanswered", wasNeverSent: this.isConnecting, mistake };
  }

  /** Passes the response on, at the pace of the caller. */
  relay(to: ServerResponse): void {
    const headers = this.#headersForCaller();
    if (this.#tunnel !== null) return this.#openTunnel(to, headers, this.#tunnel);
    to.writeHead(this.status, this.#statusText, headers);
    const last = this.#trailers === null ? undefined : this.#early.pop();
    if (this.#early.length === 0 && this.#trailers === null) to.flushHeaders();
    for (const chunk of this.#early) to.write(chunk);
    this.#early = [];
    this.#to = to;
    if (this.#trailers !== null) return this.#end(to, this.#trailers, last);
    if (this.#error !== null) return this.#break(to);
    to.on("drain", () => this.#controller!.resume());
    this.#controller!.resume();
  }

  // ------------------------------------------------------------------ from undici

  /** The connection is open, and the next step writes to it. */
  onRequestStart(controller: Dispatcher.DispatchController): void {
    if (this.#error !== null) return controller.abort(this.#error);
    this.#controller = controller;
    this.isConnecting = false;
    if (this.#upload !== null) this.#call.request.pipe(this.#upload);
  }

  onRequestUpgrade(_: unknown, status: number, headers: IncomingHttpHeaders, socket: Duplex): void {
    this.#tunnel = socket.on("error", () => {});
    this.#connections.addTunnel(socket);
    this.onResponseStart(_, status, headers);
  }

  onResponseStart(_: unknown, status: number, headers: IncomingHttpHeaders, statusText = ""): void {
    if (status < 200 && this.#tunnel === null) return;
    this.status = status;
    this.#headers = headers;
    // undici has read it as UTF-8, and Node writes Latin-1.
    this.#statusText = statusText === "OK" ? statusText : Buffer.from(statusText).toString("latin1");
    this.#resolve(this);
  }

  onResponseData(controller: Dispatcher.DispatchController, chunk: Buffer): void {
    if (this.#to === null) {
      this.#early.push(chunk);
      this.#earlyBytes += chunk.length;
      if (this.#earlyBytes > proxyLimits.keptBodyBytes) controller.pause();
    } else if (!this.#to.write(chunk)) controller.pause();
  }

  onResponseEnd(_: unknown, trailers: IncomingHttpHeaders): void {
    this.#trailers = trailers;
    if (this.#to !== null) this.#end(this.#to, trailers);
  }

  onResponseError(_: unknown, error: Error): void {
    if (this.#error !== null) return;
    this.#error = error;
    this.#reject(error);
    if (this.#to !== null) this.#break(this.#to);
  }

  // ------------------------------------------------------------------ to the caller

  #headersForCaller(): string[] {
    const named = namedIn(this.#headers.connection);
    const kept: string[] = [];
    const length = this.#headers["content-length"];
    for (const [name, value] of Object.entries(this.#headers)) {
      if (value === undefined || name === "content-length" || ofOneHop.has(name) || named.includes(name))
        continue;
      if (typeof value !== "string") kept.push(...value.flatMap((one) => [name, one]));
      else
        kept.push(
          name,
          name === "location" ? this.#call.ownLocation(value, this.#connections.origin) : value,
        );
    }
    // Last, because Node changes the encoding of a Content-Disposition that follows it.
    if (length !== undefined) kept.push("content-length", length);
    return kept;
  }

  #end(to: ServerResponse, trailers: IncomingHttpHeaders, last?: Buffer): void {
    try {
      if (to.chunkedEncoding) to.addTrailers(trailers);
    } catch {
      return this.#break(to);
    }
    to.end(last);
  }

  /** Only a broken connection tells the caller that the body is incomplete. */
  #break(to: ServerResponse): void {
    this.#call.entrance.failedLate(this.#connections.url);
    to.socket?.resetAndDestroy();
    to.destroy();
  }

  #openTunnel(to: ServerResponse, headers: readonly string[], tunnel: Duplex): void {
    const caller = to.socket!;
    to.writeHead(101, [...headers, "connection", "upgrade", "upgrade", "websocket"]).flushHeaders();
    // With TLS, the listeners of two pipelines exceed the number at which Node warns.
    tunnel.setMaxListeners(20);
    pipeline(caller, tunnel, () => {});
    // A server closes its side last (RFC 6455, 7.1.1), so nothing more is expected from the caller.
    pipeline(tunnel, caller, () => caller.destroySoon());
  }
}

export function respondWithFailure(to: ServerResponse, { status, code, message }: ProxyFailure): void {
  if (to.headersSent) return void to.destroy();
  const headers = {
    "content-type": "text/plain; charset=utf-8",
    "x-content-type-options": "nosniff",
    [errorHeader]: code,
  };
  // After ambiguous framing, the next request of the connection cannot be found.
  if (status === 400) to.shouldKeepAlive = false;
  to.writeHead(status, STATUS_CODES[status], headers).end(`${message}\n`, "utf8");
}
