/**
 * Parses the text of a `filter`: https://developer.hashicorp.com/consul/api-docs/features/filtering. Unlike Consul, it
 * also accepts bare words with hyphens, colons or leading digits, such as `Meta.my-key == 10.0.0.1`. Any other sign, such
 * as a single quote or a comma, is a mistake, and must not become a part of a value.
 */

import { RollcallError } from "../../../base/lib/errors.ts";

export type Operator = "==" | "in" | "is empty" | "matches";

export interface Match {
  readonly kind: "match";
  readonly selector: readonly string[];
  readonly operator: Operator;
  /** `!=`, `not in` and so on. In a list it applies to each item, unlike `not`. */
  readonly isNegated: boolean;
  readonly value: string;
}

export type Expression =
  | Match
  | { readonly kind: "not"; readonly operand: Expression }
  | { readonly kind: "and" | "or"; readonly operands: readonly Expression[] };

const charsMax = 4_096;
const depthMax = 32;
const patternsMax = 8;

export function invalidFilter(why: string): RollcallError {
  return new RollcallError("invalid_argument", `Failed to create boolean expression evaluator: ${why}`);
}

/** Throws `invalid_argument`. */
export function parseFilter(text: string): Expression {
  if (text.length > charsMax) throw invalidFilter(`a filter may have at most ${charsMax} characters`);
  const parser = new Parser(text);
  const expression = parser.either(0);
  parser.end();
  return expression;
}

const patterns = {
  space: /\s*/y,
  word: /[\p{L}\p{N}_./:-]+/uy,
  /** The rest of a selector after an index. */
  fields: /(?:\.[\p{L}\p{N}_/:-]+)+/uy,
  quoted: /"(?:[^"\\]|\\.)*"|`[^`]*`/sy,
};

/** The operators that follow their selector. */
const operators = [
  [["=="], "==", false],
  [["!="], "==", true],
  [["contains"], "in", false],
  [["not", "contains"], "in", true],
  [["matches"], "matches", false],
  [["not", "matches"], "matches", true],
  [["is", "empty"], "is empty", false],
  [["is", "not", "empty"], "is empty", true],
] as const;

class Parser {
  readonly #text: string;
  #at = 0;
  #patternCount = 0;

  constructor(text: string) {
    this.#text = text;
  }

  either(depth: number): Expression {
    const operands = [this.#both(depth)];
    while (this.#skip("or")) operands.push(this.#both(depth));
    return { kind: "or", operands };
  }

  end(): void {
    this.#take(patterns.space);
    if (this.#at < this.#text.length) this.#fail('"and", "or" or the end');
  }

  #both(depth: number): Expression {
    const operands = [this.#one(depth)];
    while (this.#skip("and")) operands.push(this.#one(depth));
    return { kind: "and", operands };
  }

  #one(depth: number): Expression {
    if (depth > depthMax) throw invalidFilter(`a filter may be nested at most ${depthMax} levels deep`);
    if (this.#skip("not")) return { kind: "not", operand: this.#one(depth + 1) };
    if (!this.#skip("(")) return this.#match();
    const inner = this.either(depth + 1);
    return this.#skip(")") ? inner : this.#fail('")"');
  }

  #match(): Match {
    const start = this.#at;
    const value = this.#value();
    const isNegated = this.#skip("not", "in");
    if (isNegated || this.#skip("in"))
      return { kind: "match", selector: this.#selector(), operator: "in", isNegated, value };
    this.#at = start;
    const selector = this.#selector();
    const found = operators.find(([words]) => this.#skip(...words)) ?? this.#fail("an operator");
    const operator = found[1];
    if (operator === "matches" && ++this.#patternCount > patternsMax)
      throw invalidFilter(`a filter may have at most ${patternsMax} regular expressions`);
    const operand = operator === "is empty" ? "" : this.#value();
    return { kind: "match", selector, operator, isNegated: found[2], value: operand };
  }

  #value(): string {
    return this.#string() ?? this.#selector().join(".");
  }

  /** `Service.Meta.zone`, `Meta["a.b"]`. */
  #selector(): string[] {
    this.#take(patterns.space);
    const parts = (this.#take(patterns.word) ?? this.#fail("a selector or a value")).split(".");
    while (this.#text[this.#at] === "[") {
      this.#at += 1;
      parts.push(this.#string() ?? this.#fail("a quoted key"));
      if (!this.#skip("]")) this.#fail('"]"');
      parts.push(...(this.#take(patterns.fields)?.slice(1).split(".") ?? []));
    }
    return parts;
  }

  #string(): string | null {
    this.#take(patterns.space);
    const quoted = this.#take(patterns.quoted);
    if (quoted === null) return null;
    return quoted.startsWith("`") ? quoted.slice(1, -1) : unescaped(quoted.slice(1, -1));
  }

  /** Moves past these keywords or signs, if all of them come next. */
  #skip(...expected: readonly string[]): boolean {
    const start = this.#at;
    const isThere = expected.every((token) => {
      this.#take(patterns.space);
      if (/^\w/.test(token)) return this.#take(patterns.word) === token;
      this.#at += token.length;
      return this.#text.startsWith(token, this.#at - token.length);
    });
    if (!isThere) this.#at = start;
    return isThere;
  }

  #take(pattern: RegExp): string | null {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0] ?? null;
    this.#at += found?.length ?? 0;
    return found;
  }

  #fail(expected: string): never {
    const hint = this.#text[this.#at] === "'" ? ". Write a string in double quotes or backticks" : "";
    throw invalidFilter(`expected ${expected} at character ${this.#at + 1}${hint}`);
  }
}

const escapes: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  "\\": "\\",
  '"': '"',
};

/** As Go reads a string. An unknown escape is refused, because `"\d"` would otherwise match the letter d. */
function unescaped(text: string): string {
  return text.replaceAll(/\\(x[\da-fA-F]{2}|u[\da-fA-F]{4}|.)/gsu, (escape, code: string) => {
    const character = /^[xu]./.test(code)
      ? String.fromCodePoint(Number.parseInt(code.slice(1), 16))
      : escapes[code];
    if (character !== undefined) return character;
    throw invalidFilter(
      `${escape} is not a known escape. Double the backslash, or write the string in backticks`,
    );
  });
}
