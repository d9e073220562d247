/**
 * Holds the guide in /docs against the API that it describes. Behaviour is proved by the other tests of this
 * folder.
 */

import { expect, test } from "vitest";
import { responseHeaders, guide } from "../../../src/protocols/native/docs/guide.ts";
import { openApiDocument } from "../../../src/protocols/native/docs/openapi.ts";
import { finish } from "../../../src/base/lib/steps.ts";
import { errorCodes } from "../../../src/base/lib/errors.ts";
import { serve } from "./harness.ts";

const text = guide.flatMap(({ points }) => points).join("\n");

/** Headers of HTTP itself, which /openapi.json does not describe. */
const standardHeaders = ["Authorization", "Content-Type", "Allow"];

/**
 * The names in a piece of code, without their values: `GET /v1/watch`, `/v1/services/...?waitMs=M`,
 * `If-Match: "REVISION"`, `order=id`.
 */
function namesIn(code: string): string[] {
  const call = code.replace(/^[A-Z]+ (?=\/)|\/\.\.\.$/g, "");
  return call.split(/[?&]/).map((part) => part.split(/[=:]/, 1)[0] ?? "");
}

test("every path, parameter, field and header that the guide names is in /openapi.json", () => {
  const { info: _, ...rest } = finish(openApiDocument()) as Readonly<Record<string, unknown>>;
  const document = JSON.stringify(rest);
  const names = [...text.matchAll(/`([^`]+)`/g)].flatMap(([, code = ""]) => namesIn(code));
  expect(names.length).toBeGreaterThan(100);
  expect(names.filter((name) => !document.includes(name) && !standardHeaders.includes(name))).toEqual([]);
});

test("the guide has every error code with its status, and every header that answers have", async () => {
  for (const code of errorCodes) expect(text).toMatch(new RegExp(`^\`${code}\` \\(\\d{3}`, "m"));
  const { headers } = await (await serve()).get("/v1/services");
  const sent = Object.keys(headers).filter((name) => name.startsWith("rollcall-"));
  const described = Object.keys(responseHeaders).map((name) => name.toLowerCase());
  expect(described.toSorted()).toEqual(sent.toSorted());
});
