/** Why a command was refused: the same on every member. */

import type { ErrorCode } from "../../base/lib/errors.ts";

export interface Failure {
  readonly ok: false;
  readonly code: Extract<
    ErrorCode,
    | "not_registered"
    | "not_found"
    | "superseded"
    | "conflict"
    | "precondition_failed"
    | "storage_full"
    | "invalid_argument"
    | "too_large"
    | "forbidden"
  >;
  /**
   * One sentence for the client. It is kept for repeated writes, so the state hash covers it: rewording a released
   * sentence takes a new rule in versions.ts, or an upgraded member differs from the others and exits.
   */
  readonly detail: string;
  /** The present revision of the instance or service, if it exists. */
  readonly revision: number | null;
}

export function failure(code: Failure["code"], detail: string, revision: number | null = null): Failure {
  return { ok: false, code, detail, revision };
}
