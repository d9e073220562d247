/** The machines on which the instances of a namespace run, the worst first. */

import { agentInWords } from "../../api/diagnosis/agents.ts";
import type { InstanceJson } from "../../api/types.ts";
import { counted } from "../../base/lib/in-words.ts";
import { signOfAgent, useAgents } from "../machines/agents.ts";
import type { App } from "../app.ts";
import { machinesIn } from "../machines/machines.ts";
import { OtherNamespaces, useElsewhere } from "../machines/elsewhere.tsx";
import { stateOfGroup, type Sign } from "../components/marks.tsx";
import { compareNames } from "../order.ts";
import { count } from "../registry.ts";
import { writeRoute } from "../route.ts";
import { findsInstance, findsName, parseQuery, type Query } from "../services/search.ts";
import { SummaryRow } from "../components/summary-row.tsx";
import { VirtualList } from "../components/virtual-list.tsx";
import { NamespaceChoice } from "./namespace-choice.tsx";
import { Search } from "./search.tsx";

const worstFirst: readonly Sign[] = ["gone", "suspect", "draining", "up"];

export function MachinesPage({ app }: { readonly app: App }) {
  const { registry } = app.live;
  const { namespace, search } = app.route;
  const agents = useAgents();
  if (!registry.isLoaded) return <p class="quiet">Loading the machines …</p>;
  // Agents have no namespace. One without instances is listed in the default namespace.
  const idle = namespace === "default" ? [...agents.keys()].map((host) => [host, []] as const) : [];
  const machines = new Map([...idle, ...machinesIn(registry.services.values())]);
  const query = parseQuery(search);
  const found = [...machines]
    .flatMap(([host, instances]) => {
      const agent = agents.get(host);
      const name = agent === undefined ? host : `${agent.node} (${host})`;
      if (!findsMachine(query, name, instances)) return [];
      const counts = count(instances);
      const { sign, word } = stateOfGroup(counts);
      const worst = worstFirst.find((one) => one === sign || one === (agent && signOfAgent(agent))) ?? sign;
      const state = { sign: worst, word: counts.total === 0 ? "no instances" : word };
      return { host, name, counts, state, remark: agent && agentInWords(agent, Date.now()) };
    })
    .toSorted(
      (left, right) =>
        worstFirst.indexOf(left.state.sign) - worstFirst.indexOf(right.state.sign) ||
        compareNames(left.name, right.name),
    );
  return (
    <>
      <NamespaceChoice app={app} />
      <h1>
        {counted(machines.size, "machine")} in namespace {namespace}
      </h1>
      <div class="tools">
        <Search app={app} label="Search machines" />
      </div>
      {found.length === 0 && (
        <p class="more quiet">
          {search === ""
            ? "A machine appears here when an instance registers with its address."
            : `No machine matches in namespace ${namespace}.`}
        </p>
      )}
      <VirtualList
        label="Machines, the worst first"
        items={found}
        keyOf={({ name }) => name}
        row={(machine) => (
          <SummaryRow
            {...machine}
            href={writeRoute({ page: "machines", namespace, item: [machine.host] })}
            labels={machine.counts.zones}
          />
        )}
      />
      {search.trim() !== "" && <FoundElsewhere app={app} query={query} />}
    </>
  );
}

function FoundElsewhere({ app, query }: { readonly app: App; readonly query: Query }) {
  return (
    <OtherNamespaces
      {...useElsewhere(app.live, ({ host, instances }) => findsMachine(query, host, instances))}
    />
  );
}

function findsMachine(query: Query, name: string, instances: readonly InstanceJson[]): boolean {
  return findsName(query, name) || instances.some((one) => findsInstance(query, one));
}
