/**
 * All errors that a caller can get. The codes are the same in the core of the registry, over HTTP and in the client.
 *
 * `serving/listeners/http/problem.ts` is the only place that knows their HTTP status.
 */

export const errorCodes = [
  "invalid_argument",
  "unauthenticated",
  "forbidden",
  "not_registered",
  "not_found",
  "superseded",
  "conflict",
  "precondition_failed",
  "method_not_allowed",
  "unsupported_media_type",
  "too_large",
  "storage_full",
  "rate_limited",
  "no_leader",
  "unavailable",
  "too_stale",
  "overloaded",
  "commit_timeout",
  "revision_not_reached",
  "internal",
] as const;

export type ErrorCode = (typeof errorCodes)[number];

/** Tells errors of one code apart, where a caller reacts differently to them. A message is only for people. */
export const errorSubcodes = [
  "token_missing",
  "login_ended",
  "too_many_wrong_tokens",
  "no_endpoint",
  "quota",
  "idempotency_key_reused",
] as const;

export type ErrorSubcode = (typeof errorSubcodes)[number];

/**
 * The outcome of a write. `none`: it was a read. `not_applied`: it has not and will not take effect. `unknown`: it
 * may yet; ask again with the same idempotency key.
 */
export type Outcome = "none" | "not_applied" | "unknown";

/** One thing that is wrong with a request: where (a JSON pointer, or a parameter's name) and why. */
export interface FieldError {
  readonly pointer: string;
  readonly detail: string;
}

export interface ErrorDetails {
  readonly subcode?: ErrorSubcode | null;
  readonly outcome?: Outcome;
  /** How long a client should wait before it tries again, milliseconds. */
  readonly retryAfterMs?: number;
  readonly errors?: readonly FieldError[];
  /** The revision that a failed precondition met. */
  readonly currentRevision?: number;
  readonly cause?: unknown;
}

/**
 * An error that is reported to the caller. The message says what was attempted, with which values, and what to do.
 */
export class RollcallError extends Error {
  readonly code: ErrorCode;
  readonly subcode: ErrorSubcode | null;
  readonly outcome: Outcome;
  readonly retryAfterMs: number | null;
  readonly errors: readonly FieldError[];
  readonly currentRevision: number | null;

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(message, { cause: details.cause });
    this.name = "RollcallError";
    this.code = code;
    this.subcode = details.subcode ?? null;
    this.outcome = details.outcome ?? (code === "commit_timeout" ? "unknown" : "not_applied");
    this.retryAfterMs = details.retryAfterMs ?? null;
    this.errors = details.errors ?? [];
    this.currentRevision = details.currentRevision ?? null;
  }
}

/** The failure of a request that has already written some of its parts, so it must not say `not_applied`. */
export function partlyApplied(error: unknown): unknown {
  if (!(error instanceof RollcallError)) return error;
  const { code, subcode, message, retryAfterMs } = error;
  return new RollcallError(code, message, {
    subcode,
    outcome: "unknown",
    ...(retryAfterMs !== null && { retryAfterMs }),
  });
}
