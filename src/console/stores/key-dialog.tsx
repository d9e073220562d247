/** Dialogs for keys: an existing one, and a new one. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { typeOfName } from "../../api/configurations.ts";
import type { Json } from "../../api/types.ts";
import { keyPath, keyStoreTitles, type KeyStoreName } from "../../api/key-stores.ts";
import { ask } from "../api.ts";
import type { App } from "../app.ts";
import { FormDialog, TextField, useRequests, type Requests } from "../components/form-dialog.tsx";
import type { Language } from "../editor/syntax.ts";
import { isFitToSave, languageOf, TextEditor } from "../editor/text-editor.tsx";
import { Conflict, CreateButtons, EditButtons, OwnChange } from "./conflict.tsx";
import { useEdit, useNewEdit, type Edit, type Source } from "./edit.ts";
import { FileButton } from "./file-button.tsx";
import { bytesOfValue, converted, hasSameBytes, valueOfBytes, type KeyValue } from "./key-value.ts";
import { hasCode, refusal } from "./refusal.ts";

interface Props {
  readonly store: KeyStoreName;
  readonly onClose: () => void;
}

type StoredKey = Json<"keyWithValue">;
type KeyEdit = Edit<StoredKey, KeyValue>;

const notBase64 = "The value is not valid Base64.";

/** The page is drawn every second, and a value can have megabytes. */
const values = new WeakMap<StoredKey, KeyValue>();

function valueOf(key: StoredKey): KeyValue {
  const { value, valueBase64 = "" } = key;
  if (!values.has(key))
    values.set(
      key,
      value === undefined
        ? { text: valueBase64, isBase64: true }
        : valueOfBytes(new TextEncoder().encode(value)),
    );
  return values.get(key)!;
}

function sourceOf(path: string): Source<StoredKey, KeyValue> {
  return { read: () => ask(path), valueOf, isSame: hasSameBytes };
}

/** Resolves with false if it was not saved. */
async function put(
  edit: KeyEdit,
  action: "create" | "save",
  path: string,
  language: Language | null,
): Promise<boolean> {
  const valueBase64 = bytesOfValue(edit.draft)?.toBase64();
  if (valueBase64 === undefined) throw refusal(notBase64);
  if (!(await isFitToSave(edit.draft.text, language))) return false;
  return edit.write(action, edit.draft, (present) =>
    ask(path, { method: "PUT", body: { valueBase64, ifRevision: present?.revision ?? 0 } }),
  );
}

/** `children` are warnings about this key. */
export function KeyDialog(
  props: Props & { readonly app: App; readonly name: string; readonly children: ComponentChildren },
) {
  const { app, store, name, onClose, children } = props;
  const path = keyPath(store, name);
  const requests = useRequests();
  const edit = useEdit(requests, sourceOf(path));
  const dialog = { title: name, isWide: true, requests, onClose } as const;
  if (edit === null) return <FormDialog {...dialog} />;

  const { present, base, draft } = edit;
  const mayWrite = app.may("write", "keys");
  const language = draft.isBase64 ? null : languageOfKey(name, base.text);
  const save = async (): Promise<string> =>
    (await put(edit, "save", path, language)) ? "Saved. Its watchers are notified." : "";
  const remove = async (): Promise<void> => {
    if (!confirm(`Delete ${name}? This cannot be undone.`)) return;
    try {
      if (
        await edit.write("delete", null, (seen) =>
          ask(`${path}&ifRevision=${seen!.revision}`, { method: "DELETE" }),
        )
      )
        onClose();
    } catch (error) {
      if (store !== "zookeeper" || !hasCode(error, "conflict")) throw error;
      throw refusal(
        `${(error as Error).message} To delete them all, open the folder ${name}/ and choose Delete folder.`,
      );
    }
  };
  return (
    <FormDialog
      {...dialog}
      isUnsaved={edit.isUnsaved}
      onSubmit={save}
      buttons={mayWrite && <EditButtons edit={edit} requests={requests} verb="Save" onDelete={remove} />}
    >
      <p class="state quiet">
        {keyStoreTitles[store]} ·{" "}
        {present === null
          ? "deleted"
          : `revision ${present.revision} · ${new Date(present.modifiedAt).toLocaleString()}`}
        {present?.hasLease === true && " · held by a client's lease or session"}
      </p>
      {mayWrite && children}
      <ValueEditor edit={edit} requests={requests} language={language} mayWrite={mayWrite} />
      <OwnChange edit={edit} textOf={textLike(draft)} />
    </FormDialog>
  );
}

/** A key has no type. Its name may have an extension, or its stored value may begin like a JSON object. */
function languageOfKey(name: string, stored: string): Language | null {
  return languageOf(typeOfName(name)) ?? (/^\s*\{\s*["}]/.test(stored) ? "json" : null);
}

/** Values are compared in the form that the editor shows, if they have that form. */
function textLike({ isBase64 }: KeyValue): (value: KeyValue) => string {
  return (value) => (converted(value, isBase64) ?? value).text;
}

/** `warningOf` gives the warnings about a name. */
export function NewKeyDialog(
  props: Props & { readonly prefix: string; readonly warningOf: (name: string) => ComponentChildren },
) {
  const { store, prefix, onClose, warningOf } = props;
  const requests = useRequests();
  const [name, setName] = useState(prefix);
  const path = keyPath(store, name);
  const edit = useNewEdit(sourceOf(path), { text: "", isBase64: false });
  const language = edit.draft.isBase64 ? null : languageOfKey(name, edit.draft.text);
  const create = async (): Promise<void> => {
    if (store === "consul" && name.startsWith("/"))
      throw refusal("Consul's clients cannot read a key that begins with a slash. Remove the first slash.");
    if (await put(edit, "create", path, language)) onClose();
  };
  return (
    <FormDialog
      title={`New ${keyStoreTitles[store]} key`}
      isWide
      isUnsaved={edit.isUnsaved}
      requests={requests}
      onSubmit={create}
      onClose={onClose}
      buttons={<CreateButtons edit={edit} requests={requests} verb="Create" onReplace={create} />}
    >
      <TextField label="Key" value={name} onInput={(typed) => (setName(typed), edit.renamed())} />
      {warningOf(name)}
      <ValueEditor edit={edit} requests={requests} language={language} mayWrite />
      {edit.conflict !== null && <OwnChange edit={edit} textOf={textLike(edit.draft)} />}
    </FormDialog>
  );
}

function ValueEditor(props: {
  readonly edit: KeyEdit;
  readonly requests: Requests;
  readonly language: Language | null;
  readonly mayWrite: boolean;
}) {
  const { edit, requests, language, mayWrite } = props;
  const { draft } = edit;
  const convert = async (): Promise<void> => {
    const other = converted(draft, !draft.isBase64);
    if (other === null)
      throw refusal(
        bytesOfValue(draft) === null
          ? notBase64
          : "These bytes are not UTF-8, so they cannot be shown as text.",
      );
    edit.setDraft(other);
  };
  return (
    <>
      <TextEditor
        label={draft.isBase64 ? "Binary value, in Base64" : "Value"}
        text={draft.text}
        language={language}
        onInput={mayWrite ? (text) => edit.setDraft({ ...draft, text }) : null}
      >
        <button type="button" onClick={() => requests.run(convert)}>
          {draft.isBase64 ? "Show as text" : "Show as Base64"}
        </button>
        {mayWrite && (
          <FileButton requests={requests} onBytes={(bytes) => edit.setDraft(valueOfBytes(bytes))} />
        )}
      </TextEditor>
      <Conflict edit={edit} textOf={textLike(draft)} />
    </>
  );
}
