/**
 * What an endpoint requires before any work is done for a request: the right of its token, the kind of
 * resource that it is about, and its priority under overload. Every endpoint has one of these policies, and
 * /openapi.json shows it.
 */

import type { AccessRight, ResourceKind } from "../base/lib/access-token.ts";

/**
 * From the highest to the lowest. `high` is for renewals (an instance whose renewal is refused may expire),
 * for deregistrations (they send clients away from an instance that stops), and for operators and health
 * checks.
 */
export const priorities = ["high", "registration", "read", "list"] as const;
export type Priority = (typeof priorities)[number];

/**
 * The token needs the right on some resource of this kind, or with `nothing` on any. The caller checks the resources
 * themselves, when they are read or written.
 */
export type Scope = ResourceKind | "nothing";

export interface Policy {
  /** "open": no token is needed. "any": a valid token is needed, whatever it allows. */
  readonly right: AccessRight | "any" | "open";
  readonly scope: Scope;
  readonly priority: Priority;
}

export const policies = {
  probe: { right: "open", scope: "nothing", priority: "high" },
  console: { right: "open", scope: "nothing", priority: "high" },
  documentation: { right: "open", scope: "nothing", priority: "list" },
  logIn: { right: "any", scope: "nothing", priority: "high" },
  inspectMember: { right: "read", scope: "nothing", priority: "high" },
  readCluster: { right: "read", scope: "cluster", priority: "list" },
  readService: { right: "read", scope: "services", priority: "read" },
  listServices: { right: "read", scope: "services", priority: "list" },
  writeInstance: { right: "write", scope: "services", priority: "registration" },
  keepInstance: { right: "write", scope: "services", priority: "high" },
  operateService: { right: "operate", scope: "services", priority: "registration" },
  readKeys: { right: "read", scope: "keys", priority: "read" },
  writeKeys: { right: "write", scope: "keys", priority: "registration" },
  keepKeys: { right: "write", scope: "keys", priority: "high" },
  readConfigurations: { right: "read", scope: "configurations", priority: "read" },
  writeConfigurations: { right: "write", scope: "configurations", priority: "registration" },
  listQuotas: { right: "read", scope: "nothing", priority: "list" },
  readAudit: { right: "operate", scope: "cluster", priority: "list" },
  manageTokens: { right: "admin", scope: "cluster", priority: "high" },
  operateCluster: { right: "operate", scope: "cluster", priority: "high" },
} as const satisfies Record<string, Policy>;
