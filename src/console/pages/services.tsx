/** All services of a namespace, the worst first, and who has left lately. */

import { useState } from "preact/hooks";
import { holdsIn } from "../../api/diagnosis/holds.ts";
import { failingOf, healths, titleOf } from "../../api/diagnosis/service.ts";
import { counted } from "../../base/lib/in-words.ts";
import type { App } from "../app.ts";
import { stateOfService } from "../components/marks.tsx";
import {
  NamespacesWithProblems,
  useOtherNamespaces,
  useServicesIn,
  type OtherNamespaces,
} from "../services/namespaces.tsx";
import { Departures, eventsOf, useDeparted } from "../services/departures.tsx";
import { compareNames } from "../order.ts";
import type { Service } from "../registry.ts";
import { writeRoute } from "../route.ts";
import { findsId, findsService, parseQuery, withoutName, type Query } from "../services/search.ts";
import { SummaryRow } from "../components/summary-row.tsx";
import { VirtualList } from "../components/virtual-list.tsx";
import { Search } from "./search.tsx";
import { FirstSteps } from "./first-steps.tsx";
import { NamespaceChoice } from "./namespace-choice.tsx";

export function ServicesPage({ app }: { readonly app: App }) {
  const [showsStopped, showStopped] = useState(false);
  const { registry } = app.live;
  const { search, namespace } = app.route;
  const others = useOtherNamespaces(namespace);
  const departed = useDeparted(app.live);
  if (!registry.isLoaded) return <p class="quiet">Loading the services …</p>;
  const services = [...registry.services.values()];
  const query = parseQuery(search);
  const elsewhere = search.trim() !== "" && <Elsewhere app={app} others={others} query={query} />;
  if (services.length === 0)
    return (
      <>
        <NamespaceChoice app={app} />
        <NamespacesWithProblems withProblems={others.withProblems} />
        {others.names.length > 0 && (
          <section class="search-only" aria-label="Services">
            <Search app={app} label="Search services" />
            {elsewhere}
          </section>
        )}
        {(elsewhere === false || others.names.length === 0) && <FirstSteps namespace={namespace} />}
      </>
    );
  const left = new Set(
    eventsOf(departed)
      .filter(({ id = "" }) => findsId(query, id))
      .map((one) => one.service),
  );
  const matching = services.filter((service) => findsService(query, service) || left.has(service.name));
  const isHidden = (service: Service): boolean => search === "" && !showsStopped && service.isStopped;
  const found = matching.filter((service) => !isHidden(service)).toSorted(worstFirst);
  const hidden = matching.length - found.length;
  return (
    <>
      <NamespaceChoice app={app} />
      <h1>{headline(services, holdsIn(app.session.cluster, namespace).length > 0, namespace, others)}</h1>
      <NamespacesWithProblems withProblems={others.withProblems} />
      <div class="columns">
        <section aria-label="Services">
          <Search app={app} label="Search services" />
          {matching.length < services.length && (
            <p class="quiet" role="status">
              {counted(found.length, "service")} of {services.length}
              {others.names.length > 0 && ` in ${namespace}`}.{" "}
              <button class="link" onClick={() => app.replaceRoute({ search: "" })}>
                Show all
              </button>
            </p>
          )}
          <VirtualList
            label="Services, the worst first"
            items={found}
            keyOf={({ name }) => name}
            row={(service) => <Row service={service} title={service.name} query={query} />}
          />
          {hidden > 0 && (
            <p class="more quiet">
              {counted(hidden, "service")} stopped, because the last instance deregistered.{" "}
              <button class="link" onClick={() => showStopped(true)}>
                Show {hidden === 1 ? "it" : "them"}
              </button>
            </p>
          )}
          {elsewhere}
        </section>
        <Departures departed={departed} namespace={namespace} />
      </div>
    </>
  );
}

/** What the search finds in the other namespaces. */
function Elsewhere(props: { readonly app: App; readonly others: OtherNamespaces; readonly query: Query }) {
  const { app, others, query } = props;
  const { services, unread } = useServicesIn(app.live, others.names);
  if (others.areKnown && others.names.length === 0) return null;
  const found = services.filter((service) => findsService(query, service)).toSorted(worstFirst);
  const isWhole = others.areKnown && unread.length === 0;
  return (
    <section class="more" aria-labelledby="elsewhere">
      <h2 id="elsewhere">In other namespaces</h2>
      <p class="quiet" role="status">
        {counted(found.length, "service")}
        {isWhole ? "." : " so far. Not all namespaces have been searched yet."}
      </p>
      <VirtualList
        label="Services of other namespaces, the worst first"
        items={found}
        keyOf={({ namespace, name }) => `${namespace} ${name}`}
        row={(service) => <Row service={service} title={titleOf(service)} query={query} />}
      />
    </section>
  );
}

function worstFirst(left: Service, right: Service): number {
  const failingShare = ({ counts }: Service): number => failingOf(counts) / Math.max(1, counts.total);
  const order =
    healths.indexOf(left.health) - healths.indexOf(right.health) || failingShare(right) - failingShare(left);
  return order || compareNames(left.name, right.name);
}

function headline(
  services: readonly Service[],
  isHeld: boolean,
  namespace: string,
  { names, areKnown, withProblems }: OtherNamespaces,
): string {
  const bad = services.filter(({ needsAttention }) => needsAttention).length;
  const used = services.filter(({ health }) => health !== "empty").length;
  const here = names.length > 0 || !areKnown ? ` in ${namespace}` : "";
  if (bad > 0)
    return `${bad} of ${counted(used, "service")} ${bad === 1 ? "needs" : "need"} attention${here}`;
  if (withProblems.length > 0)
    return withProblems.length === 1
      ? "Another namespace needs attention"
      : `${withProblems.length} other namespaces need attention`;
  if (used === 0) return `Nothing is registered now${here}`;
  if (isHeld) return "Some listed instances may be gone";
  return used === 1 ? `The service is healthy${here}` : `All ${used} services are healthy${here}`;
}

function Row(props: { readonly service: Service; readonly title: string; readonly query: Query }) {
  const { service, title, query } = props;
  const { counts, namespace, name } = service;
  const split = Object.entries(service.trafficSplit ?? {});
  // The part of the search that matched an instance stays, to show that instance.
  const search = withoutName(query, name);
  return (
    <SummaryRow
      href={writeRoute({ page: "service", namespace, service: name, search })}
      name={title}
      state={stateOfService(service)}
      counts={counts}
      labels={counts.versions}
      remark={
        split.length === 0
          ? undefined
          : `split ${split.map(([version, percent]) => `${version}: ${percent}%`).join(", ")}`
      }
    />
  );
}
