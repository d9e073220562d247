/** The key that says where a restored cluster comes from. It is part of the state, so every later member and backup has it. */

import { keyRoots } from "../keyspace/model.ts";
import type { Machine } from "./machine.ts";

const originKey = `${keyRoots.members}origin`;

export interface Origin {
  /** The cluster whose state was restored. */
  readonly clusterId: string;
  /** The first cluster that had this data, through any number of restores. */
  readonly lineage: string;
  /** Wall clock, ms since 1970. */
  readonly restoredAtMs: number;
}

/** Null for a cluster that began empty, or was restored by a release before 1.4. */
export function originOf(state: Machine): Origin | null {
  const key = state.key(originKey);
  return key === null ? null : (JSON.parse(Buffer.from(key.value).toString()) as Origin);
}

/** For the state of the cluster `clusterId`, before a new cluster begins with it. */
export function recordOrigin(machine: Machine, clusterId: string, nowMs: number): void {
  const origin: Origin = { clusterId, lineage: originOf(machine)?.lineage ?? clusterId, restoredAtMs: nowMs };
  const put = {
    kind: "put",
    name: originKey,
    value: Buffer.from(JSON.stringify(origin)),
    lease: "",
  } as const;
  const command = { kind: "transaction", compare: [], success: [put], failure: [] } as const;
  const envelope = { command, member: "", at: nowMs, idempotencyKey: null, by: null };
  machine.apply({ version: machine.commandVersion, envelopes: [envelope] }, machine.clusterTime);
}
