/** The commands on instances and services, with their results and events. */

import type { HoldCause } from "../../base/lib/hold-causes.ts";
import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import type { Failure } from "../common/failure.ts";
import type { CheckStatus, DeclaredCheck, NoResponse } from "./checks.ts";
import type {
  Declaration,
  DrainEnd,
  HealthRules,
  Instance,
  InstanceKey,
  InstanceStatus,
  ServiceSettings,
} from "./model.ts";

export interface Register extends InstanceKey {
  readonly kind: "register";
  readonly declared: Declaration;
  readonly session: string | null;
  /** Refuse (precondition_failed) when the instance exists. */
  readonly ifAbsent: boolean;
  /** Refuse (precondition_failed) unless the instance's revision is this. */
  readonly ifRevision: number | null;
  /** Absent: an instance whose lease ends is removed at once. */
  readonly health?: HealthRules;
  /** Absent for an instance that has only its lease. */
  readonly monitoring?: Monitoring;
}

/** How the cluster knows whether an instance is healthy. See the fields of `Instance`. */
export interface Monitoring {
  readonly checks: readonly DeclaredCheck[];
  readonly hasLease: boolean;
  readonly node: string | null;
}

export interface CheckReport extends InstanceKey {
  /** Null for any. */
  readonly incarnation: number | null;
  /** Its id. */
  readonly check: string;
  readonly outcome: CheckStatus | NoResponse;
  readonly output: string;
}

/** Results of checks. Members report only changes. A TTL check needs every report, and each restarts its time. */
export interface ReportChecks {
  readonly kind: "reportChecks";
  readonly reports: readonly CheckReport[];
  /** The voters that run probes at present, as the reporting member knows them. Empty if no report is of a probe. */
  readonly voters: readonly string[];
  /** A report for a check that is critical is not accepted. A heartbeat may have waited while its agent died. */
  readonly unlessCritical?: true;
}

/**
 * A renewal by name, optionally with a new status. Fails with superseded if `incarnation` is an earlier one.
 */
export interface RenewOne extends InstanceKey {
  readonly kind: "renewOne";
  readonly incarnation: number | null;
  readonly status: InstanceStatus | null;
  /** 0 to 100. */
  readonly loadPercent?: number;
}

/**
 * A merge patch (RFC 7396), already validated: an absent field stays, null (where allowed) resets to the
 * default.
 */
export interface Patch extends InstanceKey {
  readonly kind: "patch";
  readonly changes: {
    readonly host?: string;
    readonly port?: number;
    readonly scheme?: string | null;
    readonly version?: string | null;
    readonly zone?: string | null;
    readonly weight?: number | null;
    readonly tags?: readonly string[] | null;
    /** Pairs to set, or with null to remove; null clears all. */
    readonly metadata?: readonly (readonly [key: string, value: string | null])[] | null;
    readonly status?: InstanceStatus | null;
    readonly ttlMs?: number | null;
    /** Begins or ends a drain that a provider may end. Fails with `conflict` if it would end an operator's. */
    readonly drained?: boolean;
    /** Begins an operator's drain. Null ends any drain. */
    readonly drainedUntil?: DrainEnd | null;
  };
  readonly incarnation: number | null;
  readonly ifRevision: number | null;
  /** The client's reason, for the history. */
  readonly reason?: string;
}

export interface Deregister extends InstanceKey {
  readonly kind: "deregister";
  readonly incarnation: number | null;
  /** The process did not ask for it, but lost its connection. So a drain waits for it to come back. */
  readonly isDisconnect?: true;
  /** For a disconnect: the instance leaves after this time, unless it returns or a hold keeps it. */
  readonly afterMs?: number;
  /** For the history. */
  readonly reason?: string;
}

/** A reason why Rollcall may not hear living providers. */
export interface Trouble {
  readonly cause: HoldCause;
  /** Null unless the trouble is that of one member. */
  readonly member: string | null;
}

/** When a trouble was seen, in cluster time. */
export interface Span {
  readonly since: number;
  readonly lastAt: number;
  /** For probes: the namespace that gave no response. Otherwise null. */
  readonly namespace: string | null;
}

/** Records a trouble, so that the next leader knows it too. */
export interface NoteTrouble extends Trouble {
  readonly kind: "noteTrouble";
  /** Absent before the rule `leaderDecides`. */
  readonly span?: Span;
}

/** Expires those of the named instances that are held. */
export interface ReleaseHeld {
  readonly kind: "releaseHeld";
  readonly namespace: string;
  readonly service: string;
  readonly ids: readonly string[];
}

