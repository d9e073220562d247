/** The clients that discover a service, and those among them that may not follow a traffic split. */

import type { ClientList } from "../../api/types.ts";
import { gapsIn } from "../../api/diagnosis/clients.ts";
import { doubtsInWords, type VersionShare } from "../../api/diagnosis/split.ts";
import { ClientTable } from "../components/client-table.tsx";
import { useAsked } from "../use-response.ts";

/** Reads change no revision, and each request goes to every member. */
const askEveryMs = 10_000;
const shownMax = 50;

function useConsumers(path: string | null) {
  return useAsked<ClientList>(path, { everyMs: askEveryMs });
}

/** `path` is the service's path. */
export function Consumers({ path }: { readonly path: string }) {
  const { response: list, error } = useConsumers(`${path}/consumers?limit=${shownMax}`);
  if (list === null) return <p class="quiet">{error?.message ?? "Loading the consumers …"}</p>;
  return (
    <section class="consumers" aria-label="Consumers">
      {list.total === 0 ? (
        <p class="quiet">No client has discovered this service since the members started.</p>
      ) : (
        <ClientTable clients={list.clients} areConsumers />
      )}
      {gapsIn(list).map((gap) => (
        <p key={gap} class="quiet">
          {gap}
        </p>
      ))}
    </section>
  );
}

/** `doubtsInWords` for a service, as `rollcall split` prints them. Empty until the member responds, and while `path` is null. */
export function useDoubts(path: string | null, shares: readonly VersionShare[]): readonly string[] {
  const { response, error } = useConsumers(path && `${path}/consumers`);
  return (response ?? error) === null ? [] : doubtsInWords(response, shares);
}
