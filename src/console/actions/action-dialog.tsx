/** Lets an operator choose an action and run it. It reports success only when this page has seen the change. */

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { asCommand, asCurl, type Action, type ActionKind, type Input } from "./action.ts";
import { Changes, changesSince, LastInstances, NamedInstances } from "./consequences.tsx";
import { memberUrl, token } from "../api.ts";
import type { App } from "../app.ts";
import { Code } from "../components/code.tsx";
import { Scope } from "../components/form-dialog.tsx";
import { OldData } from "../components/old-data.tsx";
import { isOfCluster } from "../route.ts";
import { inShort, runAction, type Progress } from "./run-action.ts";

export function ActionDialog(props: {
  readonly app: App;
  readonly title: string;
  /** As they are now, also those that are not offered. */
  readonly actions: readonly Action[];
  /** The only one that the dialog offers. */
  readonly only?: ActionKind;
  /** Why nothing can be done, if the object of the actions is gone. */
  readonly gone?: string | undefined;
  /** Follows the report of a success. */
  readonly caveat?: string | undefined;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}) {
  const { app, title, actions, only, gone, caveat = "", onClose, children } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const closing = useRef<HTMLButtonElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  // Kept from the moment when the dialog opened, so that no choice moves away under the pointer.
  const [offered] = useState(() =>
    actions.filter(
      ({ kind, isOffered, right }) => (only === undefined ? isOffered : kind === only) && app.may(right),
    ),
  );
  const [chosen, choose] = useState(offered[0]?.kind);
  const action = actions.find(({ kind }) => kind === chosen);
  const [typed, setTyped] = useState<Partial<Input>>({});
  const initial = offered.find(({ kind }) => kind === chosen)?.initial;
  const input: Input = { reason: "", forMs: null, weight: 1, shares: {}, ...initial, ...typed };
  const [progress, setProgress] = useState<Progress | null>(null);
  /** Ends the wait of the action that was run last. */
  const running = useRef<AbortController | null>(null);
  useEffect(() => () => running.current?.abort(), []);

  /** What the user has seen: the actions when the dialog opened, or after the user's own last change. */
  const [seen, setSeen] = useState(actions);
  const isBusy = progress?.kind === "waiting";
  const isDone = progress?.kind === "done";
  // "All consumers know" must not stay while a new instance is up. A hidden tab hears of it only after the wait.
  const undone = isDone ? inShort(action?.shortfalls?.([]) ?? []) : "";
  useEffect(() => {
    if (undone !== "") setProgress({ kind: "failed", text: undone });
  }, [undone]);
  const changes =
    action === undefined || isBusy || isDone || gone !== undefined || action.isInEffect?.(input) === true
      ? []
      : changesSince(
          seen.find(({ kind }) => kind === chosen),
          action,
        );
  /** The changes for which a click has been refused. The next click confirms them. */
  const [refused, setRefused] = useState("");
  const isConfirming = changes.length > 0 && refused === JSON.stringify(changes);
  const canRun = action !== undefined && !isDone && (gone === undefined || isBusy);
  // The button that had the focus is gone then.
  useEffect(() => {
    if (!canRun) closing.current?.focus();
  }, [canRun]);

  const run = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (!canRun || isBusy) return;
    if (changes.length > 0 && !isConfirming) {
      setRefused(JSON.stringify(changes));
      dialog.current?.querySelector("[aria-label=Changes]")?.scrollIntoView({ block: "nearest" });
      const text =
        "Nothing was changed, because somebody else has made a change meanwhile. Compare both sides.";
      return setProgress({ kind: "failed", text });
    }
    setProgress({ kind: "waiting", text: "Waiting until it is in effect …" });
    const { signal } = (running.current = new AbortController());
    const ended = await runAction(app.live, action, input, signal, (text) =>
      setProgress({ kind: "waiting", text }),
    );
    if (signal.aborted) return;
    // The actions must have the change before the user can go on.
    app.draw();
    setProgress(ended);
  };
  const switchTo = (kind: ActionKind): void => {
    running.current?.abort();
    if (isDone || isBusy) setSeen(actions);
    choose(kind);
    setProgress(null);
  };
  const close = (): void => {
    // The browser has given the focus back to the button that opened the dialog, unless that is gone.
    const focused = document.activeElement;
    if (focused === document.body || dialog.current?.contains(focused) === true)
      document.querySelector<HTMLElement>("#main")?.focus({ preventScroll: true });
    onClose();
  };

  return (
    <dialog ref={dialog} onClose={close} aria-labelledby="action">
      <form onSubmit={(event) => void run(event)}>
        <OldData />
        <div class="body">
          {!isOfCluster(app.route.page) && <Scope namespace={app.route.namespace} />}
          <h2 id="action">{title}</h2>
          {children}
          {action === undefined ? (
            <p>Your token may not change anything here.</p>
          ) : (
            <>
              {gone === undefined && <Choices actions={offered} chosen={action.kind} onChoose={switchTo} />}
              <Changes changes={changes} />
              {gone === undefined && !isDone && (
                <LastInstances registry={app.live.registry} instances={action.takesOut ?? []} />
              )}
              {gone === undefined && <p>{action.meaning}</p>}
              <Fields action={action} input={input} onInput={(change) => setTyped({ ...typed, ...change })} />
              {action.instances !== undefined && <NamedInstances instances={action.instances} />}
              <details>
                <summary>The same from a terminal</summary>
                <Code text={asCommand(action.command(input), memberUrl)} />
                <Code
                  text={action
                    .calls(input)
                    .map((call) => asCurl(call, memberUrl, token.get() !== null))
                    .join("\n")}
                />
              </details>
            </>
          )}
        </div>
        <p role="status" class={`progress ${progress?.kind ?? ""}`}>
          {isDone
            ? `${progress.text} ${caveat}`.trimEnd()
            : isBusy
              ? progress.text
              : (gone ?? progress?.text)}
        </p>
        <div class="buttons">
          <button ref={closing} type="button" onClick={() => dialog.current?.close()}>
            Close
          </button>
          {canRun && (
            // The second click of a double click must not confirm a change that the user has not read.
            <button
              class="primary"
              aria-disabled={isBusy}
              onClick={(event) => event.detail > 1 && event.preventDefault()}
            >
              {isConfirming ? `${action.title} anyway` : action.title}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

function Choices(props: {
  readonly actions: readonly Action[];
  readonly chosen: ActionKind;
  readonly onChoose: (kind: ActionKind) => void;
}) {
  const { actions, chosen, onChoose } = props;
  if (actions.length === 1) return null;
  return (
    <fieldset class="choices">
      <legend class="hidden">What to do</legend>
      {actions.map((one) => (
        <label key={one.title}>
          <input
            type="radio"
            name="action"
            checked={one.kind === chosen}
            onChange={() => onChoose(one.kind)}
          />
          {one.title}
        </label>
      ))}
    </fieldset>
  );
}

const lengths = {
  "Until somebody ends it": null,
  "30 minutes": 1_800_000,
  "2 hours": 7_200_000,
  "1 day": 86_400_000,
};

function Fields(props: {
  readonly action: Action;
  readonly input: Input;
  readonly onInput: (change: Partial<Input>) => void;
}) {
  const { action, input, onInput } = props;
  const { fields } = action;
  const isReasonNeeded = fields.includes("forMs");
  return (
    <>
      {fields.includes("weight") && (
        <label class="field">
          Weight
          <input
            type="number"
            min={0}
            max={10_000}
            required
            value={input.weight}
            onInput={({ currentTarget }) => onInput({ weight: currentTarget.valueAsNumber })}
          />
        </label>
      )}
      {fields.includes("shares") &&
        Object.entries(input.shares).map(([version, percent]) => (
          <label class="field" key={version}>
            Percentage for version {version}
            <input
              type="number"
              min={0}
              max={100}
              value={percent ?? ""}
              onInput={({ currentTarget: { value, valueAsNumber } }) =>
                onInput({ shares: { ...input.shares, [version]: value === "" ? null : valueAsNumber } })
              }
            />
          </label>
        ))}
      {fields.includes("reason") && (
        <label class="field">
          {isReasonNeeded ? "Reason, shown with the instance" : "Reason (optional)"}
          <input
            value={input.reason}
            required={isReasonNeeded}
            maxLength={256}
            onInput={({ currentTarget }) => onInput({ reason: currentTarget.value })}
          />
        </label>
      )}
      {fields.includes("forMs") && (
        <label class="field">
          For how long
          <select
            onChange={({ currentTarget }) =>
              onInput({ forMs: Object.values(lengths)[currentTarget.selectedIndex] ?? null })
            }
          >
            {Object.entries(lengths).map(([words, ms]) => (
              <option key={words} selected={ms === input.forMs}>
                {ms === null && action.keepsEnd === true ? "As long as the present override" : words}
              </option>
            ))}
          </select>
        </label>
      )}
    </>
  );
}
