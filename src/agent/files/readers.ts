/**
 * Turns parsed values into typed ones, as Consul does. The members' schemas do not serve here: they know no lines and no
 * repeated blocks, and zod would add 8 MiB on every machine.
 */

import { nearestName } from "../../base/text/nearest-name.ts";
import { preview } from "../../serving/input/invalid.ts";
import { Fault, type Field, type Scalar, type Value } from "./tree.ts";

/** An unknown key is an error in a file. In a request it is ignored, because clients send fields of newer Consuls. */
export type Source = "file" | "request";

/** `values`: one for each time that the key is given. Without any, the result is Go's zero value. Throws `Fault`. */
export type Reader<Result> = (values: readonly Value[], key: string, source: Source) => Result;

function isGiven(value: Value): boolean {
  return !("scalar" in value && value.scalar === null);
}

export function scalar<Result extends Scalar>(
  zero: Result,
  rule: string,
  isValid: (given: Scalar, source: Source) => boolean,
): Reader<Result> {
  return (values, key, source) => {
    const value = values.findLast(isGiven);
    if (value === undefined) return zero;
    if (!("scalar" in value) || !isValid(value.scalar, source))
      throw new Fault(value.line, `${key} must be ${rule}`);
    return (typeof value.scalar === "string" ? value.scalar.toWellFormed() : value.scalar) as Result;
  };
}

export const text = scalar<string>("", "a text in double quotes", (given) => typeof given === "string");
export const flag = scalar<boolean>(
  false,
  "true or false, without quotes",
  (given) => typeof given === "boolean",
);
/** It becomes a header. */
export const token: Reader<string> = (...given) =>
  scalar<string>(
    "",
    "a text of ASCII characters",
    (one) => typeof one === "string" && /^[ -~]*$/.test(one.trim()),
  )(...given).trim();

export function whole(min: number, max: number): Reader<number> {
  const isValid = (given: Scalar): boolean =>
    Number.isInteger(given) && Number(given) >= min && Number(given) <= max;
  return scalar<number>(0, `a whole number from ${min} to ${max}, without quotes`, isValid);
}

export function oneOf<const Word extends string>(words: readonly Word[]): Reader<Word | ""> {
  return scalar<Word | "">("", `one of ${words.join(", ")}`, (given) =>
    ["", ...words].some((word) => word === given),
  );
}

/** Repeated blocks make a list, and repeated lists add up. */
export function list<Item>(item: Reader<Item>): Reader<Item[]> {
  return (values, key, source) =>
    values.filter(isGiven).flatMap((value) => {
      if ("scalar" in value) throw new Fault(value.line, `${key} must be a list in [ ]`);
      return ("items" in value ? value.items : [value]).map((one) => item([one], key, source));
    });
}

/** Repeated blocks add up, and a list of one object counts as the object. */
export function fieldsOf(values: readonly Value[], key: string): Field[] {
  return values.filter(isGiven).flatMap((value) => {
    if ("items" in value && value.items.length <= 1) return fieldsOf(value.items, key);
    if ("fields" in value) return value.fields;
    throw new Fault(value.line, `${key} must be an object in { }`);
  });
}

export function map<Item>(item: Reader<Item>): Reader<Record<string, Item>> {
  return (values, key, source) =>
    Object.fromEntries(
      [...Map.groupBy(fieldsOf(values, key), ([name]) => name)].map(([name, fields]) => [
        name.toWellFormed(),
        item(
          fields.map(([, value]) => value),
          `${preview(name)} in ${key}`,
          source,
        ),
      ]),
    );
}

/** `ServiceID` as files spell it: `service_id`. */
export function keyInFiles(name: string): string {
  return name.replaceAll(/(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, "_").toLowerCase();
}

/** `ServiceID`, `serviceid` and `service_id` are the same key. */
export function object<Shape extends Record<string, Reader<unknown>>>(
  shape: Shape,
): Reader<{ [Name in keyof Shape]: ReturnType<Shape[Name]> }> {
  const names = new Map(Object.keys(shape).map((name) => [name.toLowerCase(), name]));
  // Only the given fields are read, because a check has forty and most are absent.
  const zero = Object.fromEntries(
    Object.entries(shape).map(([name, read]) => [name, read([], name, "file")]),
  );
  return (values, key, source) => {
    const given = Map.groupBy(fieldsOf(values, key), ([name]) =>
      names.get(name.replaceAll("_", "").toLowerCase()),
    );
    const [unknown] = given.get(undefined) ?? [];
    if (unknown !== undefined && source === "file") {
      const meant = nearestName(unknown[0].slice(0, 64), Object.keys(shape).map(keyInFiles));
      throw new Fault(
        unknown[1].line,
        `${preview(unknown[0])} is not a key of ${key}${meant === null ? "" : `; did you mean "${meant}"?`}`,
      );
    }
    const result = { ...zero };
    for (const [name, fields] of given)
      if (name !== undefined)
        result[name] = shape[name]!(
          fields.map(([, value]) => value),
          fields[0]![0],
          source,
        );
    return result as { [Name in keyof Shape]: ReturnType<Shape[Name]> };
  };
}

export function optional<Result>(read: Reader<Result>): Reader<Result | undefined> {
  return (values, key, source) => (values.some(isGiven) ? read(values, key, source) : undefined);
}

export function withLine<Result>(read: Reader<Result>): Reader<{ given: Result; line: number }> {
  return (values, key, source) => ({ given: read(values, key, source), line: values[0]?.line ?? 1 });
}

/** Whether there is anything but Go's zero values, which clients always send. */
export function hasContent(value: Value): boolean {
  if ("scalar" in value) return Boolean(value.scalar);
  return "items" in value ? value.items.some(hasContent) : value.fields.some(([, one]) => hasContent(one));
}

/** A feature that the agent lacks. */
export function unsupported(why: string, isUsed = hasContent): Reader<undefined> {
  return (values, key) => {
    const used = values.filter(isGiven).find(isUsed);
    if (used !== undefined) throw new Fault(used.line, `${key} is not supported: ${why}`);
    return undefined;
  };
}
