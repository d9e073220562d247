/** The versions of a service: their health and their target share of the calls, and the dialogs that drain one or split the calls. */

import { useState } from "preact/hooks";
import {
  leftoversInWords,
  percentInWords,
  problemsOfSplit,
  sharesOf,
  type VersionShare,
} from "../../api/diagnosis/split.ts";
import type { InstanceJson, ServiceSettings } from "../../api/types.ts";
import { servicePath } from "../../client/cluster/paths.ts";
import { ActionDialog } from "../actions/action-dialog.tsx";
import type { Action, Input } from "../actions/action.ts";
import { splitActions } from "../actions/actions.ts";
import { versionActions } from "../actions/drains.ts";
import { useAsked } from "../use-response.ts";
import type { App } from "../app.ts";
import { useDoubts } from "./consumers.tsx";
import { Mark, stateOfGroup } from "../components/marks.tsx";
import { compareNames } from "../order.ts";
import { Problems } from "../cluster/problems.tsx";
import { count, type Service } from "../registry.ts";
import { writeRoute } from "../route.ts";
import { Bar, remarksOn } from "../components/summary-row.tsx";

interface Props {
  readonly app: App;
  readonly service: Service;
}

interface Drain {
  readonly version: string;
  readonly action: Action;
}

/** Shows nothing while no instance has a version, and the service has no split. */
export function Versions({ app, service }: Props) {
  const [isSplitting, setSplitting] = useState(false);
  const [drain, setDrain] = useState<Drain | null>(null);
  const { namespace, name, trafficSplit } = service;
  // The watch does not report the split of a service that has no instances.
  const settingsPath = trafficSplit === null ? `${servicePath(namespace, name)}/settings` : null;
  const asked = useAsked<ServiceSettings>(settingsPath).response;
  const split = trafficSplit ?? asked?.settings.trafficSplit ?? null;
  const instances = [...service.instances.values()];
  const versions = sharesOf(split ?? {}, instances).toSorted((left, right) =>
    compareNames(left.version ?? "", right.version ?? ""),
  );
  const hasVersions = versions.some(({ version }) => version !== null);
  // Asked before the dialog opens, so that a late response does not move its fields.
  const doubts = useDoubts(hasVersions ? servicePath(namespace, name) : null, versions);
  if (split === null || (drain === null && !isSplitting && !hasVersions)) return null;
  const hasSplit = Object.keys(split).length > 0;
  const named = versions.flatMap(({ version, percent }) => (version === null ? [] : [[version, percent]]));
  return (
    <section class="versions" aria-labelledby="versions">
      <h2 id="versions">Versions</h2>
      <Problems problems={problemsOfSplit(service, split, instances)} />
      <ul class="plain">
        {versions.map((share) => (
          <Row key={share.version} app={app} service={service} share={share} onDrain={setDrain} />
        ))}
      </ul>
      {hasSplit && <Doubts doubts={[...doubts, ...leftoversInWords(service, split, instances)]} />}
      {app.may("operate") && <button onClick={() => setSplitting(true)}>Split the calls</button>}
      {isSplitting && (
        <ActionDialog
          app={app}
          title={`Calls of ${name}`}
          actions={splitActions(service, split, Object.fromEntries(named) as Input["shares"])}
          onClose={() => setSplitting(false)}
        >
          <p class="state quiet">
            {hasSplit ? "The calls are split by version." : "The calls go to all instances, by their weight."}
          </p>
          <Doubts doubts={doubts} />
        </ActionDialog>
      )}
      {drain !== null && (
        <DrainDialog app={app} service={service} drain={drain} onClose={() => setDrain(null)} />
      )}
    </section>
  );
}

function DrainDialog(props: Props & { readonly drain: Drain; readonly onClose: () => void }) {
  const {
    app,
    service,
    drain: { version, action },
    onClose,
  } = props;
  const present = () => instancesOf(app, service, version);
  return (
    <ActionDialog
      app={app}
      title={`${nameOfAction(action, version)} of ${service.name}`}
      actions={versionActions(service, version, present)}
      only={action.kind}
      gone={
        present().length === 0 ? `The instances of version ${version} are no longer registered.` : undefined
      }
      onClose={onClose}
    >
      <p class="state quiet">This covers only the instances that are registered when you press the button.</p>
    </ActionDialog>
  );
}

function nameOfAction({ kind, title }: Action, version: string): string {
  return `${title} ${kind === "wait" ? "of " : ""}version ${version}`;
}

/** As they are at this moment: a new snapshot replaces `service` while an action runs. */
function instancesOf(app: App, { name }: Service, version: string | null): readonly InstanceJson[] {
  const all = app.live.registry.services.get(name)?.instances.values() ?? [];
  return [...all].filter((one) => (one.version ?? null) === version);
}

function Doubts({ doubts }: { readonly doubts: readonly string[] }) {
  if (doubts.length === 0) return null;
  return (
    <div class="problem doubts">
      <Mark sign="suspect" />
      <div>
        <p>A traffic split may miss its target.</p>
        {doubts.map((doubt) => (
          <p key={doubt} class="quiet">
            {doubt}
          </p>
        ))}
      </div>
    </div>
  );
}

function Row(props: Props & { readonly share: VersionShare; readonly onDrain: (drain: Drain) => void }) {
  const { app, service, share, onDrain } = props;
  const { namespace, name } = service;
  const { version, percent, callsPercent } = share;
  const present = () => instancesOf(app, service, version);
  const target = percentInWords(callsPercent);
  const counts = count(present());
  const { sign, word } =
    counts.total === 0 ? ({ sign: "empty", word: "no instances" } as const) : stateOfGroup(counts);
  return (
    <li>
      <Mark sign={sign} />
      <a
        href={writeRoute({ page: "service", namespace, service: name, search: `version:"${version ?? ""}"` })}
      >
        {version ?? "no version"}
      </a>
      <Bar counts={counts} />
      <span>{[word, remarksOn(counts)].filter(Boolean).join(", ")}</span>
      <span class="quiet">
        target: {target} of calls
        {percent !== null && percentInWords(percent) !== target && <>, set to {percent}%</>}
      </span>
      <span class="actions">
        {version !== null &&
          versionActions(service, version, present)
            .filter(({ isOffered, right }) => isOffered && app.may(right))
            .map((action) => (
              <button
                key={action.title}
                aria-label={nameOfAction(action, version)}
                onClick={() => onDrain({ version, action })}
              >
                {action.title}
              </button>
            ))}
      </span>
    </li>
  );
}
