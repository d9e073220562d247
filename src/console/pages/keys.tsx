/**
 * The keys of etcd, ZooKeeper and Consul clients, as folders. A search text that ends with a slash is the open
 * folder. Any other is searched for in all names.
 */

import { useEffect, useState } from "preact/hooks";
import type { Json, ListedKey } from "../../api/types.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { keyStoreNames, keyStoreTitles, type KeyStoreName } from "../../api/key-stores.ts";
import { queryString } from "../../client/cluster/paths.ts";
import { ask } from "../api.ts";
import type { App } from "../app.ts";
import { DeleteFolderDialog } from "../stores/folder-dialog.tsx";
import { KeyDialog, NewKeyDialog } from "../stores/key-dialog.tsx";
import { Pager, usePages } from "../components/pager.tsx";
import { writeRoute } from "../route.ts";
import { useList } from "../use-response.ts";
import { LinkWarning } from "./link-warning.tsx";
import { Search } from "./search.tsx";
import { useReturnToRow } from "./use-return-to-row.ts";

const shownMax = 200;

/** A search reads every name of the store. */
const searchEveryMs = 30_000;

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
  const [opened, open] = useState<"new" | "delete" | null>(null);
  const pages = usePages(search);
  const seesAll = app.session.access?.grants.some(({ on, prefix }) => on === "keys" && prefix === "");
  const isFolder = search === "" || search.endsWith("/");
  const wanted = isFolder ? { prefix: search, folders: "true" } : { contains: search };
  const query = { ...wanted, limit: String(shownMax), cursor: pages.cursors.at(-1) };
  const { response, error, refresh } = useList<Json<"keyPage">>(
    `/v1/keys/${store}${queryString(query)}`,
    isFolder ? undefined : searchEveryMs,
  );
  const { folders = [], keys = [], next } = response ?? {};
  const addressOf = (prefix: string): string => writeRoute({ page: "keys", item: [store], search: prefix });
  const close = (): void => {
    open(null);
    app.replaceRoute({ item: [store] });
    refresh();
  };
  const warningOf = (name: string) => <LinkWarning app={app} kind={store} name={name} />;
  const mayWrite = app.may("write", "keys");
  const isEmpty = folders.length + keys.length === 0;
  useReturnToRow(key === undefined ? null : writeRoute({ page: "keys", item, search }));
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
        <Search app={app} label="Search the keys" placeholder="A part of a name, or a folder/" />
        {mayWrite && isFolder && search !== "" && !isEmpty && (
          <button onClick={() => open("delete")}>Delete folder</button>
        )}
        {mayWrite && (
          <button class="primary" onClick={() => open("new")}>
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
      {response !== null && isEmpty && (
        <p class="more quiet">
          {search === ""
            ? `${keyStoreTitles[store]} clients have stored no keys${seesAll ? "" : " that you may read"}.`
            : isFolder
              ? "No key has this prefix. Without the last slash, all names are searched."
              : "No key has this text in its name."}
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
            <a href={writeRoute({ page: "keys", item: [store, row.key], search })}>
              {response?.folders === undefined ? row.key : lastPartOf(row.key)}
            </a>
            <span class="quiet">{factsOf(row)}</span>
          </li>
        ))}
      </ul>
      <Pager pages={pages} next={next} labels={["Previous", "Next"]} />
      {key !== undefined && (
        <KeyDialog key={key} app={app} store={store} name={key} onClose={close}>
          {warningOf(key)}
        </KeyDialog>
      )}
      {opened === "new" && (
        <NewKeyDialog store={store} prefix={search} warningOf={warningOf} onClose={close} />
      )}
      {opened === "delete" && (
        <DeleteFolderDialog key={search} store={store} prefix={search} onClose={close}>
          <LinkWarning app={app} kind={store} name={search} isFolder />
        </DeleteFolderDialog>
      )}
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
