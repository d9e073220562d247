/** One call in HTTP/2, which is how gRPC arrives. It goes on in HTTP/2, and each stream is a call of its own. */

import {
  constants,
  type ClientHttp2Stream,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import { addAbortSignal } from "node:stream";
import type { Exchange, Failure } from "../client/calls/sendable.ts";
import { errorHeader, invalidRequest, ProxyFailure } from "./failures.ts";
import type { Connections, Http2Connection } from "./instances.ts";
import { proxyLimits } from "./limits.ts";
import { isOwnHost, ProxiedCall, type Entrance } from "./proxied-call.ts";

type Headers = Record<string, string | string[]>;

const { NGHTTP2_NO_ERROR, NGHTTP2_CANCEL, NGHTTP2_REFUSED_STREAM, NGHTTP2_FLAG_END_STREAM } = constants;

/** The codes of gRPC that blame the server, as statuses of HTTP: https://grpc.io/docs/guides/status-codes/ */
const statusOfGrpc: Readonly<Record<string, number>> = {
  2: 500,
  4: 500,
  8: 429,
  12: 501,
  13: 500,
  14: 503,
  15: 500,
};

export class Http2Call extends ProxiedCall<Http2Exchange> {
  readonly method: string;
  readonly path: string;
  readonly isKept: boolean;
  readonly entrance: Entrance;
  readonly stream: ServerHttp2Stream;
  readonly headers: string[] = [];
  /** The body so far, because an instance that stops may refuse a stream after it was written. Null beyond the bound. */
  #kept: Buffer[] | null = [];
  #keptBytes = 0;
  #isDropped = false;
  #to: ClientHttp2Stream | null = null;

  /** Throws a ProxyFailure for a request that is not passed on. */
  constructor(
    entrance: Entrance,
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    raw: readonly string[],
  ) {
    super();
    const { ":method": method, ":path": path } = headers;
    if (method === undefined || !path?.startsWith("/"))
      throw invalidRequest(
        entrance.service,
        "this port leads only to that service, so a request needs a path",
      );
    // Node fills in the scheme and the authority of the instance.
    const dropped = isOwnHost(headers[":authority"], entrance) ? [":scheme", ":authority"] : [":scheme"];
    for (let i = 0; i < raw.length; i += 2)
      if (!dropped.includes(raw[i]!)) this.headers.push(raw[i]!, raw[i + 1]!);
    this.entrance = entrance;
    this.stream = stream;
    this.method = method;
    this.path = path;
    this.isKept = stream.endAfterHeaders;
  }

  get isIntact(): boolean {
    return this.#kept !== null;
  }

  /** Sends the body from its beginning, at the pace of the instance. */
  sendBody(to: ClientHttp2Stream): void {
    const { stream } = this;
    if (this.#to === null)
      stream.on("data", (chunk: Buffer) => this.#pass(chunk)).on("end", () => this.#end());
    this.#to = to;
    for (const chunk of this.#kept ?? []) to.write(chunk);
    if (stream.readableEnded) return this.#end();
    to.on("drain", () => stream.resume());
    stream.resume();
  }

  /** An instance has taken the call. */
  forgetBody(): void {
    this.#kept = null;
  }

  /** Nobody reads the rest. Node keeps a stream until it was read to its end. */
  dropBody(): void {
    this.#isDropped = true;
    this.stream.resume();
  }

  override abandon(): void {
    super.abandon();
    this.dropBody();
  }

  protected open(url: string): Http2Exchange {
    return new Http2Exchange(this, this.entrance.instances.at(url));
  }

  #pass(chunk: Buffer): void {
    if (this.#isDropped) return;
    this.#keptBytes += chunk.length;
    if (this.#keptBytes > proxyLimits.keptBodyBytes) this.#kept = null;
    this.#kept?.push(chunk);
    if (!this.#to!.writable || !this.#to!.write(chunk)) this.stream.pause();
  }

  /** Node also reports the end of a stream that was cancelled. The instance must not take such a body as whole. */
  #end(): void {
    if (!this.stream.aborted) this.#to!.end();
  }
}

/** The request at one instance, and then its response. */
export class Http2Exchange implements Exchange<Http2Exchange> {
  readonly response: Promise<Http2Exchange>;
  isConnecting = true;
  status = 0;
  readonly #call: Http2Call;
  readonly #url: string;
  readonly #reject: (error: Error) => void;
  readonly #resolve: (exchange: Http2Exchange) => void;
  #stream: ClientHttp2Stream | null = null;
  #headers: Headers = {};
  #hasBody = false;
  #trailers: Headers | null = null;
  #error: Error | null = null;
  #isAborted = false;
  /** By the instance, as gRPC servers do at the caller's deadline. That is no fault of the instance. */
  #wasCancelled = false;

  constructor(call: Http2Call, connections: Connections) {
    ({ promise: this.response, resolve: this.#resolve, reject: this.#reject } = Promise.withResolvers());
    this.#call = call;
    this.#url = connections.url;
    this.#connect(connections);
  }

  abort(reason?: Error): void {
    if (this.#stream?.closed) return void this.#stream.destroy();
    this.#isAborted = true;
    this.#reject(reason ?? new Error("the response is no longer needed"));
    // Only in this way does Node cancel a stream without ending its body first.
    if (this.#stream !== null) addAbortSignal(AbortSignal.abort(), this.#stream);
  }

  judge(error: unknown): Failure {
    const wasRefused = this.#stream?.rstCode === NGHTTP2_REFUSED_STREAM;
    const { service } = this.#call.entrance;
    // Node throws a TypeError for headers that it will not send.
    const mistake = error instanceof TypeError ? invalidRequest(service, error.message) : undefined;
    return {
      outcome: wasRefused ? "failed" : this.#wasCancelled ? "cancelled" : "unanswered",
      wasNeverSent: this.isConnecting || wasRefused,
      mistake,
    };
  }

  /** Passes the response on, at the pace of the caller. */
  relay(to: ServerHttp2Stream): void {
    const from = this.#stream!;
    this.#call.forgetBody();
    if (from.destroyed) this.#call.dropBody();
    else from.on("close", () => this.#call.dropBody());
    // A date would show in gRPC's metadata. Node has this option, but its types lack it.
    const options = { endStream: !this.#hasBody, waitForTrailers: this.#hasBody, sendDate: false };
    to.respond(this.#headers, options);
    if (!this.#hasBody) return void from.resume();
    to.on("wantTrailers", () => {
      try {
        to.sendTrailers(this.#trailers ?? {});
      } catch (error) {
        to.destroy(error as Error);
      }
    });
    from.pipe(to, { end: false });
    // A stream that has broken off closes without an end, or ends with a code.
    const finish = (): void => this.#finish(from, to);
    if (from.destroyed) finish();
    else from.on("end", finish).on("close", finish);
  }

  #connect(connections: Connections): void {
    if (this.#isAborted) return;
    try {
      const connection = connections.http2();
      if (connection.isReady) this.#send(connection);
      // Only then is it known how many streams the instance takes.
      else connection.ready.then(() => this.#connect(connections), this.#reject);
    } catch (error) {
      this.#reject(error as Error);
    }
  }

  #send(connection: Http2Connection): void {
    const call = this.#call;
    const stream = connection.session.request(call.headers, { endStream: call.isKept });
    connection.take();
    this.#stream = stream;
    this.isConnecting = false;
    stream.on("response", (headers: IncomingHttpHeaders, flags: number, raw: readonly string[]) => {
      this.#headers = headersOf(raw);
      this.#hasBody = (flags & NGHTTP2_FLAG_END_STREAM) === 0;
      this.status = statusOfGrpc[String(headers["grpc-status"])] ?? Number(headers[":status"]);
      this.#resolve(this);
    });
    stream.on(
      "trailers",
      (_: unknown, __: number, raw: readonly string[]) => (this.#trailers = headersOf(raw)),
    );
    stream.on("error", (error) => (this.#error = error));
    stream.on("close", () => {
      connection.release();
      // Node gives the streams of a broken connection the same code.
      this.#wasCancelled = stream.rstCode === NGHTTP2_CANCEL && !connection.session.destroyed;
      if (this.status === 0) this.#reject(this.#error ?? new Error("the connection was closed"));
    });
    if (!call.isKept) call.sendBody(stream);
  }

  #finish(from: ClientHttp2Stream, to: ServerHttp2Stream): void {
    if (!to.writable) return;
    const { service, failedLate } = this.#call.entrance;
    const isWhole =
      from.readableEnded && (this.#trailers !== null || (from.rstCode ?? 0) === NGHTTP2_NO_ERROR);
    if (!isWhole) {
      const sentence = `${service}: the response of ${this.#url} broke off: ${this.#error?.message ?? "the connection was closed"}`;
      this.#trailers = grpcFailure(new ProxyFailure(502, "unreachable", sentence));
    }
    if (String(this.#trailers?.["grpc-status"]) in statusOfGrpc) failedLate(this.#url);
    if (isWhole || isGrpc(this.#headers)) to.end();
    else to.destroy(new Error("the response broke off"));
  }
}

export function failStream(to: ServerHttp2Stream, request: IncomingHttpHeaders, failure: ProxyFailure): void {
  if (to.destroyed || to.closed) return;
  if (to.headersSent) return void to.destroy(failure);
  if (isGrpc(request))
    return to.respond({ "content-type": "application/grpc", ...grpcFailure(failure) }, { endStream: true });
  to.respond({
    ":status": failure.status,
    "content-type": "text/plain; charset=utf-8",
    [errorHeader]: failure.code,
  });
  if (to.writable) to.end(`${failure.message}\n`);
}

function grpcFailure({ status, code, message }: ProxyFailure): Headers {
  const [invalidArgument, unavailable] = ["3", "14"];
  return {
    "grpc-status": status === 400 ? invalidArgument : unavailable,
    "grpc-message": encodeURIComponent(message.toWellFormed()).replaceAll("%20", " "),
    [errorHeader]: code,
  };
}

function isGrpc(headers: IncomingHttpHeaders | Headers): boolean {
  return String(headers["content-type"]).startsWith("application/grpc");
}

/** Node's own object joins repeated headers with commas, and gRPC's metadata would not be the same afterwards. */
function headersOf(raw: readonly string[]): Headers {
  const headers: Headers = Object.create(null) as Headers;
  for (let i = 0; i < raw.length; i += 2) {
    const [name, value] = [raw[i]!, raw[i + 1]!];
    headers[name] = name in headers ? [headers[name]!, value].flat() : value;
  }
  return headers;
}
