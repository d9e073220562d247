/** The health of the namespaces that the page does not watch. */

import type { Json } from "../api/types.ts";
import { counted } from "../base/lib/in-words.ts";
import { isReserved } from "../base/lib/reserved.ts";
import { Mark } from "./marks.tsx";
import { writeRoute } from "./route.ts";
import { useList } from "./use-response.ts";

const namedMax = 10;

export interface OtherNamespaces {
  /** Whether the token may read services in another namespace. */
  readonly exist: boolean;
  /** False until the member has responded, while it fails to, and if there is more than one page. */
  readonly areKnown: boolean;
  /** Those with a service that needs attention. */
  readonly troubled: Json<"namespaces">["namespaces"];
}

export function useOtherNamespaces(own: string): OtherNamespaces {
  const { response, error } = useList<Json<"namespaces">>("/v1/namespaces?health=true&limit=10000");
  const others = (response?.namespaces ?? []).filter(
    ({ name, services }) => name !== own && !isReserved(name) && services > 0,
  );
  return {
    exist: others.length > 0,
    areKnown: response !== null && error === null && response.next === undefined,
    troubled: others.filter(({ unhealthy = 0 }) => unhealthy > 0),
  };
}

export function TroubledNamespaces({ troubled }: Pick<OtherNamespaces, "troubled">) {
  if (troubled.length === 0) return null;
  return (
    <div class="problem elsewhere">
      <Mark sign="suspect" />
      <div>
        {troubled.slice(0, namedMax).map(({ name, unhealthy = 0 }) => (
          <p key={name}>
            <a href={writeRoute({ namespace: name })}>Namespace {name}</a>: {counted(unhealthy, "service")}{" "}
            {unhealthy === 1 ? "needs" : "need"} attention.
          </p>
        ))}
        {troubled.length > namedMax && <p>And {troubled.length - namedMax} more.</p>}
      </div>
    </div>
  );
}
