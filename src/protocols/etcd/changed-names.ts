/**
 * Lets a watch that resumes at an old revision skip the events that cannot concern it. A client of quiet keys keeps an old
 * revision, and a restart of a member sends many of them at once. So the events are read once for all watches, and only
 * when one asks.
 */

import { compareText } from "../../base/lib/names.ts";
import { positionOf } from "../../base/lib/sorted-by-name.ts";
import { forEachInSteps, sortInSteps, type Steps } from "../../base/lib/steps.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import { isWithin } from "../../state/keyspace/keys-before.ts";
import type { KeyRange } from "../../state/keyspace/model.ts";
import type { RegistryEvent } from "../../state/machine/commands.ts";
import { shownService } from "../common/keys/consumer-keys.ts";

/** A watch of quiet keys reads at most this many events itself. */
export const revisionsPerSpan = 256;

/** The names of deleted keys take memory, so all spans go after this time without a question. */
export const keptMs = 60_000;

/** What some consecutive revisions have changed. */
interface Span {
  readonly lastRevision: number;
  /** Sorted. With the keys that announce a changed instance, because a drain takes them out of lists. */
  readonly names: readonly string[];
  readonly hasServices: boolean;
}

/** Get it with `core.shared`. */
export class ChangedNames {
  readonly #own: Pick<Caller, "view">;
  /** In order and without a gap. */
  #spans: Span[] = [];
  #work: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;

  constructor(core: Pick<Core, "own" | "onStop">) {
    this.#own = core.own;
    core.onStop(() => clearTimeout(this.#timer));
  }

  /** A watch waits for this first, so that `firstToRead` knows the events. */
  async catchUp(from: number): Promise<void> {
    const { revision, compactedRevision } = this.#own.view;
    if (from <= compactedRevision || from > revision - revisionsPerSpan) return;
    clearTimeout(this.#timer);
    await (this.#work ??= ownWorkInTurns(this.#read()).finally(() => (this.#work = null)));
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => (this.#spans = []), keptMs).unref();
  }

  /** The revision `from`, or a later one if a watch of the range sees no change before that. */
  firstToRead(range: KeyRange, from: number): number {
    const showsServices = shownService(range) !== null;
    let first = from;
    for (const { lastRevision, names, hasServices } of this.#spans) {
      if (lastRevision < first) continue;
      if (first <= lastRevision - revisionsPerSpan || (showsServices && hasServices)) break;
      const name = names[positionOf(names, range.name, (one) => one)];
      if (name !== undefined && isWithin(range, name)) break;
      first = lastRevision + 1;
    }
    return first;
  }

  *#read(): Steps<void> {
    const { view } = this.#own;
    this.#spans = this.#spans.filter(({ lastRevision }) => lastRevision > view.compactedRevision);
    const events = view.eventsSince(this.#spans.at(-1)?.lastRevision ?? view.compactedRevision)!;
    for (let end = revisionsPerSpan; end <= events.length; end += revisionsPerSpan)
      this.#spans.push(yield* this.#spanOf(events.slice(end - revisionsPerSpan, end)));
  }

  *#spanOf(events: readonly RegistryEvent[]): Steps<Span> {
    const names = new Set<string>();
    for (const event of events) {
      if (event.type === "put") for (const name of this.#own.view.keyNamesOf(event.instance)) names.add(name);
      if (event.type === "keys")
        yield* forEachInSteps(event.changes, ({ before, after }) => names.add((after ?? before)!.name));
    }
    yield;
    return {
      lastRevision: events.at(-1)!.revision,
      names: yield* sortInSteps([...names], compareText),
      hasServices: events.some(({ type }) => type !== "keys"),
    };
  }
}
