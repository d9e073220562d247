/**
 * Consul's `filter`: which items of a list an answer has. The text is read once, and then asked for each item.
 * https://developer.hashicorp.com/consul/api-docs/features/filtering
 */

import { invalidArgument, preview } from "../../serving/input/invalid.ts";

export type Filter = (item: unknown) => boolean;

const charsMax = 4_096;
const token =
  /\s*(?:([()])|(==|!=)|"((?:[^"\\]|\\.)*)"|`([^`]*)`|([^\s()=!"`[]+(?:\["[^"]*"\][^\s()=!"`[]*)*))/y;

interface Word {
  readonly text: string;
  /** Whether it was written without quotes, so that it can be an operator or a field. */
  readonly isPlain: boolean;
}

/** Throws `invalid_argument` for an invalid filter. An empty text keeps everything. */
export function filterFor(text: string): Filter {
  if (text.trim() === "") return () => true;
  if (text.length > charsMax) throw wrong(text);
  const words = wordsIn(text);
  let at = 0;
  const isNext = (...expected: readonly string[]): boolean => {
    const isThere = expected.every((one, i) => words[at + i]?.isPlain && words[at + i]?.text === one);
    if (isThere) at += expected.length;
    return isThere;
  };
  const next = (): Word => words[at++] ?? fail();
  const fail = (): never => {
    throw wrong(text);
  };

  const either = (depth: number): Filter => {
    const parts = [both(depth)];
    while (isNext("or")) parts.push(both(depth));
    return (item) => parts.some((part) => part(item));
  };
  const both = (depth: number): Filter => {
    const parts = [one(depth)];
    while (isNext("and")) parts.push(one(depth));
    return (item) => parts.every((part) => part(item));
  };
  const one = (depth: number): Filter => {
    if (depth > 32) fail();
    if (isNext("not")) return not(one(depth + 1));
    if (!isNext("(")) return comparison();
    const inner = either(depth + 1);
    return isNext(")") ? inner : fail();
  };
  const comparison = (): Filter => {
    const left = next();
    if (isNext("in")) return has(next(), left.text);
    if (isNext("not", "in")) return not(has(next(), left.text));
    if (!left.isPlain) fail();
    if (isNext("is", "empty")) return isEmpty(left);
    if (isNext("is", "not", "empty")) return not(isEmpty(left));
    if (isNext("contains")) return has(left, next().text);
    if (isNext("not", "contains")) return not(has(left, next().text));
    if (isNext("==")) return equals(left, next().text);
    if (isNext("!=")) return not(equals(left, next().text));
    return fail();
  };
  const whole = either(0);
  return at === words.length ? whole : fail();
}

function wordsIn(text: string): Word[] {
  const words: Word[] = [];
  const end = text.trimEnd().length;
  token.lastIndex = 0;
  while (token.lastIndex < end) {
    const [, bracket, operator, quoted, raw, plain] = token.exec(text) ?? [];
    const given = bracket ?? operator ?? plain;
    if (given !== undefined) words.push({ text: given, isPlain: true });
    else if (raw !== undefined) words.push({ text: raw, isPlain: false });
    else if (quoted !== undefined) words.push({ text: quoted.replaceAll(/\\(.)/g, "$1"), isPlain: false });
    else throw wrong(text);
  }
  return words;
}

function not(filter: Filter): Filter {
  return (item) => !filter(item);
}

function equals(field: Word, text: string): Filter {
  return some(field, (value) => isSimple(value) && String(value) === text);
}

/** A list has an item, an object a key, and a text a part. */
function has(field: Word, text: string): Filter {
  return some(field, (value) => {
    if (Array.isArray(value) || typeof value === "string") return value.includes(text);
    return typeof value === "object" && value !== null && Object.hasOwn(value, text);
  });
}

function isEmpty(field: Word): Filter {
  return not(
    some(field, (value) =>
      typeof value === "object" && value !== null ? Object.keys(value).length > 0 : (value ?? "") !== "",
    ),
  );
}

function isSimple(value: unknown): value is string | number | boolean {
  return ["string", "number", "boolean"].includes(typeof value);
}

/** `Service.Meta.zone`, `Meta["a.b"]`. With a list in between, as in `Checks.Status`, any of its items counts. */
function some({ text }: Word, isMet: (value: unknown) => boolean): Filter {
  const path = [...text.matchAll(/\["([^"]*)"\]|([^.[\]]+)/g)].map(
    ([, quoted, plain]) => quoted ?? plain ?? "",
  );
  return (item) =>
    path
      .reduce<unknown[]>((values, name) => values.flatMap((value) => valuesOf(value, name)), [item])
      .some(isMet);
}

function valuesOf(value: unknown, name: string): unknown[] {
  if (Array.isArray(value)) return value.flatMap((item) => valuesOf(item, name));
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, name)) return [];
  return [(value as Record<string, unknown>)[name]];
}

function wrong(text: string): Error {
  const detail = `is wrong: Failed to create boolean expression evaluator for ${preview(text)}`;
  return invalidArgument([{ pointer: "filter", detail }]);
}
