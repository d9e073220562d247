/**
 * The one reader of the member's events for all protocols. It delivers each change to its followers, in order and
 * without a gap. That can take longer than a heartbeat may wait, so it happens after the turn in which the member has
 * applied the change, and in slices of a few milliseconds.
 */

import { finish, type Steps } from "../../base/lib/steps.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import type { RegistryEvent } from "../../state/machine/commands.ts";
import type { Core } from "../contract.ts";
import type { Rights } from "../access/rights.ts";
import { FollowerIndex, type Group } from "./follower-index.ts";
import type { Following, Selection, Sink } from "./selection.ts";

/** Other work gets its turn after this many milliseconds. */
const sliceMs = 5;

/**
 * It also gets its turn after this many batches or steps of sinks. A write to a stream takes about 10 µs, most of it
 * after the slice, when Node uncorks the socket.
 */
const stepsPerSlice = 500;

interface Follower {
  readonly selection: Selection<unknown>;
  readonly sink: Sink<unknown>;
  /** Its rights may grow meanwhile. */
  readonly reader: { readonly rights: Rights };
  /** The first revision to deliver. */
  from: number;
  isClosed: boolean;
  close(): void;
}

interface Found {
  readonly revision: number;
  readonly changes: readonly unknown[];
}

type Start = Pick<Follower, "selection" | "sink" | "reader" | "from">;

/**
 * Quick sinks, and followers with and without batches, are served apart, each at their own pace. So ZooKeeper's responses
 * never wait for thousands of streams, and the consumers of services never wait for thousands of watches of keys.
 */
export class Cursor {
  readonly #quick: Reader;
  readonly #batched: Reader;
  readonly #unbatched: Reader;

  constructor(core: Core, member: Pick<RegistryMember, "registry">) {
    this.#quick = new Reader(core, member, false);
    this.#batched = new Reader(core, member, true);
    this.#unbatched = new Reader(core, member, false);
  }

