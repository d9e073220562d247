/**
 * Which member gets the agent's requests. They stay with one member while it is up, so that indexes do not go back and
 * forth. An agent without open requests probes no member.
 */

import { within } from "../../cluster/runtime/node-runtime.ts";
import type { Logger } from "../../base/observability/logger.ts";
import { healths, lateMs, Member } from "./member.ts";

/** The result of a probe is used for this long before a request causes another. */
export const freshProbeMs = 250;
/** How often an agent tries to return to its first member, so that agents spread out again after a restart of it. */
const returnEveryMs = 60_000;

export class MemberChoice {
  /** In the order of preference. */
  readonly all: readonly Member[];
  readonly #logger: Logger;
  #current: Member;
  /** Set when the first member fails in use, so that an unsteady one is not chosen again at once. */
  #returnAtMs = 0;
  #logged = "";
  #isClosed = false;

  constructor(urls: readonly string[], logger: Logger) {
    this.all = urls.map((url) => new Member(url, (member) => this.#onHealth(member)));
    this.#current = this.all[0]!;
    this.#logger = logger;
  }

  get current(): Member {
    return this.#current;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  close(): void {
    this.#isClosed = true;
    for (const member of this.all) member.close();
  }

  bestExcept(tried: ReadonlySet<Member>): Member | undefined {
    const others = this.all.toSorted((left, right) => right.health - left.health);
    return [this.#current, ...others].find((one) => !tried.has(one) && one.health !== healths.down);
  }

  async hasBetterThan(member: Member): Promise<boolean> {
    await within(lateMs, member.probe(member.health === healths.up ? 0 : freshProbeMs));
    await this.findHealthyMember();
    return this.#current.health > member.health;
  }

  /** Waits briefly for probes, unless the current member is up. */
  async findHealthyMember(probeAgeMs = freshProbeMs): Promise<void> {
    if (this.#isClosed) return;
    const [first] = this.all;
    if (first !== this.#current) void first!.probe(returnEveryMs);
    if (this.#current.health === healths.up) return;
    const found = Promise.withResolvers<void>();
    const probes = this.all.map(async (member) => {
      await member.probe(probeAgeMs);
      if (member.health === healths.up) found.resolve();
    });
    // In a long outage every request passes here, so members that are known to be down or stale get little time.
    const mayBeUp = this.all.some(({ health }) => health === healths.unknown || health === healths.up);
    await within(mayBeUp ? lateMs : 50, Promise.race([found.promise, Promise.all(probes)]));
  }

  #onHealth(member: Member): void {
    if (this.#isClosed) return;
    const isBack =
      member === this.all[0] && member.health === healths.up && performance.now() >= this.#returnAtMs;
    if (isBack || member.health > this.#current.health) this.moveTo(member);
    else if (member === this.#current && member.health !== healths.up)
      for (const other of this.all) if (other !== member) void other.probe(0);
    for (const other of this.all)
      if (other.health < this.#current.health && (member === other || member === this.#current))
        other.recall();
    this.#logChange();
  }

  moveTo(member: Member): void {
    const wasInUse = this.#logged === this.all[0]!.url.origin;
    if (wasInUse && member !== this.#current) this.#returnAtMs = performance.now() + returnEveryMs;
    this.#current = member;
    this.#logChange();
  }

  #logChange(): void {
    const { health, url } = this.#current;
    const isAway = this.all.every((one) => one.health === healths.down);
    const state = isAway ? "away" : url.origin;
    if (state === this.#logged || (!isAway && health !== healths.up)) return;
    this.#logged = state;
    if (isAway) this.#logger.warn({ why: this.reasons() }, "no member responds");
    else this.#logger.info({ url: url.origin }, "forwarding to member");
  }

  reasons(): string {
    return this.all.flatMap(({ url, reason }) => (reason ? `${url.origin}: ${reason}` : [])).join("; ");
  }
}
