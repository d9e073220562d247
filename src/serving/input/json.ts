/** Parses and validates JSON from clients, within bounds. */

import type { z } from "zod";
import { withDefaultRules } from "./default-rules.ts";
import { withWholeCharacters } from "../../base/lib/characters.ts";
import { fieldErrors, invalidArgument } from "./invalid.ts";
import { scanJson, type JsonRules } from "./json-scan.ts";

export const jsonDepthMax = 16;

/** Checks a parsed document, and throws `invalid_argument` with everything that is wrong. */
export function parseWith<Schema extends z.ZodType>(schema: Schema, given: unknown): z.output<Schema> {
  const parsed = schema.safeParse(given, withDefaultRules);
  if (parsed.success) return parsed.data;
  throw invalidArgument(fieldErrors(parsed.error, given));
}

export const numbersAsText: JsonRules = { keepsText: () => true };

/** Parses within the bounds on nesting, keys and values. Throws `invalid_argument`. */
export function parseJson(text: string, rules?: JsonRules): unknown {
  const { excess, badKey, quoted = text } = scanJson(text, jsonDepthMax, rules);
  if (excess === "depth")
    throw invalidArgument([{ pointer: "", detail: `is nested more than ${jsonDepthMax} levels deep` }]);
  if (excess !== null)
    throw invalidArgument([{ pointer: "", detail: `has more than ${rules?.limits?.[excess]} ${excess}` }]);
  let value: unknown;
  try {
    value = JSON.parse(quoted);
  } catch (error) {
    // JSON.parse throws only syntax errors. Their message quotes the place, where it may cut a character in
    // half.
    const { message } = error as SyntaxError;
    throw invalidArgument([{ pointer: "", detail: `is not JSON: ${message.toWellFormed()}` }]);
  }
  if (badKey !== null) throw invalidArgument([badKey]);
  return value;
}

/** The same for other registries' protocols, whose servers accept half a character. */
export function parseForeignJson(text: string, rules?: JsonRules): unknown {
  return parseJson(withWholeCharacters(text), rules);
}
