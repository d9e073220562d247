/**
 * Finds what `JSON.parse` accepts and this API does not: deep nesting, too many values, a key that is given twice in one
 * object, and keys that JavaScript treats specially. It runs before the parser, and on text that is not JSON
 * its findings mean nothing. It also finds the numbers whose text must be kept.
 */

import type { FieldError } from "../../base/lib/errors.ts";
import { jsonPointer } from "./invalid.ts";

/** The size of a text says little about the work: `{},` has three bytes, and may be a whole check of Consul. */
export interface CountLimits {
  readonly values: number;
  readonly objects: number;
}

/** `key`: the number's key or index. `parentKey`: that of the object or array around it. */
type NumberFilter = (number: string, key?: string | number, parentKey?: string | number) => boolean;

export interface JsonRules {
  readonly limits?: CountLimits;
  /** The numbers to read as strings, as they were written. A double would change `1.10`, and an id of 64 bits. */
  readonly keepsText?: NumberFilter;
}

export interface JsonFindings {
  /** The bound that the text passes. Then it must not be parsed. */
  readonly excess: "depth" | keyof CountLimits | null;
  /** The first key that is refused. */
  readonly badKey: FieldError | null;
  /** The text with quotes around the numbers of `keepsText`, if it has any. */
  readonly quoted?: string;
}

const forbiddenKeys = new Set(["__proto__"]);

const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const openBrace = 0x7b;
const closeBrace = 0x7d;
const openBracket = 0x5b;
const closeBracket = 0x5d;
const minus = 0x2d;
const zero = 0x30;
const nine = 0x39;

const numberPattern = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

/** An object or array that the scan is inside of. */
interface Frame {
  /** The keys found so far; null in an array. */
  readonly keys: Set<string> | null;
  /** The present key or index. */
  at: string | number;
  expectsKey: boolean;
}

export function scanJson(
  text: string,
  depthMax: number,
  { limits, keepsText }: JsonRules = {},
): JsonFindings {
  const frames: Frame[] = [];
  let badKey: FieldError | null = null;
  let { values: valuesLeft = Infinity, objects: objectsLeft = Infinity } = limits ?? {};
  let quoted = "";
  let copiedUntil = 0;
  for (let i = 0; i < text.length; i += 1) {
    const char = text.charCodeAt(i);
    const frame = frames.at(-1);
    if (char === quote) {
      const end = endOfString(text, i);
      if (frame?.expectsKey === true && frame.keys !== null) {
        const key = unescapeKey(text.slice(i, end + 1));
        badKey ??= complaint(key, frame.keys, frames);
        frame.keys.add(key);
        frame.at = key;
        frame.expectsKey = false;
      }
      i = end;
    } else if (char === openBrace || char === openBracket) {
      if (frames.length === depthMax) return { excess: "depth", badKey };
      if (char === openBrace && (objectsLeft -= 1) < 0) return { excess: "objects", badKey };
      frames.push(
        char === openBrace
          ? { keys: new Set(), at: "", expectsKey: true }
          : { keys: null, at: 0, expectsKey: false },
      );
    } else if (char === closeBrace || char === closeBracket) {
      frames.pop();
    } else if (char === comma && frame !== undefined) {
      if ((valuesLeft -= 1) === 0) return { excess: "values", badKey };
      if (frame.keys === null) frame.at = Number(frame.at) + 1;
      else frame.expectsKey = true;
    } else if (keepsText !== undefined && (char === minus || (char >= zero && char <= nine))) {
      numberPattern.lastIndex = i;
      // Quotes would make a valid key of a number.
      if (frame?.expectsKey === true || !numberPattern.test(text)) continue;
      const number = text.slice(i, numberPattern.lastIndex);
      if (keepsText(number, frame?.at, frames.at(-2)?.at)) {
        quoted += `${text.slice(copiedUntil, i)}"${number}"`;
        copiedUntil = i + number.length;
      }
      i += number.length - 1;
    }
  }
  return quoted === ""
    ? { excess: null, badKey }
    : { excess: null, badKey, quoted: quoted + text.slice(copiedUntil) };
}

/** The position of the closing quote, or the end of the text. */
function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end >= 0; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text.charCodeAt(end - 1 - backslashes) === backslash) backslashes += 1;
    if (backslashes % 2 === 0) return end;
  }
  return text.length;
}

/** The key that the quoted text stands for: "\u005f_proto__" is "__proto__". */
function unescapeKey(quoted: string): string {
  if (!quoted.includes("\\")) return quoted.slice(1, -1);
  try {
    return String(JSON.parse(quoted));
  } catch {
    return quoted;
  }
}

function complaint(key: string, known: ReadonlySet<string>, frames: readonly Frame[]): FieldError | null {
  const isForbidden = forbiddenKeys.has(key);
  if (!isForbidden && !known.has(key)) return null;
  const path = [...frames.slice(0, -1).map((frame) => String(frame.at)), key];
  return {
    pointer: jsonPointer(path),
    detail: isForbidden ? "may not be used as a key" : "is given twice",
  };
}
