/** Requests without a token. They share one name, and get the anonymous grants of the cluster. */

import type { Grant } from "./access-token.ts";

/** Their name as an owner, in quotas and in the audit trail. No token can have it, because of its first character. */
export const anonymousName = "@anonymous";

/** Operating the cluster and making tokens always need a token. */
export function needsToken({ right, on }: Pick<Grant, "right" | "on">): boolean {
  return right === "admin" || (right === "operate" && on === "cluster");
}

/** The console sends it. Its user can log in, so a visit is no reason to keep the anonymous grants. */
export const consoleHeader = "rollcall-console";
