/**
 * Queries on the registry. All results are from the applied state in memory.
 */

import type { ReasonCode } from "../common/wording.ts";
import type { DeleteReason } from "./commands.ts";
import type { Instance, InstanceKey, InstanceStatus, ServiceSettings, Declaration } from "./model.ts";

export interface InstanceCounts {
  readonly total: number;
  readonly up: number;
  readonly starting: number;
  readonly draining: number;
  readonly down: number;
  readonly suspect: number;
  /** Those of `down` whose status an operator has overridden. */
  readonly outOfService: number;
}

export interface ServiceSummary {
  readonly namespace: string;
  readonly name: string;
  /**
   * The revision of its last change, even if it is empty now. For an unknown service: the highest revision of all
   * forgotten ones.
   */
  readonly revision: number;
  readonly instances: InstanceCounts;
  readonly protected: boolean;
  /** Only while it has no instance: the one that left last. Absent if there never was one. */
  readonly lastInstance?: DepartedInstance;
}

export interface DepartedInstance {
  readonly id: string;
  /** A member deregistered it, because its connection ended. */
  readonly disconnected?: true;
  readonly reason: DeleteReason;
  /** Wall clock of the member that brought the command, ms since 1970. */
  readonly at: number;
}

export interface NamespaceSummary {
  readonly name: string;
  readonly services: number;
  readonly instances: number;
}

/** An instance must meet all conditions. Empty lists and nulls set no condition. */
export interface InstanceFilter {
  /** Null for any status. */
  readonly statuses: readonly InstanceStatus[] | null;
  readonly tags: readonly string[];
  readonly version: string | null;
  readonly zone: string | null;
  readonly metadata: readonly (readonly [key: string, value: string])[];
}

export const historyTypes = [
  "registered",
  "replaced",
  "patched",
  "status",
  "deregistered",
  "expired",
  "suspect",
  "recovered",
  "override",
  "settings",
  "check",
] as const;

export interface HistoryEvent {
  readonly revision: number;
  /** Wall clock of the member that brought the command, ms since 1970. */
  readonly at: number;
  readonly type: (typeof historyTypes)[number];
  readonly id: string | null;
  readonly incarnation: number | null;
  readonly reason: string | null;
  readonly by: string | null;
  /** The member that brought the command. */
  readonly member: string | null;
  /** For an expiry or a suspicion: when the lease was last renewed, by the clock of `at`. */
  readonly lastRenewal: number | null;
  /** Where the instance ran. Null for a change of the service itself, and before the rule `placesInHistories`. */
  readonly place: { readonly host: string; readonly port: number; readonly version: string | null } | null;
  /** Stored in place of `reason`, which a query then makes from it. */
  readonly reasonCode?: ReasonCode;
}

export interface HistoryQuery {
  readonly id: string | null;
  /** Default: all. */
  readonly types?: readonly HistoryEvent["type"][];
  readonly beforeRevision: number | null;
  readonly limit: number;
}

/** The end of a lease or of a TTL check. */
export interface Deadline {
  /** Cluster time. */
  readonly dueAt: number;
  readonly ttlMs: number;
}

export interface RegistryView {
  /** Registry-wide revision. */
  readonly revision: number;
  /** The newest cluster time applied, milliseconds. */
  readonly clusterTime: number;
  readonly instanceCount: number;

  instance(key: InstanceKey): Instance | null;
  /** The name of the token that has registered it; null when not registered, or without a token. */
  ownerOf(key: InstanceKey): string | null;
  /** Cluster time at which the lease ends unless renewed; null when not registered, or without a lease. */
  deadline(key: InstanceKey): number | null;
  /**
   * The deadline that a renewal moves: of the lease, or of this TTL check. Null unless that is all it can do. For
   * example, a renewal that follows the end of a presence connection clears the instance's suspicion.
   */
  plainDeadline(key: InstanceKey, check?: string): Deadline | null;
  /** Whether the instance comes from a restored state, and its lease or this TTL check has had no heartbeat since. */
  isUnheardSinceRestore(key: InstanceKey, check?: string): boolean;
  /** The share of its capacity that the instance uses, 0 to 1; null when its last renewal did not say. */
  load(key: InstanceKey): number | null;
  /** By id, without those that are unknown. */
  loads(namespace: string, service: string): Readonly<Record<string, number>>;
  service(namespace: string, service: string): ServiceSummary;
  /** The names of services that are equal to this one if case is ignored, for protocols that ignore it. */
  spellings(namespace: string, service: string): readonly string[];
  /** Sorted by id. All without a filter. */
  instances(namespace: string, service: string, filter?: Partial<InstanceFilter>): readonly Instance[];
  /** The instances that have checks or health rules. It takes as long as the services with such instances are large. */
  checkedInstances(): readonly Instance[];
  /** The instances whose `nodeOf` is this, in no order. */
  instancesOn(node: string): readonly Instance[];
  /** Whether an instance without a lease has this address, and its probes get no response or it was removed for silence. */
  hasDeadInstanceAt(address: Pick<Declaration, "host" | "port">): boolean;
  /** The instances whose checks still have the form of the time before the rule `typedChecks`. Usually none. */
  readonly untypedInstances: ReadonlySet<{ readonly instance: Instance }>;
  /**
   * For each instance whether the filter returns it, and if not, why: one sentence for each condition that it
   * does not meet. It describes the state of now, also if it is read later.
   */
  explain(
    namespace: string,
    service: string,
    filter: InstanceFilter,
  ): Iterable<{ readonly id: string; readonly returned: boolean; readonly reasons: readonly string[] }>;
  /**
   * The services with the prefix whose names come after `after`, sorted by name. Includes empty services that
   * are still known. All without options.
   */
  services(
    namespace: string,
    options?: { readonly prefix: string; readonly after: string | null; readonly limit: number },
  ): readonly ServiceSummary[];
  /** How many services the namespace has, with the empty ones. */
  serviceCount(namespace: string): number;
  namespaces(): readonly NamespaceSummary[];
  settings(namespace: string, service: string): ServiceSettings;
  history(namespace: string, service: string, query: HistoryQuery): readonly HistoryEvent[];
}
