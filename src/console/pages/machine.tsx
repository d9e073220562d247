/** One machine: its instances of all services in the namespace, their drain, and its use by other namespaces. */

import { useState } from "preact/hooks";
import { agentInWords } from "../../api/diagnosis/agents.ts";
import type { InstanceJson } from "../../api/types.ts";
import { ActionDialog } from "../actions/action-dialog.tsx";
import type { Action } from "../actions/action.ts";
import { Warning } from "../actions/consequences.tsx";
import { machineActions } from "../actions/drains.ts";
import { inUseElsewhere, OtherNamespaces, useElsewhere } from "../machines/elsewhere.tsx";
import { signOfAgent, useAgents } from "../machines/agents.ts";
import type { App } from "../app.ts";
import { InstanceList } from "../services/instance-list.tsx";
import { machineOf, machinesIn } from "../machines/machines.ts";
import { Mark, stateOfGroup } from "../components/marks.tsx";
import { count } from "../registry.ts";
import { writeRoute } from "../route.ts";
import { remarksOn } from "../components/summary-row.tsx";
import { NamespaceChoice } from "./namespace-choice.tsx";

export function MachinePage({ app }: { readonly app: App }) {
  const { namespace, item } = app.route;
  const { registry } = app.live;
  const host = machineOf(item[0] ?? "");
  const [opened, open] = useState<Action | null>(null);
  const agent = useAgents().get(host);
  const elsewhere = useElsewhere(app.live, (part) => part.host === host);
  if (!registry.isLoaded) return <p class="quiet">Loading the machine …</p>;
  const present = (): readonly InstanceJson[] => machinesIn(registry.services.values()).get(host) ?? [];
  const instances = present();
  const counts = count(instances);
  const { sign, word } = stateOfGroup(counts);
  const actions = machineActions({ namespace, host }, present);
  const inUse = opened?.kind === "undrain" ? "" : inUseElsewhere(elsewhere);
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
        {actions
          .filter(({ isOffered, right }) => isOffered && app.may(right))
          .map((action) => (
            <button key={action.title} onClick={() => open(action)}>
              {action.kind === "wait" ? action.title : `${action.title} the machine`}
            </button>
          ))}
      </div>
      <InstanceList app={app} instances={instances} of="machine" name={host} />
      <OtherNamespaces {...elsewhere} />
      {opened !== null && (
        <ActionDialog
          app={app}
          title={`${opened.title} ${opened.kind === "wait" ? "of " : ""}${host}`}
          actions={actions}
          only={opened.kind}
          caveat={inUse}
          gone={
            instances.length === 0 ? "The instances of this machine are no longer registered." : undefined
          }
          onClose={() => open(null)}
        >
          <p class="state quiet">
            Instances of other namespaces, and of services that you may not read, stay as they are.
          </p>
          {inUse !== "" && (
            <Warning>
              <p>{inUse}</p>
            </Warning>
          )}
        </ActionDialog>
      )}
    </>
  );
}
