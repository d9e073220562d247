/**
 * The shapes that travel between a service and the registry, with the names that they have in the HTTP API.
 */

import type { TrafficSplitJson } from "../base/lib/traffic-split.ts";

export type InstanceStatus = "up" | "starting" | "draining" | "down";

/** A registered instance as the registry shows it. Durations in milliseconds. */
export interface Instance {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly scheme?: string | null;
  readonly version?: string | null;
  readonly zone?: string | null;
  /** How it was registered, such as `consul` or `nacos`. Absent for Rollcall's own API. */
  readonly protocol?: string;
  /** Its share of the calls, 0 to 65,535. With 0 it gets none. */
  readonly weight: number;
  readonly tags: readonly string[];
  readonly metadata: Readonly<Record<string, string>>;
  readonly status: InstanceStatus;
  readonly ttlMs: number;
  /** The number of this registration. It only grows, and is never used again. */
  readonly incarnation: number;
  /** The revision of the last visible change of this instance. */
  readonly revision: number;
  /** RFC 3339, UTC. */
  readonly registeredAt: string;
  /** Still listed, but it is held or its connection has broken. */
  readonly suspect?: boolean;
  /** It is overdue, and stays listed because it may still be alive. */
  readonly held?: {
    /** Such as `outage`, `silence` or `protection`. */
    readonly cause: string;
    /** For the cause `member`: the member that could not take renewals. */
    readonly member?: string;
    /** RFC 3339, UTC. */
    readonly lastHeardAt: string;
    /** When it expires or its silent check fails, unless it is heard. RFC 3339, UTC. */
    readonly leavesAt: string;
    /** Its Consul node or agent is held, and the instance goes down with that. */
    readonly withNode?: true;
  };
  /** Why the status is not the declared one: a drain, a health check, or its node. */
  readonly statusReason?: string;
  /** False if it has no lease. */
  readonly heartbeats?: boolean;
  readonly checks?: readonly CheckState[];
}

/** A health check and its last result, as the HTTP API shows them. */
export interface CheckState {
  readonly id: string;
  readonly name?: string;
  readonly kind: string;
  readonly target?: string;
  readonly intervalMs?: number;
  readonly ttlMs?: number;
  readonly status: "passing" | "warning" | "critical";
  readonly output: string;
  /** RFC 3339. */
  readonly since: string;
  /** The member that saw the result. Absent until the first one. */
  readonly member?: string;
  /** Members whose probes get no response. */
  readonly silentFor?: readonly string[];
  /** The check is silent, and does not fail while its instance is held. */
  readonly held?: true;
}

/** A health check that the members run against the instance's own host. Durations in milliseconds. */
export interface CheckDeclaration {
  readonly kind: "http" | "tcp" | "grpc";
  /** Default: the kind. */
  readonly id?: string | undefined;
  /** Default: the port of the instance. */
  readonly port?: number | undefined;
  /** For `http`. Default `/`. */
  readonly path?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** For `grpc`. Default: the server as a whole. */
  readonly grpcService?: string | undefined;
  readonly tls?: boolean | undefined;
  readonly serverName?: string | undefined;
  readonly skipVerify?: boolean | undefined;
  /** Default 10,000. */
  readonly intervalMs?: number | undefined;
  /** Default 2,000. */
  readonly timeoutMs?: number | undefined;
  /** Consecutive results before the status changes. Default 1. */
  readonly successesBeforePassing?: number | undefined;
  readonly failuresBeforeWarning?: number | undefined;
  readonly failuresBeforeCritical?: number | undefined;
  /** The instance is removed when the check has been critical for so long. Default: never. */
  readonly deregisterAfterMs?: number | undefined;
}

/** The fields that can be changed on a registered instance. Absent fields stay as they are. */
export interface DeclarationChange {
  /**
   * Where others reach it. Default: the address that `server` listens on, or the one from which this machine
   * reaches the registry. The default follows when the machine gets another address.
   */
  readonly host?: string | undefined;
  /** Default: the port of `server`, or 0 for an instance that nobody calls. */
  readonly port?: number | undefined;
  readonly scheme?: string | undefined;
  readonly version?: string | undefined;
  readonly zone?: string | undefined;
  /** Its share of the calls, 0 to 65,535. Default 1. */
  readonly weight?: number | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  /** Default `up`. */
  readonly status?: InstanceStatus | undefined;
  /** How long the instance stays listed without a renewal. 1,000-86,400,000; default 30,000. */
  readonly ttlMs?: number | undefined;
}

