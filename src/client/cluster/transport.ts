/**
 * One HTTP exchange with one member, over kept-alive connections.
 *
 * It knows nothing of the registry's responses, of other members or of retries. Every failure is a
 * `TransportError` that says whether the request can have reached the member.
 */

import type * as Http from "node:http";
import type * as Https from "node:https";
import { createRequire } from "node:module";
import type { Readable } from "node:stream";
import type * as Tls from "node:tls";
import { cleanToken, tokenRule } from "../../base/lib/access-token.ts";
import { connectionFailure } from "../../base/lib/connection-failure.ts";
import { responseTimeout, backgroundClock, clock as systemClock, type Clock } from "../lib/clock.ts";
import { Deadline, until } from "../lib/waiting.ts";

/**
 * Not an import: that reads all properties of node:http, and the one named WebSocket loads a second HTTP client. Every
 * command of `rollcall` would wait for it.
 */
const load = createRequire(process.execPath);
const http = load("node:http") as typeof Http;

export interface MemberRequest {
  readonly server: string;
  readonly method: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  /** Path and query. Starts with a slash. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | undefined;
  /** Until the whole response is here. For a stream: until its headers are. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

export interface MemberResponse {
  readonly status: number;
  readonly headers: Http.IncomingHttpHeaders;
  readonly body: string;
}

export interface StreamResponse {
  readonly status: number;
  readonly headers: Http.IncomingHttpHeaders;
  readonly body: Readable;
}

/** `HttpTransport` asks members over the network, `MemoryRegistry` responds in this process. */
export interface Transport {
  /** Rejects with a TransportError, or with `signal.reason` if the caller gave up. Any status is a response. */
  request(exchange: MemberRequest): Promise<MemberResponse>;
  /** Like `request`, but the caller reads the body. The signal ends it at any time. */
  stream(exchange: MemberRequest): Promise<StreamResponse>;
  /** Ends all connections, those in use included. */
  close(): void;
}

export interface TlsOptions {
  readonly ca?: string | Buffer | undefined;
  readonly cert?: string | Buffer | undefined;
  readonly key?: string | Buffer | undefined;
}

/** A bearer token, or a function that returns the present one, for tokens that change. It may return none. */
export type Token = string | (() => string | undefined | Promise<string | undefined>);

export interface HttpTransportOptions {
  readonly token?: Token | undefined;
  /** Sent in `User-Agent`, so that operators can see who asks. */
  readonly clientName: string;
  /** For https members: certificates in PEM. */
  readonly tls?: TlsOptions | undefined;
  /** False for background work: Node may end while it waits. */
  readonly keepsProcessAlive: boolean;
  readonly clock?: Clock | undefined;
  /** Larger responses are refused rather than held in memory. Default 64 MiB. */
  readonly responseBytesMax?: number | undefined;
}

/** A list of some 100,000 instances. */
export const responseBytesMax = 64 * 1024 * 1024;

export class TransportError extends Error {
  readonly kind: "unreachable" | "timeout" | "too_large";
  /** False when the connection was never made: then the request has had no effect. */
  readonly sent: boolean;
  /** The message without the request, such as "connection refused". */
  readonly reason: string;

  constructor(
    kind: TransportError["kind"],
    { method, path, server }: Pick<MemberRequest, "method" | "path" | "server">,
    reason: string,
    sent: boolean,
    cause?: unknown,
  ) {
    super(`${method} ${path} at ${server}: ${reason}`, cause === undefined ? undefined : { cause });
    this.name = "TransportError";
    this.kind = kind;
    this.sent = sent;
    this.reason = reason;
  }
}

export class HttpTransport implements Transport {
  readonly #options: HttpTransportOptions;
  readonly #clock: Clock;
  readonly #http = new http.Agent({ keepAlive: true });
  /** Most clusters inside a data centre have no TLS, and loading it takes a while. */
  #https: Http.Agent | null = null;

  /** Throws a TypeError for a token that cannot be sent. */
  constructor(options: HttpTransportOptions) {
    if (typeof options.token === "string") checked(options.token);
    this.#options = options;
    this.#clock = options.clock ?? (options.keepsProcessAlive ? systemClock : backgroundClock);
  }

