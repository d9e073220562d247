/**
 * A driver speaks one protocol as its real clients do. `drivers/NAME.ts` exports `drivers`: one for each transport of
 * the gateway with this name.
 */

import type { ServingCore } from "../../src/serving/contract.ts";
import type { Refusal } from "./refusal.ts";

/** Where a client connects, and with which token. */
export interface Endpoint {
  /** Of the HTTP API, where gateways without a port of their own are too. */
  readonly url: string;
  /** The gateway's own ports on 127.0.0.1, in the order in which it opens them. */
  readonly ports: readonly number[];
  /** Empty for none. */
  readonly token: string;
  /** Only for a protocol that cannot be spoken on loopback. */
  readonly core: ServingCore;
}

/** The host of all instances. They differ by their ports. */
export const host = "10.0.0.1";

export interface Provider {
  /** Drops its connection or its session without deregistering, and registers the same address again. */
  reconnect(): Promise<void>;
  /**
   * For a client that lives by its connection. Resolves when the member has ended it in such a way that a real client
   * tries its next member.
   */
  readonly ended?: Promise<unknown>;
  /** The member renews its lease while the connection is open. */
  readonly hasPresence?: true;
}

export interface Subscriber {
  /** How many notifications have arrived, counted before any further request. */
  notices(): number;
  /** The ports of the instances that it would call now. */
  ports(): readonly number[];
  /** Resolves when the member has ended the subscription, or refused the next long poll: with the error, if any. */
  readonly ended: Promise<unknown>;
}

/** What the protocol cannot do, and why. The matrix shows the reason. */
export interface Lacking {
  readonly lacks: string;
}

export type Guarantee =
  | "writesInLog"
  | "storesInLog"
  | "sendsSubscribersAway"
  | "sendsProvidersAway"
  | "leavesForBetter"
  | "readsWithoutMajority"
  | "startingMember"
  | "endsSubscribers"
  | "endsProviders"
  | "changedGrants"
  | "newToken"
  | "withoutToken"
  | "namespaces"
  | "tokenNamespace"
  | "drainWaits"
  | "drainPolls"
  | "drainSurvives"
  | "requestMetrics"
  | "subscriptionMetrics"
  | "consumers"
  | "teams"
  | "foreignAddresses"
  | "exhaustion"
  | "manyWriters"
  | "memberHealth";

/** Every function rejects if the member refuses. Whatever it opens, it closes in `onTestFinished`. */
export interface Driver {
  /** Such as "Nacos gRPC". */
  readonly title: string;
  /** Resolves with the ports of the instances that a consumer would call; empty if the service does not exist. */
  readonly list: ((at: Endpoint, service: string) => Promise<readonly number[]>) | Lacking;
  /** Resolves when the member has acknowledged the registration of `host` with this port. */
  readonly provide: ((at: Endpoint, service: string, port: number) => Promise<Provider>) | Lacking;
  /** Resolves when the subscriber has its first list, and waits for changes. */
  readonly subscribe: ((at: Endpoint, service: string) => Promise<Subscriber>) | Lacking;
  /** Keys or configurations. `name` is one part of a path; `get` resolves with null if it does not exist. */
  readonly store:
    | {
        put(at: Endpoint, name: string, value: string): Promise<void>;
        get(at: Endpoint, name: string): Promise<string | null>;
      }
    | Lacking;
  /** The places that show the health of the members, by name. */
  readonly members: { readonly views: Readonly<Record<string, MemberView>> } | Lacking;
  /** Which refusal an error of these functions is. Null for any other error. */
  readonly refusalOf: (error: Error) => Refusal | null;
  /** The refusals for which `ended` resolves without an error, because the protocol has none for an open subscription. */
  readonly endsWithoutReason?: readonly Refusal[];
  /** More subjects that many clients write to, beside a service and a key. */
  readonly subjects?: Readonly<Record<string, Subject>>;
  /** If `provide` writes keys: their prefixes, for services whose names begin with `servicePrefix`. */
  keysOf?(servicePrefix: string): readonly string[];
  /** The guarantees that do not hold for this protocol, each with its reason. */
  readonly exceptions: { readonly [Name in Guarantee]?: string };
}

export interface MemberView {
  /** `others`: all but the member that is asked. `followers`: the same, but only at the leader. */
  readonly shows: "all" | "others" | "followers" | "itself";
  /** It names the member that is asked if it knows of no healthy one. */
  readonly isNeverEmpty?: true;
  /** Resolves with the number of members that are shown as healthy. */
  healthy(at: Endpoint): Promise<number>;
}

/** Something that many clients write to. `port` is that of an instance of `web`. */
export interface Subject {
  write(at: Endpoint, mark: string, port: number): Promise<unknown>;
  /** Resolves with a text that has the marks that the subject holds. */
  read(at: Endpoint, port: number): Promise<string | null>;
  /** Each write replaces the mark before it. */
  readonly keepsOnlyLast?: true;
}
