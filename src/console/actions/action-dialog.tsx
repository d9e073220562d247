/** Lets an operator choose an action and run it. It reports success only when this page has seen the change. */

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { asCommand, asCurl, type Action, type Input } from "./actions.ts";
import { memberUrl, token } from "../api.ts";
import type { App } from "../app.ts";
import { Code } from "../components/code.tsx";
import { Scope } from "../components/form-dialog.tsx";
import { OldData } from "../components/old-data.tsx";
import { isOfCluster } from "../route.ts";
import { runAction, type Progress } from "./run-action.ts";

export function ActionDialog(props: {
  readonly app: App;
  readonly title: string;
  readonly actions: readonly Action[];
  /** The present weight. */
  readonly weight?: number;
  /** The present share of each version. */
  readonly shares?: Input["shares"];
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}) {
  const { app, title, weight = 1, shares = {}, onClose, children } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const closing = useRef<HTMLButtonElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  // Kept from the moment when the dialog opened, so that no choice moves away under the pointer.
  const [actions] = useState(() => props.actions.filter(({ right }) => app.may(right)));
  const [action, setAction] = useState<Action | undefined>(actions[0]);
  const [input, setInput] = useState<Input>({ reason: "", forMs: null, weight, shares });
  const [progress, setProgress] = useState<Progress | null>(null);
  /** Ends the wait of the action that was run last. */
  const running = useRef<AbortController | null>(null);
  useEffect(() => () => running.current?.abort(), []);

  const run = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (action === undefined || progress?.kind === "waiting") return;
    setProgress({ kind: "waiting", text: "Waiting until it is in effect …" });
    const { signal } = (running.current = new AbortController());
    const ended = await runAction(app.live, action, input, signal, (text) =>
      setProgress({ kind: "waiting", text }),
    );
    if (signal.aborted) return;
    setProgress(ended);
    // The button that had the focus is gone then.
    if (ended.kind === "done") closing.current?.focus();
  };
  const close = (): void => {
    onClose();
    // The browser gives the focus back to the row, unless that is gone too.
    if (document.activeElement === document.body) document.querySelector<HTMLElement>("#main")?.focus();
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
              <Choices
                actions={actions}
                chosen={action}
                onChoose={(one) => (running.current?.abort(), setAction(one), setProgress(null))}
              />
              <p>{action.meaning}</p>
              <Fields action={action} input={input} onInput={(change) => setInput({ ...input, ...change })} />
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
          {progress?.text}
        </p>
        <div class="buttons">
          <button ref={closing} type="button" onClick={() => dialog.current?.close()}>
            Close
          </button>
          {action !== undefined && progress?.kind !== "done" && (
            <button class="primary" aria-disabled={progress?.kind === "waiting"}>
              {action.title}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

function Choices(props: {
  readonly actions: readonly Action[];
  readonly chosen: Action;
  readonly onChoose: (action: Action) => void;
}) {
  const { actions, chosen, onChoose } = props;
  if (actions.length === 1) return null;
  return (
    <fieldset class="choices">
      <legend class="hidden">What to do</legend>
      {actions.map((one) => (
        <label key={one.title}>
          <input type="radio" name="action" checked={one === chosen} onChange={() => onChoose(one)} />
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
                {words}
              </option>
            ))}
          </select>
        </label>
      )}
    </>
  );
}
