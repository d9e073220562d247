/** One service: its instances, why some of them are not found, and what has happened to it. */

import { useMemo, useState } from "preact/hooks";
import { shownMetadata } from "../../base/lib/reserved.ts";
import type { InstanceJson, Json, HistoryEventJson } from "../../api/types.ts";
import { instancePath, servicePath } from "../../client/paths.ts";
import { actionsFor } from "../actions.ts";
import { ActionDialog } from "../action-dialog.tsx";
import type { App } from "../app.ts";
import { Checks, checksInShort } from "../checks.tsx";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { remarkOn } from "../../api/diagnosis/service.ts";
import { Consumers } from "../consumers.tsx";
import { ageOf, EventRow, wordOf } from "../events.tsx";
import { Leases } from "../leases.ts";
import { Mark, stateOfInstance, stateOfService } from "../marks.tsx";
import { Problems } from "../problems.tsx";
import { writeRoute } from "../route.ts";
import { findsInstance, parseQuery } from "../search.ts";
import { useResponse, useAsked } from "../use-response.ts";
import { VirtualList } from "../virtual-list.tsx";
import { TrafficSplit } from "../traffic-split.tsx";
import { Search } from "./search.tsx";

export function ServicePage({ app }: { readonly app: App }) {
  const { namespace, service: name, search } = app.route;
  const service = app.live.registry.services.get(name);
  const path = servicePath(namespace, name);
  const leases = useMemo(() => new Leases(namespace, name, () => app.draw()), [namespace, name]);
  const version = service?.revision ?? 0;
  const { response: history, error } = useAsked<Json<"history">>(`${path}/history?limit=200`, version);
  const isAllUp = service === undefined || service.counts.up === service.counts.total;
  const explanation = useResponse<Json<"explanation">>(isAllUp ? null : `${path}/explain`, version);
  const [opened, setOpened] = useState<InstanceJson | null>(null);
  if (error?.code === "forbidden")
    return (
      <>
        <h1>{name}</h1>
        <p class="state">{error.message}</p>
      </>
    );
  if (!app.live.registry.isLoaded) return <p class="quiet">Loading the service …</p>;

  const query = parseQuery(search);
  const instances = [...(service?.instances.values() ?? [])];
  const found = instances.filter((one) => findsInstance(query, one)).toSorted(worstFirst);
  const events = (history?.events ?? []).filter(({ id = "" }) =>
    query.words.every((word) => id.toLowerCase().includes(word)),
  );
  const reasons = new Map(explanation?.instances.map((one) => [one.id, one.returned ? [] : one.reasons]));
  // After it has left, the dialog still says that this worked.
  const chosen = opened === null ? null : (service?.instances.get(opened.id) ?? opened);
  const state = service === undefined ? null : stateOfService(service);
  return (
    <>
      <p class="path">
        <a href={writeRoute({ namespace })}>Services</a>
        {namespace !== "default" && <> in {namespace}</>}
      </p>
      <h1>{name}</h1>
      <p class="state">
        {state !== null && <Mark sign={state.sign} />} {state?.word}
        {state === null && (history ?? error) !== null && "Nothing is registered under this name."}
      </p>
      {service !== undefined && <Problems problems={service.problems} />}
      {search !== "" && found.length === 0 && <WhereIsIt search={search} events={events} />}
      <section aria-label="Instances">
        <Search app={app} label="Search instances and history" />
        {instances.length > 0 && (
          <div class="instance titles" aria-hidden="true">
            <span />
            <span>Instance</span>
            <span>Lease</span>
            <span>Weight</span>
            <span>Version</span>
            <span>Zone</span>
          </div>
        )}
        <VirtualList
          label={`${counted(found.length, "instance")} of ${name}, the worst first`}
          items={found}
          keyOf={({ id }) => id}
          row={(instance) => (
            <Row
              instance={instance}
              leftMs={leases.leftMs(instance.id)}
              reasons={reasons.get(instance.id) ?? []}
              onOpen={() => setOpened(instance)}
            />
          )}
        />
      </section>
      {service !== undefined && <TrafficSplit app={app} service={service} />}
      <Consumers path={path} />
      <History events={events} />
      {chosen !== null && (
        <ActionDialog
          app={app}
          title={chosen.id}
          actions={actionsFor(chosen, leases.leftMs(chosen.id))}
          weight={chosen.weight}
          onClose={() => setOpened(null)}
        >
          <Facts instance={chosen} />
        </ActionDialog>
      )}
    </>
  );
}

function worstFirst(left: InstanceJson, right: InstanceJson): number {
  const rank = ({ suspect, status, override }: InstanceJson): number =>
    suspect === true ? 0 : status !== "up" ? 1 : override !== undefined ? 2 : 3;
  return rank(left) - rank(right) || (left.id < right.id ? -1 : 1);
}

