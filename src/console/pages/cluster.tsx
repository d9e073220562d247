/** Shows the members, the leader, problems, what happens if a member stops, and this member's recent activity. */

import { useState } from "preact/hooks";
import type { Cluster, ClusterMember, Election, Json } from "../../api/types.ts";
import { ActionDialog } from "../actions/action-dialog.tsx";
import { transferTo } from "../actions/actions.ts";
import type { App } from "../app.ts";
import { forBanner, lastHeardInWords, problemsOfCluster } from "../cluster/cluster-state.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { headline } from "../../api/diagnosis/cluster.ts";
import { ifStopped } from "../../api/diagnosis/weaknesses.ts";
import { requestsInWords } from "../../api/diagnosis/speed.ts";
import type { Verdict } from "../../api/diagnosis/verdict.ts";
import { Graph } from "../components/graph.tsx";
import { Mark, type Sign } from "../components/marks.tsx";
import { OpenAccess } from "../access/open-access.tsx";
import { Problems } from "../cluster/problems.tsx";
import { useAsked } from "../use-response.ts";

export function ClusterPage({ app }: { readonly app: App }) {
  const { cluster } = app.session;
  const activity = useAsked<Json<"activity">>("/v1/activity", { everyMs: 5_000 }).response;
  const [next, setNext] = useState<string | null>(null);
  if (cluster === null) return <p class="quiet">Loading the cluster …</p>;
  const problems = problemsOfCluster(app.session);
  const inBanner = forBanner(problems, app.live.namespace);
  const isLost = problems.some(({ code }) => code === "no_answer");
  return (
    <>
      <h1>{headline(cluster, problems)}</h1>
      <p class="state quiet">
        {isLost && "Last known: "}
        {cluster.leader === null ? "No leader" : `${cluster.leader} ${isLost ? "led" : "leads"}`} in term{" "}
        {cluster.term} · revision {cluster.revision.toLocaleString("en-US")}
        {!isLost && ` · connected to ${cluster.member}`}
      </p>
      <Problems problems={problems.filter((one) => !inBanner.includes(one))} />
      <section class="members" aria-label="Members">
        {cluster.members.map((member) => (
          <Member
            key={member.id}
            member={member}
            cluster={cluster}
            problem={problems.find((one) => one.member === member.id)}
            lastHeard={lastHeardInWords(
              member,
              cluster,
              app.session.contacts.get(member.id),
              activity?.elections ?? [],
            )}
            isCurrent={!isLost}
            onLead={
              app.may("operate", "cluster") && !isLost && cluster.leader !== null
                ? () => setNext(member.id)
                : null
            }
          />
        ))}
      </section>
      {cluster.requests !== undefined && !isLost && (
        <p class="state quiet">{requestsInWords(cluster.member, cluster.requests)}</p>
      )}
      {app.may("read", "cluster") && <OpenAccess />}
      {activity !== null && <Graphs activity={activity} member={cluster.member} />}
      {activity !== null && <Elections elections={activity.elections} />}
      {next !== null && (
        <ActionDialog
          app={app}
          title="Leadership transfer"
          actions={[transferTo(next)]}
          gone={cluster.leader === null ? "The cluster has no leader that could hand over." : undefined}
          onClose={() => setNext(null)}
        >
          {cluster.leader !== null && !isLost && <p class="state quiet">{cluster.leader} leads now.</p>}
        </ActionDialog>
      )}
    </>
  );
}

