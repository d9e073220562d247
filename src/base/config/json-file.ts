/** Parses JSON files as people write them: with comments, and with a comma too many. */

import {
  findNodeAtLocation,
  getNodeValue,
  parseTree,
  printParseErrorCode,
  type Node,
  type ParseError,
} from "jsonc-parser";

export interface JsonFile {
  readonly value: unknown;
  /** The line of the value at this path of keys and indexes. */
  readonly lineOf: (...path: readonly (string | number)[]) => number;
  /** That value as it is written; undefined if there is none. */
  readonly sourceOf: (...path: readonly (string | number)[]) => string | undefined;
  /** What its author has probably not meant, with the line. Shows none of the file's values. */
  readonly doubts: readonly string[];
}

const mistakes: Readonly<Record<string, string>> = {
  InvalidSymbol: 'a string must be in straight double quotes, as in "name": "text"',
  InvalidNumberFormat: "a number is incomplete",
  PropertyNameExpected: "a name between double quotes is missing",
  ValueExpected: "a value is missing",
  ColonExpected: "a colon is missing after a name",
  CommaExpected: "a comma is missing at the end",
  CloseBraceExpected: "a } is missing at the end",
  CloseBracketExpected: "a ] is missing at the end",
  EndOfFileExpected: "something follows the last bracket",
  UnexpectedEndOfComment: "a comment that begins with /* needs */ at its end",
  UnexpectedEndOfString: "a string has no closing double quote",
  InvalidEscapeCharacter: "a backslash in a string must be written twice",
  InvalidUnicode: "a backslash in a string must be written twice",
  InvalidCharacter: "a tab in a string must be written as \\t",
};

/** Throws an Error whose message continues "There is a mistake", and shows none of the file's values. */
export function parseJsonFile(text: string): JsonFile {
  const lineAt = (offset: number): number => text.slice(0, offset).split("\n").length;
  const placed = (offset: number, what: string): string => `in line ${lineAt(offset)}: ${what}`;
  const doubts: string[] = [];
  const unreadable = text.indexOf("\ufffd");
  if (unreadable >= 0) doubts.push(placed(unreadable, "a character is not UTF-8, so save the file as UTF-8"));
  const errors: ParseError[] = [];
  const root = parseTree(text, errors, { allowTrailingComma: true });
  const [first] = errors;
  if (first !== undefined) {
    if (doubts[0] !== undefined) throw new Error(doubts[0]);
    const what = mistakes[printParseErrorCode(first.error)] ?? "this is not JSON";
    // What is missing at the end is missing after the last thing that was understood.
    throw new Error(
      placed(what.endsWith("at the end") ? text.slice(0, first.offset).trimEnd().length : first.offset, what),
    );
  }
  if (root === undefined) throw new Error(placed(0, "the file is empty"));
  for (const { value, offset } of dropRepeated(root))
    doubts.push(placed(offset, `"${value}" is repeated further down`));
  return {
    value: getNodeValue(root),
    lineOf: (...path) => lineAt(findNodeAtLocation(root, [...path])?.offset ?? 0),
    sourceOf: (...path) => {
      const node = findNodeAtLocation(root, [...path]);
      return node && text.slice(node.offset, node.offset + node.length);
    },
    doubts,
  };
}

/** Keeps the last of several properties with the same name, as JSON.parse does. Returns the names of the others. */
function dropRepeated({ type, children = [] }: Node): readonly Node[] {
  const dropped: Node[] = [];
  if (type === "object") {
    const nameOf = ({ children: [name] = [] }: Node): unknown => name?.value;
    const last = new Map(children.map((property) => [nameOf(property), property]));
    const earlier = children.filter((property) => last.get(nameOf(property)) !== property);
    dropped.push(...earlier.flatMap(({ children: [name] = [] }) => name ?? []));
    children.splice(0, children.length, ...last.values());
  }
  return [...dropped, ...children.flatMap(dropRepeated)];
}
