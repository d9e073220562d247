/** The clients that still come without a token or without TLS, while the cluster allows that. */

import { openAccessInWords } from "../api/diagnosis/clients.ts";
import type { ClientList } from "../api/types.ts";
import { ClientTable } from "./client-table.tsx";
import { useResponse } from "./use-response.ts";

/** Each request goes to every member. */
const askEveryMs = 10_000;
const shownMax = 50;

const titles = { token: "Clients without a token", tls: "Clients without TLS" } as const;

export function OpenAccess({ without }: { readonly without: keyof typeof titles }) {
  const nowMs = Date.now();
  const path = `/v1/clients?without=${without}&limit=${shownMax}`;
  const list = useResponse<ClientList>(path, Math.floor(nowMs / askEveryMs));
  const words = list === null ? null : openAccessInWords(list, without, nowMs);
  if (list === null || words === null) return null;
  return (
    <section class="consumers" aria-labelledby={`without-${without}`}>
      <h2 id={`without-${without}`}>{titles[without]}</h2>
      <p>{words.state}</p>
      <p class="quiet">{words.advice}</p>
      {list.total > 0 && <ClientTable clients={list.clients} />}
      {list.total > shownMax && <p class="quiet">These are the {shownMax} most recent.</p>}
    </section>
  );
}
