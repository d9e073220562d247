/**
 * The registry's model: namespaces contain services, services contain instances, and each instance has a
 * lease. Limits are in limits.ts.
 */

import type { HeldCause } from "../../base/lib/hold-causes.ts";
import { isElection, nodesPlace } from "../../base/lib/reserved.ts";
import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import { isFailing, isPending, type Check, type ProbeCheck } from "./checks.ts";

export const instanceStatuses = ["up", "starting", "draining", "down"] as const;
export type InstanceStatus = (typeof instanceStatuses)[number];

/**
 * The key of an instance. `base/lib/names.ts` has the rules: `nameRule` for the namespace, and the wider
 * `serviceNameRule` for the service and the id.
 */
export interface InstanceKey {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
}

/**
 * The declaration of an instance by its client. Absent strings are null; lists and maps are empty rather than absent.
 */
export interface Declaration {
  readonly host: string;
  /** 0-65535. */
  readonly port: number;
  readonly scheme: string | null;
  readonly version: string | null;
  readonly zone: string | null;
  /** 0 means "not picked by weighted order". The limits of this and of what follows: `limits.ts`. */
  readonly weight: number;
  /** In the client's order, without repetition. */
  readonly tags: readonly string[];
  /** Sorted by key. */
  readonly metadata: readonly (readonly [key: string, value: string])[];
  readonly status: InstanceStatus;
  /** How long the instance stays listed without a renewal: 1,000-86,400,000 ms of cluster time. */
  readonly ttlMs: number;
}

/**
 * An operator's settings for an instance. It wins over the declaration, and passes to the next instance with its
 * id or its address.
 */
export interface Override {
  readonly weight: number | null;
  readonly tags: readonly string[] | null;
  readonly status: InstanceStatus | null;
  readonly reason: string;
  /** Cluster time at which the override ends; null for never. */
  readonly endsAt: number | null;
}

/** The session of an election's leader that somebody else has deregistered. It stays listed until its lease ends. */
export const deposedSession = "deposed";

/** When an operator's drain ends: only with an undrain, or also with the instance's process. */
export const drainEnds = ["undrain", "restart"] as const;
export type DrainEnd = (typeof drainEnds)[number];

/**
 * The instance was taken out of use. Every drain outlasts reconnects and repeated registrations. A process has ended when
 * it deregisters, or when another process registers under its id.
 */
export interface Drain {
  /** May be empty. */
  readonly reason: string;
  /**
   * Only an operator's drain has it. Without it, the drain ends with the process, and the provider may end it too, as
   * with Consul's maintenance mode.
   */
  readonly until?: DrainEnd;
  /** The process that was drained has ended, and the drain has passed to the next one. */
  readonly hasOutlastedProcess?: true;
}

/** What is left of a drain when its process has ended. */
export function drainOfNextProcess(drain: Drain | null): Drain | null {
  return drain?.until === "undrain" ? { ...drain, hasOutlastedProcess: true } : null;
}

/** The status that an instance has because of its node. */
export interface InheritedStatus {
  readonly status: "draining" | "down";
  readonly reason: string;
}

/** The leader's decision to keep an overdue instance listed. All times are cluster times. */
export interface Hold {
  readonly cause: HeldCause;
  /** Null unless the cause is the failure of one member. */
  readonly member: string | null;
  readonly heardAt: number;
  /** When the instance leaves unless it is heard, as far as the leader knows. */
  readonly until: number;
  /** When the locks that depend on the instance pass on. At most `until`. */
  readonly locksUntil: number;
}

/** The mark of a held instance. It informs, and keeps nothing: an instance stays until an `expire` names it. */
export interface Held extends Hold {
  /** `heardAt` and `until` by the leader's wall clock. For people only. */
  readonly lastHeardAt: number;
  readonly leavesAt: number;
  /** Its node is held, and it ends with that. */
  readonly isOfNode: boolean;
}

/** What happens when the heartbeats of an instance stop, if it is not removed at once. */
export interface HealthRules {
  /**
   * How long the instance stays listed as `down` after its lease has ended, ms of cluster time; 0 to
   * 86,400,000.
   */
  readonly keepDownMs: number;
  /** Empty, except for probes from before the rule `typedChecks`: see `cluster/replica/migration/`. */
  readonly checks: string;
}

/**
 * One registered instance, as the state machine holds it.
 *
 * `incarnation` is the revision at which this registration was made. It is never used again, and renewals
 * name the lease by it. `revision` is that of the last visible change. The end of the lease is not here,
 * because renewals change it all the time.
 */