  async request(exchange: MemberRequest): Promise<MemberResponse> {
    const { reply, disarm } = await this.#open(exchange);
    try {
      return await readResponse(reply, exchange, this.#options.responseBytesMax);
    } finally {
      disarm();
    }
  }

  async stream(exchange: MemberRequest): Promise<StreamResponse> {
    const { reply, disarm } = await this.#open(exchange);
    disarm();
    return reply;
  }

  close(): void {
    this.#http.destroy();
    this.#https?.destroy();
  }

  /** A token function gets as much time as the request. */
  async #token(exchange: MemberRequest): Promise<string | undefined> {
    const { token } = this.#options;
    const given = typeof token === "function" ? token() : token;
    if (typeof given !== "object") return given;
    const deadline = new Deadline(this.#clock);
    deadline.set(exchange.timeoutMs);
    const limit = AbortSignal.any([deadline.signal, ...(exchange.signal ? [exchange.signal] : [])]);
    const result = await until(
      limit,
      Promise.resolve(given).then((bearer) => ({ bearer })),
    ).finally(() => deadline.cancel());
    exchange.signal?.throwIfAborted();
    if (result !== undefined) return result.bearer;
    const reason = `the token function has not returned within ${Math.round(exchange.timeoutMs)} ms`;
    throw new TransportError("timeout", exchange, reason, false);
  }

  async #headers(exchange: MemberRequest): Promise<Record<string, string>> {
    const { headers, body } = exchange;
    const { clientName } = this.#options;
    const bearer = await this.#token(exchange);
    return {
      accept: "application/json, application/problem+json",
      "user-agent": `rollcall-client (${clientName.replaceAll(/[^\x20-\x7e]/g, "?")})`,
      ...(bearer === undefined ? {} : { authorization: `Bearer ${checked(bearer)}` }),
      ...(body === undefined
        ? {}
        : { "content-type": "application/json", "content-length": String(Buffer.byteLength(body)) }),
      ...headers,
    };
  }

  #agentFor(isSecure: boolean): Http.Agent {
    if (!isSecure) return this.#http;
    const { tls } = this.#options;
    this.#https ??= new (load("node:https") as typeof Https).Agent({
      keepAlive: true,
      ...tls,
      // Otherwise each connection parses the certificates and the key again.
      ...(tls && { secureContext: (load("node:tls") as typeof Tls).createSecureContext(tls) }),
    });
    return this.#https;
  }

  async #open(exchange: MemberRequest): Promise<{ reply: StreamResponse; disarm: () => void }> {
    const { server, method, path, signal } = exchange;
    const isSecure = server.startsWith("https:");
    const headers = await this.#headers(exchange);
    return new Promise((resolve, reject) => {
      let sent = false;
      let body: Readable | undefined;
      const startedAt = this.#clock.now();
      // The agent decides whether there is TLS.
      const request = http.request(`${server.replace(/\/+$/, "")}${path}`, {
        method,
        headers,
        agent: this.#agentFor(isSecure),
        ...(signal === undefined ? {} : { signal }),
      });
      const disarm = responseTimeout(this.#clock, exchange.timeoutMs, () => {
        const seconds = ((this.#clock.now() - startedAt) / 1_000).toFixed(1);
        const reason = sent
          ? `accepts connections, but has been silent for ${seconds} s`
          : `no connection within ${seconds} s`;
        (body ?? request).destroy(new TransportError("timeout", exchange, reason, sent));
      });
      request.once("socket", (socket) => {
        if (!this.#options.keepsProcessAlive) socket.unref();
        if (!socket.connecting) sent = true;
        else socket.once(isSecure ? "secureConnect" : "connect", () => (sent = true));
      });
      request.once("response", (response) => {
        body = response;
        resolve({ reply: { status: response.statusCode ?? 0, headers: response.headers, body }, disarm });
      });
      // Stays for the life of the request: a connection that breaks after the headers reports here as well as
      // in the body.
      request.on("error", (error) => {
        disarm();
        reject(asTransportError(error, exchange, sent));
      });
      request.end(exchange.body);
    });
  }
}

function checked(token: string): string {
  const clean = cleanToken(token);
  if (clean === null) throw new TypeError(tokenRule);
  return clean;
}

function asTransportError(error: unknown, exchange: MemberRequest, sent: boolean): unknown {
  if (error instanceof TransportError) return error;
  if (exchange.signal?.aborted === true) return exchange.signal.reason;
  return new TransportError("unreachable", exchange, connectionFailure(error), sent, error);
}

/** Reads a stream to its end, as the response to `exchange`. Rejects as `Transport.request` does. */
export async function readResponse(
  { status, headers, body }: StreamResponse,
  exchange: MemberRequest,
  bytesMax = responseBytesMax,
): Promise<MemberResponse> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of body as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > bytesMax) {
        const reason = `the response is larger than ${bytesMax} bytes; ask for less (limit=)`;
        throw new TransportError("too_large", exchange, reason, true);
      }
      chunks.push(chunk);
    }
  } catch (error) {
    throw asTransportError(error, exchange, true);
  }
  return { status, headers, body: Buffer.concat(chunks).toString("utf8") };
}
