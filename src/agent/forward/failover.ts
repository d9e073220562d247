/**
 * Chooses the member for each request, and goes on at another one when that is safe. Requests stay with one member while
 * it is well, so that indexes do not go back and forth. An agent without open requests probes no member.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "../../base/observability/logger.ts";
import { NoResponse, type MemberRequest, type MemberResponse, type Members } from "./contract.ts";
import { healths, isStale, lateMs, Member, type Attempt, type Outcome } from "./member.ts";

/** How long a request is tried again during an election. Consul's `rpc_hold_timeout` is the same. */
const holdMs = 7_000;
const pauseMs = 250;
/** The longest time for a response, after the wait of a blocking query. */
const responseMs = 30_000;
/** A frozen member looks like a blocking query without news. So a member with open requests is probed after this much silence. */
const probeAfterMs = { blocking: 3_000, other: 600 };
/** Below the pause between heartbeats, so that one that hangs causes a probe at once. */
const backgroundProbeAgeMs = 1_500;
/** How often an agent tries to return to its first member, so that agents spread out again after a restart of it. */
const returnEveryMs = 60_000;

export class Failover implements Members {
  readonly #members: readonly Member[];
  readonly #logger: Logger;
  #current: Member;
  /** Set when the first member fails in use, so that an unsteady one is not chosen again at once. */
  #returnAtMs = 0;
  #outageAtMs = Number.NEGATIVE_INFINITY;
  #logged = "";
  #isClosed = false;

  /** `urls`: in the order of preference. */
  constructor(urls: readonly string[], logger: Logger) {
    this.#members = urls.map((url) => new Member(url, (member) => this.#onHealth(member)));
    this.#current = this.#members[0]!;
    this.#logger = logger;
  }

