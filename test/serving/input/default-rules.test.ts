import { expect, test } from "vitest";
import { z } from "zod";
import { parseWith } from "../../../src/serving/input/json.ts";

test.each<[string, z.ZodType, unknown]>([
  ["is missing; it must be an object", z.object({}), undefined],
  ['must be true or false; got "yes"', z.boolean(), "yes"],
  ["must be an integer; got 1.5", z.int(), 1.5],
  ["must be at least 0; got -1", z.number().min(0), -1],
  ["must have at most 1 item; got an array of 2", z.array(z.int()).max(1), [1, 2]],
  ['must have at least 2 characters; got "a"', z.string().min(2), "a"],
  ['must be one of get, set; got "put"', z.enum(["get", "set"]), "put"],
  ["must be a string, or a number; got true", z.union([z.string(), z.number()]), true],
  ["must have a valid value; got 1", z.int().refine(() => false), 1],
  ["must be a port; got 0", z.int().min(1, "must be a port"), 0],
])("a schema's refusal reads: /a %s", (rule, schema, a) => {
  expect(() => parseWith(z.object({ a: schema }), { a })).toThrow(`/a ${rule}`);
});
