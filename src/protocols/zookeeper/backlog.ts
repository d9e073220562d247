/**
 * The events that some clients have not been sent yet, by watched path. An event is kept once for all clients of a path,
 * and a client finds its own events without looking at the others.
 */

import type { Key } from "../../state/keyspace/model.ts";
import type { WatchEvent } from "./node-events.ts";

export interface Notice {
  readonly event: WatchEvent;
  readonly path: string;
  readonly revision: number;
  /** Null for a change of children. */
  readonly node: Key | null;
}

interface Entry {
  /** Counts the notices. */
  readonly position: number;
  readonly watchedPath: string;
  readonly notice: Notice;
}

/** One step takes at most this many entries of a path. */
const entriesPerStep = 128;

export class Backlog {
  readonly #byPath = new Map<string, Entry[]>();
  #end = 0;

  /** The position of the newest notice. */
  get end(): number {
    return this.#end;
  }

  get paths(): readonly string[] {
    return [...this.#byPath.keys()];
  }

  add(notice: Notice, watchedPaths: readonly string[]): void {
    if (watchedPaths.length > 0) this.#end += 1;
    for (const watchedPath of watchedPaths) {
      const entries = this.#byPath.get(watchedPath) ?? [];
      entries.push({ position: this.#end, watchedPath, notice });
      this.#byPath.set(watchedPath, entries);
    }
  }

  /** The next entries of these paths, in order. They are complete up to the position `reached`. */
  after(position: number, paths: ReadonlySet<string>): { entries: readonly Entry[]; reached: number } {
    const lists = [...paths.intersection(this.#byPath)].map((path) => this.#byPath.get(path)!);
    let reached = this.#end;
    for (const list of lists)
      reached = Math.min(reached, list[countUpTo(list, position) + entriesPerStep - 1]?.position ?? reached);
    const entries = lists.flatMap((list) => list.slice(countUpTo(list, position), countUpTo(list, reached)));
    return { entries: entries.sort((a, b) => a.position - b.position), reached };
  }

  dropUpTo(position: number, path: string): void {
    const entries = this.#byPath.get(path) ?? [];
    entries.splice(0, countUpTo(entries, position));
    if (entries.length === 0) this.#byPath.delete(path);
  }
}

function countUpTo(entries: readonly Entry[], position: number): number {
  let [low, high] = [0, entries.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (entries[middle]!.position <= position) low = middle + 1;
    else high = middle;
  }
  return low;
}
