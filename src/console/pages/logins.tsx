/** Who is logged in. An administrator ends the logins of one person here. */

import type { Json } from "../../api/types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import type { Person } from "../../base/lib/person.ts";
import { queryString } from "../../client/cluster/paths.ts";
import { ask } from "../api.ts";
import type { App } from "../app.ts";
import { Status, useRequests } from "../components/form-dialog.tsx";
import { Pager, usePages } from "../components/pager.tsx";
import { useAsked, useList } from "../use-response.ts";
import { Search } from "./search.tsx";

const askEveryMs = 10_000;

/** False for a token that may not list logins. */
export function useHasLogins(app: App): boolean {
  const path = app.may("admin", "cluster") ? "/v1/logins?limit=1" : null;
  return useAsked<Json<"logins">>(path, { everyMs: askEveryMs }).response?.logins.length === 1;
}

export function LoginsPage({ app }: { readonly app: App }) {
  const wanted = app.route.search.trim();
  const pages = usePages(wanted);
  const { response, error, refresh } = useList<Json<"logins">>(
    `/v1/logins${queryString({ person: wanted || undefined, cursor: pages.cursors.at(-1) })}`,
  );
  const requests = useRequests();
  const end = async ({ id, name }: Person): Promise<string> => {
    // Two people may have the same name.
    const who = id === name ? name : `${name} (${id})`;
    if (!confirm(`End all logins of ${who}? Their watches and connections end at once.`)) return "";
    await ask(`/v1/logins/${encodeURIComponent(id)}`, { method: "DELETE" });
    refresh();
    return `The logins of ${who} have ended.`;
  };
  return (
    <>
      <h1>Logins</h1>
      <div class="tools">
        <Search app={app} label="Search the logins" placeholder="A person's whole name or id" />
      </div>
      {error !== null && <p class="progress failed">{error.message}</p>}
      <Status requests={requests} />
      {response?.logins.length === 0 && (
        <p class="quiet">{wanted === "" ? "Nobody is logged in." : "No login matches."}</p>
      )}
      {response !== null && response.logins.length > 0 && (
        <table class="list">
          <thead>
            <tr>
              <th>Person</th>
              <th>Token</th>
              <th>Since</th>
              <th>Valid</th>
              <td />
            </tr>
          </thead>
          <tbody>
            {response.logins.map(({ person, token, createdAt, expiresAt }) => (
              <tr key={`${createdAt} ${token} ${person.id}`}>
                <td class="long">
                  {person.name}
                  {person.id !== person.name && <div class="quiet">{person.id}</div>}
                </td>
                <td class="who">{token}</td>
                <td class="quiet">
                  {new Date(createdAt).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" })}
                </td>
                <td class="quiet">
                  for another {timeInWords(Math.max(0, Date.parse(expiresAt) - Date.now()))}
                </td>
                <td>
                  <button
                    class="link"
                    aria-label={`End all logins of ${person.name}`}
                    onClick={() => requests.run(() => end(person))}
                  >
                    End all logins
                  </button>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <Pager pages={pages} next={response?.next} labels={["Older", "Newer"]} />
      <p class="quiet">A person can sign in again for as long as the issuer and a rule admit them.</p>
    </>
  );
}
