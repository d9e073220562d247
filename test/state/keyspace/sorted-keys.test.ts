// Ranges that begin and end anywhere in the chunks of the sorted keys.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { unstored } from "../../../src/protocols/common/keys/consumer-keys.ts";
import { SortedKeys } from "../../../src/state/keyspace/sorted-keys.ts";
import { StoredKey } from "../../../src/state/keyspace/stored-key.ts";
import { checkProperty } from "../../support/property.ts";

const nameOf = (i: number): string => String(i).padStart(4, "0");
const namesOf = (keys: Iterable<StoredKey>): string => [...keys].map(({ name }) => name).join();

test("lists and deletes of ranges equal those of a plain array", async () => {
  const bound = fc.oneof(fc.nat(2_100), fc.constantFrom(0, 511, 512, 513, 1_024, 2_000)).map(nameOf);
  const steps = fc.array(fc.tuple(bound, bound, fc.nat(1_200)), { minLength: 1, maxLength: 5 });
  await checkProperty("keyspace/sorted-keys", 60, steps, (ranges) => {
    let plain = Array.from(
      { length: 2_000 },
      (_, i) => new StoredKey({ ...unstored, name: nameOf(i) }, null),
    );
    const keys = new SortedKeys();
    for (const key of plain) keys.set(key);
    for (const [name, end, limit] of ranges) {
      const isInside = (key: StoredKey): boolean => key.name >= name && key.name < end;
      const inside = plain.filter(isInside);
      expect(namesOf(keys.list(name, end, limit))).toBe(namesOf(inside.slice(0, limit)));
      const last = inside.slice(Math.max(0, inside.length - limit));
      expect(namesOf(keys.list(name, end, limit, true))).toBe(namesOf(last));
      keys.deleteRange(name, end);
      plain = plain.filter((key) => !isInside(key));
      expect(namesOf(keys)).toBe(namesOf(plain));
      expect(plain.filter((key) => keys.get(key.name) !== key)).toEqual([]);
    }
  });
});
