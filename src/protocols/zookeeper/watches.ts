/**
 * The watches of all clients of this member. It follows the changes of nodes, and puts the events that somebody watches
 * into the backlog. `watch-table.ts` knows who watches what, and `watch-delivery.ts` sends the backlog.
 * https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#ch_zkWatches
 */

import type { Caller, Core } from "../../serving/contract.ts";
import type { Following } from "../../serving/follow/selection.ts";
import { WatchedNames } from "../../serving/follow/watched-names.ts";
import { restOfWriteInTurns } from "../../serving/overload/long-work.ts";
import { parentOf, pathOf } from "../../state/keyspace/node-names.ts";
import type { ListChange } from "../common/keys/drained-providers.ts";
import { selectKeys } from "../common/keys/key-selection.ts";
import { Backlog } from "./backlog.ts";
import { nodeEventsOf, watchEvents } from "./node-events.ts";
import { allNodes, rpcxRange } from "./tree.ts";
import { WatchDelivery } from "./watch-delivery.ts";
import { WatchTable, type Watcher } from "./watch-table.ts";

export class Watches {
  /** To add a watch or to remove a client, use `add` and `forget` of this class. */
  readonly table: WatchTable;
  readonly #own: Caller;
  readonly #backlog = new Backlog();
  readonly #delivery: WatchDelivery;
  #nodes: Following;
  /** By watched path. See `#followRpcxInstances`. */
  readonly #rpcxInstances = new Map<string, Following>();

  constructor(core: Core) {
    this.#own = core.own;
    this.table = new WatchTable(core.shared(WatchedNames), (path) => this.#unfollowRpcxInstances(path));
    this.#delivery = new WatchDelivery(this.#own, this.table, this.#backlog);
    this.#nodes = this.#followNodes();
  }

  /** Sends the client its events up to the present revision, and resolves with that revision. */
  async catchUp(watcher: Watcher): Promise<number> {
    await this.#nodes.whenDelivered();
    const { revision } = this.#own.view;
    const { end } = this.#backlog;
    if (this.#delivery.isBehind(watcher, end))
      await restOfWriteInTurns(this.#delivery.sendTo(watcher, end), null);
    return revision;
  }

  /** The client must have caught up. Throws `overloaded` if the member has no memory left for the watch. */
  add(watcher: Watcher, path: string, kind: number): void {
    this.table.add(watcher, path, kind);
    this.#followRpcxInstances(path);
    this.#delivery.addWatcher(watcher);
  }

  /** The client has disconnected. */
  forget(watcher: Watcher): void {
    this.#delivery.removeWatcher(watcher);
  }

  #followNodes(): Following {
    return this.#own.follow(selectKeys(allNodes), {
      isQuick: true,
      changed: (revision, changes) => this.#nodesChanged(changes, revision),
      lost: () => {
        for (const watcher of this.table.allWatchers()) watcher.lost();
        this.#nodes = this.#followNodes();
      },
    });
  }

  /** Resolves when the events have been sent. Undefined if nobody watches these nodes. */
  #nodesChanged(changes: readonly ListChange[], revision: number): Promise<void> | undefined {
    if (this.table.isEmpty) return undefined;
    const endBefore = this.#backlog.end;
    for (const { event, node, isOnlyInLists } of nodeEventsOf(this.#own.view, changes)) {
      const path = pathOf(node.name);
      // A drain changes only the lists that the node is in, so the watches on the node itself get no event.
      const paths = isOnlyInLists ? ancestorsOf(path) : [path, ...ancestorsOf(path)];
      const watchedPaths = paths.filter((one) => this.table.isWatched(one));
      this.#backlog.add({ event, path, revision, node }, watchedPaths);
      if (event !== watchEvents.dataChanged) this.#childrenChanged(parentOf(path), revision);
    }
    return this.#backlog.end === endBefore ? undefined : this.#delivery.sendToAll();
  }

  #childrenChanged(path: string, revision: number): void {
    if (this.table.isWatched(path))
      this.#backlog.add({ event: watchEvents.childrenChanged, path, revision, node: null }, [path]);
  }

  /**
   * rpcx consumers see all instances of a service as children of `/rpcx.../SERVICE`, also the instances that have no node.
   * So a watch on such a path follows the instances too. Does nothing for other paths.
   */
  #followRpcxInstances(path: string): void {
    if (this.#rpcxInstances.has(path)) return;
    const range = rpcxRange(path);
    if (range === null) return;
    const following = this.#own.follow(selectKeys(range), {
      isQuick: true,
      changed: (revision) => {
        this.#childrenChanged(path, revision);
        return this.#delivery.sendToAll();
      },
      lost: () => {
        this.#rpcxInstances.delete(path);
        for (const watcher of this.table.watchersOf(path)) watcher.lost();
      },
    });
    this.#rpcxInstances.set(path, following);
  }

  #unfollowRpcxInstances(path: string): void {
    this.#rpcxInstances.get(path)?.close();
    this.#rpcxInstances.delete(path);
  }
}

/** From the parent up to the root. */
function ancestorsOf(path: string): string[] {
  const ancestors: string[] = [];
  while (path !== "/") {
    path = parentOf(path);
    ancestors.push(path);
  }
  return ancestors;
}
