/** The parts of a running member that protocols may use. They import these types from here, and not from `replica/`. */

import type { Json } from "../api/types.ts";
import type { InstanceKey } from "../state/registry/model.ts";
import { RollcallError } from "../base/lib/errors.ts";
import type { ClientsByMember, ListenersByMember } from "../cluster/replica/members/clients.ts";
import type { ClientsQuery, ListenersQuery } from "../cluster/replica/ports.ts";
import type { RegistryMember, RenewalResult } from "../cluster/replica/registry-member.ts";

export type { ClientsByMember } from "../cluster/replica/members/clients.ts";
export type { ClientsQuery, ListenersQuery, SeenClient, SeenListener } from "../cluster/replica/ports.ts";
export {
  unknownStaleMs,
  type ClusterPicture,
  type ReadOptions,
  type Renewal,
  type RenewalResult,
} from "../cluster/replica/registry-member.ts";

export type Renewed = Extract<RenewalResult, { readonly ok: true }>;
export type FailedRenewal = Extract<RenewalResult, { readonly ok: false }>;

export function renewalError({ code, detail, outcome, retryAfterMs }: FailedRenewal): RollcallError {
  return new RollcallError(code, detail, { outcome, ...(retryAfterMs === null ? {} : { retryAfterMs }) });
}

/** What every caller may know about the member and its cluster. */
export type MemberFacts = Pick<
  RegistryMember,
  | "id"
  | "clusterId"
  | "version"
  | "clientUrl"
  | "leader"
  | "term"
  | "staleMs"
  | "delaysReads"
  | "hasJustRestarted"
  | "downReason"
  | "clusterNow"
  | "cluster"
  | "findingsOf"
>;

/** What concerns all members. The first four need the right to operate the cluster. */
export type ClusterOperations = Pick<
  RegistryMember,
  "transferLeadership" | "changeMembership" | "compact" | "backup"
> & {
  /** Asks every member. Throws `forbidden` unless the token covers the service, or for all clients, the cluster. */
  clients(query: ClientsQuery): Promise<ClientsByMember>;
  /** Asks every member. Leaves out the listeners of configurations that the token does not cover. */
  listeners(query: ListenersQuery): Promise<ListenersByMember>;
  /** Resolves with the members where some subscriber was not sent `revision` within `budgetMs`. */
  awaitSubscribers(revision: number, budgetMs: number): Promise<readonly string[]>;
  /**
   * Asks every member which consumers have not polled since the instance last changed. Needs the right to write the
   * service, and to read it for their names. Throws `not_registered`.
   */
  polling(key: InstanceKey): Promise<Json<"polling">>;
};

/**
 * The response to the first heartbeat after a restore. That heartbeat counts all the same, so a provider that never
 * registers again stays listed.
 */
export const registerAgain = {
  ok: false,
  code: "not_registered",
  detail: "The cluster was restored, and may have an outdated registration of this instance. Register again.",
  outcome: "not_applied",
  retryAfterMs: null,
} as const;
