/** Shows a configuration, compares it with its earlier versions, and publishes a new one. */

import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError, ask } from "./api.ts";
import type { App } from "./app.ts";
import { asTyped, withLineBreaksOf } from "./line-breaks.ts";
import { changedLines } from "./line-diff.ts";

interface Version {
  readonly content: string;
  readonly type: string;
  readonly encryptedDataKey: string;
  readonly by: string | null;
  readonly modifiedAt: number;
}

interface Configuration extends Version {
  readonly md5: string;
  readonly earlier: readonly Version[];
}

export function ConfigurationDialog(props: {
  readonly app: App;
  readonly namespace: string;
  readonly group: string;
  readonly dataId: string;
  readonly onClose: () => void;
}) {
  const { app, namespace, group, dataId, onClose } = props;
  const path = `/v1/configurations/${encodeURIComponent(group)}/${encodeURIComponent(dataId)}?namespace=${encodeURIComponent(namespace)}`;
  const dialog = useRef<HTMLDialogElement>(null);
  const [known, setKnown] = useState<Configuration | null>(null);
  const [draft, setDraft] = useState<Version | null>(null);
  /** The position of the version that is compared with the draft; -1 is the published one. */
  const [compared, setCompared] = useState(-1);
  const [status, setStatus] = useState("");
  const mayWrite = app.may("write");

  const load = async (): Promise<void> => {
    const found = await ask<Configuration>(path);
    setKnown(found);
    setDraft(found);
    setCompared(-1);
  };
  const tell = (error: unknown): void => {
    if (!(error instanceof ApiError)) throw error;
    setStatus(error.message);
  };
  useEffect(() => {
    dialog.current?.showModal();
    load().catch(tell);
  }, []);

  const publish = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (known === null || draft === null) return;
    const { content, type, encryptedDataKey } = draft;
    try {
      await ask(path, { method: "PUT", body: { content, type, encryptedDataKey, ifMd5: known.md5 } });
      await load();
      setStatus("Published. Clients that listen to it are told.");
    } catch (error) {
      tell(error);
    }
  };

  const remove = async (): Promise<void> => {
    if (known === null || !confirm(`Remove ${dataId} and its earlier versions?`)) return;
    try {
      await ask(`${path}&ifMd5=${known.md5}`, { method: "DELETE" });
      dialog.current?.close();
    } catch (error) {
      tell(error);
    }
  };

  const before = known?.earlier[compared] ?? known;
  const lines = before === null || draft === null ? [] : changedLines(before.content, draft.content);
  return (
    <dialog ref={dialog} class="configuration" onClose={onClose} aria-labelledby="configuration">
      <form onSubmit={(event) => void publish(event)}>
        <h2 id="configuration">{dataId}</h2>
        <p class="state quiet">
          {group}
          {known !== null && ` · ${known.type} · ${describe(known)}`}
        </p>
        {draft !== null && (
          <label class="field">
            Content
            <textarea
              class="mono"
              rows={14}
              spellcheck={false}
              readOnly={!mayWrite}
              value={asTyped(draft.content)}
              onInput={({ currentTarget: { value } }) =>
                setDraft({ ...draft, content: withLineBreaksOf(known?.content ?? "", value) })
              }
            />
          </label>
        )}
        {known !== null && known.earlier.length > 0 && (
          <label class="field">
            Compare with
            <select onChange={({ currentTarget }) => setCompared(currentTarget.selectedIndex - 1)}>
              {[known, ...known.earlier].map((version, i) => (
                <option key={version.modifiedAt} selected={i === compared + 1}>
                  {i === 0 ? "the published version" : `the version ${describe(version)}`}
                </option>
              ))}
            </select>
          </label>
        )}
        {lines.length > 0 && (
          <pre class="diff" tabIndex={0} aria-label="Differences">
            {lines.map(({ sign, text }, i) => (
              <span key={i} class={signs[sign]}>
                {`${sign} ${text.replace(/\r$/, "")}\n`}
              </span>
            ))}
          </pre>
        )}
        <p role="status" class="progress">
          {status}
        </p>
        <div class="buttons">
          <button type="button" onClick={() => dialog.current?.close()}>
            Close
          </button>
          {mayWrite && known !== null && (
            <button type="button" onClick={() => void remove()}>
              Remove
            </button>
          )}
          {mayWrite && before !== null && compared >= 0 && (
            <button type="button" onClick={() => (setDraft(before), setCompared(-1))}>
              Take this version
            </button>
          )}
          {mayWrite && draft !== null && draft.content !== known?.content && (
            <button class="primary">Publish</button>
          )}
        </div>
      </form>
    </dialog>
  );
}

const signs = { "+": "added", "-": "removed", " ": "" } as const;

function describe({ modifiedAt, by }: Version): string {
  const at = new Date(modifiedAt).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
  return `of ${at}${by === null ? "" : ` by ${by}`}`;
}
