/**
 * What an endpoint requires before any work is done for a request: the right of its token, the services that
 * the token must cover, and its priority under overload. Every endpoint has one of these policies, and
 * /openapi.json shows it.
 */

import type { AccessRight } from "../lib/access-token.ts";

/**
 * From the highest to the lowest. `high` is for renewals (an instance whose renewal is refused may expire),
 * for deregistrations (they send clients away from an instance that stops), and for operators and health
 * checks.
 */
export const priorities = ["high", "registration", "read", "list"] as const;
export type Priority = (typeof priorities)[number];

/**
 * Where a request names the services that it reads or changes, so that a limited token can be checked against
 * them. `nothing`: it is about no service. `everything`: a limited token cannot be used.
 */
export type Scope = "nothing" | "service in path" | "services in query" | "services in body" | "everything";

export interface Policy {
  /** "open": no token is needed. */
  readonly right: AccessRight | "open";
  readonly scope: Scope;
  readonly priority: Priority;
}

export const policies = {
  probe: { right: "open", scope: "nothing", priority: "high" },
  console: { right: "open", scope: "nothing", priority: "high" },
  documentation: { right: "open", scope: "nothing", priority: "list" },
  inspectMember: { right: "read", scope: "nothing", priority: "high" },
  readService: { right: "read", scope: "service in path", priority: "read" },
  listServices: { right: "read", scope: "services in query", priority: "list" },
  listEverything: { right: "read", scope: "everything", priority: "list" },
  writeInstance: { right: "write", scope: "service in path", priority: "registration" },
  keepInstance: { right: "write", scope: "service in path", priority: "high" },
  writeInstances: { right: "write", scope: "services in body", priority: "registration" },
  keepInstances: { right: "write", scope: "services in body", priority: "high" },
  readKeys: { right: "read", scope: "everything", priority: "read" },
  writeKeys: { right: "write", scope: "everything", priority: "registration" },
  keepKeys: { right: "write", scope: "everything", priority: "high" },
  operateService: { right: "operate", scope: "service in path", priority: "registration" },
  operateCluster: { right: "operate", scope: "everything", priority: "high" },
} as const satisfies Record<string, Policy>;