/** An operator's decision. `end` lets go of all that is silent now, also what the protection of a service keeps. */
export interface ChangeHolds {
  readonly kind: "changeHolds";
  readonly change: "end" | "off" | "on";
}

/** Sets an operator's override, or clears it with null. `endsInMs` counts from the entry's cluster time. */
export interface SetOverride extends InstanceKey {
  readonly kind: "setOverride";
  readonly override: {
    readonly weight: number | null;
    readonly tags: readonly string[] | null;
    readonly status: InstanceStatus | null;
    readonly reason: string;
    readonly endsInMs: number | null;
  } | null;
  /** Refuse (precondition_failed) unless the instance's revision is this. */
  readonly ifRevision?: number;
  /** The override is merged with the present one: see `mergedOverride`. */
  readonly keepsRest?: true;
}

export interface SetSettings {
  readonly kind: "setSettings";
  readonly namespace: string;
  readonly service: string;
  readonly changes: Partial<ServiceSettings>;
  /** Refuse (precondition_failed) unless the traffic split is this, in any order. */
  readonly ifSplit?: TrafficSplit;
}

/** Forgets a service that has no instances, with its settings and its history. */
export interface RemoveService {
  readonly kind: "removeService";
  readonly namespace: string;
  readonly service: string;
}

/**
 * A presence connection was opened (`attach`) or broke (`break`). Every connection has a higher number than
 * the one before, so that a late break of an older connection changes nothing.
 */
export interface PresenceChange {
  readonly kind: "presence";
  readonly change: "attach" | "break";
  readonly instances: readonly (InstanceKey & { readonly incarnation: number })[];
  /** For a break: the connection's number, which the result of `attach` gave. 0 for `attach`. */
  readonly connection: number;
  readonly lingerMs: number;
}

/** `revision` is that of the instance if the result has one, and otherwise that of the registry. */
export type RegistrySuccess =
  | {
      readonly ok: true;
      readonly kind: "register";
      readonly instance: Instance;
      readonly revision: number;
      readonly created: boolean;
      readonly changed: boolean;
    }
  | {
      readonly ok: true;
      readonly kind: "renewOne";
      readonly incarnation: number;
      readonly ttlMs: number;
      readonly instance: Instance;
      readonly changed: boolean;
    }
  | {
      readonly ok: true;
      readonly kind: "patch";
      readonly instance: Instance;
      readonly revision: number;
      readonly changed: boolean;
    }
  | { readonly ok: true; readonly kind: "deregister"; readonly revision: number }
  | {
      readonly ok: true;
      readonly kind: "setOverride";
      readonly instance: Instance;
      readonly revision: number;
      readonly changed: boolean;
    }
  | {
      readonly ok: true;
      readonly kind: "setSettings";
      readonly settings: ServiceSettings;
      readonly revision: number;
    }
  | {
      readonly ok: true;
      readonly kind: "presence";
      readonly connection: number;
      readonly attached: readonly boolean[];
    }
  | {
      readonly ok: true;
      readonly kind: "reportChecks";
      /** For each report: false if the instance, its incarnation or the check is gone. */
      readonly accepted: readonly boolean[];
      readonly revision: number;
    }
  | { readonly ok: true; readonly kind: "noteTrouble" }
  | { readonly ok: true; readonly kind: "changeHolds" }
  | { readonly ok: true; readonly kind: "releaseHeld"; readonly released: readonly string[] }
  | { readonly ok: true; readonly kind: "removeService"; readonly revision: number };

export type RegistryResult = RegistrySuccess | Failure;

export type DeleteReason = "deregistered" | "expired";

/** For protocols whose clients find a cached instance by its address or version. */
export interface Previous {
  /** The instance before it was removed, replaced, or given another address or version. Absent before the rule `previousInEvents`. */
  readonly previous?: Instance;
}

/** A visible change of an instance or a service, as watches deliver it. */
export type ServiceEvent =
  | ({ readonly type: "put"; readonly revision: number; readonly instance: Instance } & Previous)
  | ({ readonly type: "delete"; readonly revision: number; readonly reason: DeleteReason } & InstanceKey &
      Previous)
  /** A change of the service itself: its settings or its protection. It carries the new state of both. */
  | {
      readonly type: "service";
      readonly revision: number;
      readonly namespace: string;
      readonly service: string;
      readonly protected: boolean;
      /** Absent if there is none. */
      readonly trafficSplit?: TrafficSplit;
    };
