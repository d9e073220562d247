/**
 * CodeMirror, which `text-editor.tsx` loads on demand. It runs in a shadow root. There it uses a constructed style sheet
 * instead of a `<style>` element, which the content security policy forbids.
 */

import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { json } from "@codemirror/lang-json";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { linter } from "@codemirror/lint";
import { Compartment, EditorState, RangeSet, type Extension } from "@codemirror/state";
import { Decoration, EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { exactLineBreaks, newLine, splitsBreak, typed, withLineBreaksAt } from "./line-breaks.ts";
import { syntaxFault, type Language } from "./syntax.ts";

export interface EditorSettings {
  readonly label: string;
  /** Null for plain text. */
  readonly language: Language | null;
  readonly isReadOnly: boolean;
}

export interface EditorListener {
  /** The user has changed the text. */
  onInput(text: string): void;
  /** After a pause in the typing. Empty if the text is valid. */
  onFault(message: string): void;
}

export class CodeEditor {
  readonly #view: EditorView;
  readonly #listener: EditorListener;
  readonly #settings = new Compartment();
  #text: string;

  constructor(host: HTMLElement, text: string, listener: EditorListener) {
    this.#listener = listener;
    this.#text = text;
    const root = host.attachShadow({ mode: "open" });
    const onChange = EditorView.updateListener.of(({ docChanged, state }) => {
      if (docChanged && state.doc.toString() !== this.#text)
        listener.onInput((this.#text = state.doc.toString()));
    });
    this.#view = new EditorView({
      doc: text,
      root,
      parent: root,
      extensions: [basics, onChange, this.#settings.of([])],
    });
  }

  /** Replaces the text. The user can undo that. */
  show(text: string): void {
    if (text === this.#text) return;
    this.#text = text;
    this.#view.dispatch({ changes: { from: 0, to: this.#view.state.doc.length, insert: text } });
  }

  configure({ label, language, isReadOnly }: EditorSettings): void {
    this.#listener.onFault("");
    const extensions = [
      EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
      EditorState.readOnly.of(isReadOnly),
      language === null ? [] : [language === "yaml" ? yaml() : json(), this.#checking(language)],
    ];
    this.#view.dispatch({ effects: this.#settings.reconfigure(extensions) });
  }

  destroy(): void {
    this.#view.destroy();
  }

  #checking(language: Language): Extension {
    return linter(
      ({ state: { doc } }) => {
        const fault = doc.length === 0 ? null : syntaxFault(doc.toString(), language);
        this.#listener.onFault(fault?.message ?? "");
        if (fault === null) return [];
        const { from, to } = doc.lineAt(Math.min(fault.offset, doc.length));
        return [{ from, to, severity: "error", message: fault.message }];
      },
      // The message stands below the editor.
      { delay: 400, tooltipFilter: () => [] },
    );
  }
}

/**
 * When a user types over a selection, Chrome copies its colour into an inline style, which the content security policy
 * forbids. So the editor makes that change itself.
 */
const typingOverSelection = EditorView.domEventHandlers({
  beforeinput: ({ inputType, data }, view) => {
    if (inputType !== "insertText" || data === null) return false;
    // Text that comes without a key press can overtake the browser's own event.
    document.dispatchEvent(new Event("selectionchange"));
    const { state } = view;
    if (state.selection.main.empty || state.readOnly) return false;
    view.dispatch(typed(state, data));
    return true;
  },
});

function insertLine(view: EditorView): boolean {
  if (!view.state.readOnly) view.dispatch(newLine(view.state));
  return true;
}

const lineBreaks: Extension = [
  exactLineBreaks,
  keymap.of([{ key: "Enter", run: insertLine, shift: insertLine }]),
  EditorView.clipboardInputFilter.of((text, state) => withLineBreaksAt(state, text)),
  // The arrow keys, Backspace and Delete take CR LF as one character.
  EditorView.atomicRanges.of(({ state: { doc, selection } }) => {
    const { head } = selection.main;
    const near = [head - 1, head + 1].filter((at) => splitsBreak(doc, at));
    return RangeSet.of(near.map((at) => Decoration.mark({}).range(at - 1, at + 1)));
  }),
];

/** A CR is usual, so it is not shown like an error. */
const specialCharacters = highlightSpecialChars({
  render: (code, description, placeholder) =>
    Object.assign(document.createElement("span"), {
      className: code === 0x0d ? "cm-return" : "cm-specialChar",
      textContent: code === 0x0d ? "CR" : placeholder,
      title: description ?? "",
    }),
});

/** Tab is not bound, so that it moves the focus on. The colours are those of style.css, for light and dark. */
const basics: Extension = [
  lineNumbers(),
  specialCharacters,
  lineBreaks,
  history(),
  typingOverSelection,
  keymap.of([...defaultKeymap, ...historyKeymap]),
  EditorView.lineWrapping,
  syntaxHighlighting(
    HighlightStyle.define([
      { tag: tags.propertyName, color: "var(--accent)" },
      { tag: tags.string, color: "var(--good)" },
      { tag: [tags.number, tags.bool, tags.null], color: "var(--warning)" },
      { tag: tags.comment, color: "var(--quiet)" },
    ]),
  ),
  EditorView.theme({
    "&": { height: "100%" },
    "&.cm-focused": { outline: "none" },
    ".cm-scroller": { fontFamily: "inherit", lineHeight: "1.5" },
    ".cm-content": { caretColor: "var(--text)" },
    ".cm-gutters": { background: "var(--page)", color: "var(--quiet)", borderColor: "var(--line)" },
    ".cm-specialChar": { color: "var(--bad)" },
    ".cm-return": { color: "var(--quiet)", fontSize: "0.7em", marginLeft: "0.3em" },
  }),
];
