/** The words for a refusal of a schema that has none of its own. They follow the name of a field, as in "must be ...". */

import type { z } from "zod";

/** The second argument of `safeParse`, for input from outside. */
export const withDefaultRules = { error: (issue: z.core.$ZodRawIssue): string => ruleOf(issue) };

const typesInWords: Readonly<Record<string, string>> = {
  string: "a string",
  number: "a number",
  int: "an integer",
  boolean: "true or false",
  array: "an array",
  tuple: "an array",
  object: "an object",
  record: "an object",
  null: "null",
};

const units: Readonly<Record<string, string>> = { string: "character", array: "item" };

function ruleOf(issue: z.core.$ZodRawIssue): string {
  switch (issue.code) {
    case "invalid_type":
      return `must be ${typesInWords[issue.expected] ?? "a value of another type"}`;
    case "invalid_value":
      return `must be ${issue.values.length > 1 ? "one of " : ""}${issue.values.map(String).join(", ")}`;
    case "too_big":
      return boundInWords(issue.origin, issue.inclusive === false ? "less than" : "at most", issue.maximum);
    case "too_small":
      return boundInWords(issue.origin, issue.inclusive === false ? "more than" : "at least", issue.minimum);
    case "not_multiple_of":
      return `must be a multiple of ${issue.divisor}`;
    case "invalid_format":
      return `must have the form ${issue.format === "regex" ? issue.pattern : issue.format}`;
    case "invalid_union": {
      const types = issue.errors.map(([first]) =>
        first?.code === "invalid_type" && first.path.length === 0 ? typesInWords[first.expected] : undefined,
      );
      const areAllKnown = types.length > 0 && !types.includes(undefined);
      return areAllKnown ? `must be ${types.join(", or ")}` : "must have one of its allowed forms";
    }
    case "unrecognized_keys":
      // One line for each key, as `strict` in schema-parts.ts writes them.
      return issue.keys.map(() => "is not a known field").join("\n");
    case "invalid_key":
    case "invalid_element":
    case "custom":
      return "must have a valid value";
  }
}

function boundInWords(origin: string, comparison: string, bound: number | bigint): string {
  const unit = units[origin];
  if (unit === undefined) return `must be ${comparison} ${bound}`;
  return `must have ${comparison} ${bound} ${unit}${bound === 1 ? "" : "s"}`;
}
