/** Dialogs for configurations: one with its earlier versions, and a new one. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import {
  configurationPath,
  typeOfName,
  type Configuration,
  type ConfigurationName,
  type ConfigurationVersion,
} from "../../api/configurations.ts";
import { isServiceName, serviceNameRule } from "../../base/lib/names.ts";
import { ask } from "../api.ts";
import type { App } from "../app.ts";
import { FormDialog, TextField, useRequests, type Requests } from "../components/form-dialog.tsx";
import type { Language } from "../editor/syntax.ts";
import { Differences, isFitToSave, languageOf, TextEditor } from "../editor/text-editor.tsx";
import { mayDiscard } from "../editor/unsaved.ts";
import { ConfigurationListeners } from "./configuration-listeners.tsx";
import { Conflict, CreateButtons, EditButtons, OwnChange } from "./conflict.tsx";
import { useEdit, useNewEdit, type Edit, type Source } from "./edit.ts";
import { FileButton } from "./file-button.tsx";
import { textOfBytes } from "./key-value.ts";
import { mustBeNamespace, queryOf } from "./namespace.ts";
import { hasCode, refusal } from "./refusal.ts";

type Content = Pick<ConfigurationVersion, "content" | "type" | "encryptedDataKey">;
type ConfigurationEdit = Edit<Configuration, Content>;

const textOf = ({ content }: Content): string => content;

function contentOf({ content, type, encryptedDataKey }: Content): Content {
  return { content, type, encryptedDataKey };
}

/** A browser would drop `..` from the path, and so ask for something else. */
function mustBeName({ dataId, group }: ConfigurationName): void {
  if (!isServiceName(dataId)) throw refusal(`The data id must have ${serviceNameRule}`);
  if (!isServiceName(group)) throw refusal(`The group must have ${serviceNameRule}`);
}

function sourceOf(name: ConfigurationName, path: string): Source<Configuration, Content> {
  return {
    read: async () => {
      mustBeName(name);
      return ask<Configuration>(path).catch((error: unknown) => {
        if (!hasCode(error, "not_found")) throw error;
        return ask<Configuration>(`${path}&deleted=true`).catch((second: unknown) =>
          Promise.reject(hasCode(second, "not_found") ? error : second),
        );
      });
    },
    valueOf: contentOf,
    isSame: (one, other) =>
      one.content === other.content &&
      one.type === other.type &&
      one.encryptedDataKey === other.encryptedDataKey,
    isDeleted: ({ deleted }) => deleted !== undefined,
  };
}

/** Resolves with false if it was not published. */
async function put(
  edit: ConfigurationEdit,
  action: "create" | "save",
  {
    path,
    value,
    language,
  }: { readonly path: string; readonly value: Content; readonly language: Language | null },
): Promise<boolean> {
  if (value.content === "") throw refusal("The content must not be empty.");
  if (!(await isFitToSave(value.content, language))) return false;
  return edit.write(action, value, (present) => {
    const condition = present === null ? { ifAbsent: true } : { ifRevision: present.revision };
    return ask(path, { method: "PUT", body: { ...value, ...condition } });
  });
}

