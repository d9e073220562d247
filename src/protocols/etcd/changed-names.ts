/**
 * Lets a watch that resumes at an old revision skip the events that cannot concern it. A client of quiet keys keeps an old
 * revision, and a restart of a member sends many of them at once. So the events are read once for all watches, and only
 * when one asks.
 */

import { compareText } from "../../base/lib/names.ts";
import { positionOf } from "../../base/lib/sorted-by-name.ts";
import { forEachInSteps, sortInSteps, type Steps } from "../../base/lib/steps.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { serviceOf } from "../../serving/follow/selection.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import { isWithin } from "../../state/keyspace/keys-before.ts";
import type { KeyRange } from "../../state/keyspace/model.ts";
import { isOfService, type RegistryEvent } from "../../state/machine/commands.ts";
import { shownService } from "../common/keys/consumer-keys.ts";

/** A watch searches each span, so they are long where the history allows it. */
export const revisionsPerSpan = 256;

/** A watch of quiet keys reads fewer events than these itself. */
export const revisionsMin = 16;

/** The names of deleted keys take memory, so all spans go after this time without a question. */
export const keptMs = 60_000;

/** Each name with the revision of its last change, sorted by name. */
type Changed = readonly (readonly [name: string, revision: number])[];

/** Names that follow each other in their order. */
interface Names {
  readonly first: string;
  readonly has: (name: string) => boolean;
}

/** What some consecutive revisions have changed. */
interface Span {
  readonly firstRevision: number;
  readonly lastRevision: number;
  /** With the keys that announce a changed instance, because a drain takes them out of lists. */
  readonly keys: Changed;
  /** Of all namespaces. */
  readonly services: Changed;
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
    if (from <= compactedRevision || from > revision - revisionsMin) return;
    clearTimeout(this.#timer);
    await (this.#work ??= ownWorkInTurns(this.#read()).finally(() => (this.#work = null)));
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => (this.#spans = []), keptMs).unref();
  }

  /** The revision `from`, or a later one if a watch of the range sees no change before that. */
  firstToRead(range: KeyRange, from: number): number {
    const service = shownService(range);
    const keys = { first: range.name, has: (name: string) => isWithin(range, name) };
    const services =
      service === null ? null : { first: service, has: (name: string) => name.startsWith(service) };
    let first = from;
    for (const span of this.#spans) {
      if (span.lastRevision < first) continue;
      if (first < span.firstRevision || hasChange(span.keys, keys, first)) break;
      if (services !== null && hasChange(span.services, services, first)) break;
      first = span.lastRevision + 1;
    }
    return first;
  }

  *#read(): Steps<void> {
    const { view } = this.#own;
    this.#spans = this.#spans.filter(({ lastRevision }) => lastRevision > view.compactedRevision);
    const events = view.eventsSince(this.#spans.at(-1)?.lastRevision ?? view.compactedRevision)!;
    for (let begin = 0; begin + revisionsMin <= events.length; begin += revisionsPerSpan)
      this.#spans.push(yield* this.#spanOf(events.slice(begin, begin + revisionsPerSpan)));
  }

  *#spanOf(events: readonly RegistryEvent[]): Steps<Span> {
    const [keys, services] = [new Map<string, number>(), new Map<string, number>()];
    for (const event of events) {
      const note = (name: string): unknown => keys.set(name, event.revision);
      if (isOfService(event)) services.set(serviceOf(event).service, event.revision);
      if (event.type === "put") for (const name of this.#own.view.keyNamesOf(event.instance)) note(name);
      if (event.type === "keys")
        yield* forEachInSteps(event.changes, ({ before, after }) => note((after ?? before)!.name));
    }
    yield;
    return {
      firstRevision: events[0]!.revision,
      lastRevision: events.at(-1)!.revision,
      keys: yield* sorted(keys),
      services: yield* sorted(services),
    };
  }
}

function sorted(revisions: ReadonlyMap<string, number>): Steps<Changed> {
  return sortInSteps([...revisions], ([left], [right]) => compareText(left, right));
}

/** True also if the span has many of the names, because reading its events then costs no more than the search. */
function hasChange(changed: Changed, names: Names, from: number): boolean {
  const begin = positionOf(changed, names.first, ([name]) => name);
  for (let i = begin; i < changed.length && names.has(changed[i]![0]); i += 1)
    if (changed[i]![1] >= from || i - begin >= revisionsPerSpan) return true;
  return false;
}
