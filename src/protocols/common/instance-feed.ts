/**
 * Keeps a gateway's index current. It catches up when a request needs the index, from the events since the last
 * request, so an unused gateway costs nothing and a used one scans nothing.
 */

import { finish, forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import { isOfService, type RegistryEvent } from "../../state/machine/commands.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { Instance, InstanceKey } from "../../state/registry/model.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import { serviceOf } from "../../serving/follow/selection.ts";

export interface InstanceIndex {
  /** A new or changed instance. */
  put(instance: Instance): void;
  delete(key: InstanceKey): void;
}

/** An index over the instances of a namespace, or with null of all. It has them whatever the token of a request covers. */
export class CurrentIndex<Index extends InstanceIndex> {
  readonly #own: Caller;
  readonly #namespace: string | null;
  /** Called at the first request, and when the events since the last one are gone. */
  readonly #newIndex: () => Index;
  #index: Index | null = null;
  /** -1 while the index has to be built. */
  #revision = -1;
  #servicesRevision = 0;
  #work: Steps<void> | null = null;
  #waited: Promise<void> | null = null;

  constructor(core: Core, namespace: string | null, newIndex: () => Index) {
    this.#own = core.own;
    this.#namespace = namespace;
    this.#newIndex = newIndex;
  }

  /** A request waits for this first, so that `now` is quick. */
  async catchUp(): Promise<void> {
    if (!this.#isBehind) return;
    await (this.#waited ??= ownWorkInTurns((this.#work ??= this.#read())).finally(
      () => (this.#waited = null),
    ));
  }

  now(): Index {
    if (this.#isBehind) finish((this.#work ??= this.#read()));
    return this.#index!;
  }

  /** The revision of the last change of any of its services. */
  get servicesRevision(): number {
    this.now();
    return this.#servicesRevision;
  }

  get hasMissedEvents(): boolean {
    return this.#work === null && this.#revision < this.#own.view.compactedRevision;
  }

  get #isBehind(): boolean {
    return this.#revision !== this.#own.view.revision;
  }

  *#read(): Steps<void> {
    try {
      while (this.#isBehind) {
        const { view } = this.#own;
        const { revision } = view;
        const events = this.#revision < 0 ? null : view.eventsSince(this.#revision);
        this.#revision = -1;
        yield* events === null ? this.#rebuild(view) : forEachInSteps(events, (event) => this.#take(event));
        this.#revision = revision;
      }
    } finally {
      this.#work = null;
    }
  }

  #rebuild(view: MachineView): Steps<void> {
    const index = (this.#index = this.#newIndex());
    // An unknown service has the revision of the last forgotten one.
    this.#servicesRevision = view.service("default", "").revision;
    const lists: (readonly Instance[])[] = [];
    for (const { name: namespace } of this.#namespace === null
      ? view.namespaces()
      : [{ name: this.#namespace }])
      for (const { name, revision } of view.services(namespace)) {
        this.#servicesRevision = Math.max(this.#servicesRevision, revision);
        lists.push(view.instances(namespace, name));
      }
    return forEachInSteps(
      lists.values().flatMap((instances) => instances),
      (instance) => index.put(instance),
    );
  }

  #take(event: RegistryEvent): void {
    if (!isOfService(event) || (this.#namespace !== null && this.#namespace !== serviceOf(event).namespace))
      return;
    this.#servicesRevision = event.revision;
    if (event.type === "put") this.#index!.put(event.instance);
    if (event.type === "delete") this.#index!.delete(event);
  }
}

/** A `CurrentIndex` for each namespace that requests name. */
export class InstanceFeed<Index extends InstanceIndex> {
  readonly #core: Core;
  readonly #own: Caller;
  readonly #newIndex: () => Index;
  readonly #indexes = new Map<string, CurrentIndex<Index>>();

  constructor(core: Core, newIndex: () => Index) {
    this.#core = core;
    this.#own = core.own;
    this.#newIndex = newIndex;
  }

  /** A request waits for this first, so that `indexOf` is quick. */
  catchUp(namespace: string): Promise<void> {
    return this.#of(namespace).catchUp();
  }

  indexOf(namespace: string): Index {
    return this.#of(namespace).now();
  }

  servicesRevision(namespace: string): number {
    return this.#of(namespace).servicesRevision;
  }

  #of(namespace: string): CurrentIndex<Index> {
    const known = this.#indexes.get(namespace);
    if (known !== undefined) return known;
    const made = new CurrentIndex(this.#core, namespace, this.#newIndex);
    // An index that cannot catch up any more only keeps old instances in memory.
    for (const [name, other] of this.#indexes) if (other.hasMissedEvents) this.#indexes.delete(name);
    // A request can name any namespace.
    if (this.#own.view.serviceCount(namespace) > 0) this.#indexes.set(namespace, made);
    return made;
  }
}
