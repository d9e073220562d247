/**
 * The contract between a protocol and its member. A listener hands each request to `serve`. Its handler then has a
 * Caller, with which it can `view`, `update`, `register` and `follow`. Protocols need no other part of the member.
 */

import type { Weakness } from "../api/diagnosis/tolerance.ts";
import type { MemberSetup, ReadinessCheck } from "../api/types.ts";
import type { AccessRight, AccessToken } from "../base/lib/access-token.ts";
import type { RollcallError } from "../base/lib/errors.ts";
import type { ProtocolTraits } from "../base/lib/protocol-traits.ts";
import type { AddLogin } from "../state/administration/commands.ts";
import type { Comparison } from "../state/keyspace/model.ts";
import type { Command, CommandResult } from "../state/machine/commands.ts";
import type { Deadline } from "../state/registry/view.ts";
import type { MachineView } from "../state/machine/view.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { Metrics } from "./metrics/metrics.ts";
import type { Register } from "../state/registry/commands.ts";
import type { IncomingRequest, ServedRequest } from "./request.ts";
import type { Following, Selection, Sink } from "./follow/selection.ts";
import type { Clients, Consumed } from "./clients/clients.ts";
import type { EndingCredentials } from "./clients/ending-credentials.ts";
import type { PresenceLimits, WatchLimits } from "./limits.ts";
import type {
  ClusterOperations,
  MemberFacts,
  ReadOptions,
  Renewal,
  RenewalResult,
  Renewed,
} from "./member.ts";
import type { Overload } from "./overload/overload.ts";
import type { Policy } from "./policy.ts";
import type { TrackedStream } from "./follow/propagation.ts";
import type { RequestCounts } from "./clients/request-counts.ts";
import type { Resource, Rights } from "./access/rights.ts";
import type { Identity, CallerIdentity } from "./access/identity.ts";
import type { Holder } from "./overload/shares.ts";

/** The member as listeners and the start of a gateway see it. It exists before the member runs: the ports open first. */
export interface ServingCore extends Core {
  /**
   * Every request of every transport passes here. It gets a slot and its turn, its token and its rate limits are checked,
   * it waits briefly for a member that has just started, and it is measured. Every failure goes to `request.fail`.
   */
  serve(
    request: ServedRequest,
    policy: Policy,
    handle: (caller: Caller) => Promise<void> | void,
  ): Promise<void>;
  readonly overload: Overload;
  /** Whether to close a new connection at once, because its client was just sent to another member. */
  turnsAway(address: string): boolean;

  readonly memberId: string;
  /** Null until the member has found or formed its cluster. */
  readonly member: MemberFacts | null;
  /** Whether the member should get requests. */
  readiness(): readonly ReadinessCheck[];
  readonly isStopping: boolean;

  /**
   * Runs a job every `everyMs` while the member runs, unless its last run is still under way. A run that the cluster
   * refuses is simply retried the next time.
   */
  every(name: string, everyMs: number, job: (own: Caller) => void | Promise<void>): void;
  /** The same, only on the leader. Around an election two members may run it at once. */
  whileLeader(name: string, everyMs: number, job: (own: Caller) => void | Promise<void>): void;
}

/**
 * One admitted request or connection. It is the only way from a handler to the replicated state, so no handler can skip
 * a check. Whatever needs the member throws `unavailable` until the member runs.
 */
export interface Caller extends Identity {
  readonly core: Core;
  readonly request: IncomingRequest;
  readonly member: MemberFacts;
  readonly cluster: ClusterOperations;
  /** Aborts when the client has its response, or has gone. */
  readonly signal: AbortSignal;

  /** `token` and `rights`, for a subscription that must not keep the request in memory. */
  readonly identity: CallerIdentity;
  /** The name of the token, or `anonymousName`. Null if the member asks for no tokens. */
  readonly name: string | null;
  /** The names under which the token owns things. The first one stays when it is rotated. Empty without a name. */
  readonly ownNames: readonly string[];
  /** For a request that names no namespace: the one that the token is limited to, or else `default`. */
  readonly namespace: string;
  /** Throws `forbidden` unless the token has this right on the resource. `see`: any right. */
  must(right: AccessRight | "see", resource: Resource): void;
  /**
   * For a protocol whose token or type of request is in the message. Admits the request again, under this policy.
   * Without `token`, that of the transport is used.
   */
  admit(policy: Policy, token?: string | null): Promise<Caller>;
  /** The same client without the limits of its token, for a gateway's own records. The linter keeps it out of handlers. */
  readonly unrestricted: Caller;
  /** Like `core.own`, for writes after the request has ended. What it stores counts for this caller's token. */
  readonly lasting: Caller;
  /** The same caller, whose writes count for this token, or for none. */
  onBehalfOf(token: string | null): Caller;
  /** Stores a login in the name of its person, and checks no right. The linter keeps it out of handlers. */
  addLogin(command: AddLogin, limits?: WriteLimits): Promise<SuccessOf<"addLogin">>;