  trust(ca: string): void {
    for (const member of this.#members) member.trust(ca);
  }

  /** The time since a request last failed because no member was well. */
  sinceOutageMs(): number {
    return performance.now() - this.#outageAtMs;
  }

  close(): void {
    this.#isClosed = true;
    for (const member of this.#members) member.close();
  }

  async send(request: MemberRequest): Promise<MemberResponse> {
    const { waitMs = 0, isRepeatable = ["GET", "HEAD"].includes(request.method) } = request;
    const waitEndsAtMs = performance.now() + waitMs;
    const probeAgeMs = request.isBackground ? backgroundProbeAgeMs : pauseMs;
    const tried = new Set<Member>();
    let giveUpAtMs = performance.now() + holdMs;
    let fallback: MemberResponse | null = null;
    let isWorthAnotherRound = false;
    let lastFailure = "";
    // A write to a frozen member would end as unknown, so the member must have responded just now.
    if (!isRepeatable) await within(lateMs + 1, this.#current.probe(pauseMs));

    do {
      await this.#findWellMember(probeAgeMs);
      if (request.signal?.aborted || this.#isClosed) throw new NoResponse("The request was cancelled.");
      const member = this.#bestExcept(tried);
      if (member === undefined) {
        if (!isWorthAnotherRound || request.isBackground) break;
        isWorthAnotherRound = false;
        tried.clear();
        await sleep(pauseMs);
        continue;
      }
      const sentAtMs = performance.now();
      const leftMs = Math.max(1, Math.ceil(waitEndsAtMs - sentAtMs));
      const path = waitMs === 0 ? request.path : `${request.path}&wait=${leftMs}ms`;
      const timeoutMs = leftMs + responseMs;
      const outcome = await watched(member, { ...request, path, isRepeatable, timeoutMs });
      if (waitMs > 0 && sentAtMs < waitEndsAtMs && performance.now() - sentAtMs > holdMs) {
        // The query has waited as it should, so earlier failures are over.
        tried.clear();
        fallback = null;
        lastFailure = "";
      }
      if (lastFailure === "" && fallback === null) giveUpAtMs = performance.now() + holdMs;
      tried.add(member);

      if ("failure" in outcome) {
        lastFailure = `${member.url.origin}: ${outcome.failure}`;
        if (!request.signal?.aborted && !this.#isClosed) void member.probe(0);
        if (outcome.wasSent && !isRepeatable)
          throw new NoResponse(`The outcome is unknown: the write may have taken effect. ${lastFailure}.`);
        isWorthAnotherRound = true;
        continue;
      }
      const { status, headers, body } = outcome;
      if (status < 500) {
        // A member that hears the leader but cannot reach it passes its probes.
        if (fallback !== null && tried.has(this.#current) && member.health === healths.well)
          this.#moveTo(member);
        if (!isRepeatable || !isStale(headers) || !(await this.#hasBetterThan(member))) return outcome;
      } else {
        for (const one of this.#members) void one.probe(probeAgeMs);
        // A member says this only of a request that has changed nothing.
        const lacksLeader = body.toString().trim() === "No cluster leader";
        if (!isRepeatable && !lacksLeader) return outcome;
        isWorthAnotherRound ||= lacksLeader;
      }
      if (fallback === null || status <= fallback.status) fallback = outcome;
    } while (performance.now() < giveUpAtMs);

    if (this.#current.health !== healths.well) this.#outageAtMs = performance.now();
    if (fallback !== null) return fallback;
    throw new NoResponse(`No member responds. ${this.#troubles() || lastFailure}.`);
  }

  #bestExcept(tried: ReadonlySet<Member>): Member | undefined {
    const others = this.#members.toSorted((left, right) => right.health - left.health);
    return [this.#current, ...others].find((one) => !tried.has(one) && one.health !== healths.silent);
  }

  async #hasBetterThan(member: Member): Promise<boolean> {
    await within(lateMs, member.probe(member.health === healths.well ? 0 : pauseMs));
    await this.#findWellMember();
    return this.#current.health > member.health;
  }

  /** Waits briefly for probes, unless the current member is well. */
  async #findWellMember(probeAgeMs = pauseMs): Promise<void> {
    if (this.#isClosed) return;
    const [first] = this.#members;
    if (first !== this.#current) void first!.probe(returnEveryMs);
    if (this.#current.health === healths.well) return;
    const found = Promise.withResolvers<void>();
    const probes = this.#members.map(async (member) => {
      await member.probe(probeAgeMs);
      if (member.health === healths.well) found.resolve();
    });
    // In a long outage every request passes here, so known trouble gets little time.
    const mayBeWell = this.#members.some(({ health }) => health === healths.late || health === healths.well);
    await within(mayBeWell ? lateMs : 50, Promise.race([found.promise, Promise.all(probes)]));
  }

  #onHealth(member: Member): void {
    if (this.#isClosed) return;
    const isBack =
      member === this.#members[0] && member.health === healths.well && performance.now() >= this.#returnAtMs;
    if (isBack || member.health > this.#current.health) this.#moveTo(member);
    else if (member === this.#current && member.health !== healths.well)
      for (const other of this.#members) if (other !== member) void other.probe(0);
    for (const other of this.#members)
      if (other.health < this.#current.health && (member === other || member === this.#current))
        other.recall();
    this.#logChange();
  }

  #moveTo(member: Member): void {
    const wasInUse = this.#logged === this.#members[0]!.url.origin;
    if (wasInUse && member !== this.#current) this.#returnAtMs = performance.now() + returnEveryMs;
    this.#current = member;
    this.#logChange();
  }

  #logChange(): void {
    const { health, url } = this.#current;
    const isAway = this.#members.every((one) => one.health === healths.silent);
    const state = isAway ? "away" : url.origin;
    if (state === this.#logged || (!isAway && health !== healths.well)) return;
    this.#logged = state;
    if (isAway) this.#logger.warn({ why: this.#troubles() }, "no member responds");
    else this.#logger.info({ url: url.origin }, "forwarding to member");
  }

  #troubles(): string {
    return this.#members
      .flatMap(({ url, trouble }) => (trouble ? `${url.origin}: ${trouble}` : []))
      .join("; ");
  }
}

/** Probes the member for as long as the attempt is open. */
async function watched(member: Member, attempt: Attempt): Promise<Outcome> {
  const afterMs = attempt.waitMs ? probeAfterMs.blocking : probeAfterMs.other;
  const ageMs = attempt.isBackground ? backgroundProbeAgeMs : afterMs - pauseMs;
  const timer = setInterval(() => void member.probe(ageMs), afterMs);
  try {
    return await member.attempt(attempt);
  } finally {
    clearInterval(timer);
  }
}

/** Null if `work` takes longer. */
export async function within<Result>(ms: number, work: Promise<Result>): Promise<Result | null> {
  const { promise, resolve } = Promise.withResolvers<null>();
  const timer = setTimeout(resolve, ms, null);
  try {
    return await Promise.race([work, promise]);
  } finally {
    clearTimeout(timer);
  }
}
