/** Dialogs for configurations: one with its earlier versions, a new one, and an import. */

import { useState } from "preact/hooks";
import {
  configurationPath,
  typeOfName,
  type Configuration,
  type ConfigurationName,
  type ImportResult,
} from "../../api/configurations.ts";
import { counted } from "../../base/lib/in-words.ts";
import { ask } from "../api.ts";
import type { App } from "../app.ts";
import { ConfigurationListeners } from "./configuration-listeners.tsx";
import { Conflict, EditButtons, hasCode, titleOfChange, useEdit } from "./edit.tsx";
import { FormDialog, TextField, useRequests } from "../components/form-dialog.tsx";
import { writeRoute } from "../route.ts";
import { Differences, isFitToSave, languageOf, TextEditor } from "../editor/text-editor.tsx";
import { mayDiscard } from "../editor/unsaved.ts";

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
  const read = (): Promise<Configuration> => ask(path);
  const readEvenIfDeleted = (): Promise<Configuration> =>
    read().catch((error: unknown) => {
      if (!hasCode(error, "not_found")) throw error;
      return ask<Configuration>(`${path}&deleted=true`).catch(() => Promise.reject(error));
    });
  const edit = useEdit(requests, { read, textOf: ({ content }) => content }, readEvenIfDeleted);
  /** The position of the version that is compared with the draft; -1 is the published one. */
  const [compared, setCompared] = useState(-1);
  const dialog = {
    title: name.dataId,
    namespace: app.route.namespace,
    isWide: true,
    requests,
    onClose,
  } as const;
  if (edit === null) return <FormDialog {...dialog} />;

  const { base, present, draft, texts } = edit;
  const known = present ?? base;
  const earlier = known.earlier[compared];
  const mayWrite = app.may("write", "configurations");
  const isDeleted = known.deleted !== undefined;
  // Many clients publish without a type.
  const language = languageOf(draft.type === "text" ? typeOfName(name.dataId) : draft.type);

  const publish = async (): Promise<string> => {
    const { content, type, encryptedDataKey } = draft;
    if (!(await isFitToSave(content, language))) return "";
    const condition = present === null ? { ifAbsent: true } : { ifMd5: present.md5 };
    const body = { content, type, encryptedDataKey, ...condition };
    setCompared(-1);
    if (!(await edit.write(() => ask(path, { method: "PUT", body })))) return "";
    await edit.reload();
    return "Published. Its subscribers are notified.";
  };
  const remove = async (): Promise<void> => {
    if (!confirm(`Delete ${name.dataId} in namespace ${app.route.namespace}? You can restore it later.`))
      return;
    if (await edit.write(() => ask(`${path}&ifMd5=${known.md5}`, { method: "DELETE" }))) onClose();
  };
  const restore = async (): Promise<string> => {
    await ask(`${configurationPath(name)}/restore${queryOf(app.route.namespace)}`, { method: "POST" });
    await edit.reload();
    return "Restored. Its subscribers are notified.";
  };
  const takeEarlier = async (): Promise<string> => {
    if (earlier === undefined || !mayDiscard()) return "";
    edit.setDraft({ ...known, ...earlier });
    setCompared(-1);
    return "That version is in the editor now. Publish it to put it into effect.";
  };

  const buttons = isDeleted ? (
    <button type="button" class="primary" onClick={() => requests.run(restore)}>
      Restore
    </button>
  ) : (
    <>
      {earlier !== undefined && (
        <button type="button" onClick={() => requests.run(takeEarlier)}>
          Restore this version
        </button>
      )}
      <EditButtons edit={edit} requests={requests} verb="Publish" onDelete={remove} />
    </>
  );
  return (
    <FormDialog {...dialog} isUnsaved={edit.isUnsaved} onSubmit={publish} buttons={mayWrite && buttons}>
      <p class="state quiet">
        {name.group} · {known.type} · published {timeAndToken(known.modifiedAt, known.by)}
        {known.deleted !== undefined && ` · deleted ${timeAndToken(known.deleted.at, known.deleted.by)}`}
      </p>
      <TextEditor
        label="Content"
        text={texts.draft}
        original={texts.base}
        language={language}
        onInput={mayWrite && !isDeleted ? (content) => edit.setDraft({ ...draft, content }) : null}
      />
      <Conflict edit={edit} />
      {known.earlier.length > 0 && (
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
      <Differences
        title={earlier === undefined ? titleOfChange(edit) : "Changes since that version"}
        before={earlier?.content ?? texts.present}
        after={texts.draft}
      />
      {!isDeleted && (
        <ConfigurationListeners
          key={known.md5}
          path={`${configurationPath(name)}/listeners${queryOf(app.route.namespace)}`}
          md5={known.md5}
        />
      )}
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
  const type = typeOfName(dataId);
  const publish = async (): Promise<void> => {
    if (!(await isFitToSave(content, languageOf(type)))) return;
    const body = { content, type, ifAbsent: true };
    await ask(configurationPath({ group, dataId }) + queryOf(namespace), { method: "PUT", body });
    onClose();
    showNamespace(app, namespace);
  };
  return (
    <FormDialog
      title="New configuration"
      isUnsaved={content !== ""}
      isWide
      requests={requests}
      onSubmit={publish}
      onClose={onClose}
      buttons={<button class="primary">Publish</button>}
    >
      <TextField label="Data id" placeholder="shop.yaml" value={dataId} onInput={setDataId} />
      <TextField label="Group" value={group} onInput={setGroup} />
      <TextField label="Namespace" value={namespace} onInput={setNamespace} />
      <TextEditor
        label="Content"
        text={content}
        original=""
        language={languageOf(type)}
        onInput={setContent}
      />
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