export interface Instance extends InstanceKey {
  readonly incarnation: number;
  readonly revision: number;
  /**
   * Chosen once by each client process. Distinguishes a renewal by the same process from a takeover by another. Never
   * shown.
   */
  readonly session: string | null;
  readonly declared: Declaration;
  readonly override: Override | null;
  /** Wall clock of the member that proposed the registration, milliseconds since 1970. For people only. */
  readonly registeredAt: number;
  /** True while it stays listed although its lease is over or its connection broke. */
  readonly suspect: boolean;
  readonly health: HealthRules | null;
  /** False: it sends no heartbeats, and stays until it is deregistered or one of its checks removes it. */
  readonly hasLease: boolean;
  /** The node that it registered on. Use `nodeOf`. */
  readonly node: string | null;
  /** Its own checks in the declared order, and then that of its service. */
  readonly checks: readonly Check[];
  /** Its lease is over, and `health.keepDownMs` keeps it listed as down. */
  readonly lapsed: boolean;
  readonly drain: Drain | null;
  readonly inherited: InheritedStatus | null;
  readonly held: Held | null;
}

/** What an instance has when it lives by its lease alone, and nobody has drained it. */
export const plainHealth = {
  hasLease: true,
  node: null,
  checks: [],
  lapsed: false,
  drain: null,
  inherited: null,
  held: null,
} as const satisfies Partial<Instance>;

export { isElection, nodesPlace };

export function isSameService(left: Omit<InstanceKey, "id">, right: Omit<InstanceKey, "id">): boolean {
  return left.namespace === right.namespace && left.service === right.service;
}

export function isNode({ namespace, service }: Omit<InstanceKey, "id">): boolean {
  return namespace === nodesPlace.namespace && service === nodesPlace.service;
}

/** Consul's clients see the default namespace, and there an instance without a node runs on the node named by its host. */
export function nodeOf(instance: InstanceKey & Pick<Instance, "node" | "declared">): string | null {
  if (isNode(instance)) return null;
  return instance.node ?? (instance.namespace === "default" ? instance.declared.host : null);
}

export function ownHold({ held }: Pick<Instance, "held">): Held | null {
  return held?.isOfNode === false ? held : null;
}

/** The beginning of a session that stands for a connection. Another such session may be the same process. */
export const connectionSession = "connection:";

/**
 * The status that every protocol shows. It follows from three separate facts: what an operator decided, what the
 * cluster observes, and what the instance declares. The first line that applies decides, here and in `statusCause`.
 */
export function statusOf(instance: Instance): InstanceStatus {
  const { override, drain, inherited, declared, checks } = instance;
  if (override !== null && override.status !== null) return override.status;
  if (drain !== null || inherited?.status === "draining") return "draining";
  if (declared.status === "draining") return "draining";
  if (instance.lapsed || inherited !== null || checks.some(isFailing)) return "down";
  return declared.status === "up" && checks.some(isPending) ? "starting" : declared.status;
}

/** The declaration as clients see it: with the override applied, and the status of `statusOf`. */
export function effective(instance: Instance): Declaration {
  const { declared, override } = instance;
  const status = statusOf(instance);
  if (override === null && status === declared.status) return declared;
  return {
    ...declared,
    weight: override?.weight ?? declared.weight,
    tags: override?.tags ?? declared.tags,
    status,
  };
}

/** The settings of one service; all replicated. */
export interface ServiceSettings {
  /**
   * Mass-expiry protection acts only on services with at least this many instances at the start of a window.
   * Default 5.
   */
  readonly protectionMinInstances: number;
  /**
   * At most this share of a window's base may expire within the window, percent. 100 turns protection off.
   * Default 50.
   */
  readonly protectionMaxExpiredPercent: number;
  /** Length of a window, ms of cluster time. Default 30,000. */
  readonly protectionWindowMs: number;
  /** How long a suspect instance is kept, ms of cluster time. Default 300,000. */
  readonly protectionHoldMs: number;
  /** Sorted by version. Default: none. */
  readonly trafficSplit: TrafficSplit;
  /** A check for every instance of the service. Its id is `serviceCheckId`. Default: none. */
  readonly check: ProbeCheck | null;
}

export const defaultServiceSettings: ServiceSettings = {
  protectionMinInstances: 5,
  protectionMaxExpiredPercent: 50,
  protectionWindowMs: 30_000,
  protectionHoldMs: 300_000,
  trafficSplit: [],
  check: null,
};

/** The reason in the history of an instance that a member has deregistered for its client. It is in the state hash. */
export const disconnectReason = "its connection ended";
