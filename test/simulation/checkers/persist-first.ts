/**
 * No message leaves before everything that it promises is durable: its term, a vote, an acknowledged entry
 * (paper Figure 2: "Updated on stable storage before responding to RPCs").
 */

import type { Message } from "../../../src/cluster/raft/messages.ts";
import type { Index, NodeId } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { DurableLog } from "./durable-log.ts";

const checker = "persist first";

/** `snapshotIndex`: the last index of a durable snapshot that was received. A restart would begin there. */
export function checkPersistedFirst(
  from: NodeId,
  message: Message,
  log: DurableLog,
  snapshotIndex: Index,
  violate: Violate,
): void {
  const { term, vote } = log.hardState;
  const carried =
    message.type === "preVote" || (message.type === "preVoteReply" && message.granted) ? 0 : message.term;
  if (carried > term)
    violate(checker, `${from} sent ${message.type} of term ${message.term} while term ${term} was durable`);
  if (message.type === "vote" && message.term === term && vote !== from)
    violate(
      checker,
      `${from} asked for votes in term ${term} while its durable vote was ${vote ?? "nobody"}`,
    );
  if (message.type === "voteReply" && message.granted && message.term === term && vote !== message.to)
    violate(
      checker,
      `${from} granted ${message.to} its vote in term ${term} while its durable vote was ${vote ?? "nobody"}`,
    );
  // A reply of an earlier term may name entries that were removed since. No leader counts it.
  const durableIndex = Math.max(log.lastIndex, snapshotIndex);
  if (
    message.type === "appendReply" &&
    message.accepted &&
    message.term === term &&
    message.index > durableIndex
  )
    violate(checker, `${from} acknowledged entry ${message.index} while ${durableIndex} was durable`);
}
