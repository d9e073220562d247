/** The services and checks of this machine, as the other parts of the agent see them. */

import type { HostAndPort } from "../../base/lib/host-and-port.ts";
import type { CheckStatus } from "../../state/registry/checks.ts";

/** A valid body for `PUT /v1/agent/service/register`, without checks. */
export interface ServiceBody {
  readonly ID: string;
  readonly Name: string;
  /** Empty for the default namespace of the token. */
  readonly Namespace: string;
  readonly Tags: readonly string[];
  /** Empty for the address of the node. */
  readonly Address: string;
  readonly Port: number;
  readonly Meta: Readonly<Record<string, string>>;
  readonly TaggedAddresses: Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;
  readonly Weights: { readonly Passing: number; readonly Warning: number };
  readonly EnableTagOverride: boolean;
  readonly Locality?: { readonly Region: string; readonly Zone: string };
  readonly SocketPath?: string;
}

export interface Maintenance {
  readonly reason: string;
}

/** Each `token` of a service or a check is the one to send to the members. Empty means none, and never the agent's own. */
export interface LocalService {
  readonly body: ServiceBody;
  readonly token: string;
  readonly maintenance: Maintenance | null;
}

export interface LocalCheck {
  /** Unique on this machine. */
  readonly id: string;
  readonly name: string;
  readonly notes: string;
  /** Empty for a check of the node. */
  readonly serviceId: string;
  readonly type: "http" | "tcp" | "grpc" | "ttl" | "script";
  readonly token: string;
  readonly status: CheckStatus;
  /** While the status stays, it changes at most every five minutes. */
  readonly output: string;
}

/** A copy, which later changes leave alone. */
export interface LocalSnapshot {
  readonly services: readonly LocalService[];
  readonly checks: readonly LocalCheck[];
  /** Of the node. */
  readonly maintenance: Maintenance | null;
  /** The agent's own. */
  readonly token: string;
}

/** The node, a service with its checks, or a check of the node. */
export interface Subject {
  readonly kind: "node" | "service" | "check";
  readonly id: string;
}

/** A write that the members may refuse. */
export interface Change {
  readonly subject: Subject;
  /** It changes only the maintenance or the checks of a service. */
  readonly isAmendment: boolean;
  /** The snapshot as it would be after `apply`. */
  preview(snapshot: LocalSnapshot): LocalSnapshot;
  apply(): void;
}

/** Checks a write against the present state, or throws. It is called again whenever the state may have changed. */
export type Prepare = () => Change;

/** A reason why consumers may not see what the agent reports. */
export interface Problem extends Subject {
  readonly reason: string;
  /** False while the members cannot be asked. */
  readonly isRefusal: boolean;
}

export interface LocalView {
  snapshot(): LocalSnapshot;
  /** Calls `listener` after the snapshot may have changed. */
  onChange(listener: () => void): void;
}

/** What the agent says about itself, besides its name. */
export interface Identity {
  readonly address: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly dns: readonly HostAndPort[];
}

export interface LocalRequest {
  readonly method: string;
  /** As it was sent, without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** The caller's, or `acl.tokens.default`. Empty for none. */
  readonly token: string;
  /** False if the caller has sent none. */
  readonly hasShownToken: boolean;
  readonly body: Buffer;
  /** Aborts when the caller has gone. */
  readonly signal: AbortSignal;
}

export interface LocalResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}
