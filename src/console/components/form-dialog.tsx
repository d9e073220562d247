/** A dialog with a form that sends requests, and shows how they ended. */

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError } from "../api.ts";
import { mayDiscard, useUnsaved } from "../editor/unsaved.ts";
import { OldData } from "./old-data.tsx";

export interface Requests {
  /** Shows the text that the work resolves with, or why it failed. Ignored while other work is under way. */
  readonly run: (work: () => Promise<string | void>) => void;
  readonly status: { readonly text: string; readonly kind: "" | "waiting" | "done" | "failed" };
}

export function useRequests(): Requests {
  const [status, setStatus] = useState<Requests["status"]>({ text: "", kind: "" });
  const isBusy = useRef(false);
  const run = async (work: () => Promise<string | void>): Promise<void> => {
    if (isBusy.current) return;
    isBusy.current = true;
    setStatus({ text: "Waiting for the member …", kind: "waiting" });
    try {
      setStatus({ text: (await work()) ?? "", kind: "done" });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      setStatus({ text: error.message, kind: "failed" });
    } finally {
      isBusy.current = false;
    }
  };
  return { run: (work) => void run(work), status };
}

export function Status({ requests: { status } }: { readonly requests: Requests }) {
  return (
    <p role="status" class={`progress ${status.kind}`}>
      {status.text}
    </p>
  );
}

/** A dialog dims the page, which is the only other place that names the namespace. */
export function Scope({ namespace }: { readonly namespace: string }) {
  return (
    <p class="scope">
      Namespace <strong>{namespace}</strong>
    </p>
  );
}

export function FormDialog(props: {
  readonly title: string;
  /** For what belongs to a namespace, unless a field of the form names it. */
  readonly namespace?: string;
  readonly isWide?: true;
  /** Whether closing would lose an edit. */
  readonly isUnsaved?: boolean;
  readonly requests: Requests;
  readonly onSubmit?: () => Promise<string | void>;
  readonly onClose: () => void;
  /** After the button that closes it. */
  readonly buttons?: ComponentChildren;
  readonly children?: ComponentChildren;
}) {
  const { title, isWide, isUnsaved = false, requests, onSubmit, onClose, buttons, children } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  useUnsaved(isUnsaved);
  const leave = (event: Event): void => {
    event.preventDefault();
    if (!mayDiscard()) return;
    dialog.current?.close();
    // The browser's own event comes a frame later, when `onClose` could change the address of another view.
    onClose();
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    if (onSubmit !== undefined) requests.run(onSubmit);
  };
  return (
    <dialog
      ref={dialog}
      class={isWide ? "editor" : ""}
      // The close event can arrive after the dialog is gone. It must not close the next view then.
      onClose={() => dialog.current !== null && onClose()}
      // A file input also sends this event.
      onCancel={(event) => event.target === dialog.current && leave(event)}
      // Browsers do not let a page cancel a second Escape, so the key itself is handled.
      onKeyDown={(event) => event.key === "Escape" && !event.defaultPrevented && leave(event)}
      aria-labelledby="form-title"
    >
      <form onSubmit={submit}>
        <OldData />
        <div class="body">
          {props.namespace !== undefined && <Scope namespace={props.namespace} />}
          <h2 id="form-title">{title}</h2>
          {children}
        </div>
        <Status requests={requests} />
        <div class="buttons">
          <button type="button" onClick={leave}>
            Close
          </button>
          {buttons}
        </div>
      </form>
    </dialog>
  );
}

export function TextField(props: {
  readonly label: string;
  readonly value: string;
  readonly onInput: (value: string) => void;
  readonly placeholder?: string;
}) {
  const { label, value, onInput, placeholder } = props;
  return (
    <label class="field">
      {label}
      <input
        required
        spellcheck={false}
        autocomplete="off"
        value={value}
        placeholder={placeholder}
        onInput={({ currentTarget }) => onInput(currentTarget.value)}
      />
    </label>
  );
}
