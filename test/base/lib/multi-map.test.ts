import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MultiMap } from "../../../src/base/lib/multi-map.ts";
import { checkProperty } from "../../support/property.ts";

test("a name has the objects that were added and not deleted, in their order", async () => {
  const change = fc.tuple(fc.constantFrom("add", "delete"), fc.constantFrom({ id: 1 }, { id: 2 }, { id: 3 }));
  await checkProperty("multi-map", 200, fc.array(change), (changes) => {
    const [map, model] = [new MultiMap<object>(), new Set<object>()];
    for (const [verb, value] of changes) {
      map[verb]("name", value);
      model[verb](value);
      expect(map.get("name")).toEqual([...model]);
    }
  });
});
