/** Before the rule `codedQuotaFailures`, a kept result stored the sentence of a quota's refusal. */

import { failure, type Failure } from "../../common/failure.ts";

export function quotaFailureBefore11([scope, name, limit, unit, used, added]: Values): Failure {
  return withQuotaSubcode(
    failure(
      "storage_full",
      `the quota of ${scope} ${name} is ${limit} ${unit}; ${used} are used, and this write needs ${added} more. Remove something, or ask an operator to raise the quota`,
    ),
  );
}

export function leaseQuotaFailureBefore11([token, limit, count, bytes]: Values): Failure {
  return withQuotaSubcode(
    failure(
      "storage_full",
      `the quota of token ${token} is ${limit} bytes, and its ${count} leases and sessions take ${bytes}. Revoke some, or ask an operator to raise the quota`,
    ),
  );
}

/** Such a record has only the sentence, which can never change. */
export function withQuotaSubcode(stored: Failure): Failure {
  const isOfQuota = stored.code === "storage_full" && stored.detail.startsWith("the quota of ");
  return isOfQuota ? { ...stored, subcode: "quota" } : stored;
}

type Values = readonly (string | number)[];
