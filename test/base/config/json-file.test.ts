import { expect, test } from "vitest";
import { parseJsonFile } from "../../../src/base/config/json-file.ts";
import { decodeText } from "../../../src/base/text/decode-text.ts";

const text = '{"id": "n1", "größe": 5}';
const encodings: readonly [who: string, bytes: Buffer][] = [
  ["an editor", Buffer.from(text)],
  ["an old editor of Windows", Buffer.from(`\ufeff${text}`)],
  ["PowerShell 5", Buffer.from(`\ufeff${text}`, "utf16le")],
  ["Notepad as big-endian", Buffer.from(`\ufeff${text}`, "utf16le").swap16()],
  ["an editor with the line breaks of Windows", Buffer.from(text.replaceAll(" ", "\r\n"))],
];

test.each(encodings)("a file that %s has saved is understood", (_who, bytes) => {
  expect(parseJsonFile(decodeText(bytes)).value).toEqual({ id: "n1", größe: 5 });
});

test("UTF-16 without a byte order mark is refused as such, also by a reader that takes wrong bytes", () => {
  for (const bytes of [Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()])
    for (const replaces of [false, true])
      expect(() => decodeText(bytes, { replaces })).toThrow("UTF-16 without a byte order mark");
});

test("a replacement character that is in the file is text like any other", () => {
  expect(decodeText(Buffer.from("a\ufffd"))).toBe("a\ufffd");
});

test("comments and a comma too many are understood, and lines are counted with them", () => {
  const file = parseJsonFile('{\n  // which one\n  "id": "n1", /* more\n  */\n  "list": [1,\n 2,],\n}\n');
  expect(file.value).toEqual({ id: "n1", list: [1, 2] });
  expect([file.lineOf("id"), file.lineOf("list", 1)]).toEqual([3, 6]);
});

const mistakes: readonly [text: string, says: string][] = [
  ["", "in line 1: a value is missing"],
  ['{\n"a": 1\n"b": 2}', "in line 2: a comma is missing at the end"],
  ['{\n"a": {"b": 1\n\n', "in line 2: a } is missing at the end"],
  ["{\n'a': 1}", "in line 2: a string must be in straight double quotes"],
  ["{\n“a”: 1}", "in line 2: a string must be in straight double quotes"],
  ["id: n1", "in line 1: a string must be in straight double quotes"],
  ['{\n"insecure": yes}', "in line 2: a string must be in straight double quotes"],
  ['{"data": "C:\\data"}', "in line 1: a backslash in a string must be written twice"],
  ['{"a": 1}\n}', "in line 2: something follows the last bracket"],
  [Buffer.from('{\n"a": größe}', "latin1").toString(), "in line 2: a character is not UTF-8"],
];

test.each(mistakes)("%j is refused with the line and the mistake", (wrong, says) => {
  expect(() => parseJsonFile(wrong)).toThrow(says);
});

test("of a name that is there twice the last one counts, with a doubt that names the line", () => {
  const file = parseJsonFile('{"a": {\n"b": 1,\n"c": 2,\n"b": 3}}');
  expect(file.value).toEqual({ a: { b: 3, c: 2 } });
  expect(file.lineOf("a", "b")).toBe(4);
  expect(file.doubts).toEqual(['in line 2: "b" is repeated further down']);
});

test("a text that is not UTF-8 is read as far as possible, with a doubt", () => {
  const file = parseJsonFile(decodeText(Buffer.from('{"a":\n"größe"}', "latin1"), { replaces: true }));
  expect(file.value).toEqual({ a: "gr\ufffd\ufffde" });
  expect(file.doubts).toEqual(["in line 2: a character is not UTF-8, so save the file as UTF-8"]);
});