function Member(props: {
  readonly member: ClusterMember;
  readonly cluster: Cluster;
  readonly problem: Verdict | undefined;
  readonly lastHeard: string | null;
  /** False when this page has lost its member, and knows only what was before. */
  readonly isCurrent: boolean;
  readonly onLead: (() => void) | null;
}) {
  const { member, cluster, problem, lastHeard, isCurrent, onLead } = props;
  const { id, role, clientUrl, appliedIndex, version, reachable, voter } = member;
  const isGone = !reachable || problem?.state === "no answer";
  const sign: Sign = isGone
    ? "gone"
    : problem !== undefined
      ? "suspect"
      : role === "learner"
        ? "starting"
        : "up";
  const behind = appliedIndex === null ? null : Math.max(0, cluster.commitIndex - appliedIndex);
  const facts: readonly (readonly [string, string | null])[] = [
    ["Log entries behind", behind === null ? null : behind.toLocaleString("en-US")],
    ["Last heard", lastHeard],
    ["Disk write", inMs(member.diskWriteMs)],
    ["Event-loop lag", inMs(member.eventLoopLagMs)],
    ["Version", version],
  ];
  return (
    <article class={`member ${role}`}>
      <h2>
        <Mark sign={sign} />
        {id}
        <span class="role">
          {isGone ? (problem?.state ?? "not reached") : isCurrent ? role : `was ${role}`}
        </span>
      </h2>
      <dl>
        {facts.map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{(isCurrent ? value : null) ?? "–"}</dd>
          </div>
        ))}
      </dl>
      {!isGone && isCurrent && (
        <p>
          <strong>If it stops:</strong> {ifStopped(member, cluster)}
        </p>
      )}
      <p class="links">
        {id === cluster.member ? (
          <span class="quiet">{clientUrl}</span>
        ) : (
          <a href={`${clientUrl}/#/cluster`}>Open its console</a>
        )}
        {onLead !== null && voter && reachable && role === "follower" && (
          <button class="link" onClick={onLead}>
            Make leader
          </button>
        )}
      </p>
    </article>
  );
}

function inMs(value: number | null | undefined): string | null {
  return value == null ? null : value < 10 ? `${value.toFixed(1)}ms` : timeInWords(value);
}

const graphMs = 15 * 60_000;

function Graphs({
  activity: { steps, stepMs },
  member,
}: {
  readonly activity: Json<"activity">;
  readonly member: string;
}) {
  const perSecond = (value: number): string => `${Number((value / (stepMs / 1_000)).toPrecision(2))}/s`;
  const ms = (value: number): string => `${Number(value.toPrecision(2))} ms`;
  const graph = (
    title: string,
    field: keyof Json<"activity">["steps"][number],
    inWords: (value: number) => string,
  ) => (
    <Graph
      title={title}
      values={steps.map((step) => step[field])}
      steps={graphMs / stepMs}
      stepMs={stepMs}
      inWords={inWords}
    />
  );
  return (
    <section aria-labelledby="graphs">
      <h2 id="graphs">The last 15 minutes</h2>
      <p class="quiet">Registrations and expiries are cluster-wide. The other charts show {member}.</p>
      <div class="graphs">
        {graph("Registrations", "registrations", perSecond)}
        {graph("Expiries", "expiries", String)}
        {graph("Renewals", "renewals", perSecond)}
        {graph("Requests", "requests", perSecond)}
        {graph("Request time, p99", "requestMs", ms)}
        {graph("Write time, p99", "commitMs", ms)}
      </div>
    </section>
  );
}

const electionsShown = 10;

function Elections({ elections }: { readonly elections: readonly Election[] }) {
  return (
    <section class="history" aria-labelledby="elections">
      <h2 id="elections">Elections</h2>
      {elections.length === 0 && <p class="quiet">None since this member started.</p>}
      <ol class="plain">
        {elections.slice(0, electionsShown).map(({ at, term, leader, reason }) => (
          <li key={term}>
            <time dateTime={at} title={new Date(at).toLocaleString()}>
              {timeInWords(Math.max(0, Date.now() - Date.parse(at)))} ago
            </time>
            <Mark sign="up" />
            <span>
              <strong>{leader}</strong> leads since term {term}
              <span class="quiet">{reason === null ? "" : `, because ${reason}`}</span>
            </span>
          </li>
        ))}
      </ol>
    </section>
  );
}
