/**
 * A watch gets each change once, in order, at whichever member it continues. If a member no longer knows the
 * changes since then, the watch gets a snapshot, which is not older than what it has seen.
 */

import type { RegistryEvent } from "../../../src/state/machine/commands.ts";
import type { Replica } from "../../../src/cluster/replica/replica.ts";
import type { VirtualTime } from "../../support/time/virtual-time.ts";
import { describe, type AgreedState } from "../checkers/agreed-state.ts";
import type { Random } from "../random.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";

const checker = "watch";

export class Watcher {
  readonly #name: string;
  readonly #time: VirtualTime;
  readonly #random: Random;
  readonly #members: () => readonly SimMember[];
  readonly #state: AgreedState;
  readonly #violate: Violate;
  /** The mean time that it stays at one member. */
  readonly #stayMs: number;
  #cursor = 0;
  #seen = 0;
  #moves = 0;
  #isStopped = false;
  #leave: () => void = () => {};

  constructor(options: {
    readonly name: string;
    readonly time: VirtualTime;
    readonly random: Random;
    readonly members: () => readonly SimMember[];
    readonly state: AgreedState;
    readonly violate: Violate;
    readonly stayMs: number;
  }) {
    this.#name = options.name;
    this.#time = options.time;
    this.#random = options.random;
    this.#members = options.members;
    this.#state = options.state;
    this.#violate = options.violate;
    this.#stayMs = options.stayMs;
  }

  /** It has seen every change up to this revision. */
  get cursor(): number {
    return this.#cursor;
  }

  /** The number of changes that it got. */
  get seen(): number {
    return this.#seen;
  }

  /** Connects to a random member, and after a while to another one. */
  start(): void {
    if (this.#isStopped) return;
    this.attachTo(this.#random.pick(this.#members()));
    this.#time.plan(this.#random.exponential(this.#stayMs), () => this.start());
  }

  /** From now on it stays where it is. */
  stop(): void {
    this.#isStopped = true;
  }

  attachTo(member: SimMember): void {
    this.#leave();
    this.#leave = () => {};
    this.#moves += 1;
    const move = this.#moves;
    // A member that was paused may get to this when the watcher is already elsewhere.
    member.process?.run(() => {
      if (move === this.#moves) this.#attach(member);
    });
  }

  #attach(member: SimMember): void {
    const { replica } = member;
    if (replica === null) return;
    this.#catchUp(member, replica);
    let isAttached = true;
    let { installedIndex } = member;
    const detach = replica.onEvents((events) => {
      if (!isAttached) return;
      const next = events.find(({ revision }) => revision > this.#cursor);
      if (next === undefined) return;
      // After installing a snapshot, a member reports only a limited number of changes. If some are missing,
      // the watch asks for them, as the HTTP layer does. There is no other reason for a gap.
      const hasInstalled = member.installedIndex > installedIndex;
      installedIndex = member.installedIndex;
      if (hasInstalled && next.revision > this.#cursor + 1) this.#catchUp(member, replica);
      else this.#take(member, events);
    });
    this.#leave = () => {
      isAttached = false;
      detach();
      if (member.replica === replica && member.installedIndex === installedIndex)
        this.#mustHaveHeardAll(member, replica);
    };
  }

  /** A watch that stays at one member gets every change that the member applies. */
  #mustHaveHeardAll({ id }: SimMember, { registry }: Replica): void {
    if (this.#cursor < registry.revision)
      this.#violate(
        checker,
        `${this.#name} leaves ${id}, which is at revision ${registry.revision}, but only got changes up to ${this.#cursor}`,
      );
  }

  #catchUp(member: SimMember, { registry }: Replica): void {
    const missed = registry.eventsSince(this.#cursor);
    if (missed === null) this.#reset(member, registry.revision);
    else this.#take(member, missed);
  }

  /** The member does not know all changes since the cursor, so the watch continues with its present state. */
  #reset(member: SimMember, revision: number): void {
    if (this.#state.mustBeKnownAfter(this.#cursor))
      this.#violate(
        checker,
        `${this.#name} got a snapshot from ${member.id}, which should still know the changes after revision ${this.#cursor}`,
      );
    if (revision < this.#cursor)
      this.#violate(
        checker,
        `${this.#name} got a snapshot of revision ${revision} from ${member.id} after revision ${this.#cursor}`,
      );
    this.#cursor = revision;
  }

  #take(member: SimMember, events: readonly RegistryEvent[]): void {
    for (const event of events) {
      // A member that is behind reports changes again that the watcher saw elsewhere.
      if (event.revision <= this.#cursor) continue;
      if (event.revision !== this.#cursor + 1)
        this.#violate(
          checker,
          `${this.#name} at ${member.id} got revision ${event.revision} after ${this.#cursor}`,
        );
      if (this.#state.eventAt(event.revision) !== describe(event))
        this.#violate(
          checker,
          `${this.#name} at ${member.id} got "${describe(event)}" for revision ${event.revision}`,
        );
      this.#cursor = event.revision;
      this.#seen += 1;
    }
  }
}
