/** What the rule knows in one evaluation of the deadlines. All times are cluster times. */

import { isOfNamespace } from "../../../base/lib/hold-causes.ts";
import { joinNames } from "../../../base/lib/names.ts";
import type { ExpiryView, Overdue, Provider, ServiceFacts } from "../../../state/machine/expiry-view.ts";
import type { Silence, TroubleSpan, Wait } from "../../../state/registry/data/holds.ts";
import { ownHold, type Instance } from "../../../state/registry/model.ts";
import { Census } from "./census.ts";
import { Locks } from "./locks.ts";
import { LostTime } from "./lost-time.ts";
import { Newcomers } from "./newcomers.ts";

/** A provider, and the sign of life that it owes. */
export interface Case {
  readonly provider: Provider;
  readonly wait: Wait;
  readonly silence: Silence;
  readonly service: ServiceFacts;
  readonly mayHaveLocks: boolean;
}

export class Evidence {
  readonly view: ExpiryView;
  readonly now: number;
  readonly lost: LostTime;
  readonly census: Census;
  readonly locks: Locks;
  readonly #troubles: readonly TroubleSpan[];
  readonly #overdue: readonly Overdue[];
  /** By service: the expiries of this evaluation, which its window does not have yet. */
  readonly #expiries = new Map<string, number>();
  #newcomers: Newcomers | null = null;

  constructor(view: ExpiryView, now: number, troubles: readonly TroubleSpan[], overdue: readonly Overdue[]) {
    this.view = view;
    this.now = now;
    this.lost = new LostTime(troubles, now);
    this.census = new Census(view, this.lost, now);
    this.locks = new Locks(view, this.lost, this.census, now);
    this.#troubles = troubles;
    this.#overdue = overdue;
  }

  /** An estimate in µs: 0.1 for each lease, if there was a search for newcomers. */
  get searchWork(): number {
    return this.#newcomers === null ? 0 : this.view.leaseSlots / 10;
  }

  get newcomers(): Newcomers {
    return (this.#newcomers ??= new Newcomers(
      this.view,
      this.#overdue.flatMap(({ providers }) => providers),
      this.now,
    ));
  }

  /** Whether an earlier evaluation has held the provider, also one of another leader. */
  wasHeld({ provider, wait }: Case): boolean {
    return ownHold(provider.instance) !== null || this.#isHeldByNote(wait);
  }

  wasHeldWithNamespace({ provider, wait }: Case): boolean {
    const cause = ownHold(provider.instance)?.cause;
    return (cause !== undefined && isOfNamespace(cause)) || this.#isHeldByNote(wait);
  }

  /**
   * A state from before the rule `leaderDecides` may have a hold that marks no instance, and is only a note of trouble. It
   * stands for the providers that fell silent by its beginning, or within their TTL of it.
   */
  #isHeldByNote({ heardAt, dueAt, ttlMs }: Wait): boolean {
    return this.#troubles.some(
      ({ cause, since, lastAt }) =>
        (cause === "silence" || cause === "connections") && heardAt <= since + ttlMs && dueAt <= lastAt,
    );
  }

  /** Each voter probes a sample of the namespace before it reports a silence, and notes if most of that is silent. */
  notesOfProbes({ provider: { instance }, silence }: Case): readonly TroubleSpan[] {
    return this.#troubles.filter(
      ({ cause, namespace, since, lastAt }) =>
        cause === "probes" &&
        (namespace ?? instance.namespace) === instance.namespace &&
        since <= silence.missedAt &&
        lastAt >= silence.heardAt,
    );
  }

  /** How many instances of its service have expired in this evaluation. */
  expiriesBeside({ namespace, service }: Instance): number {
    return this.#expiries.get(joinNames(namespace, service)) ?? 0;
  }

  countExpiry(instance: Instance): void {
    this.#expiries.set(joinNames(instance.namespace, instance.service), this.expiriesBeside(instance) + 1);
  }
}
