/**
 * Parses HCL 1, the language of Consul's files: https://github.com/hashicorp/hcl/tree/v1.0.0#syntax. The maintained
 * libraries read HCL 2, which refuses quoted keys and evaluates `${}`.
 */

import { parseJsonTree } from "./json.ts";
import { checkDepth, Counter, Fault, strayCharacter, type Field, type Note, type Value } from "./tree.ts";

/** `text` has \n for line breaks. Takes linear time. Throws `Fault`. */
export function parseHcl(text: string, note?: Note, counter = new Counter()): Value {
  // JSON is valid HCL.
  if (/^\s*\{/.test(text)) return parseJsonTree(text, note, counter);
  return { line: 1, fields: new Parser(text, counter).fields(0) };
}

const blank = /\s+|(?:#|\/\/)[^\n]*|\/\*[^]*?\*\//y;
const word = /[\p{L}_][\p{L}\p{Nd}_.-]*/uy;
const flag = /(?:true|false)(?![\w.-])/y;
const number = /-?(?:0x[\da-f]+|(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?)(?![\w.-])/iy;
const escapedBytes = /(?:\\x[\da-fA-F]{2}|\\[0-3][0-7]{2})+/y;
const escapedCode = /\\u[\da-fA-F]{4}|\\U00(?:0[\da-fA-F]|10)[\da-fA-F]{4}/y;
const escapes: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

class Parser {
  readonly #text: string;
  readonly #counter: Counter;
  #at = 0;
  #line = 1;

  constructor(text: string, counter: Counter) {
    this.#text = text;
    this.#counter = counter;
  }

  /** Reads up to the closing brace, or at depth 0 up to the end of the text. */
  fields(depth: number): Field[] {
    const line = this.#line;
    const fields: Field[] = [];
    while (this.#token(depth === 0 ? /$/y : /\}/y) === null) {
      if (this.#at === this.#text.length) throw new Fault(line, "this { is never closed");
      const key = this.#key() ?? this.#expected("a key");
      const value = this.#token(/=/y) === null ? this.#block(depth + 1) : this.#value(depth + 1);
      fields.push([key, this.#counter.add(value)]);
      this.#token(/,/y);
    }
    return fields;
  }

  #key(): string | null {
    return this.#token(/"/y) === null ? this.#token(word) : this.#string();
  }

  /** `a "b" { }` is short for `a { b { } }`. */
  #block(depth: number): Value {
    const line = this.#line;
    checkDepth(depth, line);
    if (this.#token(/\{/y) !== null) return { line, fields: this.fields(depth) };
    const label = this.#key() ?? this.#expected("KEY = VALUE or KEY {");
    return { line, fields: [[label, this.#counter.add(this.#block(depth + 1))]] };
  }

  #value(depth: number): Value {
    const opening = this.#token(/["[{]|<<-?[\p{L}\d_]+\n/uy);
    const line = this.#line - Number(opening?.endsWith("\n") ?? false);
    checkDepth(depth, line);
    if (opening === "{") return { line, fields: this.fields(depth) };
    if (opening === "[") return { line, items: this.#items(depth) };
    if (opening !== null)
      return { line, scalar: opening === '"' ? this.#string() : this.#heredoc(opening, line) };
    const given =
      this.#take(flag) ?? this.#take(number) ?? this.#expected("a value, such as a text in double quotes");
    if (given === "true" || given === "false") return { line, scalar: given === "true" };
    const size = Number(given.replace(/^-/, "").replace(/^0(?=\d+$)/, "0o"));
    if (Number.isNaN(size)) throw new Fault(line, "a number that begins with 0 is octal: remove the 0");
    return { line, scalar: given.startsWith("-") ? -size : size };
  }

  #items(depth: number): Value[] {
    const items: Value[] = [];
    while (this.#token(/\]/y) === null) {
      items.push(this.#counter.add(this.#value(depth + 1)));
      if (this.#token(/,|(?=\])/y) === null) this.#expected("a comma or ]");
      // Templates leave commas without an item, which HCL skips.
      while (this.#token(/,[\s,]*/y) !== null);
    }
    return items;
  }

  #string(): string {
    const line = this.#line;
    let text = "";
    while (this.#take(/"/y) === null) {
      const part = this.#take(/[^"\\$\n]+|\$(?!\{)/y) ?? this.#escape() ?? this.#interpolation();
      if (part === null) throw new Fault(line, "this text has no closing quote");
      text += part;
    }
    return text;
  }

  #escape(): string | null {
    if (this.#text[this.#at] !== "\\") return null;
    const bytes = this.#take(escapedBytes)?.split("\\").slice(1);
    if (bytes)
      return Buffer.from(bytes.map((one) => Number(one.startsWith("x") ? `0${one}` : `0o${one}`))).toString();
    const code = this.#take(escapedCode);
    if (code !== null) return String.fromCodePoint(Number.parseInt(code.slice(2), 16));
    const letter = this.#take(/\\[abfnrtv"\\]/y)?.[1];
    if (letter === undefined)
      throw new Fault(this.#line, "this escape is not known: write a backslash as \\\\");
    return escapes[letter] ?? letter;
  }

  /** `${…}` stays as it is written, with any quotes in it. */
  #interpolation(): string | null {
    const start = this.#at;
    if (this.#take(/\$\{/y) === null) return null;
    for (let open = 1; open > 0;) {
      const part = this.#take(/[^{}]*[{}]/y);
      if (part === null) return null;
      open += part.endsWith("{") ? 1 : -1;
    }
    return this.#text.slice(start, this.#at);
  }

  /** `<<-` removes the indentation of the closing line, if all lines have it. */
  #heredoc(opening: string, line: number): string {
    const marker = opening.replace(/^<<-?/, "").trim();
    const lines: string[] = [];
    for (;;) {
      const next = this.#take(/[^\n]*\n|[^\n]+/y);
      if (next === null) throw new Fault(line, `no line with ${marker} closes this text`);
      if (next.trim() === marker) {
        const indent = next.slice(0, next.indexOf(marker));
        const isIndented = opening.startsWith("<<-") && lines.every((one) => one.startsWith(indent));
        return lines.map((one) => one.slice(isIndented ? indent.length : 0)).join("");
      }
      lines.push(next);
    }
  }

  /** `take` after any spaces and comments. */
  #token(pattern: RegExp): string | null {
    while (this.#take(blank) !== null);
    if (this.#text.startsWith("/*", this.#at)) throw new Fault(this.#line, "this comment is never closed");
    return this.#take(pattern);
  }

  /** `pattern` is sticky. */
  #take(pattern: RegExp): string | null {
    pattern.lastIndex = this.#at;
    const taken = pattern.exec(this.#text)?.[0];
    if (taken === undefined) return null;
    this.#at += taken.length;
    if (taken.includes("\n")) this.#line += taken.split("\n").length - 1;
    return taken;
  }

  #expected(what: string): never {
    const found =
      this.#at === this.#text.length ? "the end of the file" : strayCharacter(this.#text, this.#at);
    throw new Fault(this.#line, `expected ${what}, but found ${found}`);
  }
}