  // ------------------------------------------------------------------ view

  /**
   * The applied state of this member, as far as the token covers it. By the policy's `shows`, it refuses a false absence
   * and records the consumer.
   */
  readonly view: MachineView;
  /** Resolves when this member is fresh enough. Read `view` in the same turn of the event loop. */
  read(options?: Partial<ReadOptions>): Promise<void>;
  /** `view`'s check of an absence, for a list that the protocol has filtered to nothing, or has taken from an index. */
  requireCaughtUp(): void;
  /**
   * `view`'s record of a consumer, for a list of many services, and for one that comes from keys or an index. Give
   * `revision` if the list may be older than the present state: a drain relies on it.
   */
  discovers(consumed: Consumed, revision?: number): void;

  // ------------------------------------------------------------------ update

  /**
   * Runs an attempt that decides by `view`, and writes only if that state still holds. After a Conflict it is run again,
   * in turn with the other requests for this subject. Throws `overloaded` if no attempt has
   * succeeded when the timeout is over. An attempt that has begun by then still finishes.
   */
  update<Result>(subject: string, attempt: () => Promise<Result>, limits?: WriteLimits): Promise<Result>;
  /** Resolves once the command is committed and applied here. Throws a RollcallError if it failed. */
  write<Kind extends Command["kind"]>(
    command: Extract<Command, { readonly kind: Kind }>,
    limits?: WriteLimits,
  ): Promise<SuccessOf<Kind>>;
  /** Like `write`, but a command that was committed and failed resolves with its failure. */
  attempt(command: Command, limits?: WriteLimits): Promise<CommandResult>;

  // ------------------------------------------------------------------ register

  /** Registers an instance. */
  register(instance: NewInstance, limits?: WriteLimits): Promise<SuccessOf<"register">>;
  /** Resolves once the lease of the instance is renewed. Throws a RollcallError if it failed. */
  renew(renewal: Renewal, timeoutMs?: number): Promise<Renewed>;
  /** Resolves with one result for each renewal, in the same order. */
  renewAll(renewals: readonly Renewal[], timeoutMs?: number): Promise<RenewalResult[]>;
  /** Renews a lease of keys. `not_found`: it has ended. */
  renewLease(id: string, timeoutMs?: number): Promise<RenewalResult>;
  /**
   * Whether the last renewal waited for others. If its instance is gone, a later deregistration at another member may
   * have overtaken it. A client that was told so would register again while it stops. Its next heartbeat can tell it.
   */
  readonly hasWaitedForRound: boolean;
  /** For a heartbeat of another kind: calls `renew` together with other renewals, if the deadlines that it moves can wait. */
  inRound<Result>(
    deadlines: readonly (Deadline | null)[],
    timeoutMs: number,
    renew: () => Promise<Result>,
  ): Promise<Result>;

  // ------------------------------------------------------------------ follow

  /**
   * Delivers the selected changes that the token covers, from the revision `from` on (default: the next one), until it
   * is closed. Meanwhile the client counts as a consumer. Throws `forbidden` if the token lacks a named service.
   */
  follow<Change>(selection: Selection<Change>, sink: Sink<Change>, from?: number): Following;
  /**
   * Call it for a stream or a connection that stays open. It lasts until the output of the request closes. Throws a
   * RollcallError if the member has too many, or stops.
   */
  subscribe(options?: SubscriptionOptions): Subscription;
  /**
   * After a refusal for load: resolves when the request should try again. Rejects with `thrown` if that is another error,
   * or if the request may not wait. `sinceMs`: when it was first refused, on the monotonic clock. Default: now.
   */
  pauseAfter(thrown: unknown, sinceMs?: number): Promise<void>;
  /** For a further request on an open stream. Resolves when it may begin, as a new request of this priority would. */
  nextTurn(): Promise<void>;
  /** After a wait that many requests end together. Resolves when this one may go on. `read` and `waitFor` call it. */
  resume(): Promise<void> | undefined;
  /**
   * Resolves when the followers of keys at this member, other than quick sinks, have been given every change. Code that
   * awaits it continues before the next change is applied.
   */
  keysDelivered(): Promise<void>;
}

