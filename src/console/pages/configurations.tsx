/** The configurations that Nacos clients read. */

import { useState } from "preact/hooks";
import type { ConfigurationList, ConfigurationName, ListedConfiguration } from "../../api/configurations.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { send } from "../api.ts";
import type { App } from "../app.ts";
import { ConfigurationDialog, NewConfigurationDialog } from "../stores/configuration-dialog.tsx";
import { ImportDialog } from "../stores/import-dialog.tsx";
import { Status, useRequests } from "../components/form-dialog.tsx";
import { writeRoute } from "../route.ts";
import { useList } from "../use-response.ts";
import { LinkWarning } from "./link-warning.tsx";
import { NamespaceChoice } from "./namespace-choice.tsx";
import { Search } from "./search.tsx";
import { useReturnToRow } from "./use-return-to-row.ts";

const shownMax = 200;

export function ConfigurationsPage({ app }: { readonly app: App }) {
  const { namespace, search, item } = app.route;
  const [group, dataId] = item;
  const [areDeleted, setDeleted] = useState(false);
  const [opened, open] = useState<"new" | "import" | null>(null);
  const requests = useRequests();
  const query = new URLSearchParams({ namespace, search });
  const { response, error, refresh } = useList<ConfigurationList>(
    `/v1/configurations?${query}&limit=${shownMax}&deleted=${areDeleted}`,
  );
  const rows = response?.configurations;
  const close = (): void => {
    open(null);
    app.replaceRoute({ item: [] });
    refresh();
  };
  /** Shows the list that has what a dialog has published. */
  const closeTo = (written: string | null): void => {
    close();
    if (written === null) return;
    setDeleted(false);
    app.replaceRoute({ search: "" });
    if (written !== namespace) location.hash = writeRoute({ page: "configurations", namespace: written });
  };
  const warningOf = (name: ConfigurationName & { readonly namespace: string }) => (
    <LinkWarning app={app} kind="nacos" namespace={name.namespace} name={`${name.group}/${name.dataId}`} />
  );
  const exportListed = async (): Promise<string> => {
    const file = search === "" ? `${namespace}.zip` : `${namespace}-matches.zip`;
    await download(`/v1/configurations/export?${query}`, file);
    return search === "" ? "" : `${file} has only the configurations that match “${search}”.`;
  };
  useReturnToRow(dataId === undefined ? null : writeRoute(app.route));
  return (
    <>
      <NamespaceChoice app={app} />
      <h1>Configurations</h1>
      <div class="tools">
        <Search app={app} label="Search the configurations" placeholder="Search by group and data id" />
        <select
          aria-label="Which configurations"
          onChange={({ currentTarget }) => setDeleted(currentTarget.selectedIndex === 1)}
        >
          <option selected={!areDeleted}>Published</option>
          <option selected={areDeleted}>Deleted</option>
        </select>
        {!areDeleted && (rows?.length ?? 0) > 0 && (
          <button onClick={() => requests.run(exportListed)}>
            {search === "" ? "Export" : "Export the matches"}
          </button>
        )}
        {app.may("write", "configurations") && (
          <>
            <button onClick={() => open("import")}>Import</button>
            <button class="primary" onClick={() => open("new")}>
              New configuration
            </button>
          </>
        )}
      </div>
      {requests.status.text !== "" && <Status requests={requests} />}
      {error !== null && <p class="progress failed">{error.message}</p>}
      {rows?.length === 0 && (
        <p class="more quiet">
          {search === ""
            ? `This namespace has no ${areDeleted ? "deleted " : ""}configurations.`
            : "No configuration matches."}
        </p>
      )}
      <ul class="plain entries">
        {rows?.map((row) => (
          <li key={`${row.group}/${row.dataId}`}>
            <a href={writeRoute({ ...app.route, item: [row.group, row.dataId] })}>{row.dataId}</a>
            <span class="quiet">{factsOf(row)}</span>
          </li>
        ))}
      </ul>
      {rows?.length === shownMax && (
        <p class="more quiet">These are the first {shownMax}. Search for the others.</p>
      )}
      {group !== undefined && dataId !== undefined && (
        <ConfigurationDialog key={item.join("/")} app={app} name={{ group, dataId }} onClose={close}>
          {warningOf({ namespace, group, dataId })}
        </ConfigurationDialog>
      )}
      {opened === "new" && (
        <NewConfigurationDialog
          app={app}
          warningOf={warningOf}
          onClose={(published) => {
            closeTo(published?.namespace ?? null);
            if (published !== null) requests.run(async () => `${published.dataId} is published.`);
          }}
        />
      )}
      {opened === "import" && <ImportDialog app={app} onClose={closeTo} />}
    </>
  );
}

function factsOf({ group, type, modifiedAt, by, deleted }: ListedConfiguration): string {
  const last = deleted ?? { at: modifiedAt, by };
  const age = timeInWords(Math.max(0, Date.now() - last.at));
  return `${group} · ${type} · ${deleted === undefined ? "changed" : "deleted"} ${age} ago${last.by === null ? "" : ` by ${last.by}`}`;
}

/** A plain link could not send the token. */
async function download(path: string, name: string): Promise<void> {
  const href = URL.createObjectURL(await (await send(path, { accept: "application/zip" })).blob());
  Object.assign(document.createElement("a"), { href, download: name }).click();
  URL.revokeObjectURL(href);
}
