/**
 * Whether every watch in the whole cluster has been sent a revision. A drain waits for this before it says
 * that no client can still pick the instance.
 */

import type { NodeId } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ReplicaOptions } from "../settings.ts";

/** Calls `done` when every watch open on a member was sent `revision`; with false after `budgetMs`. */
export type WatchProgress = (revision: number, budgetMs: number, done: (isReached: boolean) => void) => void;

export class ClusterWatchProgress {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  /** Set by the HTTP server. Until then this member has no watches. */
  local: WatchProgress = (_revision, _budgetMs, done) => done(true);

  constructor(options: ReplicaOptions, driver: RaftDriver) {
    this.#options = options;
    this.#driver = driver;
  }

  /** `waitingFor`: the members that were not done, or did not respond, within `budgetMs`. Sorted by id. */
  await(revision: number, budgetMs: number, done: (waitingFor: readonly NodeId[]) => void): void {
    const { self, ports } = this.#options;
    const others = this.#driver.core.membership.members.map(({ id }) => id).filter((id) => id !== self.id);
    const waitingFor = new Set([self.id, ...others]);
    let open = waitingFor.size;
    const onResponse = (id: NodeId, isReached: boolean): void => {
      open -= 1;
      if (isReached) waitingFor.delete(id);
      if (open === 0) done([...waitingFor].sort());
    };
    for (const id of others) {
      ports.peers.request(id, { kind: "awaitWatches", revision, budgetMs }, budgetMs, (outcome) => {
        onResponse(
          id,
          outcome.kind === "response" && outcome.response.kind === "watches" && outcome.response.reached,
        );
      });
    }
    this.local(revision, budgetMs, (isReached) => onResponse(self.id, isReached));
  }
}
