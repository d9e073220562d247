/**
 * The watches of all clients of this member. A watch reports one change, and then ends. Watches of `addWatch` stay.
 * https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#ch_zkWatches
 *
 * A change only goes into the backlog. Rounds then send it client by client, and a client that waits for a response gets
 * its events ahead of the round. So no response waits for the events of other clients.
 */

import type { Steps } from "../../base/lib/steps.ts";
import type { Holder } from "../../serving/overload/shares.ts";
import type { Key } from "../../state/keyspace/model.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import type { Following } from "../../serving/follow/selection.ts";
import { ownWorkInTurns, restOfWriteInTurns } from "../../serving/overload/long-work.ts";
import { WatchedNames } from "../../serving/follow/watched-names.ts";
import type { ListChange } from "../common/keys/drained-providers.ts";
import { selectKeys } from "../common/keys/key-selection.ts";
import { parentOf, pathOf } from "../../state/keyspace/node-names.ts";
import { allNodes, rpcxRange } from "./tree.ts";
import { Backlog, type Notice } from "./backlog.ts";
import { nodeEventsOf, watchEvents, type WatchEvent } from "./node-events.ts";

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

interface Watching {
  readonly paths: Set<string>;
  /** The client has been sent its events up to this position of the backlog. */
  position: number;
}

export class Watches {
  readonly #own: Caller;
  readonly #names: WatchedNames;
  readonly #byPath = new Map<string, Map<Watcher, number>>();
  readonly #byWatcher = new Map<Watcher, Watching>();
  /** The watched paths where consumers of rpcx may look for instances. */
  readonly #rpcxPaths = new Map<string, Following>();
  readonly #backlog = new Backlog();
  #following: Following;
  #lastRound = Promise.resolve();
  /** Whether the last round has yet to begin. */
  #isRoundPlanned = false;

  constructor(core: Core) {
    this.#own = core.own;
    this.#names = core.shared(WatchedNames);
    this.#following = this.#follow();
  }

