/** Queries about expiry, for the leader's decisions and for the diagnosis. Every `now` is a cluster time. */

import { holdCauses } from "../../base/lib/hold-causes.ts";
import { aliveCheckOf, isLeaving } from "../registry/agents.ts";
import type { Trouble } from "../registry/commands.ts";
import type { Hold, Wait } from "../registry/data/holds.ts";
import { never, Registration } from "../registry/data/registration.ts";
import type { Instance } from "../registry/model.ts";
import { checkWait, leaseWait } from "../registry/waits.ts";
import { expiring, firstDue, heldUntil, overdue, providersOf, waitOf, type Stores } from "./due.ts";

export interface Provider {
  readonly instance: Instance;
  readonly wait: Wait;
  /** Whether a presence connection of our API is attached. */
  readonly isAttached: boolean;
}

export interface HoldInEffect extends Hold {
  /** How many overdue instances it keeps. */
  readonly instances: number;
  /** When the last of them leaves, unless the trouble goes on. */
  readonly until: number;
}

export class ExpiryView {
  readonly #stores: Stores;

  constructor(stores: Stores) {
    this.#stores = stores;
  }

  /** False if an operator has turned holds off. */
  get mayHold(): boolean {
    return this.#stores.state.holds.isOn;
  }

  /** Whether `expire` entries have other work than deadlines. A cluster whose memory is full may have no other entries. */
  get hasBacklog(): boolean {
    const { histories, backlog } = this.#stores.state;
    return histories.isExceeded || !backlog.isEmpty;
  }

  holdFor(trouble: Trouble): Hold | undefined {
    return this.#stores.state.holds.of(trouble);
  }

  /** What an `expire` would act on first; null for nothing. During a hold, this looks at every lease. */
  next(now: number): { readonly wait: Wait | null } | null {
    const due = expiring(this.#stores, now).next().value;
    return due === undefined ? null : { wait: waitOf(this.#stores, due) };
  }

  /** All instances that Rollcall waits to hear from, or an even sample of at most `size`. */
  providers(size: number): readonly Provider[] {
    const { state } = this.#stores;
    const found: Provider[] = [];
    // Many slots may be free, or belong to keys or to probed instances.
    for (const slot of scattered(state.leases.slots).take(100 * size)) {
      if (found.length >= size) break;
      const holder = state.leases.holderOf(slot);
      if (!(holder instanceof Registration)) continue;
      const wait = leaseWait(state, holder) ?? checkWait(state, holder);
      if (wait === null || wait.dueAt === never) continue;
      for (const instance of this.#heardThrough(holder.instance))
        found.push({ instance, wait, isAttached: holder.connection !== 0 });
    }
    return found.slice(0, size);
  }

  /**
   * An agent's heartbeat stands for its whole machine. So the node counts as a service of its own with three
   * providers, and two agents are enough for a census. An agent that was stopped says nothing about the network.
   */
  #heardThrough(instance: Instance): readonly Instance[] {
    const alive = aliveCheckOf(instance);
    if (alive === undefined) return [instance];
    if (isLeaving(alive)) return [];
    const machine = { ...instance, service: instance.id };
    return [machine, machine, machine];
  }

  /** The holds that keep something now. An instance counts only for the first cause that explains its silence. */
  holdsInEffect(now: number): readonly HoldInEffect[] {
    const stores = this.#stores;
    if (!stores.state.holds.mayKeepAny(now) || (firstDue(stores.state)?.at ?? Infinity) > now) return [];
    const found = stores.state.holds.all
      .toSorted((left, right) => holdCauses.indexOf(left.cause) - holdCauses.indexOf(right.cause))
      .map((hold) => ({ hold, kept: new Set<Registration>(), until: 0 }));
    for (const due of overdue(stores, now)) {
      const ends = found.map(({ hold }) => heldUntil(stores, due, hold));
      const first = found[ends.findIndex((end) => now < end)];
      if (first === undefined) continue;
      first.until = Math.max(first.until, ...ends);
      for (const provider of providersOf(stores, due)) first.kept.add(provider);
    }
    return found.flatMap(({ hold, kept, until }) =>
      until > 0 ? { ...hold, instances: kept.size, until } : [],
    );
  }
}

/** Each number below `count` once. Steps of the golden ratio spread every prefix evenly, whatever pattern the fleet has. */
export function* scattered(count: number): Generator<number> {
  const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));
  let step = Math.ceil(count * 0.618_034);
  while (gcd(count, step) > 1) step += 1;
  for (let i = 0; i < count; i += 1) yield (i * step) % count;
}
