/** Shows the problems that belong on every page, and what to do about them. Empty when there are none. */

import { helpAddress, type Verdict } from "../../api/diagnosis/verdict.ts";
import type { Cluster } from "../../api/types.ts";
import type { App } from "../app.ts";
import { forBanner, isOutage, problemsOfCluster } from "./cluster-state.ts";
import { Mark } from "../components/marks.tsx";
import { writeRoute } from "../route.ts";

export function Banner({ app }: { readonly app: App }) {
  const verdicts = forBanner(problemsOfCluster(app.session), app.live.namespace);
  return (
    <div role="status">
      {verdicts.map((verdict) => (
        <Problem key={verdict.code} app={app} verdict={verdict} />
      ))}
    </div>
  );
}

function Problem({ app: { session, route }, verdict }: { readonly app: App; readonly verdict: Verdict }) {
  const { code, severity, problem, advice, member } = verdict;
  const isCritical = severity === "critical";
  return (
    // A screen reader would repeat the countdown of a hold every second.
    <div
      class={isCritical ? "banner critical" : "banner"}
      aria-live={code === "expiry_held" ? "off" : undefined}
    >
      <Mark sign={isCritical ? "gone" : "suspect"} />
      <div>
        {isCritical && <strong>Critical: </strong>}
        <strong>{problem}</strong> {advice}
        {isOutage(verdict) && member !== undefined && session.cluster !== null && (
          <OtherConsoles cluster={session.cluster} />
        )}
        {isCritical && !isOutage(verdict) && (
          <p>
            {route.page === "cluster" ? (
              <a href={helpAddress(code)}>More in the manual</a>
            ) : (
              <a href={writeRoute({ page: "cluster" })}>See all problems of the cluster</a>
            )}
          </p>
        )}
      </div>
    </div>
  );
}

/** Why a sign-in failed, or what became of the login. */
export function Notice({ app }: { readonly app: App }) {
  return (
    <div role="alert">
      {app.notice !== null && (
        <div class="banner">
          <Mark sign="suspect" />
          <div>
            {app.notice}{" "}
            <button class="link" onClick={() => app.tell(null)}>
              Dismiss
            </button>
          </div>
        </div>
      )}
    </div>
  );
}

/** Links, because this page may not ask other members itself. */
function OtherConsoles({ cluster: { member, members } }: { readonly cluster: Cluster }) {
  const others = members.filter(({ id }) => id !== member);
  if (others.length === 0) return null;
  return (
    <p>
      Look at another member:{" "}
      {others.map(({ id, clientUrl }) => (
        <a key={id} href={`${clientUrl}/${location.hash}`}>
          {id}
        </a>
      ))}
    </p>
  );
}
