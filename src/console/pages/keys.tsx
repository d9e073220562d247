/** The keys of etcd, ZooKeeper and Consul clients. */

import { useState } from "preact/hooks";
import type { Json, ListedKey } from "../../api/types.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { keyStoreNames, keyStoreTitles } from "../../api/key-stores.ts";
import type { App } from "../app.ts";
import { KeyDialog, NewKeyDialog } from "../key-dialog.tsx";
import { writeRoute } from "../route.ts";
import { useList } from "../use-response.ts";
import { Search } from "./search.tsx";

const shownMax = 200;

export function KeysPage({ app }: { readonly app: App }) {
  const { item, search } = app.route;
  const [given, key] = item;
  const store = keyStoreNames.find((name) => name === given) ?? "etcd";
  const [isNew, setNew] = useState(false);
  const query = new URLSearchParams({ prefix: search, limit: String(shownMax) });
  const { response, error, refresh } = useList<Json<"keyPage">>(`/v1/keys/${store}?${query}`);
  const close = (): void => {
    setNew(false);
    app.replaceRoute({ item: [store] });
    refresh();
  };
  return (
    <>
      <h1>Keys</h1>
      <nav class="stores" aria-label="Stores">
        {keyStoreNames.map((name) => (
          <a
            key={name}
            href={writeRoute({ page: "keys", item: [name] })}
            aria-current={name === store ? "page" : undefined}
          >
            {keyStoreTitles[name]}
          </a>
        ))}
      </nav>
      <div class="tools">
        <Search app={app} label="Prefix of the keys" placeholder="Keys that begin with …" />
        {app.may("write", "keys") && (
          <button class="primary" onClick={() => setNew(true)}>
            New key
          </button>
        )}
      </div>
      {error !== null && <p class="progress failed">{error.message}</p>}
      {response?.keys.length === 0 && (
        <p class="more quiet">
          {search === ""
            ? `${keyStoreTitles[store]} clients have stored no keys.`
            : "No key has this prefix."}
        </p>
      )}
      <ul class="plain entries">
        {response?.keys.map((row) => (
          <li key={row.key}>
            <a href={writeRoute({ page: "keys", item: [store, row.key], search })}>{row.key}</a>
            <span class="quiet">{factsOf(row)}</span>
          </li>
        ))}
      </ul>
      {response?.next !== undefined && (
        <p class="more quiet">These are the first {response.keys.length}. Type a prefix to see the others.</p>
      )}
      {key !== undefined && <KeyDialog key={key} app={app} store={store} name={key} onClose={close} />}
      {isNew && <NewKeyDialog store={store} prefix={search} onClose={close} />}
    </>
  );
}

function factsOf({ bytes, modifiedAt, hasLease }: ListedKey): string {
  const age = timeInWords(Math.max(0, Date.now() - Date.parse(modifiedAt)));
  return `${counted(bytes, "byte")} · changed ${age} ago${hasLease ? " · held by a lease" : ""}`;
}