  #follow(): Following {
    return this.#own.follow(selectKeys(allNodes), {
      isQuick: true,
      changed: (revision, changes) =>
        this.#byPath.size === 0 ? undefined : this.#nodesChanged(changes, revision),
      lost: () => {
        for (const client of this.#byWatcher.keys()) client.lost();
        this.#following = this.#follow();
      },
    });
  }

  /** Sends the client its events up to the present revision, and resolves with that revision. */
  async catchUp(watcher: Watcher): Promise<number> {
    await this.#following.whenDelivered();
    const [{ revision }, { end }] = [this.#own.view, this.#backlog];
    if (this.#isBehind(watcher, end)) await restOfWriteInTurns(this.#sendUpTo(end, watcher), null);
    return revision;
  }

  /** The client must have caught up. Throws `overloaded` if the member has no room for the watch. */
  add(watcher: Watcher, path: string, what: number): void {
    if (this.of(watcher, path) === 0) this.#names.mustTake(watcher.holder, [path]);
    const watchers = this.#byPath.get(path) ?? new Map<Watcher, number>();
    watchers.set(watcher, (watchers.get(watcher) ?? 0) | what);
    this.#byPath.set(path, watchers);
    if (!this.#rpcxPaths.has(path)) this.#followInstances(path);
    const watching = this.#byWatcher.get(watcher) ?? { paths: new Set(), position: this.#backlog.end };
    watching.paths.add(path);
    this.#byWatcher.set(watcher, watching);
  }

  /** The bits for the parts that the client watches. */
  of(watcher: Watcher, path: string): number {
    return this.#byPath.get(path)?.get(watcher) ?? 0;
  }

  get count(): number {
    return [...this.#byWatcher.values()].reduce((sum, { paths }) => sum + paths.size, 0);
  }

  countOf(watcher: Watcher): number {
    return this.#byWatcher.get(watcher)?.paths.size ?? 0;
  }

  /** Such watches do not report what has changed while their client was disconnected. */
  hasPersistent(watcher: Watcher): boolean {
    const paths = this.#byWatcher.get(watcher)?.paths.values();
    return paths?.some((path) => (this.of(watcher, path) & ~once) !== 0) === true;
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
    if (this.#byWatcher.get(watcher)?.paths.delete(path) === true)
      this.#names.giveBack(watcher.holder, [path]);
  }

  forget(watcher: Watcher): void {
    for (const path of this.#byWatcher.get(watcher)?.paths ?? []) this.remove(watcher, path, -1);
    this.#byWatcher.delete(watcher);
  }

  #nodesChanged(changes: readonly ListChange[], revision: number): Promise<void> | undefined {
    const { end } = this.#backlog;
    for (const { event, node, isOnlyInLists } of nodeEventsOf(this.#own.view, changes)) {
      const path = pathOf(node.name);
      const paths = isOnlyInLists ? [] : [path];
      for (let above = path; above !== "/";) paths.push((above = parentOf(above)));
      this.#backlog.add(
        { event, path, revision, node },
        paths.filter((one) => this.#byPath.has(one)),
      );
      if (event !== watchEvents.dataChanged) this.#childrenChanged(parentOf(path), revision);
    }
    return this.#backlog.end === end ? undefined : this.#planRound();
  }

  #childrenChanged(path: string, revision: number): void {
    if (this.#byPath.has(path))
      this.#backlog.add({ event: watchEvents.childrenChanged, path, revision, node: null }, [path]);
  }

  /** Resolves when the present backlog has been sent. Drains wait for that. */
  #planRound(): Promise<void> {
    if (!this.#isRoundPlanned) this.#lastRound = this.#lastRound.then(() => ownWorkInTurns(this.#round()));
    this.#isRoundPlanned = true;
    return this.#lastRound;
  }

  *#round(): Steps<void> {
    this.#isRoundPlanned = false;
    const { end, paths } = this.#backlog;
    for (const path of paths) {
      for (const watcher of this.#byPath.get(path)?.keys() ?? [])
        if (this.#isBehind(watcher, end)) yield yield* this.#sendUpTo(end, watcher);
      this.#backlog.dropUpTo(end, path);
      yield;
    }
  }

  #isBehind(watcher: Watcher, position: number): boolean {
    return (this.#byWatcher.get(watcher)?.position ?? position) < position;
  }

  *#sendUpTo(end: number, watcher: Watcher): Steps<undefined> {
    while (this.#isBehind(watcher, end)) {
      try {
        this.#sendNext(watcher, this.#byWatcher.get(watcher)!);
      } catch (bug) {
        this.#own.core.reportBug("a ZooKeeper watch failed", bug);
        this.#lose(watcher);
      }
      if (this.#isBehind(watcher, end)) yield;
    }
  }

  #sendNext(watcher: Watcher, watching: Watching): void {
    const { entries, reached } = this.#backlog.after(watching.position, watching.paths);
    watching.position = reached;
    let sent: Notice | null = null;
    for (const { watchedPath, notice } of entries) {
      const { event, path, revision, node } = notice;
      const isAbove = watchedPath !== path;
      if ((this.of(watcher, watchedPath) & (isAbove ? watched.tree : concerned[event])) === 0) continue;
      // This bounds the backlog: a round ends quickly once the member no longer keeps its changes.
      if (revision <= this.#own.view.compactedRevision) return this.#lose(watcher);
      if (!isAbove) this.remove(watcher, path, concerned[event] & once);
      // One event serves all watches of a client.
      if (notice === sent || (isAbove && !watcher.sees(node!))) continue;
      watcher.notify(event, path, revision);
      sent = notice;
    }
  }

  #lose(watcher: Watcher): void {
    this.forget(watcher);
    watcher.lost();
  }

  /** rpcx consumers see all instances as children of `/rpcx.../SERVICE`. */
  #followInstances(path: string): void {
    const range = rpcxRange(path);
    if (range === null) return;
    const watch = this.#own.follow(selectKeys(range), {
      isQuick: true,
      changed: (revision) => {
        this.#childrenChanged(path, revision);
        return this.#planRound();
      },
      lost: () => {
        this.#rpcxPaths.delete(path);
        for (const client of this.#byPath.get(path)?.keys() ?? []) client.lost();
      },
    });
    this.#rpcxPaths.set(path, watch);
  }
}
