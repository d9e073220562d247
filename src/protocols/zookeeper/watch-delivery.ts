/**
 * Sends watch events to the clients. An event first goes into the backlog, and a pass in the background then sends the
 * backlog client by client. A client that waits for a response gets its events ahead of the pass, so that no response
 * waits for the events of other clients.
 */

import type { Steps } from "../../base/lib/steps.ts";
import type { Caller } from "../../serving/contract.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import type { Backlog, Notice } from "./backlog.ts";
import { watchEvents, type WatchEvent } from "./node-events.ts";
import { oneTimeKinds, watchKinds, type Watcher, type WatchTable } from "./watch-table.ts";

const { data, children, persistent, persistentRecursive } = watchKinds;

/** The watches on a node that each event of this node triggers. */
const triggeredBy: Readonly<Record<WatchEvent, number>> = {
  [watchEvents.created]: data | persistent | persistentRecursive,
  [watchEvents.deleted]: data | children | persistent | persistentRecursive,
  [watchEvents.dataChanged]: data | persistent | persistentRecursive,
  [watchEvents.childrenChanged]: children | persistent,
};

export class WatchDelivery {
  readonly #own: Caller;
  readonly #table: WatchTable;
  readonly #backlog: Backlog;
  /** Each client has been sent its events up to this position of the backlog. */
  readonly #positions = new Map<Watcher, number>();
  #lastPass = Promise.resolve();
  #hasLastPassBegun = true;

  constructor(own: Caller, table: WatchTable, backlog: Backlog) {
    this.#own = own;
    this.#table = table;
    this.#backlog = backlog;
  }

  /** A new client gets only the events from now on. */
  addWatcher(watcher: Watcher): void {
    if (!this.#positions.has(watcher)) this.#positions.set(watcher, this.#backlog.end);
  }

  /** Also removes the client's watches. */
  removeWatcher(watcher: Watcher): void {
    this.#table.removeWatcher(watcher);
    this.#positions.delete(watcher);
  }

  isBehind(watcher: Watcher, position: number): boolean {
    const sentUpTo = this.#positions.get(watcher);
    return sentUpTo !== undefined && sentUpTo < position;
  }

  /** Resolves when the present backlog has been sent to all clients. Drains wait for that. */
  sendToAll(): Promise<void> {
    // Passes run one after the other. A pass that has yet to begin will send the present backlog too.
    if (this.#hasLastPassBegun) {
      this.#hasLastPassBegun = false;
      this.#lastPass = this.#lastPass.then(() => ownWorkInTurns(this.#pass()));
    }
    return this.#lastPass;
  }

  *#pass(): Steps<void> {
    this.#hasLastPassBegun = true;
    const { end, paths } = this.#backlog;
    for (const path of paths) {
      for (const watcher of this.#table.watchersOf(path)) {
        if (!this.isBehind(watcher, end)) continue;
        yield* this.sendTo(watcher, end);
        yield;
      }
      this.#backlog.dropUpTo(end, path);
      yield;
    }
  }

  /** Sends one client its events, at least up to the position `end`. */
  *sendTo(watcher: Watcher, end: number): Steps<void> {
    while (this.isBehind(watcher, end)) {
      try {
        this.#sendBatch(watcher);
      } catch (bug) {
        this.#own.core.reportBug("a ZooKeeper watch failed", bug);
        this.#disconnect(watcher);
      }
      if (this.isBehind(watcher, end)) yield;
    }
  }

  #sendBatch(watcher: Watcher): void {
    const table = this.#table;
    const { entries, reached } = this.#backlog.after(this.#positions.get(watcher)!, table.pathsOf(watcher));
    this.#positions.set(watcher, reached);
    let lastSent: Notice | null = null;
    for (const { watchedPath, notice } of entries) {
      const { event, path, revision, node } = notice;
      const isOnAncestor = watchedPath !== path;
      const triggered = isOnAncestor ? persistentRecursive : triggeredBy[event];
      if (!table.has(watcher, watchedPath, triggered)) continue;
      // This bounds the backlog: a pass ends quickly once the member no longer keeps its changes.
      if (revision <= this.#own.view.compactedRevision) return this.#disconnect(watcher);
      if (!isOnAncestor) table.remove(watcher, path, triggered & oneTimeKinds);
      // A client gets an event once, however many of its watches the event triggers.
      if (notice === lastSent) continue;
      if (isOnAncestor && !watcher.sees(node!)) continue;
      watcher.notify(event, path, revision);
      lastSent = notice;
    }
  }

  #disconnect(watcher: Watcher): void {
    this.removeWatcher(watcher);
    watcher.lost();
  }
}
