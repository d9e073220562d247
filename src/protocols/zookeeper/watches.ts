/**
 * The watches of all clients of this member. A watch reports one change, and then ends. Watches of `addWatch` stay.
 * https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#ch_zkWatches
 */

import type { Steps } from "../../base/lib/steps.ts";
import type { Holder } from "../../serving/shares.ts";
import type { Key } from "../../state/keyspace/model.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import type { Following } from "../../serving/follow/selection.ts";
import { WatchedNames } from "../../serving/watched-names.ts";
import type { ListChange } from "../common/keys/drained-providers.ts";
import { selectKeys } from "../common/keys/key-selection.ts";
import { parentOf, pathOf } from "../../state/keyspace/node-names.ts";
import { allNodes, rpcxRange } from "./tree.ts";

export const watchEvents = { created: 1, deleted: 2, dataChanged: 3, childrenChanged: 4 } as const;
export type WatchEvent = (typeof watchEvents)[keyof typeof watchEvents];

/** The parts of a node that a client can watch, as bits. */
export const watched = { data: 1, children: 2, both: 4, tree: 8 } as const;

export interface Watcher {
  readonly holder: Holder;
  /** `revision` is the revision of the change. */
  notify(event: WatchEvent, path: string, revision: number): void;
  /** Whether the client may learn the path of this node from a recursive watch. */
  sees(node: Key): boolean;
  /** Some changes are unknown. The client must connect again, and name the last revision that it has seen. */
  lost(): void;
}

/** Which watches an event concerns, and which of them end with it. */
const concerned: Readonly<Record<WatchEvent, number>> = {
  [watchEvents.created]: watched.data | watched.both | watched.tree,
  [watchEvents.deleted]: watched.data | watched.children | watched.both | watched.tree,
  [watchEvents.dataChanged]: watched.data | watched.both | watched.tree,
  [watchEvents.childrenChanged]: watched.children | watched.both,
};
const once = watched.data | watched.children;

export class Watches {
  readonly #own: Caller;
  readonly #names: WatchedNames;
  readonly #byPath = new Map<string, Map<Watcher, number>>();
  readonly #byWatcher = new Map<Watcher, Set<string>>();
  /** The watched paths where consumers of rpcx may look for instances. */
  readonly #rpcxPaths = new Map<string, Following>();

  constructor(core: Core) {
    this.#own = core.own;
    this.#names = core.shared(WatchedNames);
    this.#follow();
  }

  #follow(): void {
    this.#own.follow(selectKeys(allNodes), {
      changed: (revision, changes) =>
        this.#byPath.size === 0 ? undefined : this.#nodesChanged(changes, revision),
      lost: () => {
        for (const client of this.#byWatcher.keys()) client.lost();
        this.#follow();
      },
    });
  }

  /** False if the member has no room for it. */
  add(watcher: Watcher, path: string, what: number): boolean {
    if (this.of(watcher, path) === 0 && !this.#names.take(watcher.holder, [path])) return false;
    const watchers = this.#byPath.get(path) ?? new Map<Watcher, number>();
    watchers.set(watcher, (watchers.get(watcher) ?? 0) | what);
    this.#byPath.set(path, watchers);
    if (!this.#rpcxPaths.has(path)) this.#followInstances(path);
    const paths = this.#byWatcher.get(watcher) ?? new Set();
    this.#byWatcher.set(watcher, paths.add(path));
    return true;
  }

  /** The bits for the parts that the client watches. */
  of(watcher: Watcher, path: string): number {
    return this.#byPath.get(path)?.get(watcher) ?? 0;
  }

  get count(): number {
    return [...this.#byWatcher.values()].reduce((sum, paths) => sum + paths.size, 0);
  }

  countOf(watcher: Watcher): number {
    return this.#byWatcher.get(watcher)?.size ?? 0;
  }

  remove(watcher: Watcher, path: string, what: number): void {
    const watchers = this.#byPath.get(path);
    const left = this.of(watcher, path) & ~what;
    if (left !== 0) return void watchers?.set(watcher, left);
    watchers?.delete(watcher);
    if (watchers?.size === 0) {
      this.#byPath.delete(path);
      this.#rpcxPaths.get(path)?.close();
      this.#rpcxPaths.delete(path);
    }
    if (this.#byWatcher.get(watcher)?.delete(path) === true) this.#names.giveBack(watcher.holder, [path]);
  }

  forget(watcher: Watcher): void {
    for (const path of this.#byWatcher.get(watcher) ?? []) this.remove(watcher, path, -1);
    this.#byWatcher.delete(watcher);
  }

  *#nodesChanged(changes: readonly ListChange[], revision: number): Steps<void> {
    for (const change of changes) yield* this.#nodeChanged(change, revision);
  }

  *#nodeChanged({ before, after, isOnlyInLists }: ListChange, revision: number): Steps<void> {
    const path = pathOf((after ?? before)!.name);
    const isNew = before === null || (after !== null && after.createRevision !== before.createRevision);
    const { created, deleted, dataChanged, childrenChanged } = watchEvents;
    const event = after === null ? deleted : isNew ? created : dataChanged;
    if (isOnlyInLists !== true) yield* this.#trigger(event, path, revision);
    yield* this.#triggerAbove(event, (after ?? before)!, revision);
    if (event !== dataChanged) yield* this.#trigger(childrenChanged, parentOf(path), revision);
  }

  *#trigger(event: WatchEvent, path: string, revision: number): Steps<void> {
    for (const [watcher, what] of this.#byPath.get(path) ?? []) {
      if ((what & concerned[event]) === 0) continue;
      this.remove(watcher, path, concerned[event] & once);
      yield this.#notify(watcher, event, path, revision);
    }
  }

  /** For watches of whole trees. */
  *#triggerAbove(event: WatchEvent, node: Key, revision: number): Steps<void> {
    const path = pathOf(node.name);
    for (let above = path; above !== "/";) {
      above = parentOf(above);
      for (const [watcher, what] of this.#byPath.get(above) ?? [])
        if ((what & watched.tree) !== 0 && watcher.sees(node))
          yield this.#notify(watcher, event, path, revision);
    }
  }

  #notify(watcher: Watcher, event: WatchEvent, path: string, revision: number): undefined {
    try {
      watcher.notify(event, path, revision);
    } catch (bug) {
      this.#own.core.reportBug("a ZooKeeper watch failed", bug);
      watcher.lost();
    }
  }

  /** rpcx consumers see all instances as children of `/rpcx.../SERVICE`. */
  #followInstances(path: string): void {
    const range = rpcxRange(path);
    if (range === null) return;
    const watch = this.#own.follow(selectKeys(range), {
      changed: (revision) => this.#trigger(watchEvents.childrenChanged, path, revision),
      lost: () => {
        this.#rpcxPaths.delete(path);
        for (const client of this.#byPath.get(path)?.keys() ?? []) client.lost();
      },
    });
    this.#rpcxPaths.set(path, watch);
  }
}
