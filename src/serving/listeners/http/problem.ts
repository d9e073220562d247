/**
 * Errors over HTTP (RFC 9457). This is the only place that maps error codes to statuses.
 *
 * Every member serves this table: the `type` of an error is `/errors/CODE`, a path with the meaning of the
 * code.
 */

import type { Json } from "../../../api/types.ts";
import { RollcallError, type ErrorCode } from "../../../base/lib/errors.ts";

interface ProblemKind {
  readonly status: number;
  readonly title: string;
  /** Whether the same request may succeed later, or at another member. */
  readonly retryable: boolean;
  /** What it means for the client, and what to do. */
  readonly meaning: string;
}

export const problemKinds: Readonly<Record<ErrorCode, ProblemKind>> = {
  invalid_argument: {
    status: 400,
    title: "The request is not valid",
    retryable: false,
    meaning: "Fix the request: `errors` names each field or parameter and its rule. Nothing was changed.",
  },
  unauthenticated: {
    status: 401,
    title: "A valid token is missing",
    retryable: false,
    meaning: "Send `Authorization: Bearer TOKEN` with a token that this cluster knows.",
  },
  forbidden: {
    status: 403,
    title: "Not allowed",
    retryable: false,
    meaning: "The token is valid, but does not allow this. `detail` says what it allows.",
  },
  not_registered: {
    status: 404,
    title: "No such instance",
    retryable: false,
    meaning: "The instance is not registered: its lease expired, or it was deregistered. Register it again.",
  },
  not_found: {
    status: 404,
    title: "Not found",
    retryable: false,
    meaning: "The path, or the resource that it names, does not exist. `/docs` shows every endpoint.",
  },
  superseded: {
    status: 409,
    title: "Another process holds this id",
    retryable: false,
    meaning:
      "Another process has registered the same id since. The process that gets this error must stop renewing, and must not register again.",
  },
  conflict: {
    status: 409,
    title: "Conflicts with the current state",
    retryable: false,
    meaning: "The request is valid, but conflicts with the current state. `detail` says how.",
  },
  precondition_failed: {
    status: 412,
    title: "The precondition failed",
    retryable: false,
    meaning: "The instance has changed. Read it again, then decide. `currentRevision` is its revision now.",
  },
  method_not_allowed: {
    status: 405,
    title: "The path does not take this method",
    retryable: false,
    meaning: "The header `Allow` lists the methods of the path.",
  },
  unsupported_media_type: {
    status: 415,
    title: "Unsupported content type",
    retryable: false,
    meaning: "Send the body as JSON in UTF-8, with `Content-Type: application/json`.",
  },
  too_large: {
    status: 413,
    title: "Too large",
    retryable: false,
    meaning:
      "A body may be up to 256 KiB for one instance, and up to 4 MiB for a batch or many renewals. Split the request.",
  },
  storage_full: {
    status: 507,
    title: "The cluster has no room for this",
    retryable: true,
    meaning:
      "A disk, a member's memory, the keyspace or a quota is full; `detail` says which. Renewals, reads and removals still work.",
  },
  rate_limited: {
    status: 429,
    title: "Too many requests",
    retryable: true,
    meaning:
      "Your token or address exceeded a rate limit, or your address sent too many invalid tokens. `detail` says which. Retry after `Retry-After` seconds.",
  },
  no_leader: {
    status: 503,
    title: "No leader",
    retryable: true,
    meaning:
      "This member knows no leader, perhaps because an election is in progress. Nothing was changed. Retry at another member, or later.",
  },
  unavailable: {
    status: 503,
    title: "Not available at present",
    retryable: true,
    meaning:
      "This member cannot serve the request at present. `detail` says why. Retry at another member, or later.",
  },
  too_stale: {
    status: 503,
    title: "Too far behind the cluster",
    retryable: true,
    meaning:
      "This member may be further behind the cluster than `maxStaleMs` allows. Retry at another member.",
  },
  overloaded: {
    status: 503,
    title: "Overloaded",
    retryable: true,
    meaning:
      "The member did not process the request. Retry after `Retry-After` seconds, or at another member. Until then this member may not read further requests on the connection.",
  },
  commit_timeout: {
    status: 504,
    title: "The outcome is unknown",
    retryable: true,
    meaning:
      "The write was not committed in time, and may still take effect. If it had an `Idempotency-Key` and its endpoint takes one, send it again with the same key: it takes effect only once. Otherwise read the current state first.",
  },
  revision_not_reached: {
    status: 504,
    title: "The revision is not reached yet",
    retryable: true,
    meaning: "This member did not reach the requested revision in time. Retry, or ask another member.",
  },
  internal: {
    status: 500,
    title: "Internal error",
    retryable: false,
    meaning:
      "This is a bug in Rollcall. The member's log has the details under the request id. Please report it.",
  },
};

interface Problem {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Json<"problem">;
}

/** How long a client is asked to wait if the error does not say, milliseconds. */
const retryAfterMsDefault = 1_000;

/** On a watch, `revision_not_reached` is 503 instead of 504: the client should connect to another member. */
export function statusOf(code: ErrorCode, isWatch: boolean): number {
  if (isWatch && code === "revision_not_reached") return 503;
  return problemKinds[code].status;
}

/** Whether errors with this status have a `Retry-After`. */
export function asksToWait(status: number): boolean {
  return status === 429 || status === 503 || status === 507;
}

/** A RollcallError, or a plain object with the same fields. */
export type ReportedError = Pick<
  RollcallError,
  "code" | "subcode" | "message" | "outcome" | "retryAfterMs" | "errors" | "currentRevision"
>;

export function describeProblem(
  error: ReportedError,
  request: { readonly requestId: string; readonly isRead: boolean; readonly isWatch: boolean },
): Problem {
  const { code } = error;
  const kind = problemKinds[code];
  const status = statusOf(code, request.isWatch);
  const retryAfterMs = error.retryAfterMs ?? (asksToWait(status) ? retryAfterMsDefault : null);
  return {
    status,
    headers: {
      // The header only takes whole seconds. The body has the milliseconds.
      ...(retryAfterMs !== null && { "Retry-After": String(Math.max(1, Math.ceil(retryAfterMs / 1000))) }),
      ...(status === 401 && { "WWW-Authenticate": 'Bearer realm="rollcall"' }),
    },
    body: {
      type: `/errors/${code}`,
      title: kind.title,
      status,
      code,
      ...(error.subcode !== null && { subcode: error.subcode }),
      detail: error.message,
      retryable: kind.retryable,
      outcome: request.isRead ? "none" : error.outcome,
      requestId: request.requestId,
      ...(error.errors.length > 0 ? { errors: [...error.errors] } : {}),
      ...(error.currentRevision !== null ? { currentRevision: error.currentRevision } : {}),
      ...(retryAfterMs !== null ? { retryAfterMs } : {}),
    },
  };
}

/**
 * Everything else that is thrown becomes `internal`. Its text may contain secrets, so it stays in `cause`,
 * for the log.
 */
export function toRollcallError(thrown: unknown): RollcallError {
  if (thrown instanceof RollcallError) return thrown;
  return new RollcallError(
    "internal",
    "This request hit an internal error. The member's log has the details under the request id.",
    { outcome: "unknown", cause: thrown },
  );
}
