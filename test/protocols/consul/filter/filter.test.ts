/** Consul's `filter`. `test/compatibility/consul/differential.test.ts` compares it with the real server's. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { filterFor } from "../../../../src/protocols/consul/filter/filter.ts";
import { shapes } from "../../../../src/protocols/consul/filter/selectors.ts";
import { RollcallError } from "../../../../src/base/lib/errors.ts";
import { checkProperty, damaged } from "../../../support/property.ts";
import { serveConsul } from "../serve-consul.ts";

const entry = {
  Node: { Node: "10.0.0.1", Meta: {} },
  Service: { Service: "web", Port: 80, Tags: ["v1", "it's"], Meta: { "my.zone": "x", "my-key": "a\tb" } },
  Checks: [{ Status: "passing" }, { Status: "critical" }],
};

const examples = [
  ["Service.Port == 80 and Service.Port == `0x50`", true],
  ['Service.Service != "web" or not (Service.Tags contains v1)', false],
  ['v1 in Service.Tags and "it\'s" in Service.Tags and v2 not in Service.Tags', true],
  ['Service.Meta[ "my.zone" ] == x and Service["Meta"].my-key == "a\\tb"', true],
  ["Node.Node == 10.0.0.1 and Node.Meta is empty and Checks is not empty", true],
  ["Checks.Status != passing and Checks.Status == passing", true],
  ["not Checks.Status == passing", false],
  ['Service.Kind == "" and Service.Connect.Native == false and Service.Proxy.LocalServicePort == 0', true],
  ['Service.Meta.env == ""', false],
  ["Service.Meta.env != prod and prod not in Service.Meta.env and constructor not in Service.Meta", true],
  ['Service.Service matches "(?i)^WE" and Service.Service not matches `\\d`', true],
] as const;

test.each(examples)("%s is %s", (text, expected) => {
  expect(filterFor(text, shapes.health)(entry)).toBe(expected);
});

test.each([
  ["ServiceMeta.env != prod", 'Selector "ServiceMeta" is not valid'],
  ["Service.constructor == a", "is not valid"],
  ["Service.Port == eighty", "not a valid value"],
  ["Service.Tags == v1", "Invalid match operator"],
  ["Service.Port ==", "at character 16"],
  ["(Service.Port == 80", 'expected ")"'],
  ["Service.Meta.stage != 'test'", "double quotes"],
  ["'v1' in Service.Tags", "double quotes"],
  ["Service.Service != web,db", "at character 23"],
  ["Service.Service != “web”", "at character 20"],
  ['Service.ID matches "\\d"', "not a known escape"],
  ["Service.Port = 80", "expected an operator"],
  ["(".repeat(100), "nested"],
  ["Service.ID matches `(`", "not valid"],
  ["Service.ID matches `(abcdefgh){999}`", "repeats too much"],
])("%s is refused with the reason", (text, reason) => {
  expect(() => filterFor(text, shapes.health)).toThrow(reason);
});

test("a regular expression cannot stall a member", () => {
  const filter = filterFor("ID matches `^(a+)+$`", shapes.service);
  expect(filter({ ID: `${"a".repeat(500)}b` })).toBe(false);
});

test("fuzz: any text is refused as invalid, or gives a filter whose negation is its opposite", async () => {
  const valid = fc.constantFrom(...examples.map(([text]) => text));
  const words = examples.flatMap(([text]) => text.split(/(?=[ .()[\]"`])/));
  const texts = fc.oneof(
    damaged(valid.map((text) => Buffer.from(text))).map(String),
    fc.array(fc.constantFrom(...words), { maxLength: 12 }).map((parts) => parts.join("")),
    fc.string({ unit: "binary" }),
  );
  const outcomeOf = (text: string): boolean | "refused" => {
    try {
      return filterFor(text, shapes.health)(entry);
    } catch (error) {
      if (error instanceof RollcallError && error.code === "invalid_argument") return "refused";
      throw error;
    }
  };
  const seen = new Set<unknown>();
  await checkProperty("test/protocols/consul/filter/filter", 2_000, texts, (text) => {
    const outcome = outcomeOf(text);
    seen.add(outcome);
    if (outcome === "refused" || text.trim() === "") return;
    expect(outcomeOf(`not (${text})`)).toBe(!outcome);
  });
  expect(seen).toEqual(new Set([true, false, "refused"]));
});

test("each list is filtered by the fields of its own items", async () => {
  const { ask, put } = await serveConsul();
  await put("/agent/service/register", { Name: "a", Tags: ["v1"], Check: { TTL: "1s" } });
  await put("/agent/service/register", { Name: "b", Port: 81 });
  const get = async (path: string): Promise<object> => (await ask("GET", path)).json;
  expect(Object.keys(await get("/agent/services?filter=Port==81"))).toEqual(["b"]);
  expect(await get("/health/service/a?filter=Checks.Status!=passing")).toHaveLength(1);
  expect(await get("/health/state/any?filter=Type==ttl")).toHaveLength(1);
  expect(await get("/catalog/services?filter=v1+in+ServiceTags")).toEqual({ a: ["v1"] });
  expect(await get("/catalog/services?peer=elsewhere")).toEqual({});
  expect(await get("/catalog/node-services/127.0.0.1?filter=Service==b")).toMatchObject({
    Services: [{ ID: "b" }],
  });
  expect((await ask("GET", "/health/service/a?filter=Port==81")).status).toBe(400);
});
