/** A field for the text of a key or a configuration, and how the text differs from another. */

import { useMemo } from "preact/hooks";
import { asTyped, withLineBreaksOf } from "./line-breaks.ts";
import { changedLines } from "./line-diff.ts";

/** `original`: the text keeps its kind of line breaks. Without `onInput` it cannot be changed. */
export function TextEditor(props: {
  readonly label: string;
  readonly text: string;
  readonly original: string;
  readonly onInput: ((text: string) => void) | null;
}) {
  const { label, text, original, onInput } = props;
  return (
    <label class="field">
      {label}
      <textarea
        class="mono"
        rows={12}
        spellcheck={false}
        readOnly={onInput === null}
        value={asTyped(text)}
        onInput={({ currentTarget }) => onInput?.(withLineBreaksOf(original, currentTarget.value))}
      />
    </label>
  );
}

const classes = { "+": "added", "-": "removed", " ": "" } as const;

export function Differences({ before, after }: { readonly before: string; readonly after: string }) {
  const lines = useMemo(() => changedLines(before, after), [before, after]);
  if (lines.length === 0) return null;
  return (
    <pre class="diff" tabIndex={0} aria-label="Differences">
      {lines.map(({ sign, text }, i) => (
        <span key={i} class={classes[sign]}>
          {`${sign} ${text.replace(/\r$/, "")}\n`}
        </span>
      ))}
    </pre>
  );
}
