import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { JuteReader, JuteWriter } from "../../../src/base/lib/jute.ts";
import { ChildNames, longListFrom } from "../../../src/protocols/zookeeper/child-names.ts";
import { checkProperty } from "../../support/property.ts";

interface Child {
  readonly name: string;
}

const folder = "zookeeper/2/queue/";

/** In the order of their numbers, and of different lengths. */
function childOf(number: number): Child {
  return { name: folder + String(number).padStart(5, "0") + "x".repeat(number % 7) };
}

function listed(encoder: ChildNames, children: readonly Child[]): string[] {
  const writer = new JuteWriter();
  encoder.write(writer, folder, children);
  const reader = new JuteReader(writer.bytes());
  const names = reader.list(() => folder + reader.text());
  expect(reader.hasMore).toBe(false);
  return names;
}

describe("the names of many children", () => {
  it("are the present ones after children were created, written and deleted", async () => {
    const size = 2 * longListFrom;
    const change = fc.record({
      from: fc.oneof(fc.nat(size), fc.constantFrom(0, size - 1)),
      count: fc.constantFrom(1, 2, 50, longListFrom),
      exists: fc.boolean(),
    });
    const changesBeforeReads = fc.array(fc.array(change, { maxLength: 4 }), { maxLength: 6 });
    await checkProperty("child-names", 40, changesBeforeReads, (reads) => {
      const encoder = new ChildNames();
      const slots: (Child | null)[] = Array.from({ length: size }, (_, i) => childOf(i));
      for (const changes of [[], ...reads]) {
        for (const { from, count, exists } of changes)
          for (let i = from; i < from + count; i += 1) slots[i] = exists ? childOf(i) : null;
        const children = slots.filter((child) => child !== null);
        expect(listed(encoder, children).join()).toBe(children.map(({ name }) => name).join());
      }
    });
  });

  it.each([2, 20])("are read only around a change, among %i thousand", (thousands) => {
    const read = new Set<number>();
    const watched = (number: number): Child => ({
      get name() {
        read.add(number);
        return childOf(number).name;
      },
    });
    const encoder = new ChildNames();
    const children = Array.from({ length: thousands * longListFrom }, (_, i) => watched(i));
    listed(encoder, children);
    read.clear();

    listed(encoder, [...children.slice(1), watched(children.length)]);

    expect([...read]).toEqual([0, 1, children.length]);
  });
});
