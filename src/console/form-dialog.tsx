/** A dialog with a form that sends requests, and shows how they ended. */

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError } from "./api.ts";

export interface Requests {
  /** Shows the text that the work resolves with, or why it failed. Ignored while other work is under way. */
  readonly run: (work: () => Promise<string | void>) => void;
  readonly status: { readonly text: string; readonly kind: "" | "done" | "failed" };
}

export function useRequests(): Requests {
  const [status, setStatus] = useState<Requests["status"]>({ text: "", kind: "" });
  const isBusy = useRef(false);
  const run = async (work: () => Promise<string | void>): Promise<void> => {
    if (isBusy.current) return;
    isBusy.current = true;
    setStatus({ text: "", kind: "" });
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

export function FormDialog(props: {
  readonly title: string;
  readonly isWide?: true;
  readonly requests: Requests;
  readonly onSubmit: () => Promise<string | void>;
  readonly onClose: () => void;
  /** After the button that closes it. */
  readonly buttons: ComponentChildren;
  readonly children: ComponentChildren;
}) {
  const { title, isWide, requests, onSubmit, onClose, buttons, children } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  const submit = (event: Event): void => {
    event.preventDefault();
    requests.run(onSubmit);
  };
  return (
    <dialog ref={dialog} class={isWide ? "editor" : ""} onClose={onClose} aria-labelledby="form-title">
      <form onSubmit={submit}>
        <h2 id="form-title">{title}</h2>
        {children}
        <Status requests={requests} />
        <div class="buttons">
          <button type="button" onClick={() => dialog.current?.close()}>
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
