/**
 * Exit statuses of `rollcall`, so that scripts can tell "try again" from "wrong" and from "may have
 * happened".
 */

import type { RegistryError } from "../client/errors.ts";

export const exitCodes = {
  ok: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  /** A conflict, or a precondition that does not hold. */
  conflict: 4,
  /** No leader, overload, or no response. Nothing was changed, and a retry may help. */
  unavailable: 5,
  /** The write may have taken effect, or may still do so. */
  unknown: 6,
  unauthorized: 7,
  invalid: 8,
} as const;

/** Ends a command with a message for people and an exit status. */
export class CommandFailure extends Error {
  readonly exitCode: number;
  /** The member's response, if a member has refused a request. */
  readonly refusal: RegistryError | null;

  constructor(exitCode: number, message: string, refusal: RegistryError | null = null) {
    super(message);
    this.name = "CommandFailure";
    this.exitCode = exitCode;
    this.refusal = refusal;
  }

  /** The same failure, as one of many. */
  about(name: string): CommandFailure {
    return new CommandFailure(this.exitCode, `${name}: ${this.message}`, this.refusal);
  }
}

const byStatus: Readonly<Record<number, number>> = {
  400: exitCodes.invalid,
  401: exitCodes.unauthorized,
  403: exitCodes.unauthorized,
  404: exitCodes.notFound,
  408: exitCodes.unavailable,
  409: exitCodes.conflict,
  412: exitCodes.conflict,
  413: exitCodes.invalid,
  429: exitCodes.unavailable,
  503: exitCodes.unavailable,
};

/** The exit status for an HTTP error. `outcome` is the field of the problem document. */
export function exitCodeOf(status: number, outcome: string | null): number {
  return outcome === "unknown" ? exitCodes.unknown : (byStatus[status] ?? exitCodes.failed);
}

export function usageFailure(message: string): CommandFailure {
  return new CommandFailure(exitCodes.usage, message);
}
