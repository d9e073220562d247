/** An edit of a stored key or configuration. It outlasts a conflict with somebody else's change. */

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { ApiError } from "../api.ts";
import type { Requests } from "../components/form-dialog.tsx";
import { Mark } from "../components/marks.tsx";
import { Differences } from "../editor/text-editor.tsx";
import { mayDiscard } from "../editor/unsaved.ts";

interface Source<Stored> {
  /** Rejects with `not_found` if it does not exist. */
  readonly read: () => Promise<Stored>;
  readonly textOf: (stored: Stored) => string;
}

interface State<Stored> {
  /** The version that the edit began with. */
  readonly base: Stored;
  /** The latest known version. It differs from `base` after a conflict. Null if somebody has deleted it. */
  readonly present: Stored | null;
  readonly draft: Stored;
}

export interface Edit<Stored> extends State<Stored> {
  readonly texts: { readonly base: string; readonly present: string; readonly draft: string };
  readonly hasConflict: boolean;
  readonly isUnsaved: boolean;
  readonly setDraft: (draft: Stored) => void;
  /** Begins again with the stored version. */
  readonly reload: () => Promise<void>;
  /** Runs a write that has `present` as its condition. False if somebody else's change came first. */
  readonly write: (request: () => Promise<unknown>) => Promise<boolean>;
}

/** Null until the first version has come. `first`: reads that version, if it may be a deleted one. */
export function useEdit<Stored>(
  requests: Requests,
  { read, textOf }: Source<Stored>,
  first = read,
): Edit<Stored> | null {
  const [state, setState] = useState<State<Stored> | null>(null);
  const begin = async (reading: Promise<Stored>): Promise<void> => {
    const found = await reading;
    // The user may have typed on during the request.
    setState((now) => ({
      base: found,
      present: found,
      draft: now === null || now.draft === state?.draft ? found : now.draft,
    }));
  };
  useEffect(() => requests.run(() => begin(first())), []);
  if (state === null) return null;

  const { base, present, draft } = state;
  const write = async (request: () => Promise<unknown>): Promise<boolean> => {
    try {
      await request();
      return true;
    } catch (error) {
      if (!hasCode(error, "precondition_failed")) throw error;
      const other = await read().catch((why: unknown) =>
        hasCode(why, "not_found") ? null : Promise.reject(why),
      );
      setState((now) => now && { ...now, present: other });
      return false;
    }
  };
  const texts = {
    base: textOf(base),
    present: present === null ? "" : textOf(present),
    draft: textOf(draft),
  };
  return {
    ...state,
    texts,
    hasConflict: present !== base,
    isUnsaved: texts.draft !== (present === null ? texts.base : texts.present),
    setDraft: (typed) => setState((now) => now && { ...now, draft: typed }),
    reload: () => begin(read()),
    write,
  };
}

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof ApiError && error.code === code;
}

/** For the difference between the present version and the draft. */
export function titleOfChange({ hasConflict }: { readonly hasConflict: boolean }): string {
  return hasConflict ? "What changes if you keep yours" : "Your change";
}

/** The other person's change. Empty without a conflict. */
export function Conflict<Stored>({ edit }: { readonly edit: Edit<Stored> }) {
  const { hasConflict, present, texts } = edit;
  const notice = useRef<HTMLDivElement>(null);
  // This scrolls it into view, and keeps a second Enter from overwriting the other change.
  useLayoutEffect(() => notice.current?.focus(), [present]);
  if (!hasConflict) return null;
  return (
    <>
      <div class="problem" role="alert" ref={notice} tabIndex={-1}>
        <Mark sign="suspect" />
        <p>
          <strong>
            Somebody else has {present === null ? "deleted" : "changed"} it, so your request was not applied.
          </strong>{" "}
          Your text is still in the editor.{" "}
          {present === null ? "Keep yours to create it again." : "Keep yours to replace their version."}
        </p>
      </div>
      {present !== null && <Differences title="Their change" before={texts.base} after={texts.present} />}
    </>
  );
}

/** `verb` is the label of the main button while there is no conflict. */
export function EditButtons<Stored>(props: {
  readonly edit: Edit<Stored>;
  readonly requests: Requests;
  readonly verb: string;
  readonly onDelete: () => Promise<void>;
}) {
  const { edit, requests, verb, onDelete } = props;
  const { present, hasConflict, isUnsaved, reload } = edit;
  const takeTheirs = async (): Promise<void> => {
    if (mayDiscard()) await reload();
  };
  return (
    <>
      {present !== null && (
        <button type="button" onClick={() => requests.run(onDelete)}>
          Delete
        </button>
      )}
      {(isUnsaved || present === null) && <button class="primary">{hasConflict ? "Keep mine" : verb}</button>}
      {/* Last, where a double click on the main button lands. */}
      {present !== null && hasConflict && (
        <button type="button" onClick={() => requests.run(takeTheirs)}>
          Take theirs
        </button>
      )}
    </>
  );
}
