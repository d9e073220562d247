/**
 * The sentences for records that store a code and values. No record holds these words, so they may change without a rule.
 * The codes, and the order of their values, are stored: only add to them.
 */

import type { Failure } from "./failure.ts";

interface FailureKind extends Pick<Failure, "code" | "subcode"> {
  readonly inWords: (...values: string[]) => string;
}

const failures = {
  drainedByOperator: {
    code: "conflict",
    inWords: (service, id) =>
      `an operator has drained ${id} in service ${service}, so this request cannot put it back into use; ` +
      "run `rollcall undrain` of release 2.0 or later, or send DELETE to the path of its drain",
  },
  otherGrants: {
    code: "precondition_failed",
    inWords: (token) => `somebody has changed the grants of ${token} meanwhile, so nothing was changed`,
  },
  otherSplit: {
    code: "precondition_failed",
    inWords: (service, expected, found) =>
      `the traffic split of service ${service} was expected to be ${expected}, but it is ${found}`,
  },
  tooManyDeletes: {
    code: "too_large",
    inWords: (limit) => `the transaction deletes more than ${limit} keys; delete them in parts`,
  },
  quota: {
    code: "storage_full",
    subcode: "quota",
    inWords: (scope, name, limit, unit, used, added) =>
      `the quota of ${scope} ${name} is ${limit} ${unit}; ${used} are used, and this write needs ${added} more. Remove something, or ask an operator to raise the quota`,
  },
  leaseQuota: {
    code: "storage_full",
    subcode: "quota",
    inWords: (token, limit, count, bytes) =>
      `the quota of token ${token} is ${limit} bytes, and its ${count} leases and sessions take ${bytes}. Revoke some, or ask an operator to raise the quota`,
  },
} as const satisfies Record<string, FailureKind>;

type FailureName = keyof typeof failures;

export const failureNames = Object.keys(failures) as readonly FailureName[];

/** A failure whose kept result has its name and values in place of its sentence. */
export function codedFailure(
  name: FailureName,
  given: readonly (string | number)[],
  revision: number | null = null,
): Failure {
  const { inWords, ...codes }: FailureKind = failures[name];
  const values = given.map(String);
  return { ok: false, ...codes, detail: inWords(...values), revision, coded: { name, values } };
}

/** The reasons in lines of history. */
export const reasonsInWords = {
  deposed: "deregistered: the next leader is elected when the lease of this one ends",
  decisionsOfAddress: "it keeps what an operator has decided for the last instance at its address",
} as const;

export type ReasonCode = keyof typeof reasonsInWords;

export const reasonCodes = Object.keys(reasonsInWords) as readonly ReasonCode[];
