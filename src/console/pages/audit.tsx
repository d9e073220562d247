/** The audit trail. The search and the kind are in the address, so that a finding can be shared. */

import type { Json } from "../../api/types.ts";
import { queryString } from "../../client/cluster/paths.ts";
import { auditKinds, detailInWords } from "../../base/lib/audit.ts";
import { manualAddress } from "../../base/lib/manual.ts";
import { authorInWords } from "../../base/lib/person.ts";
import type { App } from "../app.ts";
import { Pager, usePages } from "../components/pager.tsx";
import { useList } from "../use-response.ts";
import { Search } from "./search.tsx";

export function AuditPage({ app }: { readonly app: App }) {
  const { search, item } = app.route;
  const kind = auditKinds.find((one) => one === item[0]);
  const filter = { kind, search: search.trim() || undefined };
  return (
    <>
      <h1>Audit trail</h1>
      <div class="tools">
        <Search app={app} label="Search the audit trail" placeholder="Search for any words, or by:NAME" />
        <select
          aria-label="Kind"
          value={kind ?? ""}
          onChange={({ currentTarget: { value } }) => app.replaceRoute({ item: value === "" ? [] : [value] })}
        >
          <option value="">all kinds</option>
          {auditKinds.map((one) => (
            <option key={one}>{one}</option>
          ))}
        </select>
      </div>
      <Entries filter={filter} />
    </>
  );
}

function Entries({ filter }: { readonly filter: Readonly<Record<string, string | undefined>> }) {
  const pages = usePages(queryString(filter));
  const { response, error } = useList<Json<"auditPage">>(
    `/v1/audit${queryString({ ...filter, cursor: pages.cursors.at(-1) })}`,
  );
  if (response === null) return <p class="progress failed">{error?.message}</p>;
  const { entries, next } = response;
  return (
    <>
      {entries.length === 0 ? (
        <p class="more quiet">No entry matches.</p>
      ) : (
        <table class="list">
          <thead>
            <tr>
              <th>Time</th>
              <th>Action</th>
              <th>Subject</th>
              <th>By</th>
              <th>From</th>
            </tr>
          </thead>
          <tbody>
            {entries.map(({ sequence, at, action, subject, by, person, protocol, address, ...rest }) => (
              <tr key={sequence}>
                <td class="quiet">
                  {new Date(at).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" })}
                </td>
                <td>{action}</td>
                <td class="long">
                  {subject}
                  <div class="quiet">{detailInWords({ action, ...rest })}</div>
                </td>
                <td class="who">{authorInWords(by, person)}</td>
                <td class="quiet">{[address, protocol].filter(Boolean).join(" · ")}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <Pager pages={pages} next={next} labels={["Newer", "Older"]} />
      <p>
        <a href={manualAddress("audit", "what-is-recorded")}>What is recorded</a>
      </p>
    </>
  );
}