/** `children` are warnings about this configuration. */
export function ConfigurationDialog(props: {
  readonly app: App;
  readonly name: ConfigurationName;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}) {
  const { app, name, onClose, children } = props;
  const { namespace } = app.route;
  const path = configurationPath(name) + queryOf(namespace);
  const requests = useRequests();
  const edit = useEdit(requests, sourceOf(name, path));
  /** The position of the version that is compared with the draft; -1 is the published one. */
  const [compared, setCompared] = useState(-1);
  const dialog = { title: name.dataId, namespace, isWide: true, requests, onClose } as const;
  if (edit === null) return <FormDialog {...dialog} />;

  const { latest, present, base, draft, conflict } = edit;
  const earlier = latest?.earlier[compared];
  const mayWrite = app.may("write", "configurations");
  const isRestorable = present === null && conflict === null;
  const isEditable = mayWrite && !isRestorable && conflict !== "restore";
  // Many clients publish without a type.
  const language = languageOf(draft.type === "text" ? typeOfName(name.dataId) : draft.type);

  const publish = async (): Promise<string> => {
    // Somebody else's change of the type stays, unless the user has taken an earlier version with another type.
    const value = { ...draft, type: draft.type === base.type ? (present ?? base).type : draft.type };
    setCompared(-1);
    return (await put(edit, "save", { path, value, language }))
      ? "Published. Its subscribers are notified."
      : "";
  };
  const remove = async (): Promise<void> => {
    if (!confirm(`Delete ${name.dataId} in namespace ${namespace}? You can restore it later.`)) return;
    if (
      await edit.write("delete", null, (seen) =>
        ask(`${path}&ifRevision=${seen!.revision}`, { method: "DELETE" }),
      )
    )
      onClose();
  };
  const restore = async (): Promise<string> => {
    const isRestored = await edit.write("restore", base, (seen) =>
      ask(`${configurationPath(name)}/restore${queryOf(namespace)}&ifRevision=${seen!.revision}`, {
        method: "POST",
      }),
    );
    return isRestored ? "Restored. Its subscribers are notified." : "";
  };
  const takeEarlier = async (): Promise<string> => {
    if (earlier === undefined || !mayDiscard()) return "";
    edit.setDraft(contentOf(earlier));
    setCompared(-1);
    return "That version is in the editor now. Publish it to put it into effect.";
  };

  const buttons = isRestorable ? (
    <button type="button" class="primary" onClick={() => requests.run(restore)}>
      Restore
    </button>
  ) : (
    <>
      {earlier !== undefined && isEditable && (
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
        {name.group} · {latest === null ? "deleted with its history" : factsOf(latest)}
      </p>
      {mayWrite && children}
      <ContentEditor edit={edit} requests={requests} language={language} isEditable={isEditable} />
      {latest !== null && latest.earlier.length > 0 && (
        <label class="field">
          Compare with
          <select onChange={({ currentTarget }) => setCompared(currentTarget.selectedIndex - 1)}>
            {[latest, ...latest.earlier].map(({ modifiedAt, by }, i) => (
              <option key={i} selected={i === compared + 1}>
                {i === 0 ? "the latest version" : `the version of ${timeAndToken(modifiedAt, by)}`}
              </option>
            ))}
          </select>
        </label>
      )}
      {earlier === undefined ? (
        <OwnChange edit={edit} textOf={textOf} />
      ) : (
        <Differences title="Changes since that version" before={earlier.content} after={draft.content} />
      )}
      {present !== null && (
        <ConfigurationListeners
          key={present.md5}
          path={`${configurationPath(name)}/listeners${queryOf(namespace)}`}
          md5={present.md5}
        />
      )}
    </FormDialog>
  );
}

function factsOf({ type, modifiedAt, by, deleted }: Configuration): string {
  const published = `${type} · published ${timeAndToken(modifiedAt, by)}`;
  return deleted === undefined ? published : `${published} · deleted ${timeAndToken(deleted.at, deleted.by)}`;
}

function timeAndToken(atMs: number, by: string | null): string {
  const at = new Date(atMs).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
  return by === null ? at : `${at} by ${by}`;
}

type FullName = ConfigurationName & { readonly namespace: string };

/** `onClose` gets the name of what was published, or null. `warningOf` gives the warnings about a name. */
export function NewConfigurationDialog(props: {
  readonly app: App;
  readonly onClose: (published: FullName | null) => void;
  readonly warningOf: (name: FullName) => ComponentChildren;
}) {
  const { app, onClose, warningOf } = props;
  const requests = useRequests();
  const [name, setName] = useState({ namespace: app.route.namespace, group: "DEFAULT_GROUP", dataId: "" });
  const path = configurationPath(name) + queryOf(name.namespace);
  const edit = useNewEdit(sourceOf(name, path), { content: "", type: "text", encryptedDataKey: "" });
  const type = typeOfName(name.dataId);
  const language = languageOf(type);
  const rename = (field: keyof FullName) => (text: string) => {
    setName((now) => ({ ...now, [field]: text }));
    edit.renamed();
  };
  const publish = async (): Promise<void> => {
    mustBeName(name);
    // It would look like the name without the space, and no client would ask for it.
    if ([name.dataId, name.group].some((part) => part !== part.trim()))
      throw refusal("The data id or the group begins or ends with a space. Remove it.");
    mustBeNamespace(name.namespace);
    if (await put(edit, "create", { path, value: { ...edit.draft, type }, language })) onClose(name);
  };
  return (
    <FormDialog
      title="New configuration"
      isUnsaved={edit.isUnsaved}
      isWide
      requests={requests}
      onSubmit={publish}
      onClose={() => onClose(null)}
      buttons={<CreateButtons edit={edit} requests={requests} verb="Publish" onReplace={publish} />}
    >
      <TextField label="Data id" placeholder="shop.yaml" value={name.dataId} onInput={rename("dataId")} />
      <TextField label="Group" value={name.group} onInput={rename("group")} />
      <TextField label="Namespace" value={name.namespace} onInput={rename("namespace")} />
      {warningOf(name)}
      <ContentEditor edit={edit} requests={requests} language={language} isEditable />
      {edit.conflict !== null && <OwnChange edit={edit} textOf={textOf} />}
    </FormDialog>
  );
}

function ContentEditor(props: {
  readonly edit: ConfigurationEdit;
  readonly requests: Requests;
  readonly language: Language | null;
  readonly isEditable: boolean;
}) {
  const { edit, requests, language, isEditable } = props;
  const setContent = (content: string): void => edit.setDraft({ ...edit.draft, content });
  const load = (bytes: Uint8Array): void => {
    const content = textOfBytes(bytes);
    if (content === null) throw refusal("A configuration must be text in UTF-8, and this file is not.");
    setContent(content);
  };
  return (
    <>
      <TextEditor
        label="Content"
        text={edit.draft.content}
        language={language}
        onInput={isEditable ? setContent : null}
      >
        {isEditable && <FileButton requests={requests} onBytes={load} />}
      </TextEditor>
      <Conflict edit={edit} textOf={textOf} />
    </>
  );
}
