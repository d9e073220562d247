/** Why a command was refused: the same on every member. */

import type { ErrorCode, ErrorSubcode } from "../../base/lib/errors.ts";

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
  /** It is in no record, so a failure that may be kept gets it only from `codedFailure`. */
  readonly subcode?: ErrorSubcode;
  /**
   * One sentence for the client. Without `coded`, it is kept for repeated writes, so the state hash covers it. Rewording it
   * then takes a new rule in versions.ts, or an upgraded member differs from the others and exits.
   */
  readonly detail: string;
  /** What is kept in place of the sentence. */
  readonly coded?: { readonly name: string; readonly values: readonly string[] };
  /** The present revision of the instance or service, if it exists. */
  readonly revision: number | null;
}

/** Its sentence is stored. A new refusal uses `codedFailure` instead. */
export function failure(code: Failure["code"], detail: string, revision: number | null = null): Failure {
  return { ok: false, code, detail, revision };
}
