/** Dialogs for configurations: one with its earlier versions, a new one, and an import. */

import { useEffect, useState } from "preact/hooks";
import {
  configurationPath,
  typeOfName,
  type Configuration,
  type ConfigurationName,
  type ConfigurationVersion,
  type ImportResult,
} from "../api/configurations.ts";
import { counted } from "../base/lib/in-words.ts";
import { ApiError, ask } from "./api.ts";
import type { App } from "./app.ts";
import { FormDialog, TextField, useRequests } from "./form-dialog.tsx";
import { writeRoute } from "./route.ts";
import { Differences, TextEditor } from "./text-editor.tsx";

interface Props {
  readonly app: App;
  readonly onClose: () => void;
}

const queryOf = (namespace: string): string => `?namespace=${encodeURIComponent(namespace)}`;

/** A namespace comes into being with its first configuration, so a dialog may name a new one. */
function showNamespace({ route }: App, namespace: string): void {
  if (namespace !== route.namespace) location.hash = writeRoute({ page: "configurations", namespace });
}

export function ConfigurationDialog({ app, name, onClose }: Props & { readonly name: ConfigurationName }) {
  const path = configurationPath(name) + queryOf(app.route.namespace);
  const requests = useRequests();
  const [known, setKnown] = useState<Configuration | null>(null);
  const [draft, setDraft] = useState<ConfigurationVersion | null>(null);
  /** The position of the version that is compared with the draft; -1 is the published one. */
  const [compared, setCompared] = useState(-1);
  const mayWrite = app.may("write", "configurations") && known !== null;
  const isDeleted = known?.deleted !== undefined;

  const load = async (): Promise<void> => {
    const found = await ask<Configuration>(path).catch((error: unknown) => {
      if (!(error instanceof ApiError) || error.code !== "not_found") throw error;
      return ask<Configuration>(`${path}&deleted=true`).catch(() => Promise.reject(error));
    });
    setKnown(found);
    setDraft(found);
    setCompared(-1);
  };
  useEffect(() => requests.run(load), []);

  const publish = async (): Promise<string> => {
    if (known === null || draft === null) return "";
    const { content, type, encryptedDataKey } = draft;
    await ask(path, { method: "PUT", body: { content, type, encryptedDataKey, ifMd5: known.md5 } });
    await load();
    return "Published. Its subscribers are notified.";
  };
  const remove = async (): Promise<void> => {
    if (!confirm(`Delete ${name.dataId}? You can restore it later.`)) return;
    await ask(`${path}&ifMd5=${known?.md5}`, { method: "DELETE" });
    onClose();
  };
  const restore = async (): Promise<string> => {
    await ask(`${configurationPath(name)}/restore${queryOf(app.route.namespace)}`, { method: "POST" });
    await load();
    return "Restored. Its subscribers are notified.";
  };

  const before = known?.earlier[compared] ?? known;
  const buttons = isDeleted ? (
    <button type="button" class="primary" onClick={() => requests.run(restore)}>
      Restore
    </button>
  ) : (
    <>
      <button type="button" onClick={() => requests.run(remove)}>
        Delete
      </button>
      {compared >= 0 && (
        <button type="button" onClick={() => (setDraft(before), setCompared(-1))}>
          Take this version
        </button>
      )}
      {draft?.content !== known?.content && <button class="primary">Publish</button>}
    </>
  );
  return (
    <FormDialog
      title={name.dataId}
      isWide
      requests={requests}
      onSubmit={publish}
      onClose={onClose}
      buttons={mayWrite && buttons}
    >
      <p class="state quiet">
        {name.group}
        {known !== null && ` · ${known.type} · published ${timeAndToken(known.modifiedAt, known.by)}`}
        {known?.deleted !== undefined && ` · deleted ${timeAndToken(known.deleted.at, known.deleted.by)}`}
      </p>
      {known !== null && draft !== null && (
        <TextEditor
          label="Content"
          text={draft.content}
          original={known.content}
          onInput={mayWrite && !isDeleted ? (content) => setDraft({ ...draft, content }) : null}
        />
      )}
      {known !== null && known.earlier.length > 0 && (
        <label class="field">
          Compare with
          <select onChange={({ currentTarget }) => setCompared(currentTarget.selectedIndex - 1)}>
            {[known, ...known.earlier].map(({ modifiedAt, by }, i) => (
              <option key={i} selected={i === compared + 1}>
                {i === 0 ? "the latest version" : `the version of ${timeAndToken(modifiedAt, by)}`}
              </option>
            ))}
          </select>
        </label>
      )}
      {before !== null && draft !== null && <Differences before={before.content} after={draft.content} />}
    </FormDialog>
  );
}

