/** A parsed JSON or HCL text. Each value knows its line, so that errors can name it. */

import type { CountLimits } from "../../serving/input/json-scan.ts";

export type Scalar = string | number | boolean | null;
/** In HCL a key may be repeated. */
export type Field = readonly [key: string, value: Value];

export type Value = { readonly line: number } & (
  | { readonly scalar: Scalar }
  | { readonly items: readonly Value[] }
  | { readonly fields: readonly Field[] }
);

/** Tells the operator of something that is accepted, but may not do what was meant. */
export type Note = (line: number, text: string) => void;

/** Its message quotes no value that may be a secret. */
export class Fault extends Error {
  readonly line: number;

  constructor(line: number, message: string) {
    super(message);
    this.line = line;
  }
}

const depthMax = 32;

export function checkDepth(depth: number, line: number): void {
  if (depth > depthMax) throw new Fault(line, `this is nested more than ${depthMax} levels deep`);
}

/** Counts the values of a text while it is parsed, because the agent sends no heartbeat while it reads them. */
export class Counter {
  readonly #limits: CountLimits;
  readonly #counts = { values: 0, objects: 0 };

  constructor(limits: CountLimits = { values: Infinity, objects: Infinity }) {
    this.#limits = limits;
  }

  /** Returns `value`. Throws `Fault` at a limit. */
  add(value: Value): Value {
    this.#count("values", value.line);
    if ("fields" in value) this.#count("objects", value.line);
    return value;
  }

  #count(kind: keyof CountLimits, line: number): void {
    if ((this.#counts[kind] += 1) > this.#limits[kind])
      throw new Fault(line, `there are more than ${this.#limits[kind]} ${kind}`);
  }
}

/** Names a character that does not belong where it is. Word processors and web pages leave some that look right. */
export function strayCharacter(text: string, at: number): string {
  const code = text.codePointAt(at) ?? 0;
  const character = String.fromCodePoint(code);
  if (/['`‘’“”„]/.test(character)) return `the quote ${character} (write a straight double quote)`;
  if (/[!-~]/.test(character)) return `the character ${character}`;
  return `the character U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
}
