/** The frame of every page: the head with the state of the cluster, and the problems of the cluster. */

import { useEffect, useRef } from "preact/hooks";
import { needsAttention } from "../../api/diagnosis/verdict.ts";
import { grantKinds } from "../../base/lib/access-token.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { Account } from "../access/account.tsx";
import type { App } from "../app.ts";
import { Banner, Notice } from "../cluster/banner.tsx";
import { problemsOfCluster } from "../cluster/cluster-state.ts";
import { keysInWords, listenToKeys } from "../keys.ts";
import { Mark } from "../components/marks.tsx";
import { ConfigurationsPage } from "./configurations.tsx";
import { AuditPage } from "./audit.tsx";
import { ClusterPage } from "./cluster.tsx";
import { LinksPage, useLinkNames } from "./links.tsx";
import { LoginPage } from "./login.tsx";
import { LoginsPage, useHasLogins } from "./logins.tsx";
import { KeysPage } from "./keys.tsx";
import { HistoryPage } from "./history.tsx";
import { MachinePage } from "./machine.tsx";
import { MachinesPage } from "./machines.tsx";
import { ManualPage } from "./manual.tsx";
import { NamespaceChoice } from "./namespace-choice.tsx";
import { ServicePage } from "./service.tsx";
import { ServicesPage } from "./services.tsx";
import { TokensPage } from "./tokens.tsx";
import { isOfCluster, writeRoute, type Route } from "../route.ts";

type Tab = Exclude<Route["page"], "service">;

/** In the order of the navigation. */
const titles: Readonly<Record<Tab, string>> = {
  services: "Services",
  machines: "Machines",
  history: "History",
  keys: "Keys",
  configurations: "Configurations",
  cluster: "Cluster",
  links: "Links",
  tokens: "Tokens",
  logins: "Logins",
  audit: "Audit",
  manual: "Manual",
};

export function Shell({ app }: { readonly app: App }) {
  const help = useRef<HTMLDialogElement>(null);
  useEffect(() => listenToKeys(() => help.current?.showModal()), []);
  const { page, namespace, service } = app.route;
  const current = page === "service" ? "services" : page;
  const hasToken = (app.live.access?.name ?? null) !== null;
  const isOffered: Partial<Record<Tab, boolean>> = {
    keys: app.may("read", "keys"),
    configurations: app.may("read", "configurations"),
    links: (useLinkNames(app, 10_000)?.length ?? 0) > 0,
    tokens: hasToken && app.may("admin", "cluster"),
    logins: useHasLogins(app),
    audit: (["read", "write", "operate"] as const).some((right) =>
      grantKinds.some((kind) => (right !== "read" || kind === "audit") && app.may(right, kind)),
    ),
  };
  const title = page === "service" ? service : titles[page];
  useEffect(() => void (document.title = `${title} · Rollcall`), [title]);
  useEffect(() => leaveForeignNamespace(app));
  return (
    <>
      <a class="skip" href="#main" onClick={skip}>
        Skip to the content
      </a>
      <header>
        <a class="brand" href={writeRoute({})}>
          <Logo />
          Rollcall
        </a>
        <nav aria-label="Pages">
          {(Object.keys(titles) as Tab[])
            .filter((tab) => tab === current || isOffered[tab] !== false)
            .map((tab) => (
              <a
                key={tab}
                href={writeRoute({ page: tab, namespace })}
                aria-current={tab === current ? "page" : undefined}
              >
                {titles[tab]}
              </a>
            ))}
        </nav>
        <ClusterState app={app} />
        <Account app={app} />
      </header>
      <Banner app={app} />
      <Notice app={app} />
      <main id="main" tabIndex={-1}>
        <Page app={app} />
      </main>
      <dialog ref={help} aria-labelledby="shortcuts">
        <h2 id="shortcuts">Keyboard shortcuts</h2>
        <dl class="keys">
          {keysInWords.map(([key, meaning]) => (
            <div key={key}>
              <dt>
                <kbd>{key}</kbd>
              </dt>
              <dd>{meaning}</dd>
            </div>
          ))}
        </dl>
        <form method="dialog">
          <button class="primary">Close</button>
        </form>
      </dialog>
    </>
  );
}

