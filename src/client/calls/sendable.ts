/** What the rules for calls need from the code that sends the bytes: `fetch` in this client, sockets in the proxy. */

import type { RequestOutcome } from "./target.ts";

export interface Answer {
  /** As in HTTP. */
  readonly status: number;
}

/** A request that can be sent to any instance. */
export interface Sendable<Response extends Answer> {
  /** In upper case. */
  readonly method: string;
  /** Starts with a slash. */
  readonly path: string;
  /** Ends the call. It is read only after a failure, so it may be made on demand. */
  readonly signal: AbortSignal | undefined;
  /** Whether it has no body, or the whole body is in memory. Only then may two instances get it. */
  readonly isKept: boolean;
  /** Whether another instance could still get the whole body, after an attempt that was never sent. */
  readonly isIntact: boolean;
  /** Never throws. `url`: of the instance, without a slash at the end. */
  send(url: string): Exchange<Response>;
}

/** One request on its way to one instance. */
export interface Exchange<Response extends Answer> {
  /** Resolves when the headers are there. */
  readonly response: Promise<Response>;
  /** True only if it is certain that no byte was written. An abort at this moment keeps it so. */
  readonly isConnecting: boolean;
  /** Makes `response` reject with the reason. If there is a response already, the rest of it is dropped. */
  abort(reason?: Error): void;
  /** Explains why `response` has rejected. */
  judge(error: unknown): Failure;
}

export interface Failure {
  /** What it says about the instance. */
  readonly outcome: RequestOutcome;
  /** True only if it is certain that the instance has not acted on the request. */
  readonly wasNeverSent: boolean;
  /** Set if the request itself is invalid, so that no instance could take it. */
  readonly mistake?: Error | undefined;
}
