/**
 * The building blocks of the schemas. Each has its rule as a check, as an error text ("must be ..."), and as
 * JSON Schema for /openapi.json.
 */

import { z } from "zod";
import { readBase64 } from "../../base/lib/base64.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import { instanceStatuses } from "../../state/registry/model.ts";
import {
  isName,
  isServiceName,
  nameRule,
  serviceNameChars,
  serviceNamePattern,
  serviceNameRule,
} from "../../base/lib/names.ts";
import { unknownName } from "./invalid.ts";

/** An object without other fields. The error for an unknown field names the one that was probably meant. */
export function strict<Shape extends z.ZodRawShape>(shape: Shape): z.ZodObject<Shape, z.core.$strict> {
  const known = Object.keys(shape);
  return z.strictObject(shape, {
    error: (issue) =>
      issue.code === "unrecognized_keys"
        ? issue.keys.map((key) => unknownName(key, known, "field")).join("\n")
        : "must be an object",
  });
}

/**
 * Text of `min` to `max` characters (code points, as in JSON Schema). Lone surrogates are refused, because
 * UTF-8 cannot express them.
 */
export function text(max: number, min = 1): z.ZodString {
  const rule = `must be a string of ${min}-${max} characters`;
  return z
    .string({ error: rule })
    .min(min, { error: rule })
    .max(max, { error: rule })
    .refine((value) => value.isWellFormed(), { error: "must be valid Unicode" });
}

export const base64Text = z
  .string({ error: "must be Base64" })
  .refine((given) => readBase64(given) !== null, { error: "must be Base64" })
  .meta({ format: "base64", contentEncoding: "base64" });

export function pattern(regex: RegExp, rule: string): z.ZodString {
  return z.string({ error: rule }).regex(regex, { error: rule });
}

/** With a unit, the error names it, for clients that count in seconds. */
export function integerRule(min: number, max: number, unit?: "milliseconds"): string {
  return `must be an integer from ${min} to ${max}${unit === undefined ? "" : `, in ${unit}`}`;
}

export function integer(min: number, max: number, unit?: "milliseconds"): z.ZodInt {
  const rule = integerRule(min, max, unit);
  return z
    .int({ error: rule })
    .min(min, { error: rule })
    .max(max, { error: rule })
    // JSON allows -0, and MessagePack would send it as a float.
    .overwrite((value) => (Object.is(value, -0) ? 0 : value));
}

export function oneOf<const Choices extends readonly [string, ...string[]]>(
  choices: Choices,
): z.ZodEnum<{ [Choice in Choices[number]]: Choice }> {
  return z.enum(choices, { error: `must be one of ${choices.join(", ")}` });
}

export function listOf<Item extends z.ZodType>(item: Item, min: number, max: number): z.ZodArray<Item> {
  const rule = `must be an array of ${min}-${max} items`;
  return z.array(item, { error: rule }).min(min, { error: rule }).max(max, { error: rule });
}

/** An object of texts, as metadata has. In a patch a value may also be null. */
export function pairs<Value extends z.ZodType>(value: Value): z.ZodRecord<z.ZodString, Value> {
  const rule = `must be an object of at most ${registryLimits.metadataPairs} pairs of strings`;
  return z
    .record(text(registryLimits.metadataKeyChars), value, {
      error: (issue) => (issue.code === "invalid_key" ? undefined : rule),
    })
    .refine((map) => Object.keys(map).length <= registryLimits.metadataPairs, { error: rule })
    .meta({ maxProperties: registryLimits.metadataPairs });
}

export const name = z
  .string({ error: `must be a name: ${nameRule}` })
  .refine(isName, { error: `must be a name: ${nameRule}` })
  .meta({ pattern: "^[A-Za-z0-9][A-Za-z0-9._:@-]{0,127}$" });

/** The name of a service, or the id of an instance. */
export const serviceName = z
  .string({ error: `must be a name: ${serviceNameRule}` })
  .refine(isServiceName, { error: `must be a name: ${serviceNameRule}` })
  .meta({ pattern: serviceNamePattern.source, maxLength: serviceNameChars });

export const status = oneOf(instanceStatuses).describe("Only an instance that is `up` should get calls.");

const loadRule = "must be a number from 0 to 1";
/** The share of its capacity that an instance uses. */
export const load = z
  .number({ error: loadRule })
  .min(0, { error: loadRule })
  .max(1, { error: loadRule })
  // As for integers: JSON allows -0.
  .overwrite((value) => (Object.is(value, -0) ? 0 : value))
  .describe("The share of its capacity that the instance uses.");

/** A revision or an incarnation. */
export const counter = integer(0, Number.MAX_SAFE_INTEGER);

/** The address of a member: scheme, host and port, without a path. */
export const memberUrl = z
  .string({ error: "must be an address such as http://10.0.0.1:7401" })
  .refine(isMemberUrl, { error: "must be an address such as http://10.0.0.1:7401, without a path" })
  .meta({ format: "uri" });

function isMemberUrl(value: string): boolean {
  if (value.length > 512 || !URL.canParse(value)) return false;
  const url = new URL(value);
  const isPlain = url.username === "" && url.password === "" && url.pathname === "/" && url.search === "";
  return (url.protocol === "http:" || url.protocol === "https:") && isPlain && url.hash === "";
}
