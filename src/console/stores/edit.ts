/**
 * An edit of a key or a configuration, stored or new. Each write has the version that the user has seen as its condition.
 * The user's text outlasts a conflict and a lost response.
 */

import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError } from "../api.ts";
import type { Requests } from "../components/form-dialog.tsx";
import { hasCode, orNull } from "./refusal.ts";

/** `Stored` is a version as the API gives it. `Value` is the part that the user edits. */
export interface Source<Stored, Value> {
  /** Rejects with `not_found` if nothing is stored. */
  readonly read: () => Promise<Stored>;
  readonly valueOf: (stored: Stored) => Value;
  readonly isSame: (one: Value, other: Value) => boolean;
  /** For what can still be read after its deletion. */
  readonly isDeleted?: (stored: Stored) => boolean;
}

export type Action = "create" | "save" | "delete" | "restore";

/** Has this version as its condition. Null: on the condition that there is none. */
type Write<Stored> = (present: Stored | null) => Promise<unknown>;

interface State<Stored, Value> {
  /** The latest version that was read, even if it is a deleted one. */
  readonly latest: Stored | null;
  /** What the edit began with, or has saved last. */
  readonly base: Value;
  readonly draft: Value;
  /** The action that somebody else's change has stopped. `overtaken`: their change came just after a save. */
  readonly conflict: Action | "overtaken" | null;
}

export interface Edit<Stored, Value> extends State<Stored, Value> {
  /** `latest`, unless it is deleted. */
  readonly present: Stored | null;
  readonly presentValue: Value | null;
  readonly isUnsaved: boolean;
  readonly setDraft: (draft: Value) => void;
  /** Resolves with false if somebody else's change came first. `value` is what the write stores, and null for a deletion. */
  readonly write: (action: Action, value: Value | null, request: Write<Stored>) => Promise<boolean>;
  /** Discards the draft, and begins again with the latest version. */
  readonly takeTheirs: () => void;
  /** Gives up a refused deletion. An edit stays. */
  readonly keepIt: () => void;
  /** For a new one whose name has changed: forgets what is stored under the former name. */
  readonly renamed: () => void;
}

/** Null until the first version has come. */
export function useEdit<Stored, Value>(
  requests: Requests,
  source: Source<Stored, Value>,
): Edit<Stored, Value> | null {
  const edit = useEditFrom(source, null);
  useEffect(() => requests.run(async () => edit.begin(await source.read())), []);
  return edit.current;
}

/** For one that does not exist yet. */
export function useNewEdit<Stored, Value>(source: Source<Stored, Value>, empty: Value): Edit<Stored, Value> {
  return useEditFrom(source, { latest: null, base: empty, draft: empty, conflict: null }).current!;
}

function useEditFrom<Stored, Value>(
  { read, valueOf, isSame, isDeleted }: Source<Stored, Value>,
  first: State<Stored, Value> | null,
): { readonly current: Edit<Stored, Value> | null; readonly begin: (stored: Stored) => void } {
  const [state, setState] = useState(first);
  /** What this dialog has sent without learning the outcome. Finding it stored is no conflict. */
  const unconfirmed = useRef<readonly (Value | null)[]>([]);
  const begin = (latest: Stored): void => {
    unconfirmed.current = [];
    const value = valueOf(latest);
    setState({ latest, base: value, draft: value, conflict: null });
  };
  if (state === null) return { current: null, begin };

  const change = (changed: Partial<State<Stored, Value>>): void =>
    setState((now) => ({ ...now!, ...changed }));
  const presentOf = (stored: Stored | null): Stored | null =>
    stored === null || isDeleted?.(stored) === true ? null : stored;
  const holds = (stored: Stored | null, value: Value | null): boolean => {
    const present = presentOf(stored);
    return present === null || value === null ? present === value : isSame(valueOf(present), value);
  };

  /** Only a version that has the written value becomes the base. Another one is somebody else's, and must be shown. */
  const settle = (latest: Stored | null, written: Value): void => {
    unconfirmed.current = [];
    setState((now) => ({
      latest,
      base: written,
      // The user may have typed on during the request.
      draft: now!.draft === state.draft ? written : now!.draft,
      conflict: holds(latest, written) ? null : "overtaken",
    }));
  };

  const write = async (
    action: Action,
    value: Value | null,
    request: Write<Stored>,
    over = state.latest,
  ): Promise<boolean> => {
    const earlier = unconfirmed.current;
    unconfirmed.current = [...earlier, value];
    try {
      await request(action === "restore" ? over : presentOf(over));
    } catch (error) {
      if (error instanceof ApiError && error.outcome !== "unknown") unconfirmed.current = earlier;
      if (!hasCode(error, "precondition_failed")) throw error;
      const latest = await orNull(read());
      const own = earlier.findLast((sent) => holds(latest, sent));
      unconfirmed.current = [];
      if (own === undefined) {
        change({ latest, conflict: action });
        return false;
      }
      if (holds(latest, value)) {
        if (value !== null) settle(latest, value);
        return true;
      }
      // An earlier request of this dialog was applied, and this one goes on from there.
      change({ latest, base: own ?? state.base });
      return write(action, value, request, latest);
    }
    if (value !== null) settle(await orNull(read()), value);
    return true;
  };

  const { latest, base, draft } = state;
  const present = presentOf(latest);
  const presentValue = present === null ? null : valueOf(present);
  const isEdited = !isSame(draft, base);
  const takeTheirs = (): void => {
    if (latest !== null) begin(latest);
  };
  const current: Edit<Stored, Value> = {
    ...state,
    present,
    presentValue,
    isUnsaved: isEdited || unconfirmed.current.some((sent) => sent !== null && !isSame(sent, base)),
    setDraft: (typed) => change({ draft: typed }),
    write,
    takeTheirs,
    keepIt: () => (isEdited ? change({ conflict: "save" }) : takeTheirs()),
    renamed: () => {
      unconfirmed.current = [];
      change({ latest: null, conflict: null });
    },
  };
  return { current, begin };
}
