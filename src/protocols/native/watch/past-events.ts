/**
 * The past events by service, for watches that resume from long ago. Such watches come together, for example when a
 * network is mended, and each would otherwise read the whole history for its few services.
 */

import { groupInSteps, type Steps } from "../../../base/lib/steps.ts";
import { joinNames } from "../../../base/lib/names.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { serviceOf } from "../../../serving/follow/selection.ts";
import { ownWorkInTurns } from "../../../serving/overload/long-work.ts";
import { isOfService } from "../../../state/machine/commands.ts";
import type { EventsSince } from "../../../state/machine/view.ts";
import type { ServiceEvent } from "../../../state/registry/commands.ts";
import { isOpenEnded, matches, type WatchFilter } from "./filter.ts";

/** A watch reads up to this many events itself, which takes under a millisecond. */
export const fewEvents = 1_000;

/** The index keeps events in memory that the state may have dropped, so it does not stay. */
export const keptMs = 10_000;

interface Index {
  /** It has the events from the oldest that the state had, up to this revision. */
  readonly revision: number;
  readonly byService: ReadonlyMap<string, readonly ServiceEvent[]>;
}

/** Get it with `core.shared`. */
export class PastEvents {
  readonly #own: Caller;
  #index: Index | null = null;
  #building: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;

  constructor(core: Core) {
    this.#own = core.own;
    core.onStop(() => clearTimeout(this.#timer));
  }

  /** A watch waits for this first, so that `since` is quick. */
  async prepare(filter: WatchFilter, revision: number): Promise<void> {
    const { view } = this.#own;
    const unread = view.revision - Math.max(revision, this.#index?.revision ?? 0);
    if (unread <= fewEvents || revision < view.compactedRevision || this.#isUnchanged(filter, revision))
      return;
    await (this.#building ??= ownWorkInTurns(this.#build()).finally(() => (this.#building = null)));
  }

  /** The events of the filter after the revision, in order. Events of other services may be among them. */
  since(filter: WatchFilter, revision: number): EventsSince {
    const [{ view }, index] = [this.#own, this.#index];
    if (revision < view.compactedRevision) return null;
    if (this.#isUnchanged(filter, revision)) return [];
    if (index === null || index.revision - revision <= fewEvents) return view.eventsSince(revision);
    const lists = isOpenEnded(filter)
      ? [...index.byService.values()].filter(([first]) => matches(filter, serviceOf(first!)))
      : [...new Set(filter.services)].map(
          (name) => index.byService.get(joinNames(filter.namespace, name)) ?? [],
        );
    return lists
      .flatMap((events) => events.slice(events.findLastIndex((event) => event.revision <= revision) + 1))
      .sort((left, right) => left.revision - right.revision)
      .concat(view.eventsSince(index.revision)!.filter(isOfService));
  }

  /** Most watches that resume have missed nothing. For named services, that is known without reading the events. */
  #isUnchanged(filter: WatchFilter, since: number): boolean {
    const { view } = this.#own;
    return (
      !isOpenEnded(filter) &&
      filter.services.every((name) => view.service(filter.namespace, name).revision <= since)
    );
  }

  *#build(): Steps<void> {
    const { view } = this.#own;
    const { revision } = view;
    const byService = yield* groupInSteps(
      view.eventsSince(view.compactedRevision)!.filter(isOfService),
      (event) => {
        const { namespace, service } = serviceOf(event);
        return joinNames(namespace, service);
      },
    );
    this.#index = { revision, byService };
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => (this.#index = null), keptMs).unref();
  }
}
