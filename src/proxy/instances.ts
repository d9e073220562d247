/** The connections to the instances of one service. They end some time after their instance has left. */

import { connect, type ClientHttp2Session } from "node:http2";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { buildConnector, Pool } from "undici";
import { urlOf } from "../client/calls/target.ts";
import type { Instance } from "../client/types.ts";
import { proxyLimits } from "./limits.ts";

export class Instances {
  readonly #ca: readonly string[] | undefined;
  readonly #byUrl = new Map<string, Connections>();

  /** `ca`: for instances with https. Undefined: those that the process trusts. */
  constructor(ca: readonly string[] | undefined) {
    this.#ca = ca;
  }

  at(url: string): Connections {
    return this.#byUrl.getOrInsertComputed(url, () => new Connections(url, this.#ca));
  }

  /** To be called about once a second. A frozen instance closes nothing, so its calls would otherwise wait for ever. */
  endThoseGone(listed: readonly Instance[], nowMs: number): void {
    if (this.#byUrl.size === 0) return;
    const present = new Set(listed.filter(({ status }) => status !== "down").map(urlOf));
    for (const [url, connections] of this.#byUrl) {
      connections.goneAtMs = present.has(url) ? null : (connections.goneAtMs ?? nowMs);
      if (nowMs - (connections.goneAtMs ?? nowMs) < proxyLimits.goneMs) continue;
      connections.destroy(
        new Error(`the instance has been down or unlisted for ${proxyLimits.goneMs / 1_000} s`),
      );
      this.#byUrl.delete(url);
    }
  }

  close(): void {
    for (const connections of this.#byUrl.values()) connections.destroy(new Error("the proxy stops"));
  }
}

const tlsSchemes = new Set(["https", "grpcs", "wss", "h2", "tls"]);

export class Connections {
  /** With the instance's own scheme, such as `grpc`. */
  readonly url: string;
  /** With `http` or `https`. */
  readonly origin: string;
  readonly http1: Pool;
  /** Since when the instance is down or unlisted. */
  goneAtMs: number | null = null;
  readonly #ca: string[] | undefined;
  readonly #sessions = new Set<Http2Connection>();
  readonly #tunnels = new Set<Duplex>();

  constructor(url: string, ca: readonly string[] | undefined) {
    this.url = url;
    this.#ca = ca && [...ca];
    this.origin = url.replace(/^[^:]+/, (scheme) => (tlsSchemes.has(scheme) ? "https" : "http"));
    const { host } = new URL(this.origin);
    const open = buildConnector({
      timeout: proxyLimits.connectMs,
      keepAliveInitialDelay: keepAliveMs,
      allowH2: false,
      ...(this.#ca && { ca: this.#ca }),
    });
    this.http1 = new Pool(this.origin, {
      allowH2: false,
      headersTimeout: 0,
      bodyTimeout: 0,
      keepAliveTimeout: proxyLimits.instanceIdleMs,
      maxHeaderSize: proxyLimits.headerBytes,
      // The certificate must name the instance, whatever the `Host` of a request is.
      connect: (target, done) =>
        open({ ...target, host, servername: "" }, (...result) => {
          if (result[0] === null) readAfterReset(result[1]);
          done(...result);
        }),
    });
  }

  /** A connection that has room for one more call, or is not ready yet. */
  http2(): Http2Connection {
    for (const known of this.#sessions) if (known.hasRoom) return known;
    const session = connect(this.origin, {
      ca: this.#ca,
      ...sessionOptions,
      settings: {
        enablePush: false,
        maxHeaderListSize: proxyLimits.headerBytes,
        initialWindowSize: streamWindowBytes,
      },
    });
    const connection = new Http2Connection(session);
    this.#sessions.add(connection);
    session.on("connect", (_, socket) => socket.setKeepAlive(true, keepAliveMs));
    session.on("close", () => this.#sessions.delete(connection));
    return connection;
  }

  /** undici lets go of a socket after an upgrade. */
  addTunnel(socket: Duplex): void {
    this.#tunnels.add(socket);
    socket.on("close", () => this.#tunnels.delete(socket));
  }

  destroy(reason: Error): void {
    void this.http1.destroy(reason);
    for (const { session } of this.#sessions) session.destroy(reason);
    for (const socket of this.#tunnels) socket.destroy();
  }
}

/**
 * A server may refuse an upload, and close without reading it. Node destroys a socket whose write fails, and the
 * refusal would be lost. So such a write never ends here, and the end of the reading side closes the socket.
 */
function readAfterReset(socket: Socket): void {
  type Done = (error?: NodeJS.ErrnoException | null) => void;
  const unlessReset =
    (done: Done): Done =>
    (error) => {
      if (error?.code !== "EPIPE" && error?.code !== "ECONNRESET") done(error);
    };
  const [write, writev] = [socket._write.bind(socket), socket._writev!.bind(socket)];
  socket._write = (chunk, encoding, done) => write(chunk, encoding, unlessReset(done));
  socket._writev = (chunks, done) => writev(chunks, unlessReset(done));
}

/** A machine without power is noticed by TCP this long, and ten probes, after its last packet. */
const keepAliveMs = 10_000;

/** Four times the default of HTTP/2. It is also what one stream may hold for a slow reader. */
export const streamWindowBytes = 256 * 1024;
/** The streams of one connection share this. */
export const sessionWindowBytes = 4 * 1024 * 1024;
/** Node's 10 MB would refuse new streams beside a few thousand open ones. In megabytes. */
export const sessionOptions = {
  maxSessionMemory: 256,
  maxHeaderListPairs: 1_024,
  maxSendHeaderBlockLength: 2 * proxyLimits.headerBytes,
};

/** A connection numbers its streams up to 2^31, in steps of two. */
const callsPerConnectionMax = 2 ** 29;

export class Http2Connection {
  readonly session: ClientHttp2Session;
  /**
   * Resolves when the instance has sent its settings. A frozen process accepts connections too, and a call that waits
   * here can still go elsewhere.
   */
  readonly ready: Promise<void>;
  isReady = false;
  #open = 0;
  #calls = 0;
  #openMax = Infinity;

  constructor(session: ClientHttp2Session) {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const late = new Error(`no HTTP/2 within ${proxyLimits.connectMs} ms`);
    const timer = setTimeout(() => session.destroy(late), proxyLimits.connectMs).unref();
    this.session = session;
    this.ready = promise;
    void promise.catch(() => {}).then(() => clearTimeout(timer));
    session.on("error", reject).on("close", () => reject(new Error("the connection was closed")));
    session.on("remoteSettings", ({ maxConcurrentStreams = this.#openMax }) => {
      if (!this.isReady) session.setLocalWindowSize(sessionWindowBytes);
      this.#openMax = Math.max(1, maxConcurrentStreams);
      this.isReady = true;
      resolve();
    });
  }

  get hasRoom(): boolean {
    const { closed, destroyed } = this.session;
    return !closed && !destroyed && this.#open < this.#openMax && this.#calls < callsPerConnectionMax;
  }

  take(): void {
    this.#open += 1;
    this.#calls += 1;
  }

  release(): void {
    this.#open -= 1;
    if (this.#open === 0 && this.#calls >= callsPerConnectionMax) this.session.close();
  }
}
