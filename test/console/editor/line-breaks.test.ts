// The path of a value through the editor: from its bytes into CodeMirror's state, through an edit, and back.

import { EditorState } from "@codemirror/state";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { exactLineBreaks, newLine, typed } from "../../../src/console/editor/line-breaks.ts";
import { bytesOfValue, converted, valueOfBytes } from "../../../src/console/stores/key-value.ts";
import { checkProperty } from "../../support/property.ts";

function selecting(doc: string, anchor: number, head = anchor): EditorState {
  return EditorState.create({ doc, extensions: exactLineBreaks }).update({ selection: { anchor, head } })
    .state;
}

const after = (state: EditorState, edit: ReturnType<typeof typed>): string =>
  state.update(edit).newDoc.toString();

const pieces = fc.constantFrom(
  "a",
  " ",
  "\t",
  "\n",
  "\r",
  "\r\n",
  "ä",
  "😀",
  "\ufeff",
  "\u2028",
  "\0",
  "\x08",
  "\x85",
);
const texts = fc.array(pieces).map((some) => some.join(""));
const values = fc.oneof(
  { weight: 3, arbitrary: texts.map((text) => Buffer.from(text)) },
  { weight: 1, arbitrary: fc.uint8Array().map((bytes) => Buffer.from(bytes)) },
);

test("for any bytes and any edit, all other bytes are stored unchanged", async () => {
  // `inserted` is null for the Enter key.
  const edits = fc.record({ bytes: values, at: fc.nat(), removed: fc.nat(3), inserted: fc.option(texts) });
  await checkProperty("editor/line-breaks", 2_000, edits, ({ bytes, at, removed, inserted }) => {
    const opened = valueOfBytes(bytes);
    expect(Buffer.from(bytesOfValue(opened)!)).toEqual(bytes);
    const { text, isBase64 } = converted(opened, false) ?? opened;
    // What a user can select. Four characters of Base64 are three bytes.
    const parts = text.match(isBase64 ? /.{4}/g : /\r\n|./gsu) ?? [];
    const first = at % (parts.length + (isBase64 ? 0 : 1));
    const [before, behind] = [parts.slice(0, first).join(""), parts.slice(first + removed).join("")];
    const state = selecting(text, before.length, text.length - behind.length);
    const edit = isBase64
      ? typed(state, "AAAA")
      : inserted === null
        ? newLine(state)
        : typed(state, inserted);
    const stored = Buffer.from(bytesOfValue({ text: after(state, edit), isBase64 })!);

    const lengthOf = (part: string): number => Buffer.from(part, isBase64 ? "base64" : "utf8").length;
    const [head, tail] = [lengthOf(before), lengthOf(behind)];
    expect(stored.subarray(0, head)).toEqual(bytes.subarray(0, head));
    expect(stored.subarray(stored.length - tail)).toEqual(bytes.subarray(bytes.length - tail));
    // New lines take the line break and the indentation of the cursor's line.
    const visible = (part: string): string => part.replaceAll(/[\r \t]/g, "");
    const middle = stored.subarray(head, stored.length - tail).toString();
    expect(visible(middle)).toBe(visible(isBase64 ? "\0\0\0" : (inserted ?? "\n")));
  });
});

test("a new line ends like the line of the cursor, and keeps its indentation", () => {
  const entered = (doc: string, at: number): string => after(selecting(doc, at), newLine(selecting(doc, at)));
  expect(entered(" a\r\nb\n", 2)).toBe(" a\r\n \r\nb\n");
  expect(entered(" a\r\nb\n", 5)).toBe(" a\r\nb\n\n");
  expect(entered("a\r\nb", 4)).toBe("a\r\nb\r\n");
});

test("the first lines of a value keep the line breaks that they come with", () => {
  expect(after(selecting("", 0), typed(selecting("", 0), "a\r\nb\n"))).toBe("a\r\nb\n");
});

test("the cursor never stands between CR and LF", () => {
  expect(selecting("a\r\nb", 2).selection.main.head).toBe(1);
});

test("valid UTF-8 with control characters opens as Base64", () => {
  expect(valueOfBytes(Buffer.from("08011203610d630a000a", "hex")).isBase64).toBe(true);
  expect(valueOfBytes(Buffer.from("\ufeffa\tb\r\n")).isBase64).toBe(false);
});
