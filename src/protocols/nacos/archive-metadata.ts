/**
 * Reads `.metadata.yml`, the list of configurations in Nacos' ZIP. Parsing 10,000 items at once would block the member
 * for seconds. So this runs the YAML library's stages itself, with other work in between.
 */

import { Composer, CST, Lexer, LineCounter, Parser } from "yaml";
import { z } from "zod";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Steps } from "../../base/lib/steps.ts";

export const metadataFile = ".metadata.yml";

/** An item with all fields has 56 lexemes, and a ZIP has up to 10,000 items. */
const limits = { lexemes: 800_000, depth: 32, itemChars: 16_384 };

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
  const lines = new LineCounter();
  lines.addNewLine(0);
  try {
    const items: Item[] = [];
    for (const { key, value = key } of listIn(yield* parse(text, new Parser(lines.addNewLine)))) {
      if (value) items.push({ ...itemOf(value), line: lines.linePos(value.offset).line });
      yield;
    }
    return items;
  } catch (error) {
    if (!(error instanceof Mistake)) throw error;
    const { line } = lines.linePos(error.offset);
    throw new RollcallError(
      "invalid_argument",
      `${metadataFile} has an error in line ${line}: ${error.message}.`,
    );
  }
}

function* parse(text: string, parser: Parser): Steps<readonly CST.Token[]> {
  const tokens = [];
  let count = 0;
  for (const lexeme of new Lexer().lex(text)) {
    tokens.push(...parser.next(lexeme));
    count += 1;
    if (count > limits.lexemes || parser.stack.length > limits.depth)
      throw new Mistake(parser.offset, "the file is too long, or nested too deeply");
    if (count % 100 === 0) yield;
  }
  return [...tokens, ...parser.end()];
}

/** Whatever follows the list is refused, because it may be an item with a wrong indentation. */
function listIn(tokens: readonly CST.Token[]): readonly CST.CollectionItem[] {
  const error = tokens.find((token) => token.type === "error");
  if (error !== undefined) throw new Mistake(error.offset, error.message);
  const [root, nextRoot] = tokens.flatMap((token) => (token.type === "document" && token.value) || []);
  const entries: readonly CST.CollectionItem[] = CST.isCollection(root) ? root.items : [];
  const index = entries.findIndex(
    ({ key }) => CST.resolveAsScalar(key, false, () => {})?.value === "metadata",
  );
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
