/**
 * Lists of sessions, and the blocking queries that wait for them. Sessions come and go without a revision, so one timer
 * reads them for all queries, and ends only the waits whose list has changed.
 */

import { crc32 } from "node:zlib";
import type { Caller, Core } from "../../../serving/contract.ts";
import { keyRoots, type Lease } from "../../../state/keyspace/model.ts";
import type { LeaseState } from "../../../state/keyspace/view.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import { sessionDataOf } from "./session-data.ts";

export const lookEveryMs = 500;

/** Null stands for any. */
export interface SessionQuery {
  readonly node: string | null;
  readonly owners: readonly string[] | null;
}

/** Stands for the ids in the list, in any order. So it changes with each session that comes or goes. */
export function indexOf(sessions: readonly Lease[]): string {
  return String(sessions.reduce((sum, { id }) => sum + crc32(id), 1));
}

/** The sessions at one moment. */
export class SessionLists {
  readonly #all: readonly LeaseState[];
  #byNode: ReadonlyMap<string, readonly LeaseState[]> | undefined;

  constructor(view: MachineView) {
    this.#all = view.leases(keyRoots.consul);
  }

  select({ node, owners }: SessionQuery): readonly LeaseState[] {
    const sessions = node === null ? this.#all : this.#onNode(node);
    return owners === null
      ? sessions
      : sessions.filter(({ owner }) => owner !== null && owners.includes(owner));
  }

  #onNode(node: string): readonly LeaseState[] {
    this.#byNode ??= Map.groupBy(this.#all, (lease) => sessionDataOf(lease).node.toLowerCase());
    return this.#byNode.get(node.toLowerCase()) ?? [];
  }
}

interface Waiter {
  readonly query: SessionQuery;
  readonly seen: string;
  readonly end: () => void;
}

/** Get it with `core.shared`. */
export class SessionWaits {
  readonly #own: Caller;
  readonly #waiters = new Set<Waiter>();
  /** Undefined while there is no waiter. */
  #timer: NodeJS.Timeout | undefined;

  constructor(core: Core) {
    this.#own = core.own;
    core.onStop(() => clearInterval(this.#timer));
  }

  /** Calls `end` when the list no longer has the index `seen`. Returns a function that cancels this. */
  add(waiter: Waiter): () => void {
    this.#waiters.add(waiter);
    this.#timer ??= setInterval(() => this.#look(), lookEveryMs).unref();
    return () => {
      this.#waiters.delete(waiter);
      if (this.#waiters.size > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    };
  }

  #look(): void {
    const lists = new SessionLists(this.#own.view);
    const indexes = new Map<string, string>();
    for (const { query, seen, end } of this.#waiters)
      if (indexes.getOrInsertComputed(JSON.stringify(query), () => indexOf(lists.select(query))) !== seen)
        end();
  }
}