function timeAndToken(atMs: number, by: string | null): string {
  const at = new Date(atMs).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
  return by === null ? at : `${at} by ${by}`;
}

export function NewConfigurationDialog({ app, onClose }: Props) {
  const requests = useRequests();
  const [namespace, setNamespace] = useState(app.route.namespace);
  const [group, setGroup] = useState("DEFAULT_GROUP");
  const [dataId, setDataId] = useState("");
  const [content, setContent] = useState("");
  const publish = async (): Promise<void> => {
    const body = { content, type: typeOfName(dataId), ifAbsent: true };
    await ask(configurationPath({ group, dataId }) + queryOf(namespace), { method: "PUT", body });
    onClose();
    showNamespace(app, namespace);
  };
  return (
    <FormDialog
      title="New configuration"
      isWide
      requests={requests}
      onSubmit={publish}
      onClose={onClose}
      buttons={<button class="primary">Publish</button>}
    >
      <TextField label="Data id" placeholder="shop.yaml" value={dataId} onInput={setDataId} />
      <TextField label="Group" value={group} onInput={setGroup} />
      <TextField label="Namespace" value={namespace} onInput={setNamespace} />
      <TextEditor label="Content" text={content} original="" onInput={setContent} />
    </FormDialog>
  );
}

const ifPresentInWords = { abort: "import nothing", skip: "skip it", overwrite: "overwrite it" };

export function ImportDialog({ app, onClose }: Props) {
  const requests = useRequests();
  const [namespace, setNamespace] = useState(app.route.namespace);
  const [file, setFile] = useState<File | null>(null);
  const [ifPresent, setIfPresent] = useState("abort");
  const send = async (): Promise<string> => {
    const body = new Blob([file ?? ""], { type: "application/zip" });
    const path = `/v1/configurations/import${queryOf(namespace)}&ifPresent=${ifPresent}`;
    const { imported, skipped, unrecognized } = await ask<ImportResult>(path, { method: "POST", body });
    const others = unrecognized.length === 0 ? "" : ` Not recognized: ${unrecognized.join(", ")}.`;
    return `${counted(imported.length, "configuration")} imported, ${skipped.length} skipped.${others}`;
  };
  return (
    <FormDialog
      title="Import configurations"
      requests={requests}
      onSubmit={send}
      onClose={() => (onClose(), showNamespace(app, namespace))}
      buttons={<button class="primary">Import</button>}
    >
      <label class="field">
        A ZIP that Rollcall or Nacos has exported
        <input
          type="file"
          accept=".zip"
          required
          onChange={({ currentTarget }) => setFile(currentTarget.files?.[0] ?? null)}
        />
      </label>
      <TextField label="Into the namespace" value={namespace} onInput={setNamespace} />
      <label class="field">
        If a configuration exists
        <select value={ifPresent} onChange={({ currentTarget }) => setIfPresent(currentTarget.value)}>
          {Object.entries(ifPresentInWords).map(([choice, words]) => (
            <option key={choice} value={choice}>
              {words}
            </option>
          ))}
        </select>
      </label>
    </FormDialog>
  );
}
