/**
 * Holds back the acknowledgement of a new token or grant until the other members have applied it. A member cannot notice
 * that it lacks a grant of a token that it knows: it would refuse the request, or filter a list, by the old grants.
 */

import type { Command } from "../../../state/machine/commands.ts";
import type { Index } from "../../raft/types.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { Reads } from "../reads.ts";
import type { Admin } from "./admin.ts";

/** The change is committed, so a member that hangs must not hold up its client for longer. Milliseconds. */
const waitMsMax = 1_000;

export function mayGiveRights({ kind }: Command): boolean {
  return kind === "addToken" || kind === "rotateToken" || kind === "changeToken" || kind === "setAnonymous";
}

/** Resolves when every member that the leader reaches has applied `index`, or when the time is over. */
export function appliedEverywhere(
  { reads, admin }: { readonly reads: Reads; readonly admin: Admin },
  { scheduler }: ReplicaOptions["ports"],
  { index, budgetMs }: { readonly index: Index; readonly budgetMs: number },
): Promise<void> {
  const waitMs = Math.max(0, Math.min(budgetMs, waitMsMax));
  return new Promise((resolve) => {
    let isOver = false;
    const end = (): void => {
      isOver = true;
      cancel();
      resolve();
    };
    const cancel = scheduler.after(waitMs, end);
    // The read makes the leader send heartbeats now, and their replies say what each member has applied.
    const look = (pauseMs: number): void =>
      reads.allow({ consistency: "linearizable", minRevision: null, waitMs, maxStaleMs: null }, () =>
        admin.clusterStatus((members) => {
          if (members.every(({ reachable, appliedIndex }) => !reachable || appliedIndex >= index)) end();
          else if (!isOver) scheduler.after(pauseMs, () => look(2 * pauseMs));
        }),
      );
    look(1);
  });
}
