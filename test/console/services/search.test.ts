import { expect, test } from "vitest";
import type { InstanceJson } from "../../../src/api/types.ts";
import { WatchedRegistry } from "../../../src/console/registry.ts";
import {
  findsInstance,
  findsService,
  parseQuery,
  withoutName,
} from "../../../src/console/services/search.ts";
import { instance } from "../instances.ts";

const registry = new WatchedRegistry("default");
registry.apply(
  {
    type: "snapshot",
    revision: 4,
    services: {
      pay: [
        instance("pay", "a1", { tags: ["blue"], zone: "eu-1", version: "2.1.0" }),
        instance("pay", "a2", { tags: ["green"], zone: "us-1", metadata: { owner: "Money" } }),
      ],
      mail: [instance("mail", "b1", { status: "down" })],
      cart: [
        instance("cart", "c1", { status: "draining", statusReason: "drained: kernel" }),
        instance("cart", "c2", { status: "down", override: { status: "down", reason: "bad disk" } }),
      ],
    },
  },
  0,
);

test.each([
  ["", ["pay", "mail", "cart"]],
  ["PA", ["pay"]],
  ["a2", ["pay"]],
  ["pay us-1", ["pay"]],
  ["tag:blue", ["pay"]],
  ["tag:blue zone:us", []],
  ["owner=mon", ["pay"]],
  ["version:2.1", ["pay"]],
  ["status:down", ["mail", "cart"]],
  ["down", ["mail", "cart"]],
  ["status:failing", ["mail"]],
  ["status:out", ["cart"]],
  ["out of service disk", ["cart"]],
  ["draining kernel", ["cart"]],
  ["tag:", ["pay", "mail", "cart"]],
  ["nothing", []],
])("a search for %j finds %j", (text, names) => {
  const query = parseQuery(text);
  const found = [...registry.services.values()].filter((service) => findsService(query, service));
  expect(found.map(({ name }) => name)).toEqual(names);
});

test("instances are found by the same search", () => {
  const all: readonly InstanceJson[] = [...registry.service("pay").instances.values()];
  expect(all.filter((one) => findsInstance(parseQuery("tag:green money"), one)).map(({ id }) => id)).toEqual([
    "a2",
  ]);
});

test.each([
  ["version:2.1", ["2.1", "2.10", "2.1 beta"]],
  ['version:"2.1"', ["2.1"]],
  ['version:"2.1 Beta" a1', ["2.1 beta"]],
  ['version:""', [undefined]],
])("%s finds the versions %j", (text, found) => {
  const versions = ["2.1", "2.10", "2.1 beta", undefined];
  expect(
    versions.filter((version) => findsInstance(parseQuery(text), instance("web", "a1", { version }))),
  ).toEqual(found);
});

test.each([
  ["PAY", ""],
  ["pay US-1", "US-1"],
  ['version:"2.1 pay beta" pay', 'version:"2.1 pay beta"'],
])("the search %j goes on as %j on the page of the service pay", (text, rest) => {
  expect(withoutName(parseQuery(text), "pay")).toBe(rest);
});

test.each(["[fd00::7]:80", "fd00::7"])("%s finds an instance at that IPv6 address", (text) => {
  expect(findsInstance(parseQuery(text), instance("web", "a1", { host: "fd00::7", port: 80 }))).toBe(true);
});
