/** Shows problems between this page and the registry, and what to do about them. Empty when there are none. */

import { worstFirst } from "../api/diagnosis/verdict.ts";
import type { Cluster } from "../api/types.ts";
import type { App } from "./app.ts";
import { isForBanner, isPersistent, problemsOfCluster } from "./cluster-state.ts";
import { Mark } from "./marks.tsx";

export function Banner({ app }: { readonly app: App }) {
  const { cluster, failure } = app.live;
  const verdict = worstFirst(problemsOfCluster(app.live)).find((one) =>
    isForBanner(one, app.route.namespace),
  );
  // The login page says how to get access.
  const isRefused = failure !== null && isPersistent(failure) && failure.error.code !== "unauthenticated";
  if (verdict === undefined && !isRefused) return <div role="status" />;
  const isCritical = verdict?.severity === "critical";
  return (
    <div role="status">
      {/* A screen reader would repeat the countdown of a hold every second. */}
      <div
        class={isCritical ? "banner critical" : "banner"}
        aria-live={verdict?.code === "expiry_held" ? "off" : undefined}
      >
        <Mark sign={isCritical ? "gone" : "suspect"} />
        <div>
          {isCritical && <strong>Critical: </strong>}
          <strong>{verdict?.problem ?? "You may not see this."}</strong>{" "}
          {verdict?.advice ?? failure?.error.message}
          {verdict?.member !== undefined && cluster !== null && <OtherConsoles cluster={cluster} />}
        </div>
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
