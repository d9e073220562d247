/** A request or a connection, described without its transport. Each listener makes these. */

import { RollcallError } from "../base/lib/errors.ts";
import type { RateUsage } from "./overload/rate-limits.ts";
import type { Credentials, Identity } from "./access/identity.ts";

/** The response or the connection. It closes when the client has its response, or has gone. */
export interface Output {
  readonly destroyed: boolean;
  /** Set to false, it makes an HTTP/1.1 response close its connection. */
  shouldKeepAlive?: boolean;
  on(event: "close", listener: () => void): unknown;
}

/** For a request without a connection, such as a datagram. */
export const noOutput: Output = { destroyed: false, on: () => {} };

export interface IncomingRequest {
  /** The name of the gateway, or `native`. A label of metrics. */
  readonly protocol: string;
  /** The IP address of the client. */
  readonly address: string;
  /**
   * Whether the connection that reaches this member has TLS. TLS that ends at a proxy does not count. Absent for
   * protocols without TLS, such as DNS, and for the member's own requests.
   */
  readonly isEncrypted?: boolean;
  /** Whether it says that it comes from the console. This gives no rights. */
  readonly isConsole?: boolean;
  /** The client says that it calls none of the instances that it reads. */
  readonly isObserver?: boolean;
  /** What the client calls its program, in a protocol that has this. */
  readonly userAgent?: string | undefined;
  readonly output: Output;
  /** The connection, which tells clients at one address apart. */
  readonly socket?: object;
  /** Called only if a token is needed. Null for a protocol without tokens. */
  credentials(): Credentials | null;
  /** For a protocol without tokens: what all its clients may do, whether or not the member has tokens. */
  readonly identity?: Identity;
  /** Whether the client has given up, for a transport that knows it before `output` closes. */
  isGone?(): boolean;
  /** A datagram's address may be forged, or belong to a resolver. So datagrams have rate limits of their own. */
  readonly isDatagram?: boolean;
  /** The client's renewals wait behind it. They are never limited, so it must not wait for a rate limit. */
  readonly holdsUpRenewals?: boolean;
  /** For protocols that can show a client how much of its rate limit is left. */
  reportRate?(usage: RateUsage): void;
}

/** What `core.serve` needs to know of one request. */
export interface ServedRequest extends IncomingRequest {
  /** Labels of the metrics, read when the request ends. `status` is the nearest one of HTTP. */
  readonly route: string;
  readonly method: string;
  readonly status: number;
  /** The request ends with its handler, because `output` outlives it. Otherwise it ends when `output` closes. */
  readonly endsWithHandler?: boolean;
  /** Its token may be in its body. The handler gets a caller without rights, and calls `admit`. */
  readonly hasLateToken?: boolean;
  /** Its handler waits for a starting member by itself, for as long as the client allows. */
  readonly choosesFreshness?: boolean;
  /** The checks of the transport, after the request has its slot and before its token is read. It may throw. */
  begin?(): Promise<void> | undefined;
  /** Responds with what `serve` or the handler has thrown. Anything but a RollcallError may be a bug. */
  fail(thrown: unknown): void;
}

/** A query of a protocol without tokens or connections, such as DNS. Its handler may change `status`. */
export function datagram(
  protocol: string,
  route: string,
  address: string,
  identity: Identity,
  fail: ServedRequest["fail"],
) {
  const request = {
    protocol,
    address,
    output: noOutput,
    credentials: () => null,
    identity,
    isDatagram: true,
    route,
    method: "QUERY",
    status: 200,
    endsWithHandler: true,
    choosesFreshness: true,
    fail: (thrown: unknown): void => {
      request.status = !(thrown instanceof RollcallError) ? 500 : thrown.code === "forbidden" ? 403 : 503;
      fail(thrown);
    },
  };
  return request;
}

export function clientGone(): RollcallError {
  return new RollcallError("unavailable", "The client has disconnected.");
}

/** One for each output, because many requests may share one. */
const signals = new WeakMap<Output, AbortSignal>();

/** Aborts when the output closes. Most requests never need it, so it is made at its first use. */
export function signalOf(output: Output): AbortSignal {
  const known = signals.get(output);
  if (known !== undefined) return known;
  const controller = new AbortController();
  const abort = (): void => controller.abort(clientGone());
  if (output.destroyed) abort();
  else output.on("close", abort);
  signals.set(output, controller.signal);
  return controller.signal;
}

export function isClientGone(request: IncomingRequest): boolean {
  return request.isGone?.() ?? request.output.destroyed;
}
