/**
 * Sends the clients of a member that cannot serve to other members. It ends their subscriptions, and refuses them for a
 * moment. Clients that find no better member come back, and are sent away again later.
 */

import { downReasonInWords, type DownReason } from "../../api/diagnosis/member.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Core } from "../contract.ts";
import type { MemberFacts } from "../member.ts";
import type { Policy } from "../policy.ts";
import type { Subscriptions } from "../follow/subscriptions.ts";

/** Connections without a subscription. Each listener adds how it closes them without breaking a request. */
export class OpenConnections {
  readonly closers: (() => void)[] = [];
}

export class SendingAway {
  readonly #core: Core;
  readonly #member: MemberFacts;
  readonly #subscriptions: Subscriptions;
  #last = { addresses: new Set<string>() as ReadonlySet<string>, atMs: -Infinity };

  constructor(core: Core, member: MemberFacts, subscriptions: Subscriptions) {
    this.#core = core;
    this.#member = member;
    this.#subscriptions = subscriptions;
  }

  /** Several times a second. */
  check(): void {
    const reason = reasonToLeave(this.#member);
    const { turnedAwayMs, servedAgainMs } = this.#core.limits.watch;
    const atMs = performance.now();
    if (reason === null || atMs < this.#last.atMs + turnedAwayMs + servedAgainMs) return;
    if (reason.isOtherBetter) for (const close of this.#core.shared(OpenConnections).closers) close();
    const addresses = this.#subscriptions.sendAway(refusal(reason), reason);
    this.#last = { addresses, atMs };
    if (addresses.size === 0) return;
    const why = reason.kind === "cutOff" ? "no leader" : `this member ${downReasonInWords(reason)}`;
    this.#core.logger.warn({ addresses: addresses.size }, `${why}: sent clients to other members`);
  }

  turnsAway(address: string): boolean {
    const reason = reasonToLeave(this.#member);
    const { addresses, atMs } = this.#last;
    if (reason === null || performance.now() >= atMs + this.#core.limits.watch.turnedAwayMs) return false;
    return reason.isOtherBetter || addresses.has(address);
  }

  /** Throws if another member has newer data. Resolvers and Eureka's clients try their next server only after an error. */
  refuseStaleRead(protocol: string, { shows }: Policy): void {
    const reason = this.#member.downReason();
    if (reason?.isOtherBetter !== true || reason.kind === "cannotForward") return;
    if (shows !== "nothing" && !this.#core.traits.of(protocol).reportsStaleness) throw refusal(reason);
  }
}

export function isOtherBetter(member: MemberFacts | null): boolean {
  return member?.downReason()?.isOtherBetter === true;
}

/** For protocols that report whether a server serves. */
export function isServing(member: MemberFacts): boolean {
  return member.leader() !== null && !isOtherBetter(member);
}

/**
 * Whether a connection ends after a response with this HTTP status. Behind a load balancer, only a new connection can
 * reach another member. Without a majority the balancer may have no member left, so stale readers keep their connections.
 */
export function endsConnection(member: MemberFacts | null, status: number): boolean {
  const reason = reasonToLeave(member);
  return reason !== null && (reason.isOtherBetter || status >= 500);
}

/** A member that is cut off cannot know whether the others have a majority, so its clients must find out. */
function reasonToLeave(member: MemberFacts | null): DownReason | null {
  const reason = member?.downReason() ?? null;
  return reason?.isOtherBetter === true || reason?.kind === "cutOff" ? reason : null;
}

/** `no_leader` is final for some clients, such as etcd's watches. So only a member that may be right about it says that. */
function refusal(reason: DownReason): RollcallError {
  const code = reason.kind === "cutOff" ? "no_leader" : "unavailable";
  return new RollcallError(code, `This member ${downReasonInWords(reason)}. Connect to another member.`);
}
