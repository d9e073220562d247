/**
 * Keeps a gateway's index current. It catches up when a request needs the index, from the events since the last
 * request, so an unused gateway costs nothing and a used one scans nothing.
 */

import { finish, forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import type { RegistryEvent } from "../../state/machine/commands.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { Instance, InstanceKey } from "../../state/registry/model.ts";
import type { Core } from "../../serving/contract.ts";
import { ownWorkInTurns } from "../../serving/long-work.ts";
import { instancesIn } from "./services.ts";

interface EventReader {
  /** At the first request, and when the events since the last one are gone. It reads the state in its first step. */
  rebuild(registry: MachineView): Steps<void>;
  take(event: RegistryEvent): void;
}

/** How far an index has read the events. */
export class EventCursor {
  readonly #core: Core;
  readonly #reader: EventReader;
  /** -1 while the index has to be built. */
  #revision = -1;
  #work: Steps<void> | null = null;
  #waited: Promise<void> | null = null;

  constructor(core: Core, reader: EventReader) {
    this.#core = core;
    this.#reader = reader;
  }

  /** A request waits for this first, so that little is left for `catchUpNow`. */
  async catchUp(): Promise<void> {
    if (!this.#isBehind) return;
    await (this.#waited ??= ownWorkInTurns((this.#work ??= this.#read())).finally(
      () => (this.#waited = null),
    ));
  }

  catchUpNow(): void {
    if (this.#isBehind) finish((this.#work ??= this.#read()));
  }

  get hasMissedEvents(): boolean {
    return this.#work === null && this.#revision < this.#core.own.view.compactedRevision;
  }

  get #isBehind(): boolean {
    return this.#revision !== this.#core.own.view.revision;
  }

  *#read(): Steps<void> {
    try {
      while (this.#isBehind) {
        const { view } = this.#core.own;
        const { revision } = view;
        const events = this.#revision < 0 ? null : view.eventsSince(this.#revision);
        this.#revision = -1;
        if (events === null) yield* this.#reader.rebuild(view);
        else yield* forEachInSteps(events, (event) => this.#reader.take(event));
        this.#revision = revision;
      }
    } finally {
      this.#work = null;
    }
  }
}

export interface InstanceIndex {
  /** A new or changed instance. */
  put(instance: Instance): void;
  delete(key: InstanceKey): void;
}

/** An index over the instances of each namespace. It has all of them, whatever the token of a request covers. */
export class InstanceFeed<Index extends InstanceIndex> {
  readonly #core: Core;
  readonly #newIndex: () => Index;
  readonly #indexes = new Map<string, { index: Index; readonly cursor: EventCursor }>();

  constructor(core: Core, newIndex: () => Index) {
    this.#core = core;
    this.#newIndex = newIndex;
  }

  /** A request waits for this first, so that `indexOf` is quick. */
  catchUp(namespace: string): Promise<void> {
    return this.#of(namespace).cursor.catchUp();
  }

  indexOf(namespace: string): Index {
    const known = this.#of(namespace);
    known.cursor.catchUpNow();
    return known.index;
  }

  #of(namespace: string): { readonly index: Index; readonly cursor: EventCursor } {
    const known = this.#indexes.get(namespace);
    if (known !== undefined) return known;
    const cursor = new EventCursor(this.#core, {
      rebuild: (registry) => {
        made.index = this.#newIndex();
        return forEachInSteps(instancesIn(registry, namespace), (instance) => made.index.put(instance));
      },
      take: (event) => {
        if (event.type === "put" && event.instance.namespace === namespace) made.index.put(event.instance);
        if (event.type === "delete" && event.namespace === namespace) made.index.delete(event);
      },
    });
    const made = { index: this.#newIndex(), cursor };
    // An index that cannot catch up any more only keeps old instances in memory.
    for (const [name, other] of this.#indexes) if (other.cursor.hasMissedEvents) this.#indexes.delete(name);
    // A request can name any namespace.
    if (this.#core.own.view.serviceCount(namespace) > 0) this.#indexes.set(namespace, made);
    return made;
  }
}
