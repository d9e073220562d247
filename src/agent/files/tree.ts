/** A parsed JSON or HCL text. Each value knows its line, so that errors can name it. */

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

/** Names a character that does not belong where it is. Word processors and web pages leave some that look right. */
export function strayCharacter(text: string, at: number): string {
  const code = text.codePointAt(at) ?? 0;
  const character = String.fromCodePoint(code);
  if (/['`‘’“”„]/.test(character)) return `the quote ${character} (write a straight double quote)`;
  if (/[!-~]/.test(character)) return `the character ${character}`;
  return `the character U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
}
