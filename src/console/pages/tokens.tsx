/** The tokens, with what each may do. */

import { useRef, useState } from "preact/hooks";
import type { Json, TokenJson } from "../../api/types.ts";
import { manualAddress } from "../../base/lib/manual.ts";
import { counted } from "../../base/lib/in-words.ts";
import type { App } from "../app.ts";
import { writeRoute } from "../route.ts";
import { grantLines } from "../access/grant-fields.tsx";
import { expiryInWords, NewTokenDialog, TokenDialog } from "../access/token-dialog.tsx";
import { useList } from "../use-response.ts";
import { Search } from "./search.tsx";

const shownMax = 200;
const loadedMax = 10_000;

export function TokensPage({ app }: { readonly app: App }) {
  const { search, item } = app.route;
  const [isNew, setNew] = useState(false);
  const { response, error, refresh } = useList<Json<"tokens">>(`/v1/tokens?limit=${loadedMax}`);
  const words = search.toLowerCase().split(/\s+/);
  const found = response?.tokens.filter(({ name, grants }) => {
    const text = `${name} ${grantLines(grants).join(" ")}`.toLowerCase();
    return words.every((word) => text.includes(word));
  });
  // The dialog and its edit outlast a list that is refused, or read again after a change of the user's grants.
  const last = useRef<TokenJson>(undefined);
  const opened = (response?.tokens ?? [last.current]).find(
    (token) => token?.source === "cluster" && token.name === item[0],
  );
  last.current = opened;
  const close = (): void => {
    setNew(false);
    app.replaceRoute({ item: [] });
    refresh();
  };
  return (
    <>
      <h1>Tokens</h1>
      <div class="tools">
        <Search app={app} label="Search the tokens" placeholder="Search by name and grant" />
        {response !== null && (
          <button class="primary" onClick={() => setNew(true)}>
            New token
          </button>
        )}
      </div>
      {error !== null && <p class="progress failed">{error.message}</p>}
      {response !== null && item[0] !== undefined && opened === undefined && (
        <p role="alert" class="progress failed">
          There is no stored token {item[0]}. Somebody may have revoked it.
        </p>
      )}
      {found !== undefined && (
        <table class="list">
          <thead>
            <tr>
              <th>Name</th>
              <th>Grants</th>
              <th>Valid</th>
            </tr>
          </thead>
          <tbody>
            {found.slice(0, shownMax).map((token) => (
              <tr key={`${token.source}/${token.name}`}>
                <td>
                  {token.source === "file" ? (
                    token.name
                  ) : (
                    <a href={writeRoute({ page: "tokens", item: [token.name], search })}>{token.name}</a>
                  )}
                </td>
                <td class="long">
                  {grantLines(token.grants).map((line) => (
                    <div key={line}>{line}</div>
                  ))}
                </td>
                <td class={token.expired ? "failed" : "quiet"}>
                  {token.source === "file" ? "while it is in the token file" : expiryInWords(token)}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <p class="more quiet">
        {(found?.length ?? 0) > shownMax &&
          `These are the first ${shownMax} of ${counted(found?.length ?? 0, "token")}. Search for the others. `}
        {response?.next !== undefined && `The search covers the first ${counted(loadedMax, "token")}. `}
        <a href={manualAddress("teams", "grants")}>How grants work</a>
      </p>
      {opened !== undefined && (
        <TokenDialog key={opened.name} app={app} token={opened} refresh={refresh} onClose={close} />
      )}
      {isNew && <NewTokenDialog app={app} onClose={close} />}
    </>
  );
}
