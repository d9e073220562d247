import { lookup } from "node:dns/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { HostLookups, lookupWaitMsMax } from "../../../src/base/net/host-lookups.ts";

const threads = 14;
const found = [{ address: "10.0.0.1", family: 4 }];
const many = (name: (i: number) => string): string[] => Array.from({ length: 100 }, (_, i) => name(i));

/** The lookups of the names in `dead` hang until the test ends them. */
function withDead(dead: readonly string[]) {
  const hanging: (() => void)[] = [];
  const lookups = new HostLookups(threads, async (host) => {
    if (dead.includes(host)) await new Promise<void>((resolve) => hanging.push(resolve));
    return found;
  });
  const ends = Promise.allSettled(dead.map((host) => lookups.addressesOf(host)));
  return { lookups, hanging, ends };
}

test.each([
  ["another top-level domain", (i: number) => `h${i}.lost`, "web.test"],
  ["a neighbour", (i: number) => `h${i}.dc2.example.com`, "web.dc1.example.com"],
  [
    "a neighbour of a zone with many domains",
    (i: number) => `h.s${i}.dc2.example.com`,
    "web.dc1.example.com",
  ],
  ["the zone above", (i: number) => `h${i}.dc2.example.com`, "web.example.com"],
  ["a zone, beside names without a dot", (i: number) => `h${i}`, "web.example.com"],
])("names whose DNS server hangs do not delay %s", async (_, dead, working) => {
  const { lookups } = withDead(many(dead));
  expect(await lookups.addressesOf(working)).toEqual(found);
});

test("however many zones hang, lookups take no more than their threads, and all get their turn", async () => {
  const { hanging, ends } = withDead(many((i) => `h.zone${i}`));
  for (let ended = 0; ended < 100; ended += 1) {
    expect(hanging.length).toBe(Math.min(threads, 100 - ended));
    hanging.shift()!();
    await new Promise(setImmediate);
  }
  expect((await ends).every(({ status }) => status === "fulfilled")).toBe(true);
});

test("a name is looked up once for all who wait for it, and anew afterwards", async () => {
  const { lookups, hanging, ends } = withDead(["a.lost", "a.lost"]);
  expect(hanging.length).toBe(1);
  hanging[0]!();
  await ends;
  void lookups.addressesOf("a.lost");
  expect(hanging.length).toBe(2);
});

test("a name that has waited too long fails and leaves the queue", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { hanging, ends } = withDead(many((i) => `h${i}.lost`));
  const begun = hanging.length;
  await vi.advanceTimersByTimeAsync(lookupWaitMsMax);
  for (const end of hanging) end();
  expect((await ends).at(-1)).toMatchObject({ reason: { code: "EAI_AGAIN" } });
  expect(hanging.length).toBe(begun);
});

test("a name that the resolver throws at fails, and gives its thread back", async () => {
  const lookups = new HostLookups(1, (host) => lookup(host, { all: true }));
  await expect(lookups.addressesOf("localhost\0")).rejects.toThrow("null bytes");
  expect(await lookups.addressesOf("127.0.0.1")).toEqual([{ address: "127.0.0.1", family: 4 }]);
});