const pagesOfServices: readonly Route["page"][] = ["services", "service", "machines", "history"];

/** A token may reach only one namespace, or only some that do not include `default`, where the console opens. */
function leaveForeignNamespace({ route, live }: App): void {
  const only = live.access?.namespace ?? null;
  if (only !== null && only !== live.namespace && !isOfCluster(route.page))
    location.replace(
      writeRoute({ page: route.page === "service" ? "services" : route.page, namespace: only }),
    );
  else if (
    route.namespace === "default" &&
    route.page !== "service" &&
    pagesOfServices.includes(route.page)
  ) {
    const [first] = live.readableNamespaces;
    if (first != null && !live.mayReadIn("default"))
      location.replace(writeRoute({ ...route, namespace: first }));
  }
}

function Page({ app }: { readonly app: App }) {
  const { live, route } = app;
  if (route.page === "manual") return <ManualPage app={app} />;
  if (app.isLoggingIn || live.failure?.error.code === "unauthenticated") return <LoginPage app={app} />;
  if (live.failure !== null && !live.registry.isLoaded)
    return <p class="quiet">This page loads as soon as the member is ready.</p>;
  if (live.access !== null && !live.mayReadIn(route.namespace) && pagesOfServices.includes(route.page))
    return live.access.name === anonymousName ? (
      <LoginPage app={app} />
    ) : (
      <>
        {app.may("read") && <NamespaceChoice app={app} />}
        <h1>
          The token {live.access.name} may not read services{app.may("read") && ` in ${route.namespace}`}
        </h1>
      </>
    );
  switch (route.page) {
    case "services":
      return <ServicesPage app={app} />;
    case "service":
      return <ServicePage key={`${route.namespace}/${route.service}`} app={app} />;
    case "machines":
      return route.item.length === 0 ? (
        <MachinesPage app={app} />
      ) : (
        <MachinePage key={`${route.namespace}/${route.item[0]}`} app={app} />
      );
    case "history":
      return <HistoryPage key={route.namespace} app={app} />;
    case "keys":
      return <KeysPage key={route.item[0]} app={app} />;
    case "configurations":
      return <ConfigurationsPage key={route.namespace} app={app} />;
    case "links":
      return <LinksPage app={app} />;
    case "tokens":
      return <TokensPage app={app} />;
    case "logins":
      return <LoginsPage app={app} />;
    case "audit":
      return <AuditPage app={app} />;
    case "cluster":
      return <ClusterPage app={app} />;
  }
}

/** The address stays as it is: its fragment names the page. */
function skip(event: Event): void {
  event.preventDefault();
  document.querySelector<HTMLElement>("#main")?.focus();
}

function Logo() {
  return (
    <svg viewBox="0 0 20 20" aria-hidden="true">
      <circle cx="3.5" cy="4" r="2" />
      <rect x="8" y="3" width="10" height="2" rx="1" />
      <circle cx="3.5" cy="10" r="2" />
      <rect x="8" y="9" width="7" height="2" rx="1" />
      <circle cx="3.5" cy="16" r="1.4" class="line" />
      <rect x="8" y="15" width="9" height="2" rx="1" class="pale" />
    </svg>
  );
}

function ClusterState({ app }: { readonly app: App }) {
  const { cluster } = app.live;
  if (cluster === null) return <span class="cluster-state" />;
  const { leader, member, members } = cluster;
  const problems = problemsOfCluster(app.live);
  const isLost = problems.some(({ code }) => code === "no_answer");
  const isCritical = problems.some(({ severity }) => severity === "critical");
  const reached = members.filter(({ reachable }) => reachable).length;
  return (
    <a class="cluster-state" href={writeRoute({ page: "cluster" })}>
      <Mark sign={isCritical ? "gone" : problems.some(needsAttention) ? "suspect" : "up"} />
      <span>
        {isLost
          ? `${member} does not answer`
          : leader === null
            ? "no leader"
            : `${reached} of ${members.length} members`}
      </span>
      <span class="wide">{!isLost && leader !== null ? `${leader} leads` : ""}</span>
    </a>
  );
}
