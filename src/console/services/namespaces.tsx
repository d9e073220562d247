/** The namespaces that the page does not watch: their health, and their services for a search. */

import { useEffect, useState } from "preact/hooks";
import type { Json } from "../../api/types.ts";
import { counted } from "../../base/lib/in-words.ts";
import { isReserved } from "../../base/lib/reserved.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { readOnce, type Live } from "../live.ts";
import { Mark } from "../components/marks.tsx";
import type { Service } from "../registry.ts";
import { writeRoute } from "../route.ts";
import { useList } from "../use-response.ts";

const namedMax = 10;
const readEveryMs = 15_000;
/** Browsers allow six connections to a member, and `live.ts` needs two. */
const parallelMax = 2;

export interface OtherNamespaces {
  /** Those in which the token may read a service. */
  readonly names: readonly string[];
  /** False until the member has responded, while it fails to, and if there is more than one page. */
  readonly areKnown: boolean;
  /** Those with a service that needs attention. */
  readonly withProblems: Json<"namespaces">["namespaces"];
}

export function useOtherNamespaces(own: string): OtherNamespaces {
  const { response, error } = useList<Json<"namespaces">>("/v1/namespaces?health=true&limit=10000");
  const others = (response?.namespaces ?? []).filter(
    ({ name, services }) => name !== own && !isReserved(name) && services > 0,
  );
  return {
    names: others.map(({ name }) => name),
    areKnown: response !== null && error === null && response.next === undefined,
    withProblems: others.filter(({ unhealthy = 0 }) => unhealthy > 0),
  };
}

/**
 * The services of these namespaces, read again and again for as long as the component is shown. `unread`: the
 * namespaces whose last read has failed, or whose first has not ended.
 */
export function useServicesIn(
  live: Live,
  names: readonly string[],
): { readonly services: readonly Service[]; readonly unread: readonly string[] } {
  const [known, setKnown] = useState<ReadonlyMap<string, readonly Service[] | null>>(new Map());
  useEffect(() => {
    const end = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const read = async (namespace: string): Promise<void> => {
      const place = live.place;
      place.set("namespace", namespace);
      const registry = await readOnce(place, end.signal).catch(() => null);
      if (!end.signal.aborted)
        setKnown((before) => new Map(before).set(namespace, registry && [...registry.services.values()]));
    };
    const readAll = async (): Promise<void> => {
      if (!document.hidden) await inParallel(names, read, parallelMax);
      if (!end.signal.aborted) timer = setTimeout(() => void readAll(), readEveryMs);
    };
    void readAll();
    return () => (end.abort(), clearTimeout(timer));
  }, [live, JSON.stringify(names)]);
  return {
    services: names.flatMap((name) => known.get(name) ?? []),
    unread: names.filter((name) => known.get(name) == null),
  };
}

export function NamespacesWithProblems({ withProblems }: Pick<OtherNamespaces, "withProblems">) {
  if (withProblems.length === 0) return null;
  return (
    <div class="problem elsewhere">
      <Mark sign="suspect" />
      <div>
        {withProblems.slice(0, namedMax).map(({ name, unhealthy = 0 }) => (
          <p key={name}>
            <a href={writeRoute({ namespace: name })}>Namespace {name}</a>: {counted(unhealthy, "service")}{" "}
            {unhealthy === 1 ? "needs" : "need"} attention.
          </p>
        ))}
        {withProblems.length > namedMax && <p>And {withProblems.length - namedMax} more.</p>}
      </div>
    </div>
  );
}