/** Shown when the search finds no registered instance. */
function WhereIsIt({
  search,
  events,
}: {
  readonly search: string;
  readonly events: readonly HistoryEventJson[];
}) {
  const [last] = events;
  return (
    <div class="problem" role="status">
      <Mark sign="gone" />
      {last?.id === undefined ? (
        <p>No instance matches “{search}”, now or in the history.</p>
      ) : (
        <p>
          <strong>{last.id} is not registered, so nobody calls it.</strong> {wordOf(last)} {ageOf(last)} ago
          {last.reason === undefined ? "" : `: ${last.reason}`}.
        </p>
      )}
    </div>
  );
}

function Facts({ instance: listed }: { readonly instance: InstanceJson }) {
  // Only the response for a single instance has the time until an override ends.
  const single = useResponse<Json<"singleInstance">>(instancePath(listed), listed.revision);
  const instance = single?.instance ?? listed;
  const { host, port, tags, metadata, registeredAt, ttlMs, heartbeats, checks = [] } = instance;
  const { sign, word } = stateOfInstance(instance);
  // The checks have lines of their own.
  const remark = remarkOn({
    ...instance,
    checks: [],
    suspect: checks.some(({ held }) => held) ? undefined : instance.suspect,
  });
  const lease = heartbeats === false ? "without a lease" : `lease of ${timeInWords(ttlMs)}`;
  const facts = {
    Address: `${host}:${port}`,
    Registered: `${timeInWords(Math.max(0, Date.now() - Date.parse(registeredAt)))} ago, ${lease}`,
    ...(tags.length > 0 && { Tags: tags.join(", ") }),
    ...Object.fromEntries(shownMetadata(metadata)),
  };
  return (
    <>
      <p class="state">
        <Mark sign={sign} /> {remark === "" ? word : `${word}: ${remark}`}
      </p>
      <Checks checks={checks} />
      <dl class="facts">
        {Object.entries(facts).map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
    </>
  );
}

function Row(props: {
  readonly instance: InstanceJson;
  readonly leftMs: number | null;
  readonly reasons: readonly string[];
  readonly onOpen: () => void;
}) {
  const { instance, leftMs, reasons, onOpen } = props;
  const { id, host, port, weight, version, zone, tags, metadata, ttlMs, heartbeats, checks = [] } = instance;
  const { sign, word } = stateOfInstance(instance);
  const remark = remarkOn(instance);
  const why = remark === "" ? `: ${reasons.join("; ")}` : "";
  const notFound = reasons.length === 0 ? "" : `clients do not find it${why}`;
  const noCalls = reasons.length === 0 && weight === 0 ? "gets no calls: its weight is 0" : "";
  const pairs = shownMetadata(metadata).map(([key, value]) => `${key}=${value}`);
  const notes = [notFound, noCalls, remark, ...tags, ...pairs].filter((note) => note !== "");
  return (
    <button class="instance" onClick={onOpen} aria-haspopup="dialog">
      <Mark sign={sign} />
      <span class="name">
        {id} <span class="quiet">{word === "up" ? "" : word}</span>
        <small title={notes.join("; ")}>{[`${host}:${port}`, ...notes].join(" · ")}</small>
      </span>
      {heartbeats === false ? (
        <span class="lease">{checksInShort(checks)}</span>
      ) : (
        <Lease
          leftMs={leftMs}
          ttlMs={ttlMs}
          isOver={instance.suspect === true && !checks.some(({ held }) => held)}
        />
      )}
      <span class="weight">{weight}</span>
      <span>{version}</span>
      <span>{zone}</span>
    </button>
  );
}

/** `isOver`: the lease has ended, and `leftMs` is how much longer the instance is kept. */
function Lease(props: { readonly leftMs: number | null; readonly ttlMs: number; readonly isOver: boolean }) {
  const { leftMs, ttlMs, isOver } = props;
  if (leftMs === null) return <span class="lease" />;
  if (isOver) return <span class="lease">kept for {timeInWords(leftMs)}</span>;
  const share = Math.min(1, leftMs / ttlMs);
  return (
    <span class={`lease ${share < 0.34 ? "late" : ""}`}>
      <span class="bar" aria-hidden="true">
        <i style={{ width: `${share * 100}%` }} />
      </span>
      {leftMs === 0 ? "ended" : `${timeInWords(Math.ceil(leftMs / 1_000) * 1_000)} left`}
    </span>
  );
}

const eventsShown = 30;

function History({ events }: { readonly events: readonly HistoryEventJson[] }) {
  const [isWhole, setWhole] = useState(false);
  if (events.length === 0) return null;
  return (
    <section class="history" aria-labelledby="history">
      <h2 id="history">What happened</h2>
      <ol class="plain">
        {events.slice(0, isWhole ? events.length : eventsShown).map((event) => (
          <EventRow key={event.revision} event={event} time={`${ageOf(event)} ago`}>
            {event.id ?? "The service"}
          </EventRow>
        ))}
      </ol>
      {!isWhole && events.length > eventsShown && (
        <button class="link" onClick={() => setWhole(true)}>
          Show all {events.length}
        </button>
      )}
    </section>
  );
}