  /** `Caller.follow`, after its checks. Each of `atClose` is called once, however following ends. */
  follow(start: Start, atClose: readonly (() => void)[]): Following {
    if (start.selection.isBatched) return this.#batched.follow(start, atClose);
    return (start.sink.isQuick ? this.#quick : this.#unbatched).follow(start, atClose);
  }

  /** For drains: whether every sink has passed on every change up to this revision. */
  hasDelivered(revision: number): boolean {
    return [this.#quick, this.#batched, this.#unbatched].every((reader) => reader.hasDelivered(revision));
  }

  /** See `Caller.keysDelivered`. */
  whenRead(): Promise<void> {
    return this.#unbatched.whenDone();
  }

  /**
   * Call it whenever the state may have changed, with the number of events that the member has just applied. It only
   * plans the work, so the member may still be applying entries.
   */
  wake(applied = 0): void {
    this.#quick.wake(applied);
    this.#unbatched.wake(applied);
    this.#batched.wake(applied);
  }
}

/** Works in passes. A pass delivers all changes that were applied before it began. */
class Reader {
  readonly #core: Core;
  readonly #member: Pick<RegistryMember, "registry">;
  readonly #isBatched: boolean;
  readonly #current = new FollowerIndex<Follower>();
  /** Followers that may need past changes before they join the current ones. */
  readonly #joining = new Set<Follower>();
  /** The promises that sinks have returned, each with the first revision that it stands for. */
  readonly #unfinished = new Map<Promise<void>, number>();
  readonly #waiters: (() => void)[] = [];
  #deliveredRevision: number;
  /** The events that the member has applied since the last pass began, without the events of a snapshot. */
  #applied = 0;
  /** When the oldest change was applied that no pass has taken yet. */
  #appliedAtMs: number | null = null;
  #pass: Steps<void> | null = null;
  #isPlanned = false;
  #sliceEndsMs = 0;

  constructor(core: Core, member: Pick<RegistryMember, "registry">, isBatched: boolean) {
    this.#core = core;
    this.#member = member;
    this.#isBatched = isBatched;
    this.#deliveredRevision = member.registry.revision;
  }

  follow(start: Start, atClose: readonly (() => void)[]): Following {
    const close = (): void => {
      if (follower.isClosed) return;
      follower.isClosed = true;
      this.#joining.delete(follower);
      this.#current.delete(follower);
      for (const end of atClose) end();
    };
    const follower = { ...start, isClosed: false, close };
    if (start.from > this.#member.registry.revision && start.sink.caughtUp === undefined)
      this.#current.add(follower);
    else this.#joining.add(follower);
    if (this.#joining.has(follower)) this.wake();
    return { close, deliveredRevision: () => this.#deliveredRevision, whenDelivered: () => this.whenDone() };
  }

  hasDelivered(revision: number): boolean {
    return (
      this.#deliveredRevision >= revision && this.#unfinished.values().every((first) => first > revision)
    );
  }

  whenDone(): Promise<void> {
    if (this.#isDone) return Promise.resolve();
    this.wake();
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  wake(applied = 0): void {
    this.#applied += applied;
    if (applied > 0) this.#appliedAtMs ??= performance.now();
    if (this.#isDone || this.#isPlanned) return;
    this.#isPlanned = true;
    setImmediate(() => this.#takeTurn());
  }

  get #isDone(): boolean {
    const { revision } = this.#member.registry;
    return this.#pass === null && this.#deliveredRevision === revision && this.#joining.size === 0;
  }

  get #isSliceOver(): boolean {
    return performance.now() > this.#sliceEndsMs;
  }

  #takeTurn(): void {
    this.#isPlanned = false;
    this.#sliceEndsMs = performance.now() + sliceMs;
    this.#pass ??= this.#deliverPass();
    for (let steps = 0; steps < stepsPerSlice; steps += 1) {
      if (this.#pass.next().done === true) this.#pass = null;
      if (this.#pass === null || this.#isSliceOver) break;
    }
    if (this.#isDone) for (const resolve of this.#waiters.splice(0)) resolve();
    this.wake();
  }

  *#deliverPass(): Steps<void> {
    const { revision } = this.#member.registry;
    const [missed, appliedAtMs] = [revision - this.#deliveredRevision, this.#appliedAtMs];
    // A snapshot from the leader can bring a whole window of events, too many to collect for each of thousands of filters.
    const isFar =
      this.#isBatched && missed > Math.max(this.#applied, this.#core.limits.watch.missedChangesMax);
    [this.#applied, this.#appliedAtMs] = [0, null];
    try {
      yield* this.#deliverNew(isFar);
      if (this.#joining.size > 0) yield* this.#deliverPast(revision, isFar);
    } catch (bug) {
      this.#fail([...this.#current.all(), ...this.#joining], revision, bug);
    }
    this.#deliveredRevision = revision;
    if (this.#isBatched && appliedAtMs !== null && !this.#current.isEmpty)
      this.#core.metrics.changesDelivered(performance.now() - appliedAtMs);
  }

  *#deliverNew(isFar: boolean): Steps<void> {
    if (this.#current.isEmpty) return;
    const events = isFar ? null : this.#member.registry.eventsSince(this.#deliveredRevision);
    if (events !== null) return yield* this.#deliver(this.#current, events);
    // A gap: the member has installed a snapshot, or has compacted the events. Every follower joins again.
    for (const follower of this.#current.all()) {
      follower.from = Math.max(follower.from, this.#deliveredRevision + 1);
      this.#current.delete(follower);
      this.#joining.add(follower);
    }
  }

  /** For all followers together, because after a restart thousands continue from about the same revision. */
  *#deliverPast(revision: number, isFar: boolean): Steps<void> {
    const { registry } = this.#member;
    const joining = [...this.#joining];
    const oldest = registry.compactedRevision + 1;
    const first = joining.reduce(
      (min, { from }) => (from < oldest ? min : Math.min(min, from)),
      revision + 1,
    );
    const events = registry.eventsSince(first - 1)?.filter((event) => event.revision <= revision);
    const known = events === undefined ? Math.max(oldest, revision + 1) : oldest;
    const index = new FollowerIndex<Follower>();
    for (const follower of joining) {
      const from = isFar && follower.sink.lost !== undefined ? Math.max(known, revision + 1) : known;
      if (follower.from >= from) index.add(follower);
      else yield this.#lose(follower, from);
    }
    yield* this.#deliver(index, events ?? []);
    for (const follower of joining) {
      if (!this.#joining.delete(follower)) continue;
      follower.from = Math.max(follower.from, revision + 1);
      this.#current.add(follower);
      try {
        follower.sink.caughtUp?.();
      } catch (bug) {
        this.#fail([follower], revision, bug);
      }
      if (this.#isSliceOver) yield;
    }
  }

  *#deliver(index: FollowerIndex<Follower>, events: readonly RegistryEvent[]): Steps<void> {
    const { registry } = this.#member;
    const batches = new Map<Group<Follower>, Found[]>();
    for (const event of events) {
      const { revision } = event;
      for (const [group, part] of yield* index.near(event, registry)) {
        if (this.#isSliceOver) yield;
        try {
          const found = { revision, changes: group.selection.changesIn(part, registry, events) };
          if (found.changes.length === 0) continue;
          if (!this.#isBatched) yield* this.#notify(group, [found]);
          else if (batches.has(group)) batches.get(group)!.push(found);
          else batches.set(group, [found]);
        } catch (bug) {
          this.#fail([...group.followers], revision, bug);
        }
      }
      if (this.#isSliceOver) yield;
    }
    for (const [group, batch] of batches) yield* this.#notify(group, batch);
  }

  *#notify({ selection, followers }: Group<Follower>, batch: readonly Found[]): Steps<void> {
    const [first, last] = [batch[0]!.revision, batch.at(-1)!.revision];
    const since = (from: number): readonly unknown[] =>
      batch.flatMap(({ revision, changes }) => (revision < from ? [] : changes));
    const all = since(first);
    const byRights = new Map<Rights, readonly unknown[]>();
    for (const follower of followers) {
      const {
        from,
        reader: { rights },
        sink,
      } = follower;
      if (follower.isClosed || from > last) continue;
      try {
        let changes = from > first ? since(from) : all;
        if (rights.isLimited && changes === all)
          byRights.set(rights, (changes = byRights.get(rights) ?? selection.visibleTo(rights, all)));
        else if (rights.isLimited) changes = selection.visibleTo(rights, changes);
        const work = changes.length === 0 ? undefined : sink.changed(last, changes);
        if (work instanceof Iterator) yield* work as Steps<void>;
        else this.#delayDrains(work, first);
      } catch (bug) {
        this.#fail([follower], last, bug);
      }
      if (this.#isBatched || this.#isSliceOver) yield;
    }
  }

  #delayDrains(work: unknown, first: number): void {
    if (!(work instanceof Promise) || this.#unfinished.has(work)) return;
    this.#unfinished.set(work, first);
    void work.catch((bug: unknown) => this.#report(bug)).then(() => this.#unfinished.delete(work));
  }

  /** Only these followers miss the changes up to `revision`, whatever is wrong with them. */
  #fail(followers: readonly Follower[], revision: number, bug: unknown): void {
    this.#report(bug);
    for (const follower of followers) this.#lose(follower, revision + 1, bug as Error);
  }

  #lose(follower: Follower, from: number, bug?: Error): undefined {
    if (follower.isClosed) return;
    const { sink } = follower;
    try {
      if (sink.lost !== undefined) follower.close();
      const work = sink.lost === undefined ? sink.changed(from - 1, []) : undefined;
      if (work instanceof Iterator) finish(work as Steps<void>);
      else this.#delayDrains(work, follower.from);
      sink.lost?.(from, bug);
    } catch (error) {
      if (bug === undefined) this.#report(error);
    }
  }

  #report(bug: unknown): void {
    this.#core.reportBug("a change could not be delivered", bug);
  }
}
