/** One machine: its instances of all services in the namespace, and their drain. */

import { useState } from "preact/hooks";
import { agentInWords } from "../../api/diagnosis/agents.ts";
import type { InstanceJson } from "../../api/types.ts";
import { counted } from "../../base/lib/in-words.ts";
import { ActionDialog } from "../actions/action-dialog.tsx";
import { machineActions, type Action } from "../actions/actions.ts";
import { signOfAgent, useAgents } from "../machines/agents.ts";
import type { App } from "../app.ts";
import { InstanceList } from "../services/instance-list.tsx";
import { machineOf, machinesIn, servicesOnlyOn } from "../machines/machines.ts";
import { Mark, stateOfGroup } from "../components/marks.tsx";
import { count } from "../registry.ts";
import { writeRoute } from "../route.ts";
import { remarksOn } from "../components/summary-row.tsx";
import { NamespaceChoice } from "./namespace-choice.tsx";

const namedMax = 10;

export function MachinePage({ app }: { readonly app: App }) {
  const { namespace, item } = app.route;
  const { registry } = app.live;
  const host = machineOf(item[0] ?? "");
  const [opened, open] = useState<Action | null>(null);
  const agent = useAgents().get(host);
  if (!registry.isLoaded) return <p class="quiet">Loading the machine …</p>;
  const present = (): readonly InstanceJson[] => machinesIn(registry).get(host) ?? [];
  const instances = present();
  const counts = count(instances);
  const { sign, word } = stateOfGroup(counts);
  const alone = servicesOnlyOn(registry, instances);
  return (
    <>
      <NamespaceChoice app={app} />
      <p class="path">
        <a href={writeRoute({ page: "machines", namespace })}>Machines</a>
        {namespace !== "default" && <> in {namespace}</>}
      </p>
      <h1>{host}</h1>
      {agent !== undefined && (
        <p class="state">
          <Mark sign={signOfAgent(agent)} /> Node {agent.node} · {agentInWords(agent, Date.now())} · version{" "}
          {agent.version}
        </p>
      )}
      {counts.total === 0 ? (
        <p class="state">No instance of this namespace is registered at this address.</p>
      ) : (
        <p class="state">
          <Mark sign={sign} />{" "}
          {[`${word} in namespace ${namespace}`, remarksOn(counts), ...counts.zones]
            .filter(Boolean)
            .join(" · ")}
        </p>
      )}
      <div class="tools">
        {machineActions({ namespace, host }, present)
          .filter(({ right }) => app.may(right))
          .map((action) => (
            <button key={action.title} onClick={() => open(action)}>
              {action.title} the machine
            </button>
          ))}
      </div>
      <InstanceList app={app} instances={instances} of="machine" name={host} />
      {opened !== null && (
        <ActionDialog
          app={app}
          title={`${opened.title} ${host}`}
          actions={[opened]}
          onClose={() => open(null)}
        >
          <p class="state quiet">
            Instances of other namespaces, and of services that you may not read, stay as they are.
          </p>
          {opened.title === "Drain" && alone.length > 0 && (
            <div class="problem">
              <Mark sign="suspect" />
              <p>
                {counted(alone.length, "service")} will have no instance that is up:{" "}
                {alone.slice(0, namedMax).join(", ")}
                {alone.length > namedMax && `, and ${alone.length - namedMax} more`}.
              </p>
            </div>
          )}
        </ActionDialog>
      )}
    </>
  );
}
