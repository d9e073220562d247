/** The versions of a service: their health and their target share of the calls, and the dialogs that drain one or split the calls. */

import { useState } from "preact/hooks";
import {
  leftoversInWords,
  percentInWords,
  problemsOfSplit,
  sharesOf,
  type VersionShare,
} from "../../api/diagnosis/split.ts";
import type { InstanceJson } from "../../api/types.ts";
import { servicePath } from "../../client/cluster/paths.ts";
import { ActionDialog } from "../actions/action-dialog.tsx";
import { splitActions, versionActions, type Action } from "../actions/actions.ts";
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

/** Shows nothing while no instance has a version. */
export function Versions({ app, service }: Props) {
  const [isSplitting, setSplitting] = useState(false);
  const [drain, setDrain] = useState<Drain | null>(null);
  const { namespace, name, trafficSplit: split } = service;
  const instances = [...service.instances.values()];
  const versions = sharesOf(split ?? {}, instances).toSorted((left, right) =>
    compareNames(left.version ?? "", right.version ?? ""),
  );
  const hasVersions = versions.some(({ version }) => version !== null);
  // Asked before the dialog opens, so that a late response does not move its fields.
  const doubts = useDoubts(hasVersions ? servicePath(namespace, name) : null, versions);
  if (split === null || (drain === null && !hasVersions)) return null;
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
          actions={splitActions(service, hasSplit)}
          shares={Object.fromEntries(named) as Readonly<Record<string, number | null>>}
          onClose={() => setSplitting(false)}
        >
          <p class="state quiet">
            {hasSplit ? "The calls are split by version." : "The calls go to all instances, by their weight."}
          </p>
          <Doubts doubts={doubts} />
        </ActionDialog>
      )}
      {drain !== null && (
        <ActionDialog
          app={app}
          title={`${drain.action.title} version ${drain.version} of ${name}`}
          actions={[drain.action]}
          onClose={() => setDrain(null)}
        >
          <p class="state quiet">This changes only the instances that are registered now.</p>
          {drain.action.title === "Drain" &&
            !versions.some(({ version, up }) => version !== drain.version && up > 0) && (
              <div class="problem">
                <Mark sign="suspect" />
                <p>{name} will have no instance that is up.</p>
              </div>
            )}
        </ActionDialog>
      )}
    </section>
  );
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
  // A new snapshot replaces `service` while a dialog is open.
  const present = (): readonly InstanceJson[] =>
    [...(app.live.registry.services.get(name)?.instances.values() ?? [])].filter(
      (one) => (one.version ?? null) === version,
    );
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
            .filter(({ right }) => app.may(right))
            .map((action) => (
              <button
                key={action.title}
                aria-label={`${action.title} version ${version}`}
                onClick={() => onDrain({ version, action })}
              >
                {action.title}
              </button>
            ))}
      </span>
    </li>
  );
}