/** The response to a registration. */
export interface RegisterResponse {
  readonly instance: Instance;
  readonly revision: number;
  readonly created: boolean;
  readonly changed: boolean;
  /** When to renew, counted from the sending of the registration. */
  readonly renewAfterMs: number;
}

export type RenewalOutcome =
  | { readonly ok: true; readonly expiresInMs: number }
  | { readonly ok: false; readonly code: string; readonly detail?: string };

export interface RenewalsResponse {
  /** One for each renewal, in order. */
  readonly results: readonly RenewalOutcome[];
  readonly renewAfterMs: number;
}

/** All must hold. */
export interface InstanceFilter {
  /** Default: only `up`. */
  readonly status?: readonly InstanceStatus[] | "any" | undefined;
  /** All of these. */
  readonly tags?: readonly string[] | undefined;
  readonly version?: string | undefined;
  readonly zone?: string | undefined;
  /** All of these pairs. */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
}

/**
 * A revision: a plain number, or `CLUSTER:REVISION` with the id of the cluster that counted it. Every cluster counts
 * from zero, so a plain number means something else after the cluster was created again.
 */
export type Revision = number | string;

export interface ReadLevel {
  /**
   * `local` (default) responds from the member's memory, `linearizable` reflects everything acknowledged
   * before the call.
   */
  readonly consistency?: "local" | "linearizable" | undefined;
  /**
   * Wait until the member has applied this revision. Default: the highest one that this client has written.
   */
  readonly minRevision?: Revision | undefined;
  /** Refuse a response that may be older than this. */
  readonly maxStaleMs?: number | undefined;
}

export interface CallOptions {
  readonly signal?: AbortSignal | undefined;
  /** Bounds the call with all its attempts. Default: the registry's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
}

export interface DiscoverQuery extends InstanceFilter, ReadLevel, CallOptions {
  readonly namespace?: string | undefined;
  readonly limit?: number | undefined;
  readonly order?: "id" | "random" | "weighted" | "roundRobin" | "near" | undefined;
  /** With `order: "near"`. */
  readonly nearZone?: string | undefined;
  /** With `waitMs`: respond when the service's revision is above this. */
  readonly afterRevision?: Revision | undefined;
  /** At most 600,000. */
  readonly waitMs?: number | undefined;
}

/** The state of the member that responded. */
export interface AnswerSource {
  /** The cluster's id. */
  readonly cluster: string;
  readonly member: string;
  /** Null while there is none. */
  readonly leader: string | null;
  readonly term: number;
  /** Registry-wide revision that the member had applied. */
  readonly revision: number;
  /** Upper bound of the response's age when it was given. */
  readonly staleMs: number;
  readonly requestId: string;
}

export interface ServiceList {
  readonly namespace: string;
  readonly service: string;
  /** The revision of the service's last change. */
  readonly revision: number;
  /** True while the service has held instances. */
  readonly protected: boolean;
  readonly trafficSplit?: TrafficSplitJson;
  readonly instances: readonly Instance[];
}

export interface Discovery extends ServiceList {
  readonly source: AnswerSource;
}

export type WatchEvent =
  | {
      /** The complete list. It replaces everything received before. */
      readonly type: "snapshot";
      readonly revision: number;
      readonly services: Readonly<Record<string, readonly Instance[]>>;
      /** By service. */
      readonly trafficSplits?: Readonly<Record<string, TrafficSplitJson>>;
    }
  | { readonly type: "put"; readonly revision: number; readonly instance: Instance }
  | {
      readonly type: "delete";
      readonly revision: number;
      readonly namespace: string;
      readonly service: string;
      readonly id: string;
      readonly reason: "deregistered" | "expired";
    }
  | {
      /** A service became protected or is no longer protected, or its settings have changed. */
      readonly type: "service";
      readonly revision: number;
      readonly namespace: string;
      readonly service: string;
      readonly protected: boolean;
      readonly trafficSplit?: TrafficSplitJson;
    }
  | {
      /** Nothing else has changed up to here. Comes every 2 s. */
      readonly type: "sync";
      readonly revision: number;
      /** Upper bound of how far behind the cluster the sending member may be. */
      readonly staleMs: number;
      /** By service and id: the load that instances said with their last renewal, 0 to 1. */
      readonly loads?: Readonly<Record<string, Readonly<Record<string, number>>>>;
    };

export interface WatchQuery {
  readonly namespace?: string | undefined;
  readonly services?: readonly string[] | undefined;
  readonly prefixes?: readonly string[] | undefined;
  /** Resume: everything after this revision. Without it the stream starts with a snapshot. */
  readonly afterRevision?: Revision | undefined;
  readonly signal?: AbortSignal | undefined;
}
