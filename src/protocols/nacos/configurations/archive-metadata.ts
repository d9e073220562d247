/**
 * Reads `.metadata.yml`, the list of configurations in Nacos' ZIP. Parsing 10,000 items at once would block the member
 * for seconds, and take 100 MB. So this runs the YAML library's stages itself, one item at a time.
 */

import { Composer, CST, Lexer, Parser } from "yaml";
import { z } from "zod";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Steps } from "../../../base/lib/steps.ts";

export const metadataFile = ".metadata.yml";

/** `lexemes`: between two items. An item has about 50, and a line of comment has two. */
const limits = { lexemes: 20_000, depth: 32, itemChars: 16_384 };

const optional = z
  .string()
  .nullish()
  .transform((text) => text ?? undefined);
const fields = z.object({
  group: z.string(),
  dataId: z.string(),
  type: optional,
  desc: optional,
  appName: optional,
  configTags: optional,
  encryptedDataKey: optional,
});

type Item = z.output<typeof fields> & { readonly line: number };

class Mistake extends Error {
  readonly offset: number;

  constructor(offset: number, message: string) {
    super(message);
    this.offset = offset;
  }
}

/** Throws `invalid_argument`, with the line. */
export function* readMetadata(text: string): Steps<readonly Item[]> {
  const lineAt = lineCounter(text);
  try {
    const items: Item[] = [];
    for (const { key, value = key } of entriesIn(text)) {
      if (value) items.push({ ...itemOf(value), line: lineAt(value.offset) });
      yield;
    }
    return items;
  } catch (error) {
    if (!(error instanceof Mistake)) throw error;
    const line = lineCounter(text)(error.offset);
    throw new RollcallError(
      "invalid_argument",
      `${metadataFile} has an error in line ${line}: ${error.message}.`,
    );
  }
}

/** For rising offsets. The library's own counter keeps a number for every line. */
function lineCounter(text: string): (offset: number) => number {
  let [at, line] = [0, 1];
  return (offset) => {
    for (; at < offset; at += 1) if (text[at] === "\n") line += 1;
    return line;
  };
}

/** Takes each entry of the list out of the syntax tree as soon as it is complete. */
function* entriesIn(text: string): Generator<CST.CollectionItem> {
  const parser = new Parser();
  const tokens = [];
  let lexemes = 0;
  let firstList: CST.Token | undefined;
  for (const lexeme of new Lexer().lex(text)) {
    tokens.push(...parser.next(lexeme));
    lexemes += 1;
    if (lexemes > limits.lexemes || parser.stack.length > limits.depth)
      throw new Mistake(parser.offset, "this part is too long, or nested too deeply");
    const [, root, list] = parser.stack;
    // The parser may still change the last two entries.
    if (!CST.isCollection(root) || !CST.isCollection(list) || list.items.length <= 2) continue;
    if (!isMetadata(root.items.at(-1))) continue;
    // Only one list earns more lexemes, so that the rest of the tree stays small.
    firstList ??= list;
    if (list === firstList) lexemes = 0;
    yield list.items.shift()!;
  }
  yield* listIn([...tokens, ...parser.end()]);
}

function isMetadata(entry: CST.CollectionItem | undefined): boolean {
  return CST.resolveAsScalar(entry?.key, false, () => {})?.value === "metadata";
}

/** Whatever follows the list is refused, because it may be an item with a wrong indentation. */
function listIn(tokens: readonly CST.Token[]): readonly CST.CollectionItem[] {
  const error = tokens.find((token) => token.type === "error");
  if (error !== undefined) throw new Mistake(error.offset, error.message);
  const [root, nextRoot] = tokens.flatMap((token) => (token.type === "document" && token.value) || []);
  const entries: readonly CST.CollectionItem[] = CST.isCollection(root) ? root.items : [];
  const index = entries.findIndex(isMetadata);
  const list = entries[index]?.value;
  if (!CST.isCollection(list) || list.type === "block-map")
    throw new Mistake(list?.offset ?? 0, 'the file must have "metadata:", and a list of items below it');
  if (list.type === "flow-collection" && list.end[0]?.source !== "]")
    throw new Mistake(list.offset, "a ] is missing");
  const [further = nextRoot] = entries.slice(index + 1).flatMap(({ key, value }) => key ?? value ?? []);
  if (further !== undefined)
    throw new Mistake(further.offset, "this is not part of the list. Check its indentation");
  return list.items;
}

function itemOf(value: CST.Token): z.output<typeof fields> {
  const { offset } = value;
  if (CST.stringify(value).length > limits.itemChars)
    throw new Mistake(offset, `an item may have ${limits.itemChars} characters`);
  // Every value but null is a string, so the data id 1.10 stays as it is.
  const composer = new Composer({ schema: "failsafe", customTags: ["null"], logLevel: "error" });
  const [document] = composer.compose([{ type: "document", offset, start: [], value }]);
  const [error] = document!.errors;
  if (error !== undefined) throw new Mistake(error.pos[0], error.message);
  try {
    return fields.parse(document!.toJS());
  } catch {
    throw new Mistake(
      offset,
      "an item needs a group and a dataId, and its values must be text without aliases",
    );
  }
}
