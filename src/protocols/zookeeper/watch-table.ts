/** Which client watches which path, and with which kinds of watch. */

import type { WatchedNames } from "../../serving/follow/watched-names.ts";
import type { Holder } from "../../serving/overload/shares.ts";
import type { Key } from "../../state/keyspace/model.ts";
import type { WatchEvent } from "./node-events.ts";

/** The kinds of watch, with ZooKeeper's names. They are bits, because a client can have several kinds on one path. */
export const watchKinds = { data: 1, children: 2, persistent: 4, persistentRecursive: 8 } as const;

/** These watches end with their first event. */
export const oneTimeKinds = watchKinds.data | watchKinds.children;
/** These watches, which `addWatch` sets, stay until the client removes them. */
const persistentKinds = watchKinds.persistent | watchKinds.persistentRecursive;
export const allKinds = oneTimeKinds | persistentKinds;

/** The connection of a client. */
export interface Watcher {
  readonly holder: Holder;
  /** `revision` is the revision of the change. */
  notify(event: WatchEvent, path: string, revision: number): void;
  /** Whether the client may learn the path of this node from a recursive watch. */
  sees(node: Key): boolean;
  /** Some changes are unknown. The client must connect again, and name the last revision that it has seen. */
  lost(): void;
}

export class WatchTable {
  /** For each path: its watchers, and the kinds of watch that each has there. */
  readonly #byPath = new Map<string, Map<Watcher, number>>();
  readonly #byWatcher = new Map<Watcher, Set<string>>();
  readonly #names: WatchedNames;
  readonly #onUnwatched: (path: string) => void;

  /**
   * @param names Bounds the memory that the watched paths take.
   * @param onUnwatched Called when a path has lost its last watcher.
   */
  constructor(names: WatchedNames, onUnwatched: (path: string) => void) {
    this.#names = names;
    this.#onUnwatched = onUnwatched;
  }

  get isEmpty(): boolean {
    return this.#byPath.size === 0;
  }

  /** The watches of one client on one path count as one. */
  get count(): number {
    return [...this.#byWatcher.values()].reduce((sum, paths) => sum + paths.size, 0);
  }

  isWatched(path: string): boolean {
    return this.#byPath.has(path);
  }

  /** Includes the clients whose watches have all ended. */
  allWatchers(): Iterable<Watcher> {
    return this.#byWatcher.keys();
  }

  watchersOf(path: string): Iterable<Watcher> {
    return this.#byPath.get(path)?.keys() ?? [];
  }

  pathsOf(watcher: Watcher): ReadonlySet<string> {
    return this.#byWatcher.get(watcher) ?? new Set();
  }

  /** Whether the client has a watch of any of these kinds on the path. */
  has(watcher: Watcher, path: string, kinds: number): boolean {
    return (this.#kindsOf(watcher, path) & kinds) !== 0;
  }

  /** Persistent watches do not report what has changed while their client was disconnected. */
  hasPersistent(watcher: Watcher): boolean {
    const paths = this.pathsOf(watcher).values();
    return paths.some((path) => this.has(watcher, path, persistentKinds));
  }

  /** Throws `overloaded` if the member has no memory left for the watch. */
  add(watcher: Watcher, path: string, kind: number): void {
    const kinds = this.#kindsOf(watcher, path);
    if (kinds === 0) this.#names.mustTake(watcher.holder, [path]);
    const watchers = this.#byPath.get(path) ?? new Map<Watcher, number>();
    this.#byPath.set(path, watchers.set(watcher, kinds | kind));
    const paths = this.#byWatcher.get(watcher) ?? new Set<string>();
    this.#byWatcher.set(watcher, paths.add(path));
  }

  remove(watcher: Watcher, path: string, kinds: number): void {
    const watchers = this.#byPath.get(path);
    if (!watchers?.has(watcher)) return;
    const remaining = this.#kindsOf(watcher, path) & ~kinds;
    if (remaining !== 0) {
      watchers.set(watcher, remaining);
      return;
    }
    watchers.delete(watcher);
    if (watchers.size === 0) {
      this.#byPath.delete(path);
      this.#onUnwatched(path);
    }
    this.#byWatcher.get(watcher)?.delete(path);
    this.#names.giveBack(watcher.holder, [path]);
  }

  removeWatcher(watcher: Watcher): void {
    for (const path of this.pathsOf(watcher)) this.remove(watcher, path, allKinds);
    this.#byWatcher.delete(watcher);
  }

  #kindsOf(watcher: Watcher, path: string): number {
    return this.#byPath.get(path)?.get(watcher) ?? 0;
  }
}
