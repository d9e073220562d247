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
  /** "open": no token is needed. "any": a valid token or an anonymous grant is needed, whatever it allows. */
  readonly right: AccessRight | "any" | "open";
  readonly scope: Scope;
  readonly priority: Priority;
  /**
   * What the response shows of the replicated state. A starting member refuses to show that `data` is absent. With
   * `instances` the client also counts as a consumer. `nothing` is for writes, streams and facts about the member.
   */
  readonly shows: "instances" | "data" | "nothing";
  /**
   * Set where the real server responds without a token. Such a request reaches the handler whatever the anonymous grants
   * are. With `unrecorded` it does not count as a client that comes without a token.
   */
  readonly tokenless?: "recorded" | "unrecorded";
  /** The rate limit that it counts in. By default that follows from `right`. */
  readonly rate?: "logins";
}

export const policies = {
  probe: { right: "open", scope: "nothing", priority: "high", shows: "nothing" },
  console: { right: "open", scope: "nothing", priority: "high", shows: "nothing" },
  documentation: { right: "open", scope: "nothing", priority: "list", shows: "nothing" },
  anyToken: { right: "any", scope: "nothing", priority: "high", shows: "nothing" },
  logIn: {
    right: "any",
    scope: "nothing",
    priority: "read",
    shows: "nothing",
    tokenless: "unrecorded",
    rate: "logins",
  },
  inspectMember: { right: "read", scope: "nothing", priority: "high", shows: "nothing" },
  readCluster: { right: "read", scope: "cluster", priority: "list", shows: "data" },
  discover: { right: "read", scope: "services", priority: "read", shows: "instances" },
  keepSubscription: { right: "read", scope: "services", priority: "high", shows: "instances" },
  readService: { right: "read", scope: "services", priority: "read", shows: "data" },
  listServices: { right: "read", scope: "services", priority: "list", shows: "data" },
  writeInstance: { right: "write", scope: "services", priority: "registration", shows: "nothing" },
  keepInstance: { right: "write", scope: "services", priority: "high", shows: "nothing" },
  followDrain: { right: "write", scope: "services", priority: "list", shows: "nothing" },
  operateService: { right: "operate", scope: "services", priority: "registration", shows: "nothing" },
  readKeys: { right: "read", scope: "keys", priority: "read", shows: "data" },
  writeKeys: { right: "write", scope: "keys", priority: "registration", shows: "nothing" },
  keepKeys: { right: "write", scope: "keys", priority: "high", shows: "nothing" },
  readConfigurations: { right: "read", scope: "configurations", priority: "read", shows: "data" },
  writeConfigurations: {
    right: "write",
    scope: "configurations",
    priority: "registration",
    shows: "nothing",
  },
  listQuotas: { right: "read", scope: "nothing", priority: "list", shows: "data" },
  readAudit: { right: "any", scope: "nothing", priority: "list", shows: "data" },
  manageTokens: { right: "admin", scope: "cluster", priority: "high", shows: "nothing" },
  operateAll: { right: "operate", scope: "nothing", priority: "high", shows: "nothing" },
  operateCluster: { right: "operate", scope: "cluster", priority: "high", shows: "nothing" },
} as const satisfies Record<string, Policy>;
