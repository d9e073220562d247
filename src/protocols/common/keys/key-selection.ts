/**
 * Watches of keys. Each gets every change in its range, in order and without a gap, from a revision on.
 *
 * There can be tens of thousands, and notifying them takes longer than a heartbeat may wait. So it happens after the
 * turn in which the member has applied a change, and in pieces of a few milliseconds.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import type { RegistryEvent } from "../../../state/machine/commands.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import { isWithin } from "../../../state/keyspace/keys-before.ts";
import type { Key, KeyRange } from "../../../state/keyspace/model.ts";
import type { InstanceKey } from "../../../state/registry/model.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import type { Rights } from "../../../serving/rights.ts";
import { changesForConsumers } from "./consumer-keys.ts";
import { describedByKey } from "./described-instance.ts";
import { isDrained, type ListChange } from "./drained-providers.ts";
import { environmentIn } from "./environments.ts";
import { visibleChanges } from "./visible-keys.ts";
import { WatchIndex } from "../../../serving/follow/follower-index.ts";

export interface KeyWatcher {
  /** The changes of one transaction within the range. If it returns a promise, everything later waits for that. */
  changed(revision: number, changes: readonly ListChange[]): void | Promise<void>;
  /** Everything that had happened before the watch started was told. */
  pastTold?(): void;
  /**
   * Ends the watch: some changes are no longer known, or could not be told because of a bug. From the revision `from`
   * on all are known. The watcher reports the bug.
   */
  lost(from: number, bug?: Error): void;
}

/** Its watcher gets only the keys that the token of the caller covers. */
export class KeyWatch {
  readonly rights: Rights;
  readonly range: KeyRange;
  /** The first revision to deliver, which may be a past or a future one. */
  readonly from: number;
  readonly watcher: KeyWatcher;
  readonly #all: AllWatches;
  isClosed = false;

  constructor({ core, rights }: Caller, range: KeyRange, from: number, watcher: KeyWatcher) {
    this.rights = rights;
    this.range = range;
    this.from = from;
    this.watcher = watcher;
    this.#all = core.shared(AllWatches);
  }

  start(): void {
    this.#all.start(this);
  }

  close(): void {
    this.isClosed = true;
    this.#all.forget(this);
  }
}

/**
 * Resolves when all watches on this member have been told everything. Code that awaits it continues before the next
 * change is applied.
 */
export function allWatchesTold(core: Core): Promise<void> {
  return core.shared(AllWatches).tell();
}

/** All watches on this member have been told every change up to this revision. */
export function toldRevision(core: Core): number {
  return core.shared(AllWatches).told;
}

/** How long watches are notified before other work gets its turn, milliseconds. */
const turnMs = 5;

class AllWatches {
  readonly #own: Caller;
  /** Watches that have received all changes up to `#told`. */
  readonly #following = new WatchIndex<KeyWatch>();
  /** Watches that have just started, and may need past changes first. */
  #started = new Set<KeyWatch>();
  #told: number;
  #telling: Promise<void> | null = null;
  #turnEndsMs = 0;

  constructor(core: Core) {
    this.#own = core.own;
    this.#told = core.own.view.revision;
    core.onEvents(() => this.tell());
    core.addPublisher({ hasTold: (revision) => this.#told >= revision });
  }

  get told(): number {
    return this.#told;
  }

  start(watch: KeyWatch): void {
    this.#started.add(watch);
    void this.tell();
  }

  forget(watch: KeyWatch): void {
    this.#started.delete(watch);
    this.#following.delete(watch);
  }

  tell(): Promise<void> {
    return this.#isTold ? Promise.resolve() : (this.#telling ??= this.#tellAll());
  }

  get #isTold(): boolean {
    return this.#telling === null && this.#started.size === 0 && this.#told === this.#own.view.revision;
  }

  async #tellAll(): Promise<void> {
    await this.#pause();
    do {
      await this.#tellNews();
      await this.#tellPast();
    } while (this.#started.size > 0 || this.#told !== this.#own.view.revision);
    this.#telling = null;
  }

  async #tellNews(): Promise<void> {
    const { view } = this.#own;
    const { revision } = view;
    const events = this.#following.isEmpty ? [] : view.eventsSince(this.#told);
    // After this member has installed a snapshot.
    if (events === null) this.#endLost([...this.#following.all()]);
    else await this.#tellEvents(this.#following, events);
    this.#told = revision;
  }

