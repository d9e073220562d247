/** The clients that discover a service. */

import { useEffect, useState } from "preact/hooks";
import type { ClientList } from "../api/types.ts";
import { gapsIn } from "../api/diagnosis/clients.ts";
import { ClientTable } from "./client-table.tsx";
import { useResponse } from "./use-response.ts";

/** Reads change no revision, and each request goes to every member. */
const askEveryMs = 10_000;
const shownMax = 50;

/** `path` is the service's path. */
export function Consumers({ path }: { readonly path: string }) {
  const [turn, setTurn] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTurn((before) => before + 1), askEveryMs);
    return () => clearInterval(timer);
  }, []);
  const list = useResponse<ClientList>(`${path}/consumers?limit=${shownMax}`, turn);
  if (list === null) return null;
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
