/** Dialogs for keys: an existing one, and a new one. */

import { useState } from "preact/hooks";
import { typeOfName } from "../../api/configurations.ts";
import type { Json } from "../../api/types.ts";
import { keyPath, keyStoreTitles, type KeyStoreName } from "../../api/key-stores.ts";
import { ask } from "../api.ts";
import type { App } from "../app.ts";
import { Conflict, EditButtons, titleOfChange, useEdit } from "./edit.tsx";
import { FormDialog, TextField, useRequests } from "../components/form-dialog.tsx";
import type { Language } from "../editor/syntax.ts";
import { Differences, isFitToSave, languageOf, TextEditor } from "../editor/text-editor.tsx";

interface Props {
  readonly store: KeyStoreName;
  readonly onClose: () => void;
}

export function KeyDialog({
  app,
  store,
  name,
  onClose,
}: Props & { readonly app: App; readonly name: string }) {
  const path = keyPath(store, name);
  const requests = useRequests();
  const edit = useEdit(requests, { read: () => ask<Json<"keyWithValue">>(path), textOf });
  const dialog = { title: name, isWide: true, requests, onClose } as const;
  if (edit === null) return <FormDialog {...dialog} />;

  const { base, present, draft, texts } = edit;
  const mayWrite = app.may("write", "keys");
  const field = draft.value === undefined ? "valueBase64" : "value";
  const language = field === "value" ? languageOfKey(name, texts.base) : null;
  const save = async (): Promise<string> => {
    if (!(await isFitToSave(texts.draft, language))) return "";
    const body = { [field]: texts.draft, ifRevision: present?.revision ?? 0 };
    if (!(await edit.write(() => ask(path, { method: "PUT", body })))) return "";
    await edit.reload();
    return "Saved. Its watchers are notified.";
  };
  const remove = async (): Promise<void> => {
    if (!confirm(`Delete ${name}? This cannot be undone.`)) return;
    if (await edit.write(() => ask(`${path}&ifRevision=${present?.revision}`, { method: "DELETE" })))
      onClose();
  };
  const { revision, modifiedAt, hasLease } = present ?? base;
  return (
    <FormDialog
      {...dialog}
      isUnsaved={edit.isUnsaved}
      onSubmit={save}
      buttons={mayWrite && <EditButtons edit={edit} requests={requests} verb="Save" onDelete={remove} />}
    >
      <p class="state quiet">
        {keyStoreTitles[store]} · revision {revision} · {new Date(modifiedAt).toLocaleString()}
        {hasLease && " · held by a client's lease or session"}
      </p>
      <TextEditor
        label={field === "value" ? "Value" : "Binary value, in Base64"}
        text={texts.draft}
        original={texts.base}
        language={language}
        onInput={mayWrite ? (text) => edit.setDraft({ ...draft, [field]: text }) : null}
      />
      <Conflict edit={edit} />
      {field === "value" && (
        <Differences title={titleOfChange(edit)} before={texts.present} after={texts.draft} />
      )}
    </FormDialog>
  );
}

/** A key has no type. Its name may have an extension, or its stored value may begin like a JSON object. */
function languageOfKey(name: string, stored: string): Language | null {
  return languageOf(typeOfName(name)) ?? (/^\s*\{\s*["}]/.test(stored) ? "json" : null);
}

function textOf(key: Json<"keyWithValue">): string {
  return key.value ?? key.valueBase64!;
}

export function NewKeyDialog({ store, prefix, onClose }: Props & { readonly prefix: string }) {
  const requests = useRequests();
  const [name, setName] = useState(prefix);
  const [value, setValue] = useState("");
  const language = languageOfKey(name, value);
  const create = async (): Promise<void> => {
    if (!(await isFitToSave(value, language))) return;
    await ask(keyPath(store, name), { method: "PUT", body: { value, ifRevision: 0 } });
    onClose();
  };
  return (
    <FormDialog
      title={`New ${keyStoreTitles[store]} key`}
      isWide
      isUnsaved={value !== ""}
      requests={requests}
      onSubmit={create}
      onClose={onClose}
      buttons={<button class="primary">Create</button>}
    >
      <TextField label="Key" value={name} onInput={setName} />
      <TextEditor label="Value" text={value} original="" language={language} onInput={setValue} />
    </FormDialog>
  );
}
