/** gRPC's errors: https://github.com/googleapis/googleapis/blob/master/google/rpc/code.proto */

import { RollcallError, type ErrorCode } from "../../../base/lib/errors.ts";

/** The status codes in use, and the HTTP statuses that correspond to them. */
const statuses = {
  unknown: { code: 2, http: 500 },
  invalidArgument: { code: 3, http: 400 },
  notFound: { code: 5, http: 404 },
  alreadyExists: { code: 6, http: 409 },
  permissionDenied: { code: 7, http: 403 },
  resourceExhausted: { code: 8, http: 429 },
  failedPrecondition: { code: 9, http: 400 },
  outOfRange: { code: 11, http: 400 },
  unimplemented: { code: 12, http: 501 },
  internal: { code: 13, http: 500 },
  unavailable: { code: 14, http: 503 },
  unauthenticated: { code: 16, http: 401 },
} as const;

export type GrpcStatus = keyof typeof statuses;

export class GrpcError extends Error {
  readonly code: number;
  readonly httpStatus: number;

  /** Whether it is a bug in Rollcall. Clients get no details of those. */
  readonly isBug: boolean;

  constructor(status: GrpcStatus, message: string) {
    super(message);
    this.code = statuses[status].code;
    this.httpStatus = statuses[status].http;
    this.isBug = status === "internal";
  }
}

const statusOf: Readonly<Record<ErrorCode, GrpcStatus>> = {
  invalid_argument: "invalidArgument",
  unauthenticated: "unauthenticated",
  forbidden: "permissionDenied",
  not_registered: "notFound",
  not_found: "notFound",
  superseded: "failedPrecondition",
  conflict: "alreadyExists",
  precondition_failed: "failedPrecondition",
  method_not_allowed: "unimplemented",
  unsupported_media_type: "invalidArgument",
  too_large: "invalidArgument",
  storage_full: "resourceExhausted",
  rate_limited: "resourceExhausted",
  no_leader: "unavailable",
  unavailable: "unavailable",
  too_stale: "unavailable",
  overloaded: "resourceExhausted",
  commit_timeout: "unavailable",
  revision_not_reached: "unavailable",
  internal: "internal",
};

/** For protocols without words of their own. Reveals nothing about a bug in Rollcall. */
export function toGrpcError(thrown: unknown): GrpcError {
  if (thrown instanceof GrpcError) return thrown;
  if (!(thrown instanceof RollcallError)) return new GrpcError("internal", "internal error");
  return new GrpcError(statusOf[thrown.code], thrown.message);
}
