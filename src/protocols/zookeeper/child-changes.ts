/**
 * Tells a client that has connected again whether a node has gained or lost children meanwhile. An idle client keeps an
 * old revision, and a restart of a member sends many of them at once. So the events are read once for all clients, and
 * only when one asks.
 */

import { AgedMap } from "../../base/lib/aged-map.ts";
import { finish, forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import { isWithin } from "../../state/keyspace/keys-before.ts";
import type { KeyChange } from "../../state/keyspace/model.ts";
import { parentOf, pathOf } from "../../state/keyspace/node-names.ts";
import { changesForConsumers } from "../common/keys/consumer-keys.ts";
import { allNodes, rpcxRange } from "./tree.ts";

/** Get it with `core.shared`. */
export class ChildChanges {
  readonly #own: Caller;
  /** By path: the last change of its children. An entry goes when its event is no longer kept. */
  readonly #lastChanges = new AgedMap<string, { readonly path: string; readonly revision: number }>();
  #readRevision = 0;
  #work: Steps<void> | null = null;
  #waited: Promise<void> | null = null;

  constructor(core: Core) {
    this.#own = core.own;
  }

  /** A request waits for this first, so that `hasChanged` is quick. */
  catchUp(): Promise<void> {
    return (this.#waited ??= ownWorkInTurns(this.#remainingWork()).finally(() => (this.#waited = null)));
  }

  /** Also true if the revision `seen` is too old to know. */
  hasChanged(path: string, seen: number): boolean {
    const { view } = this.#own;
    if (seen < view.compactedRevision) return true;
    if (this.#readRevision < view.revision) finish(this.#remainingWork());
    if ((this.#lastChanges.get(path)?.revision ?? 0) > seen) return true;
    // rpcx consumers see instances as children. If the change was not in their list, they only read it again.
    const service = path.slice(path.lastIndexOf("/") + 1);
    return rpcxRange(path) !== null && view.service("default", service).revision > seen;
  }

  #remainingWork(): Steps<void> {
    return (this.#work ??= this.#read());
  }

  *#read(): Steps<void> {
    try {
      while (this.#readRevision < this.#own.view.revision) {
        const { view } = this.#own;
        const { revision, compactedRevision } = view;
        for (const event of view.eventsSince(Math.max(this.#readRevision, compactedRevision))!) {
          // A drain changes the lists that have the nodes of the instance.
          const changes = event.type === "keys" ? event.changes : changesForConsumers(view, allNodes, event);
          yield* forEachInSteps(changes, (change) => this.#note(change, event.revision));
          yield;
        }
        const outdated = this.#lastChanges.tooOld(Infinity, (last) => last.revision <= compactedRevision);
        yield* forEachInSteps(outdated, ({ path }) => this.#lastChanges.delete(path));
        this.#readRevision = revision;
      }
    } finally {
      this.#work = null;
    }
  }

  #note({ before, after }: KeyChange, revision: number): void {
    const { name } = (after ?? before)!;
    if (!isWithin(allNodes, name) || before?.createRevision === after?.createRevision) return;
    const path = parentOf(pathOf(name));
    this.#lastChanges.set(path, { path, revision });
  }
}
