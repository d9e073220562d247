/** The keys of etcd, ZooKeeper and Consul clients, as folders. The search text is the prefix, and so the open folder. */

import { useEffect, useState } from "preact/hooks";
import type { Json, ListedKey } from "../../api/types.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { keyStoreNames, keyStoreTitles, type KeyStoreName } from "../../api/key-stores.ts";
import { queryString } from "../../client/cluster/paths.ts";
import { ask } from "../api.ts";
import type { App } from "../app.ts";
import { KeyDialog, NewKeyDialog } from "../stores/key-dialog.tsx";
import { Pager, usePages } from "../components/pager.tsx";
import { writeRoute } from "../route.ts";
import { useList } from "../use-response.ts";
import { Search } from "./search.tsx";

const shownMax = 200;

export function KeysPage({ app }: { readonly app: App }) {
  const store = keyStoreNames.find((name) => name === app.route.item[0]);
  useEffect(() => {
    if (store !== undefined) return;
    let isLeft = false;
    void firstUsedStore().then((name) => isLeft || app.replaceRoute({ item: [name] }));
    return () => void (isLeft = true);
  }, [store]);
  return store === undefined ? <p class="quiet">Loading the keys …</p> : <Store app={app} store={store} />;
}

/** If a request fails, the page of the store says why. */
async function firstUsedStore(): Promise<KeyStoreName> {
  const pages = await Promise.all(
    keyStoreNames.map((name) => ask<Json<"keyPage">>(`/v1/keys/${name}?limit=1`).catch(() => null)),
  );
  return keyStoreNames.find((_, i) => pages[i]?.keys.length === 1) ?? keyStoreNames[0];
}

function Store({ app, store }: { readonly app: App; readonly store: KeyStoreName }) {
  const { item, search } = app.route;
  const [, key] = item;
  const [isNew, setNew] = useState(false);
  const pages = usePages(search);
  const query = { prefix: search, folders: "true", limit: String(shownMax), cursor: pages.cursors.at(-1) };
  const { response, error, refresh } = useList<Json<"keyPage">>(`/v1/keys/${store}${queryString(query)}`);
  const { folders = [], keys = [], next } = response ?? {};
  const addressOf = (prefix: string): string => writeRoute({ page: "keys", item: [store], search: prefix });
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
      <nav class="folders" aria-label="Folders">
        <a href={addressOf("")}>All keys</a>
        {foldersTo(search).map((folder) => (
          <a key={folder} href={addressOf(folder)}>
            {lastPartOf(folder)}
          </a>
        ))}
      </nav>
      {error !== null && <p class="progress failed">{error.message}</p>}
      {response !== null && folders.length + keys.length === 0 && (
        <p class="more quiet">
          {search === ""
            ? `${keyStoreTitles[store]} clients have stored no keys.`
            : "No key has this prefix."}
        </p>
      )}
      <ul class="plain entries">
        {folders.map((folder) => (
          <li key={`folder ${folder}`}>
            <a class="folder" href={addressOf(folder)}>
              {lastPartOf(folder)}
            </a>
            <span class="quiet">folder</span>
          </li>
        ))}
        {keys.map((row) => (
          <li key={`key ${row.key}`}>
            <a href={writeRoute({ page: "keys", item: [store, row.key], search })}>{lastPartOf(row.key)}</a>
            <span class="quiet">{factsOf(row)}</span>
          </li>
        ))}
      </ul>
      <Pager pages={pages} next={next} labels={["Previous", "Next"]} />
      {key !== undefined && <KeyDialog key={key} app={app} store={store} name={key} onClose={close} />}
      {isNew && <NewKeyDialog store={store} prefix={search} onClose={close} />}
    </>
  );
}

/** `a/` and `a/b/` for `a/b/c`. */
function foldersTo(prefix: string): readonly string[] {
  return [...prefix.matchAll(/\//g)].map(({ index }) => prefix.slice(0, index + 1));
}

/** With its slash, if it ends with one. */
function lastPartOf(name: string): string {
  return name.slice(name.slice(0, -1).lastIndexOf("/") + 1);
}

function factsOf({ bytes, modifiedAt, hasLease }: ListedKey): string {
  const age = timeInWords(Math.max(0, Date.now() - Date.parse(modifiedAt)));
  return `${counted(bytes, "byte")} · changed ${age} ago${hasLease ? " · held by a lease" : ""}`;
}
