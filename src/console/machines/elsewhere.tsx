/** The machines in the namespaces that the page does not watch. A machine belongs to no namespace. */

import type { InstanceJson } from "../../api/types.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { firstOf } from "../actions/consequences.tsx";
import { stateOfGroup } from "../components/marks.tsx";
import { SummaryRow } from "../components/summary-row.tsx";
import { VirtualList } from "../components/virtual-list.tsx";
import type { Live } from "../live.ts";
import { count } from "../registry.ts";
import { writeRoute } from "../route.ts";
import { useOtherNamespaces, useServicesIn } from "../services/namespaces.tsx";
import { machinesIn } from "./machines.ts";

/** The instances of one namespace on one machine. */
export interface Part {
  readonly namespace: string;
  readonly host: string;
  readonly instances: readonly InstanceJson[];
}

export interface Elsewhere {
  readonly parts: readonly Part[];
  /** Whether every namespace that the token may read has been read. */
  readonly isWhole: boolean;
}

export const notWhole = "Not all other namespaces have been read yet.";

export function useElsewhere(live: Live, isWanted: (part: Part) => boolean): Elsewhere {
  const { names, areKnown } = useOtherNamespaces(live.namespace);
  const { services, unread } = useServicesIn(live, names);
  const parts = [...Map.groupBy(services, ({ namespace }) => namespace)].flatMap(([namespace, own]) =>
    [...machinesIn(own)].map(([host, instances]) => ({ namespace, host, instances })),
  );
  return { parts: parts.filter(isWanted), isWhole: areKnown && unread.length === 0 };
}

/** What must still be drained before the machine can stop. Empty for nothing. */
export function inUseElsewhere({ parts, isWhole }: Elsewhere): string {
  const inUse = parts
    .flatMap(({ instances }) => instances)
    .filter(({ status, override }) => status !== "draining" && override?.status !== "down")
    .map((one) => `${writeInstance(one)} in ${one.namespace}`);
  const named = `Other namespaces still use this machine: ${firstOf(inUse)}. Drain it there too before you stop it.`;
  return [inUse.length > 0 && named, !isWhole && notWhole].filter(Boolean).join(" ");
}

export function OtherNamespaces({ parts, isWhole }: Elsewhere) {
  if (parts.length === 0 && isWhole) return null;
  return (
    <section class="more" aria-labelledby="elsewhere">
      <h2 id="elsewhere">In other namespaces</h2>
      {!isWhole && <p class="quiet">{notWhole}</p>}
      <VirtualList
        label="Machines in other namespaces"
        items={parts}
        keyOf={({ namespace, host }) => `${namespace} ${host}`}
        row={({ namespace, host, instances }) => {
          const counts = count(instances);
          return (
            <SummaryRow
              href={writeRoute({ page: "machines", namespace, item: [host] })}
              name={`${host} (namespace ${namespace})`}
              state={stateOfGroup(counts)}
              counts={counts}
              labels={counts.zones}
              remark={firstOf([...new Set(instances.map(({ service }) => service))], 3)}
            />
          );
        }}
      />
    </section>
  );
}
