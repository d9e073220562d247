/** The editor for the text of a key or a configuration, and how the text differs from another. */

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { ApiError } from "../api.ts";
import type { CodeEditor } from "./code-editor.ts";
import { changedLines } from "./line-diff.ts";
import type { Language } from "./syntax.ts";

const notLoaded = "The member did not send the editor. Reload this page.";

/** The language for a type of configuration. Null for types that are not checked. */
export function languageOf(type: string): Language | null {
  return type === "yaml" || type === "json" ? type : null;
}

/** Asks the user if the text has a syntax error. */
export async function isFitToSave(text: string, language: Language | null): Promise<boolean> {
  if (language === null) return true;
  const { syntaxFault } = await import("./syntax.ts").catch(() => {
    throw new ApiError(0, { detail: notLoaded, outcome: "not_applied" });
  });
  const fault = syntaxFault(text, language);
  return fault === null || confirm(`${fault.message}\n\nClients may fail to read it. Save it anyway?`);
}

interface Props {
  readonly label: string;
  readonly text: string;
  readonly language: Language | null;
  /** Null if the text cannot be changed. */
  readonly onInput: ((text: string) => void) | null;
}

/** `children` are buttons for it. */
export function TextEditor({ children, ...props }: Props & { readonly children: ComponentChildren }) {
  return (
    <div class="field">
      <div class="text-head">
        <span>{props.label}</span>
        {children}
      </div>
      {/* Another label means another kind of text, such as Base64. An undo must not bring the former one back. */}
      <Editor key={props.label} {...props} />
    </div>
  );
}

function Editor(props: Props) {
  const { label, text, language } = props;
  const isReadOnly = props.onInput === null;
  const host = useRef<HTMLDivElement>(null);
  const latest = useRef(props);
  latest.current = props;
  const [editor, setEditor] = useState<CodeEditor | null>(null);
  const [fault, setFault] = useState("");
  useEffect(() => {
    let made: CodeEditor | null = null;
    import("./code-editor.ts").then(
      (loaded) => {
        if (host.current === null) return;
        made = new loaded.CodeEditor(host.current, latest.current.text, {
          onInput: (typed) => latest.current.onInput?.(typed),
          onFault: setFault,
        });
        setEditor(made);
      },
      () => setFault(notLoaded),
    );
    return () => made?.destroy();
  }, []);
  useLayoutEffect(
    () => editor?.configure({ label, language, isReadOnly }),
    [editor, label, language, isReadOnly],
  );
  useLayoutEffect(() => editor?.show(text), [editor, text]);
  return (
    <>
      <div class="text mono" ref={host} />
      <p class="fault" role="status">
        {fault}
      </p>
    </>
  );
}

const classes = { "+": "added", "-": "removed", " ": "" } as const;

export function Differences(props: {
  readonly title: string;
  readonly before: string;
  readonly after: string;
}) {
  const { title, before, after } = props;
  const lines = useMemo(() => changedLines(before, after), [before, after]);
  if (lines.length === 0) return null;
  return (
    <div class="field" role="group" aria-label={title}>
      {title}
      <pre class="diff" tabIndex={0}>
        {lines.map(({ sign, text }, i) => (
          <span key={i} class={classes[sign]}>
            {`${sign} ${text.replace(/\r$/, "")}`}
            {text.endsWith("\r") && <small>CR</small>}
            {"\n"}
          </span>
        ))}
      </pre>
      {lines.some(({ text }) => text.endsWith("\r")) && (
        <p class="quiet">A line with CR ends with CR LF, as on Windows. The others end with LF.</p>
      )}
    </div>
  );
}
