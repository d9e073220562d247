/** Parses JSON into values with lines. */

import { printParseErrorCode, visit } from "jsonc-parser";
import { preview } from "../../serving/input/invalid.ts";
import {
  checkDepth,
  Counter,
  Fault,
  strayCharacter,
  type Field,
  type Note,
  type Scalar,
  type Value,
} from "./tree.ts";

/** Of a repeated key the last value counts, as in Go. Throws `Fault`. */
export function parseJsonTree(text: string, note: Note = () => {}, counter = new Counter()): Value {
  const begin = (line: number) => ({ line, key: "", children: [] as Field[] });
  const open = [begin(1)];
  const add = (value: Value): void => {
    const { key, children } = open.at(-1)!;
    children.push([key, counter.add(value)]);
  };
  const onBegin = (_offset: number, _length: number, row: number): void =>
    checkDepth(open.push(begin(row + 1)) - 1, row + 1);
  const visitor: Parameters<typeof visit>[1] = {
    onObjectBegin: onBegin,
    onArrayBegin: onBegin,
    onObjectProperty: (key) => {
      open.at(-1)!.key = key;
    },
    onLiteralValue: (scalar: Scalar, _offset, _length, row) => add({ line: row + 1, scalar }),
    onArrayEnd: () => {
      const { line, children } = open.pop()!;
      add({ line, items: children.map(([, value]) => value) });
    },
    onObjectEnd: () => {
      const { line, children } = open.pop()!;
      const last = new Map(children);
      for (const [key, value] of children)
        if (last.get(key) !== value)
          note(value.line, `${preview(key)} is repeated, and only the last one counts`);
      add({ line, fields: [...last] });
    },
    onError: (code, offset, _length, row) => {
      throw new Fault(row + 1, `this is not JSON: ${reasonOf(printParseErrorCode(code), text, offset)}`);
    },
  };
  visit(text, visitor, { disallowComments: true });
  return open[0]!.children[0]![1];
}

function reasonOf(code: string, text: string, offset: number): string {
  if (offset === text.length) return text.trim() === "" ? "it is empty" : "it ends too early";
  if (code === "InvalidCommentToken") return "comments are allowed only in HCL";
  if (code === "InvalidSymbol") return `found ${strayCharacter(text, offset)}`;
  if ("]}".includes(text[offset]!) && text.slice(0, offset).trimEnd().endsWith(","))
    return `remove the comma before ${text[offset]}`;
  return code.replaceAll(/\B(?=[A-Z])/g, " ").toLowerCase();
}
