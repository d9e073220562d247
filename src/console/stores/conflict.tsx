/** Both sides of an edit's conflict, and the buttons that fit the action which it has stopped. */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Requests } from "../components/form-dialog.tsx";
import { Mark } from "../components/marks.tsx";
import { Differences } from "../editor/text-editor.tsx";
import { mayDiscard } from "../editor/unsaved.ts";
import type { Action, Edit } from "./edit.ts";

/** Takes the focus whenever `about` changes. That scrolls it into view, and keeps a second Enter from overwriting. */
export function ConflictNotice(props: { readonly about: unknown; readonly children: ComponentChildren }) {
  const notice = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => notice.current?.focus(), [props.about]);
  return (
    <div class="problem" role="alert" ref={notice} tabIndex={-1}>
      <Mark sign="suspect" />
      <p>{props.children}</p>
    </div>
  );
}

/** What has happened, and what the user can do. */
function inWords(conflict: Action | "overtaken", isGone: boolean): readonly [string, string] {
  const theirs = `Somebody else has ${isGone ? "deleted" : "changed"} it`;
  const keep = `Your text is still in the editor. Keep mine ${isGone ? "creates it again" : "replaces their version"}.`;
  switch (conflict) {
    case "create":
      return isGone
        ? [`${theirs}, so nothing was replaced.`, "You can create it now."]
        : ["It exists already, so it was not created.", "Choose another name, or replace it."];
    case "delete":
      return isGone
        ? [`${theirs} already.`, "Nothing is left to delete."]
        : [`${theirs}, so it was not deleted.`, "Look at their change before you delete it."];
    case "restore":
      return ["Somebody else has changed it, so it was not restored.", "Nothing was overwritten."];
    case "overtaken":
      return [`${theirs} just after you saved it.`, keep];
    case "save":
      return [`${theirs}, so your text was not saved.`, keep];
  }
}

/** The other person's change. Empty without a conflict. */
export function Conflict<Stored, Value>(props: {
  readonly edit: Edit<Stored, Value>;
  readonly textOf: (value: Value) => string;
}) {
  const { edit, textOf } = props;
  const { conflict, latest, base, presentValue } = edit;
  if (conflict === null) return null;
  const [what, advice] = inWords(conflict, presentValue === null);
  const theirs = presentValue === null || conflict === "create" ? null : textOf(presentValue);
  return (
    <>
      <ConflictNotice about={latest}>
        <strong>{what}</strong> {theirs === textOf(base) && "They have left the text as it was. "}
        {advice}
      </ConflictNotice>
      {theirs !== null && <Differences title="Their change" before={textOf(base)} after={theirs} />}
    </>
  );
}

/** The difference between the present version and the draft. */
export function OwnChange<Stored, Value>(props: {
  readonly edit: Edit<Stored, Value>;
  readonly textOf: (value: Value) => string;
}) {
  const { edit, textOf } = props;
  const { conflict, base, draft, presentValue } = edit;
  if (conflict === null || conflict === "delete" || conflict === "restore")
    return <Differences title="Your change" before={textOf(base)} after={textOf(draft)} />;
  return (
    <Differences
      title={`What changes if you ${conflict === "create" ? "replace it" : "keep yours"}`}
      before={presentValue === null ? "" : textOf(presentValue)}
      after={textOf(draft)}
    />
  );
}

/**
 * `verb` is the label of the button that submits the form while there is no conflict. The button that changes nothing is
 * the last one, where a double click on the refused button lands.
 */
export function EditButtons<Stored, Value>(props: {
  readonly edit: Edit<Stored, Value>;
  readonly requests: Requests;
  readonly verb: string;
  readonly onDelete: () => Promise<void>;
}) {
  const { edit, requests, verb, onDelete } = props;
  const { latest, present, conflict, isUnsaved } = edit;
  const button = (label: string, work: () => Promise<void> | void) => (
    <button key={label} type="button" onClick={() => requests.run(async () => work())}>
      {label}
    </button>
  );
  const submit = (label: string) => (
    <button key={label} class="primary">
      {label}
    </button>
  );
  const takeTheirs = button("Take theirs", () => {
    if (mayDiscard()) edit.takeTheirs();
  });
  switch (conflict) {
    case null:
      return <>{[present !== null && button("Delete", onDelete), isUnsaved && submit(verb)]}</>;
    case "delete":
      if (present === null) return isUnsaved ? submit("Create it with my text") : null;
      return <>{[button("Delete their version", onDelete), button("Keep it", edit.keepIt)]}</>;
    case "restore":
      return latest === null ? submit("Create it again") : takeTheirs;
    case "create":
    case "save":
    case "overtaken":
      return <>{[submit("Keep mine"), present !== null && takeTheirs]}</>;
  }
}

/** For a new one. `onReplace` is never the form's action, which Enter in the field of the name would start. */
export function CreateButtons<Stored, Value>(props: {
  readonly edit: Edit<Stored, Value>;
  readonly requests: Requests;
  readonly verb: string;
  readonly onReplace: () => Promise<void>;
}) {
  const { edit, requests, verb, onReplace } = props;
  const isTaken = edit.present !== null;
  return (
    <>
      {isTaken && (
        <button type="button" onClick={() => requests.run(onReplace)}>
          Replace it
        </button>
      )}
      <button class="primary" disabled={isTaken}>
        {verb}
      </button>
    </>
  );
}
