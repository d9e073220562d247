/** Dialogs for keys: an existing one, and a new one. */

import { useEffect, useState } from "preact/hooks";
import type { Json } from "../api/types.ts";
import { keyPath, keyStoreTitles, type KeyStoreName } from "../api/key-stores.ts";
import { ask } from "./api.ts";
import type { App } from "./app.ts";
import { FormDialog, TextField, useRequests } from "./form-dialog.tsx";
import { Differences, TextEditor } from "./text-editor.tsx";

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
  const [known, setKnown] = useState<Json<"keyWithValue"> | null>(null);
  const [draft, setDraft] = useState("");
  const mayWrite = app.may("write", "keys") && known !== null;
  const isText = known !== null && "value" in known;
  const stored = known === null ? "" : textOf(known);

  const load = async (): Promise<void> => {
    const found = await ask<Json<"keyWithValue">>(path);
    setKnown(found);
    setDraft(textOf(found));
  };
  useEffect(() => requests.run(load), []);

  const save = async (): Promise<string> => {
    const body = { [isText ? "value" : "valueBase64"]: draft, ifRevision: known?.revision };
    await ask(path, { method: "PUT", body });
    await load();
    return "Saved. Its watchers are notified.";
  };
  const remove = async (): Promise<void> => {
    if (!confirm(`Delete ${name}? This cannot be undone.`)) return;
    await ask(`${path}&ifRevision=${known?.revision}`, { method: "DELETE" });
    onClose();
  };
  const buttons = (
    <>
      <button type="button" onClick={() => requests.run(remove)}>
        Delete
      </button>
      {draft !== stored && <button class="primary">Save</button>}
    </>
  );
  return (
    <FormDialog
      title={name}
      isWide
      requests={requests}
      onSubmit={save}
      onClose={onClose}
      buttons={mayWrite && buttons}
    >
      <p class="state quiet">
        {keyStoreTitles[store]}
        {known !== null && ` · revision ${known.revision} · ${new Date(known.modifiedAt).toLocaleString()}`}
        {known?.hasLease === true && " · held by a client's lease or session"}
      </p>
      {known !== null && (
        <TextEditor
          label={isText ? "Value" : "Binary value, in Base64"}
          text={draft}
          original={stored}
          onInput={mayWrite ? setDraft : null}
        />
      )}
      {isText && <Differences before={stored} after={draft} />}
    </FormDialog>
  );
}

function textOf(key: Json<"keyWithValue">): string {
  return key.value ?? key.valueBase64!;
}

export function NewKeyDialog({ store, prefix, onClose }: Props & { readonly prefix: string }) {
  const requests = useRequests();
  const [name, setName] = useState(prefix);
  const [value, setValue] = useState("");
  const create = async (): Promise<void> => {
    await ask(keyPath(store, name), { method: "PUT", body: { value, ifRevision: 0 } });
    onClose();
  };
  return (
    <FormDialog
      title={`New ${keyStoreTitles[store]} key`}
      isWide
      requests={requests}
      onSubmit={create}
      onClose={onClose}
      buttons={<button class="primary">Create</button>}
    >
      <TextField label="Key" value={name} onInput={setName} />
      <TextEditor label="Value" text={value} original="" onInput={setValue} />
    </FormDialog>
  );
}
