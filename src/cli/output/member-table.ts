/** The table of the members, as `status` and `members` print it. */

import type { Cluster, ClusterMember } from "../../api/types.ts";
import type { Verdict } from "../../api/diagnosis/verdict.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import type { Column, Table } from "./output.ts";

export function memberTable(cluster: Cluster, problems: readonly Verdict[]): Table<ClusterMember> {
  const columns: readonly Column<ClusterMember>[] = [
    { title: "MEMBER", of: ({ id }) => id },
    { title: "ROLE", of: ({ role }) => role },
    {
      title: "STATE",
      of: ({ id }) =>
        problems.find(({ member, state }) => member === id && state !== undefined)?.state ?? "ok",
    },
    {
      title: "ENTRIES BEHIND",
      of: ({ appliedIndex }) =>
        appliedIndex === null ? null : Math.max(0, cluster.commitIndex - appliedIndex),
    },
    {
      title: "LAST HEARD",
      of: ({ lastContactMs }) => (lastContactMs === null ? null : `${timeInWords(lastContactMs)} ago`),
      isWide: true,
    },
    { title: "CLIENT URL", of: ({ clientUrl }) => clientUrl },
    { title: "PEER URL", of: ({ peerUrl }) => peerUrl, isWide: true },
    { title: "VERSION", of: ({ version }) => version },
  ];
  return { rows: cluster.members, columns, json: cluster.members };
}
