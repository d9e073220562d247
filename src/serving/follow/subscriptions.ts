/**
 * Everything that stays open: watches, long polls, and connections of clients. The member bounds and counts them, waits
 * for them in a drain, and ends them when their token is removed, when it cannot serve, and when it stops.
 */

import type { DownReason } from "../../api/diagnosis/member.ts";
import type { ReadinessCheck } from "../../api/types.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { Bag, type InBag } from "../../base/lib/bag.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Metrics } from "../metrics/metrics.ts";
import { isSameCredential } from "../clients/clients.ts";
import type { Caller, Move, Subscription, SubscriptionEnd, SubscriptionOptions } from "../contract.ts";
import type { PresenceLimits, WatchLimits } from "../limits.ts";
import type { TrackedStream } from "./propagation.ts";
import { Rights } from "../access/rights.ts";
import type { Identity, CallerIdentity } from "../access/identity.ts";
import { Shares, holderOf, type Holder } from "../overload/shares.ts";
import type { Tokens } from "../access/tokens.ts";

/** One connection may be used with this many tokens. */
const identitiesMax = 16;

/** A token that a subscription is used with. */
interface Bound {
  readonly identity: CallerIdentity;
  /** Ends the record of this client as connected. */
  readonly leave: () => void;
}

class OpenSubscription implements Subscription, InBag {
  place = -1;
  /** Null unless it may be moved. */
  move: Move | null = null;
  /** On the monotonic clock. Below all times if it carries no renewals. */
  renewedAtMs = -1;
  readonly caller: Caller;
  readonly options: SubscriptionOptions;
  /** The token in whose share it counts: the first one that it was used with. */
  holder: Holder;
  readonly #shares: Shares;
  #bound: readonly Bound[] = [];
  #mayStay: ((now: Rights, before: Rights) => boolean) | null = null;
  #listeners: ((end: SubscriptionEnd) => void)[] = [];
  #progress: TrackedStream | null = null;
  #end: SubscriptionEnd | null = null;

  /** It has its place in `shares` already. */
  constructor(caller: Caller, options: SubscriptionOptions, shares: Shares) {
    this.holder = holderOf(caller);
    this.#shares = shares;
    this.caller = caller;
    this.options = options;
  }

  get isOver(): boolean {
    return this.#end !== null;
  }

  get isRevoked(): boolean {
    return this.#end?.cause === "revoked";
  }

  get progress(): TrackedStream | null {
    return this.#progress;
  }

