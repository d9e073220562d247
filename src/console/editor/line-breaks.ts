/**
 * Keeps each line break of a text as it is. CodeMirror would turn them all into one kind. Here only LF ends a line, and a
 * CR stays a character of the document, so that an edit, an undo and a copy are all exact.
 */

import {
  EditorSelection,
  EditorState,
  type Extension,
  type Text,
  type TransactionSpec,
} from "@codemirror/state";

/** A cursor between CR and LF would type into the line break. */
const cursorBeforeBreak = EditorState.transactionFilter.of((transaction) => {
  const { newDoc, newSelection } = transaction;
  if (!newSelection.ranges.some(({ from, to }) => splitsBreak(newDoc, from) || splitsBreak(newDoc, to)))
    return transaction;
  const moved = (at: number): number => (splitsBreak(newDoc, at) ? at - 1 : at);
  const ranges = newSelection.ranges.map(({ anchor, head }) =>
    EditorSelection.range(moved(anchor), moved(head)),
  );
  return [
    transaction,
    { selection: EditorSelection.create(ranges, newSelection.mainIndex), sequential: true },
  ];
});

export const exactLineBreaks: Extension = [EditorState.lineSeparator.of("\n"), cursorBeforeBreak];

/** Whether the position is between a CR and its LF. */
export function splitsBreak(doc: Text, at: number): boolean {
  return at > 0 && doc.sliceString(at - 1, at + 1) === "\r\n";
}

/** New lines end like the line of the cursor, or in the last line like the one before. The first lines stay as they come. */
export function withLineBreaksAt({ doc, selection }: EditorState, inserted: string): string {
  if (doc.lines === 1) return inserted;
  const { to } = doc.line(Math.min(doc.lineAt(selection.main.from).number, doc.lines - 1));
  return inserted.replaceAll(/\r?\n/g, splitsBreak(doc, to) ? "\r\n" : "\n");
}

export function typed(state: EditorState, text: string): TransactionSpec {
  return {
    ...state.replaceSelection(withLineBreaksAt(state, text)),
    userEvent: "input.type",
    scrollIntoView: true,
  };
}

/** Keeps the indentation. CodeMirror's own command would also remove the white space around the cursor, and so a CR. */
export function newLine(state: EditorState): TransactionSpec {
  const { from } = state.selection.main;
  const [indentation] = /^[ \t]*/.exec(state.sliceDoc(state.doc.lineAt(from).from, from))!;
  return typed(state, `\n${indentation}`);
}
