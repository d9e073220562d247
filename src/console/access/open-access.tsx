/** The clients that still come without a token or without TLS, while the cluster allows that. */

import { openAccessInWords, type Protection } from "../../api/diagnosis/clients.ts";
import type { ClientList } from "../../api/types.ts";
import { ClientTable } from "../components/client-table.tsx";
import { useAsked } from "../use-response.ts";

/** Each request goes to every member. */
const askEveryMs = 10_000;
const shownMax = 50;

const titles = { token: "Clients without a token", tls: "Clients without TLS" } as const;

export function OpenAccess() {
  const options = { everyMs: askEveryMs };
  const pathOf = (without: Protection): string => `/v1/clients?without=${without}&limit=${shownMax}`;
  // Each response has the counts of both kinds. A second request is needed only to name clients without TLS.
  const list = useAsked<ClientList>(pathOf("token"), options).response;
  const plain = useAsked<ClientList>(
    (list?.withoutTls?.clients ?? 0) > 0 ? pathOf("tls") : null,
    options,
  ).response;
  if (list === null) return null;
  return (
    <>
      <Without without="token" list={list} />
      <Without without="tls" list={plain ?? { ...list, clients: [], total: 0 }} />
    </>
  );
}

function Without({ without, list }: { readonly without: Protection; readonly list: ClientList }) {
  const words = openAccessInWords(list, without, Date.now());
  if (words === null) return null;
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