  onEnd(listener: (end: SubscriptionEnd) => void): void {
    if (this.#end === null) this.#listeners.push(listener);
    else listener(this.#end);
  }

  beforeEnd(listener: () => void): void {
    this.#listeners.unshift(listener);
  }

  allowMove(move: Move = {}): void {
    this.move = move;
  }

  renewed(): void {
    this.renewedAtMs = performance.now();
  }

  waitInDrains(progress: TrackedStream): void {
    this.#progress = progress;
  }

  adoptsGrantsIf(mayStay: (now: Rights, before: Rights) => boolean): void {
    this.#mayStay = mayStay;
  }

  bind(caller: Caller): void {
    // A connection whose token comes later has shown nothing yet.
    if (this.isOver || caller.rights === Rights.none) return;
    const earlier = this.#bound.find(({ identity }) => identity.token?.name === caller.token?.name);
    const others = this.#bound.filter((one) => one !== earlier);
    if (others.length >= identitiesMax)
      throw new RollcallError("too_large", `One connection can use ${identitiesMax} tokens.`);
    if (this.holder === null && caller.name !== null) this.#countFor(holderOf(caller));
    const isSame = earlier !== undefined && isSameCredential(earlier.identity, caller.identity);
    if (!isSame) earlier?.leave();
    const leave = isSame ? earlier.leave : caller.core.clients.connects(caller);
    this.#bound = [...others, { identity: caller.identity, leave }];
  }

  #countFor(holder: Holder): void {
    if (!this.#shares.move(null, holder)) throw noShare(this.#shares, holder, this.options);
    this.holder = holder;
  }

  /** Compares its tokens with those of now. Returns why it must end, or null if it stays. */
  review(tokens: Tokens): (SubscriptionEnd & { readonly error: RollcallError }) | null {
    for (const { identity } of this.#bound) {
      const now = tokens.current(identity, this.caller.request.address);
      if (now === null) return revoked(identity, tokens);
      const { rights } = now;
      if (rights.words === identity.rights.words) continue;
      if (!(this.#mayStay?.(rights, identity.rights) ?? rights.includes(identity.rights)))
        return { cause: "grantsChanged", error: grantsChanged };
      if (this.#mayStay !== null) identity.rights = rights;
    }
    return null;
  }

  end(end: SubscriptionEnd): void {
    if (this.#end !== null) return;
    this.#end = end;
    for (const { leave } of this.#bound) leave();
    for (const listener of this.#listeners.splice(0)) {
      try {
        listener(end);
      } catch (error) {
        this.caller.core.reportBug("a subscription could not be ended", error);
      }
    }
  }
}

export class Subscriptions {
  readonly #open = { watch: new Bag<OpenSubscription>(), presence: new Bag<OpenSubscription>() };
  readonly #shares: { readonly watch: Shares; readonly presence: Shares };
  readonly #metrics: Metrics;
  readonly #tokens: Tokens;
  #isStopped = false;

  constructor(
    limits: { readonly watch: WatchLimits; readonly presence: PresenceLimits },
    metrics: Metrics,
    tokens: Tokens,
  ) {
    this.#tokens = tokens;
    this.#shares = {
      watch: new Shares(limits.watch.streamsMax),
      presence: new Shares(limits.presence.sessionsMax),
    };
    this.#metrics = metrics;
  }

  get count(): number {
    return this.#open.watch.size + this.#open.presence.size;
  }

  get presences(): number {
    return this.#open.presence.size;
  }

  open(caller: Caller, options: SubscriptionOptions): Subscription {
    const { kind = "watch" } = options;
    const { request } = caller;
    const open = this.#open[kind];
    if (this.#isStopped) throw stopping();
    const [shares, holder] = [this.#shares[kind], holderOf(caller)];
    if (!shares.take(holder, 1)) {
      const error = noShare(shares, holder, options);
      // Connections that never show a token must not keep out those that will.
      if (caller.rights === Rights.none && caller.core.hasTokens) this.#endOneWithoutToken(kind, error);
      throw error;
    }
    const subscription = new OpenSubscription(caller, options, shares);
    subscription.bind(caller);
    // The token may have been removed while the request waited.
    const end = subscription.review(this.#tokens);
    if (end !== null) {
      shares.giveBack(holder, 1);
      subscription.end(end);
      throw end.error;
    }
    const close = (): void => {
      open.delete(subscription);
      shares.giveBack(subscription.holder, 1);
      this.#metrics.subscriptionsChanged(request.protocol, -1);
      subscription.end({ cause: "closed" });
    };
    open.add(subscription);
    this.#metrics.subscriptionsChanged(request.protocol, 1);
    // A closed output will not close again.
    if (request.output.destroyed) close();
    else request.output.on("close", close);
    return subscription;
  }

  #endOneWithoutToken(kind: "watch" | "presence", error: RollcallError): void {
    for (const subscription of this.#open[kind])
      if (subscription.holder === null && !subscription.isOver)
        return subscription.end({ cause: "moved", error });
  }

  /** A warning for each pool that is nearly full. */
  checks(memberId: string): readonly ReadinessCheck[] {
    return (["watch", "presence"] as const).flatMap((kind) =>
      this.#shares[kind].checks(memberId, namesOfKinds[kind]),
    );
  }

  /** The subscribers that a drain waits for. */
  *tracked(): Generator<TrackedStream & { readonly isOver: boolean }> {
    for (const subscription of this.#all()) {
      const { progress } = subscription;
      if (progress === null) continue;
      yield {
        get isOver() {
          return subscription.isOver;
        },
        mark: (revision) => progress.mark(revision),
        hasFlushed: (mark) => progress.hasFlushed(mark),
      };
    }
  }

  /** Call it when tokens or anonymous grants have changed. */
  reviewTokens(): void {
    for (const subscription of this.#all()) {
      const end = subscription.review(this.#tokens);
      if (end !== null) subscription.end(end);
    }
  }

  /** Ends the subscriptions that should move. Returns the addresses of their clients. */
  sendAway(error: RollcallError, { isOtherBetter }: DownReason): ReadonlySet<string> {
    const leaving = this.#all().filter(
      ({ options, isOver }) => (isOtherBetter || options.staysWithoutLeader !== true) && !isOver,
    );
    const addresses = new Set(leaving.map(({ caller }) => caller.request.address));
    for (const subscription of leaving) subscription.end({ cause: "cutOff", error });
    return addresses;
  }

  /** Asks up to `count` clients, chosen at random, to connect again. Returns how many it has asked. */
  move(count: number, random: () => number): number {
    const error = new RollcallError(
      "unavailable",
      "This member has more than its share of clients. Connect again.",
    );
    const movable = this.#all().filter(({ move, isOver }) => move !== null && !isOver);
    let moved = 0;
    while (moved < count && movable.length > 0) {
      const subscription = movable.splice(Math.floor(random() * movable.length), 1)[0]!;
      const { move } = subscription;
      if (move === null || move.isSafe?.() === false) continue;
      subscription.move = null;
      moved += 1;
      if (move.ask === undefined) subscription.end({ cause: "moved", error });
      else move.ask();
    }
    return moved;
  }

  /**
   * Ends up to `count` subscriptions, because the member is about to stop. Returns how many are left. Streams of renewals go
   * first, before the watches make the other members busy. The latest renewal leads, because its client has most time to move.
   */
  endSome(count: number): number {
    const end = { cause: "stopping", error: stopping() } as const;
    const open = this.#all().filter(({ isOver }) => !isOver);
    open.sort((left, right) => right.renewedAtMs - left.renewedAtMs);
    for (const subscription of open.splice(0, count)) subscription.end(end);
    return open.length;
  }

  stop(): void {
    this.#isStopped = true;
    this.endSome(Infinity);
  }

  #all(): readonly OpenSubscription[] {
    return [...this.#open.watch, ...this.#open.presence];
  }
}

const namesOfKinds = {
  watch: "open watches and waiting requests",
  presence: "presence connections",
} as const;

function noShare(shares: Shares, holder: Holder, { kind = "watch" }: SubscriptionOptions): RollcallError {
  const full = `This member already has ${shares.total} ${namesOfKinds[kind]}.`;
  return new RollcallError(
    "overloaded",
    `${full}${shares.shareInWords(holder)} Close some, or ask another member.`,
    { retryAfterMs: 1_000 },
  );
}

const invalidToken = new RollcallError(
  "unauthenticated",
  "The token is no longer valid, or one is needed now. Connect again with a valid token.",
);

/** Clients take `unauthenticated` as final, and connect again after `unavailable`. */
const grantsChanged = new RollcallError("unavailable", "The grants have changed. Connect again.");

function revoked({ token }: Identity, tokens: Tokens): SubscriptionEnd & { readonly cause: "revoked" } {
  const name = tokens.namesOf(token?.name ?? "")[0];
  // Anonymous grants that were closed too early can be opened again before an instance is lost.
  const isRemoved = name !== anonymousName && !tokens.exists(name);
  return { cause: "revoked", error: invalidToken, isRemoved };
}

function stopping(): RollcallError {
  return new RollcallError("unavailable", "This member is stopping. Ask another member.");
}
