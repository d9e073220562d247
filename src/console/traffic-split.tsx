/** How the calls of a service are shared among its versions, and the dialog that changes it. */

import { useState } from "preact/hooks";
import type { ServiceSettings } from "../api/types.ts";
import { servicePath } from "../client/paths.ts";
import { percentInWords, problemsOfSplit, sharesOf } from "../api/diagnosis/split.ts";
import { counted } from "../base/lib/in-words.ts";
import { ActionDialog } from "./action-dialog.tsx";
import { splitActions } from "./actions.ts";
import type { App } from "./app.ts";
import { Problems } from "./problems.tsx";
import type { Service } from "./registry.ts";
import { useResponse } from "./use-response.ts";

/** Shows nothing while no instance has a version. */
export function TrafficSplit({ app, service }: { readonly app: App; readonly service: Service }) {
  const { namespace, name, revision } = service;
  const response = useResponse<ServiceSettings>(`${servicePath(namespace, name)}/settings`, revision);
  const [isOpen, setOpen] = useState(false);
  const split = response?.settings.trafficSplit;
  const instances = [...service.instances.values()];
  if (split === undefined) return null;
  const versions = sharesOf(split, instances);
  if (versions.every(({ version }) => version === null)) return null;
  const hasSplit = Object.keys(split).length > 0;
  const named = versions.flatMap(({ version, percent }) => (version === null ? [] : [[version, percent]]));
  return (
    <section class="versions" aria-labelledby="versions">
      <h2 id="versions">Versions</h2>
      <Problems problems={problemsOfSplit(service, split, instances)} />
      <dl class="facts">
        {versions.map(({ version, percent, up, callsPercent }) => (
          <div key={version}>
            <dt>{version ?? "none"}</dt>
            <dd>
              {percentInWords(callsPercent)} of the calls, {counted(up, "instance")} up
              {percent !== null && percent !== callsPercent && <>, set to {percent}%</>}
            </dd>
          </div>
        ))}
      </dl>
      {app.may("operate") && <button onClick={() => setOpen(true)}>Split the calls</button>}
      {isOpen && (
        <ActionDialog
          app={app}
          title={`Calls of ${name}`}
          actions={splitActions(service, hasSplit)}
          shares={Object.fromEntries(named) as Readonly<Record<string, number | null>>}
          onClose={() => setOpen(false)}
        >
          <p class="state quiet">
            {hasSplit ? "The calls are split by version." : "The calls go to all instances, by their weight."}
          </p>
        </ActionDialog>
      )}
    </section>
  );
}
