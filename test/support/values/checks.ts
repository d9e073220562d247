/** Checks, and commands with them, in few words. */

import {
  probeDefaults,
  type CheckDefinition,
  type HttpCheck,
  type TcpCheck,
  type TtlCheck,
} from "../../../src/state/registry/checks.ts";
import type {
  CheckReport,
  Monitoring,
  Register,
  ReportChecks,
} from "../../../src/state/registry/commands.ts";
import { aKey, register } from "./commands.ts";

export function tcpCheck(changes: Partial<TcpCheck> = {}): TcpCheck {
  return { kind: "tcp", id: "tcp", ...probeDefaults, ...changes };
}

export function httpCheck(changes: Partial<HttpCheck> = {}): HttpCheck {
  const request = { path: "/", method: "GET", headers: [], body: "", followsRedirects: false };
  return { kind: "http", id: "http", ...probeDefaults, ...request, ...changes };
}

export function ttlCheck(id: string, ttlMs: number, deregisterAfterMs: number | null = null): TtlCheck {
  return { kind: "ttl", id, name: "", notes: "", deregisterAfterMs, ttlMs };
}

/** An instance that lives by these checks alone. */
export function checked(
  id: string,
  definitions: readonly CheckDefinition[],
  changes: Partial<Monitoring> = {},
): Register {
  const checks = definitions.map((definition) => ({ definition }));
  return { ...register(id), monitoring: { checks, hasLease: false, node: null, ...changes } };
}

/** In a cluster of three. */
export function report(
  id: string,
  check: string,
  outcome: CheckReport["outcome"],
  output = "",
): ReportChecks {
  const reports = [{ ...aKey(id), incarnation: null, check, outcome, output }];
  return { kind: "reportChecks", reports, voters: ["n1", "n2", "n3"] };
}