/** What all requests of a member share. */
export interface Core {
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** In [0, 1). */
  readonly random: () => number;
  readonly limits: {
    readonly watch: WatchLimits;
    readonly presence: PresenceLimits;
    readonly requestsMax: number;
  };
  readonly traits: ProtocolTraits;
  /** The clients of this member. The caller keeps them up to date. */
  readonly clients: Clients;
  readonly endingCredentials: EndingCredentials;
  readonly requests: RequestCounts;
  readonly overload: Pick<Overload, "nextPart">;
  /** False if everybody may do everything. */
  readonly hasTokens: boolean;
  /** Who the client is if it sends no secret: by its certificate, or anonymous. For a protocol whose token may follow. */
  withoutSecret(request: IncomingRequest): Identity;
  /** What Nacos' login returns for the secret of a token. Throws `unauthenticated` or `unavailable`. */
  temporarySecret(secret: string, lifetimeMs: number): string;
  /** The tokens of --auth-tokens-file. The others are in the replicated state. */
  readonly fileTokens: readonly AccessToken[];
  /** For the comparison with other members. Undefined until the process has set it. */
  readonly setup: MemberSetup | undefined;
  /** Checks the data folder, and tries the present certificates and secret on the other members. Resolves with what fails. */
  readonly confirmWeaknesses: () => Promise<readonly Weakness[]>;
  /** The rights of every token, and the anonymous ones. */
  allRights(): Iterable<Rights>;
  /** The length of a pause of this process, or of a long turn of its event loop, that has just ended. */
  readonly recentPauseMs: number;
  /** What the member's operator should know. Empty until the member runs. */
  checks(): readonly ReadinessCheck[];
  /** Throws `unavailable` until the member runs, with what it waits for, and after it has found its state wrong. */
  mustBeRunning(): void;

  /** The member itself, without limits, for what many clients share. The linter keeps it out of handlers. */
  readonly own: Caller;
  /** The caller of a connection, which takes no slot. Throws a RollcallError. A login uses `admit`, which waits for a new token. */
  identify(request: IncomingRequest, policy: Policy): Caller;
  /** The one object of this class for this member, such as an index of a gateway. It is made at its first use. */
  shared<Part>(Part: new (core: Core) => Part): Part;
  onStop(end: () => void): void;
  reportBug(what: string, error: unknown): void;
}

export type SuccessOf<Kind> = Extract<CommandResult, { readonly ok: true; readonly kind: Kind }>;

export interface WriteLimits {
  /** For the whole write, including the wait for a leader, milliseconds. */
  readonly timeoutMs?: number;
  readonly idempotencyKey?: string | null;
  /** Further comparisons of a transaction. The gateway and not the client makes them, so they need no right. */
  readonly conditions?: readonly Comparison[];
}

type Conditions = "session" | "ifAbsent" | "ifRevision";

export type NewInstance = Omit<Register, "kind" | Conditions> & Partial<Pick<Register, Conditions>>;

export interface SubscriptionOptions {
  /** Presence connections have a limit of their own, so that watches cannot keep them out. Default: `watch`. */
  readonly kind?: "watch" | "presence";
  /** For clients that get the age of their data. They are sent away only if another member is known to be better off. */
  readonly staysWithoutLeader?: boolean;
}

/** `closed`: the response is complete, or the client has gone. Otherwise the protocol ends its stream with `error`. */
export type SubscriptionEnd =
  | { readonly cause: "closed" }
  /** `isRemoved`: the token is gone, and not only its secret. So the client cannot come back. */
  | { readonly cause: "revoked"; readonly error: RollcallError; readonly isRemoved: boolean }
  | { readonly cause: "grantsChanged" | "cutOff" | "stopping" | "moved"; readonly error: RollcallError };

/** How a protocol moves a client. Only for clients that lose nothing by it. */
export interface Move {
  /** Asked just before the move. Default: true. */
  isSafe?(): boolean;
  /** Asks the client to connect again. Default: the subscription ends with the cause `moved`. */
  ask?(): void;
}

/** A watch, a long poll, or the connection of a client. */
export interface Subscription {
  readonly caller: Caller;
  /** The token in whose share it counts. It stays the same once the client has shown a token. */
  readonly holder: Holder;
  readonly isOver: boolean;
  readonly isRevoked: boolean;
  /** Calls `listener` once; at once if the subscription is over. */
  onEnd(listener: (end: SubscriptionEnd) => void): void;
  /** Runs before the listeners of `onEnd`, so it can still send a last message. */
  beforeEnd(listener: () => void): void;
  /** From now on a drain waits until this subscriber has been sent the change. */
  waitInDrains(progress: TrackedStream): void;
  /** From now on the member may ask the client to connect again, so that clients spread out after a restart. */
  allowMove(move?: Move): void;
  /** Its client has been sent the response to a renewal. So it now has a whole TTL to reach another member. */
  renewed(): void;
  /**
   * When the grants of its token change, a subscription keeps its rights if none was taken away, and otherwise ends. With
   * this, `mayStay` decides instead, and a subscription that stays gets the new rights.
   */
  adoptsGrantsIf(mayStay: (now: Rights, before: Rights) => boolean): void;
  /** For a protocol whose token comes in a later message. The subscription also ends with the token of this caller. */
  bind(caller: Caller): void;
}
