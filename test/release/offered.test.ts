/**
 * offered.txt lists what the previous release offers. Programs rely on it, so this release has to offer all of it.
 * `./scripts/release` replaces the list (with `-u`).
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { finish } from "../../src/base/lib/steps.ts";
import { openApiDocument } from "../../src/protocols/native/docs/openapi.ts";
import { storeEndpoints } from "../../src/protocols/native/endpoints.ts";
import { isUpdating } from "../support/golden.ts";
import { httpApi, needs, offered, type Document } from "./offered.ts";

const file = new URL("offered.txt", import.meta.url);

/** What a program that was written for the previous release would notice. */
function broken(earlier: readonly string[], today: readonly string[]): readonly string[] {
  const missing = earlier.filter((line) => !line.includes(needs) && !today.includes(line));
  const demands = today.filter((line) => line.includes(needs) && !earlier.includes(line));
  // New things may need what they like.
  const isOld = (demand: string): boolean => {
    const [thing] = demand.split(needs);
    return earlier.some((line) => line === thing || line.startsWith(`${thing}: `));
  };
  return [
    ...missing.map((line) => `missing: ${line}`),
    ...demands.filter(isOld).map((line) => `new: ${line}`),
  ];
}

test("everything that the previous release offers is still offered, and needs no more than before", async () => {
  const today = await offered();
  const earlier = existsSync(file) ? readFileSync(file, "utf8").trimEnd().split("\n") : [];
  expect(broken(earlier, today), "a program for the previous release would break").toEqual([]);
  if (isUpdating()) writeFileSync(file, `${today.join("\n")}\n`);
});

test.each([
  ["a schema", /\bTokenRequest"/g, 'NewToken"', "TokenRequest: object"],
  ["an operation", '"applyBatch"', '"other"', "POST /v1/batch is called batch.applyBatch"],
  ["a tag", '["batch"]', '["other"]', "POST /v1/batch is called batch.applyBatch"],
  ["a security scheme", '"bearer":', '"other":', "security scheme bearer"],
  ["an unnamed alternative", '"oneOf":[', '"oneOf":[{},', "Batch.operations[] (op patch) is oneOf 1"],
])("another name for %s in generated clients is a break", (_, from, to, line) => {
  const changed = JSON.stringify(finish(openApiDocument(storeEndpoints))).replaceAll(from, to);
  const earlier = readFileSync(file, "utf8").split("\n");
  expect(broken(earlier, httpApi(JSON.parse(changed) as Document))).toContain(`missing: ${line}`);
});

test("a break is told apart from an addition", () => {
  const earlier = [
    "Body: object",
    "Body.a: string",
    "Body needs a",
    "rollcall drain",
    "rollcall drain needs argument 1",
  ];
  const same = ["Body: object", "Body.a: string", "rollcall drain"];
  expect(broken(earlier, [...same, "Body.b: string", "New: object", "New needs c"])).toEqual([]);
  expect(
    broken(earlier, ["Body: object", "rollcall drain", "Body needs b", "rollcall drain needs --why"]),
  ).toEqual(["missing: Body.a: string", "new: Body needs b", "new: rollcall drain needs --why"]);
});
