/** The frame of every page: the head with the state of the cluster, and the problems of the cluster. */

import { QueryClientProvider } from "@tanstack/preact-query";
import { useEffect, useRef } from "preact/hooks";
import { needsAttention } from "../../api/diagnosis/verdict.ts";
import { grantKinds } from "../../base/lib/access-token.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { Account } from "../access/account.tsx";
import { SecretDialog } from "../access/secret-dialog.tsx";
import type { App } from "../app.ts";
import { Banner, Notice } from "../cluster/banner.tsx";
import { oldDataInWords, problemsOfCluster } from "../cluster/cluster-state.ts";
import { keysInWords, listenToKeys } from "../keys.ts";
import { OldData, OldDataContext } from "../components/old-data.tsx";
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
import { isOfCluster, isOfServices, writeRoute, type Route } from "../route.ts";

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
  const { session, failures } = app;
  const oldData = app.route.page === "manual" ? null : oldDataInWords(failures, session.staleMs, Date.now());
  return (
    <>
      {/* A hook keeps the cache of its first drawing, so another session needs other components. */}
      <QueryClientProvider key={session} client={session.queries}>
        <OldDataContext value={oldData}>
          <Frame app={app} isOld={oldData !== null} />
        </OldDataContext>
      </QueryClientProvider>
      {app.newSecret !== null && <SecretDialog app={app} made={app.newSecret} />}
    </>
  );
}

function Frame({ app, isOld }: { readonly app: App; readonly isOld: boolean }) {
  const help = useRef<HTMLDialogElement>(null);
  useEffect(() => listenToKeys(() => help.current?.showModal()), []);
  const { page, service } = app.route;
  const namespace = app.live.refusal === null ? app.live.namespace : "default";
  const current = page === "service" ? "services" : page;
  const hasToken = (app.session.access?.name ?? null) !== null;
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
  const title = `${isOld ? "Old data · " : ""}${page === "service" ? service : titles[page]}`;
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
      <OldData />
      <Banner app={app} />
      <Notice app={app} />
      <main id="main" class={isOld ? "old" : undefined} tabIndex={-1}>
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

/** A token may reach only one namespace, or only some that do not include `default`, where the console opens. */
function leaveForeignNamespace({ route, session }: App): void {
  const only = session.access?.namespace ?? null;
  if (only !== null && only !== route.namespace && !isOfCluster(route.page))
    location.replace(
      writeRoute({ page: route.page === "service" ? "services" : route.page, namespace: only }),
    );
  else if (route.namespace === "default" && route.page !== "service" && isOfServices(route.page)) {
    const [first] = session.readableNamespaces;
    if (first != null && !session.mayReadIn("default"))
      location.replace(writeRoute({ ...route, namespace: first }));
  }
}

function Page({ app }: { readonly app: App }) {
  const { session, live, route } = app;
  const { access, refusal, memberFailure } = session;
  if (route.page === "manual") return <ManualPage app={app} />;
  const isUnreadable = access !== null && isOfServices(route.page) && !session.mayReadIn(route.namespace);
  if (
    app.isLoggingIn ||
    refusal?.code === "unauthenticated" ||
    (isUnreadable && access.name === anonymousName)
  )
    return <LoginPage app={app} />;
  if (refusal !== null) return <p class="progress failed">{refusal.message}</p>;
  if (access === null)
    return <p class="quiet">{memberFailure !== null && "This page loads as soon as the member is ready."}</p>;
  if (isUnreadable)
    return (
      <>
        {app.may("read") && <NamespaceChoice app={app} />}
        <h1>
          The token {access.name} may not read services{app.may("read") && ` in ${route.namespace}`}
        </h1>
      </>
    );
  if (isOfServices(route.page) && live.refusal !== null)
    return (
      <>
        <h1>The namespace {route.namespace} cannot be shown</h1>
        <p class="state">{live.refusal.message}</p>
        <a href={writeRoute({})}>Go to the default namespace</a>
      </>
    );
  return <Content key={app.generation} app={app} />;
}

function Content({ app }: { readonly app: App }) {
  const { route } = app;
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
    case "manual":
      return null;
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
  const { cluster } = app.session;
  if (cluster === null) return <span class="cluster-state" />;
  const { leader, member, members } = cluster;
  const problems = problemsOfCluster(app.session);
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