  /** All together: after a restart thousands of watches may continue from about the same revision. */
  async #tellPast(): Promise<void> {
    if (this.#started.size === 0) return;
    const started = this.#endLost([...this.#started]);
    this.#started = new Set();
    const from = started.reduce((first, watch) => Math.min(first, watch.from), this.#told + 1);
    const events = this.#own.view.eventsSince(from - 1) ?? [];
    const index = new WatchIndex<KeyWatch>();
    for (const watch of started) index.add(watch);
    await this.#tellEvents(
      index,
      events.filter(({ revision }) => revision <= this.#told),
    );
    for (const watch of started) if (!watch.isClosed) this.#endPast(watch);
    for (const watch of started) if (!watch.isClosed) this.#following.add(watch);
  }

  #endPast(watch: KeyWatch): void {
    try {
      watch.watcher.pastTold?.();
    } catch (bug) {
      endLost(watch, this.#told + 1, bug);
    }
  }

  /** Ends watches whose next changes are no longer known. Returns the others. */
  #endLost(watches: readonly KeyWatch[]): readonly KeyWatch[] {
    const known = this.#own.view.compactedRevision + 1;
    return watches.filter((watch) => {
      if (watch.from >= known) return true;
      endLost(watch, known);
      return false;
    });
  }

  async #tellEvents(index: WatchIndex<KeyWatch>, events: readonly RegistryEvent[]): Promise<void> {
    const { view } = this.#own;
    const deleted = new DeletedKeys(events);
    for (const event of events) {
      for (const { range, watches } of index.near(event, view)) {
        try {
          const changes = changesWithin(range, event, view, deleted);
          if (changes.length > 0) await this.#tellChanges(watches, event.revision, changes);
          else if (this.#isTurnOver) await this.#pause();
        } catch (bug) {
          for (const watch of watches) endLost(watch, event.revision + 1, bug);
        }
      }
    }
  }

  async #tellChanges(
    watches: Iterable<KeyWatch>,
    revision: number,
    changes: readonly ListChange[],
  ): Promise<void> {
    const byRights = new Map<Rights, readonly ListChange[]>();
    for (const watch of watches) {
      if (watch.isClosed || revision < watch.from) continue;
      try {
        const { rights, watcher } = watch;
        if (rights.isLimited && !byRights.has(rights)) byRights.set(rights, visibleChanges(rights, changes));
        const visible = byRights.get(rights) ?? changes;
        const done = visible.length === 0 ? undefined : watcher.changed(revision, visible);
        if (done !== undefined) await done;
      } catch (bug) {
        endLost(watch, revision + 1, bug);
      }
      if (this.#isTurnOver) await this.#pause();
    }
  }

  get #isTurnOver(): boolean {
    return performance.now() > this.#turnEndsMs;
  }

  async #pause(): Promise<void> {
    await nextTurn();
    this.#turnEndsMs = performance.now() + turnMs;
  }
}

/** Only this watch ends, whatever is wrong with it. */
function endLost(watch: KeyWatch, from: number, bug?: unknown): void {
  watch.close();
  try {
    watch.watcher.lost(from, bug as Error | undefined);
  } catch {
    // There is nothing left to tell its client.
  }
}

function changesWithin(
  range: KeyRange,
  event: RegistryEvent,
  registry: MachineView,
  deleted: DeletedKeys,
): readonly ListChange[] {
  if (event.type === "keys") {
    const changes = event.changes.filter((change) => isWithin(range, nameOf(change)));
    if (range.end === undefined) return changes;
    return changes.filter(({ after }) => after === null || !isDrained(registry, after));
  }
  // A real key that was deleted has an event of its own.
  const changes = changesForConsumers(registry, range, event, deleted.environmentOf);
  return changes.filter((change) => !deleted.has(nameOf(change)));
}

function nameOf({ before, after }: ListChange): string {
  return (after ?? before)!.name;
}

/** The keys that some events have deleted. They are looked at only if a watch needs them. */
class DeletedKeys {
  readonly #events: readonly RegistryEvent[];
  #keys: ReadonlyMap<string, Key> | null = null;
  #environments: ReadonlyMap<string, string | undefined> | null = null;

  constructor(events: readonly RegistryEvent[]) {
    this.#events = events;
  }

  get #byName(): ReadonlyMap<string, Key> {
    return (this.#keys ??= new Map(
      this.#events
        .flatMap((event) => (event.type === "keys" ? event.changes : []))
        .flatMap(({ before, after }) => (after === null && before !== null ? [[before.name, before]] : [])),
    ));
  }

  has(name: string): boolean {
    return this.#byName.has(name);
  }

  /** The environment of the key that had announced the instance. */
  readonly environmentOf = ({ service, id }: InstanceKey): string | undefined => {
    this.#environments ??= new Map(
      [...this.#byName.values()]
        .flatMap((key) => (key.lease === "" ? [] : (describedByKey(key) ?? [])))
        .map((described) => [`${described.service}/${described.id}`, environmentIn(described.declared)]),
    );
    return this.#environments.get(`${service}/${id}`);
  };
}
