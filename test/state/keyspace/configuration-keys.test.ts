import { expect, test } from "vitest";
import { configurationCounts } from "../../../src/state/keyspace/configuration-keys.ts";
import { Harness } from "../machine/harness.ts";
import { put, transaction } from "./keys.ts";

test("configurations are counted by namespace, also where one name begins with another", () => {
  const harness = new Harness();
  const names = [".deleted/a/g/x", "a/g/x", "a/g/y", "a-b/g/x", "a0/g/x", "z/g/x"];
  harness.ok(transaction(names.map((name) => put(`nacos/${name}`, "1"))));
  const counts = configurationCounts(harness.registry, harness.registry);
  expect(Object.fromEntries(counts)).toEqual({ a: 2, "a-b": 1, a0: 1, z: 1 });
});
