/** Finds the first syntax error in YAML or JSON. It is loaded with the editor, because the parsers are large. */

import { printParseErrorCode, visit } from "jsonc-parser";
import { parseAllDocuments } from "yaml";

export type Language = "yaml" | "json";

export interface SyntaxFault {
  /** The position in the text. */
  readonly offset: number;
  /** One sentence, with the line number. */
  readonly message: string;
}

/** The search for duplicate keys in YAML takes quadratic time, so longer texts go without it. */
const uniqueKeysCharsMax = 100_000;

/** Null for a valid text, and for one that is nested too deeply for the parser. */
export function syntaxFault(text: string, language: Language): SyntaxFault | null {
  try {
    const [first] = language === "yaml" ? yamlFaults(text) : jsonFaults(text);
    if (first === undefined) return null;
    const line = text.slice(0, first.offset).split("\n").length;
    return { ...first, message: `Invalid ${language.toUpperCase()} in line ${line}: ${first.message}.` };
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

function yamlFaults(text: string): readonly SyntaxFault[] {
  return parseAllDocuments(text, { prettyErrors: false, uniqueKeys: text.length <= uniqueKeysCharsMax })
    .flatMap(({ errors }) => errors)
    .map(({ pos: [offset], message }) => ({ offset, message }));
}

function jsonFaults(text: string): readonly SyntaxFault[] {
  const faults: SyntaxFault[] = [];
  visit(
    text,
    {
      // The codes have names such as CommaExpected.
      onError: (code, offset) =>
        void faults.push({
          offset,
          message: printParseErrorCode(code)
            .replaceAll(/\B(?=[A-Z])/g, " ")
            .toLowerCase(),
        }),
    },
    { disallowComments: true },
  );
  return faults;
}
