import { expect, test } from "vitest";
import { z } from "zod";
import type { Endpoint } from "../../../src/serving/listeners/http/endpoint.ts";
import { endpoints } from "../../../src/protocols/native/endpoints.ts";
import { exampleNames, examples } from "../../../src/protocols/native/docs/examples.ts";
import { parseNamed, readQuery } from "../../../src/serving/listeners/http/parameters.ts";
import { policies } from "../../../src/serving/policy.ts";
import type { FieldError } from "../../../src/base/lib/errors.ts";
import { serve } from "./harness.ts";

test("every endpoint has an example and a policy, and there are no others", () => {
  expect(Object.keys(examples).toSorted()).toEqual(endpoints.map(({ id }) => id).toSorted());
  const known = Object.values(policies);
  for (const { id, policy } of endpoints) expect(known, id).toContainEqual(policy);
});

type Documented = Endpoint["responses"][number];

function takes({ body: rule }: Endpoint, body: unknown): boolean {
  if (rule === null || (body === undefined && !rule.isRequired)) return body === undefined;
  return rule.schema.safeParse(body).success;
}

/** The response after its schema has parsed it. A text if there is no schema. */
function parsed(documented: Documented | undefined, response: unknown): unknown {
  return documented?.schema === null ? String(response) : documented?.schema.parse(response);
}

test.each(endpoints)("the example of $id matches its schemas", (endpoint) => {
  const { query = "", body, response, otherResponse } = examples[endpoint.id] ?? { response: null };
  const errors: FieldError[] = [];
  const names = [...endpoint.path.matchAll(/\{(\w+)\}/g)].map(([, name = ""]) => [name, exampleNames[name]]);
  parseNamed(Object.fromEntries(names), z.object(endpoint.params), errors);
  parseNamed(readQuery(query, endpoint.query, errors), z.object(endpoint.query), errors);
  expect(errors).toEqual([]);
  expect(takes(endpoint, body)).toBe(true);
  const [first, second] = endpoint.responses;
  expect(parsed(first, response)).toEqual(response);
  const hasOther = second !== undefined && second.schema !== null;
  expect(hasOther ? parsed(second, otherResponse) : undefined).toEqual(otherResponse);
});

test("/docs has every endpoint, runs no script and loads nothing from elsewhere", async () => {
  const { get } = await serve();
  const { text, headers } = await get("/docs");
  expect(headers["content-security-policy"]).toMatch(/^default-src 'none'; style-src 'self'/);
  for (const { id, path, method } of endpoints) {
    expect(text).toContain(`<section id="${id}"><h3><b>${method}</b> ${path}</h3>`);
  }
  expect(text).toContain("needs the right <code>write</code>.");
  expect(text).not.toMatch(/<script|<img|<iframe|\son\w+=|\sstyle=/i);
  const links = [...text.matchAll(/\s(?:href|src)="([^"]*)"/g)].map(([, link = ""]) => link);
  const places = links.filter((link) => link.startsWith("#"));
  expect(places.filter((link) => !text.includes(` id="${link.slice(1)}"`))).toEqual([]);
  expect(links.filter((link) => !/^(?:#\w+|\.\/docs\/style\.css|\.\/openapi\.json)$/.test(link))).toEqual([]);
  expect((await get("/docs/style.css")).headers["content-type"]).toBe("text/css; charset=utf-8");
});
