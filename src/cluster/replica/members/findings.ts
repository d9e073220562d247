/** Asks other members what they find wrong with themselves, for an operator who reaches only this member. */

import type { NodeId } from "../../raft/types.ts";
import type { Findings, PeerNetwork } from "../ports.ts";

export type LocalFindings = (probes: boolean, done: (findings: Findings) => void) => void;

/** Null for a member that did not respond. */
export type FindingsByMember = ReadonlyMap<NodeId, Findings | null>;

/** Enough for probes that fail, and less than the command line waits. */
const budgetMs = 3_000;

export function askForFindings(
  peers: PeerNetwork,
  ids: readonly NodeId[],
  probes: boolean,
  done: (found: FindingsByMember) => void,
): void {
  const asked = new Set(ids);
  const found = new Map<NodeId, Findings | null>();
  if (asked.size === 0) done(found);
  for (const id of asked)
    peers.request(id, { kind: "findings", probes }, budgetMs, (outcome) => {
      found.set(
        id,
        outcome.kind === "response" && outcome.response.kind === "findings" ? outcome.response : null,
      );
      if (found.size === asked.size) done(found);
    });
}
