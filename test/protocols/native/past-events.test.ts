import { expect, test, vi } from "vitest";
import { selectionOf, type WatchFilter } from "../../../src/protocols/native/watch/filter.ts";
import { fewEvents, PastEvents } from "../../../src/protocols/native/watch/past-events.ts";
import type { EventsSince } from "../../../src/state/machine/view.ts";
import { localCore } from "../../support/clusters/local-core.ts";
import { seededRandom } from "../../support/random.ts";
import { deregister, register } from "../../support/values/commands.ts";

const filters: readonly WatchFilter[] = [
  { namespace: "default", services: ["web"], prefixes: [] },
  { namespace: "default", services: ["web", "web", "db", "unknown"], prefixes: [] },
  { namespace: "default", services: ["web"], prefixes: ["web"] },
  { namespace: "other", services: [], prefixes: [] },
];

test("watches that resume from long ago read the history once for all", async () => {
  const { core, member } = localCore();
  member.commit(register("a"));
  for (let i = 0; i < 2 * fewEvents; i += 1) member.commit(register("a", { port: 1 + i }, "busy"));
  const past = core.shared(PastEvents);
  const eventsSince = vi.spyOn(member.registry, "eventsSince");
  await Promise.all(filters.map((filter) => past.prepare(filter, 0)));
  expect(filters.map((filter) => past.since(filter, 0)?.length)).toEqual([1, 1, 1, 0]);
  expect(eventsSince.mock.results.flatMap(({ value }) => value)).toHaveLength(member.registry.revision);
});

test.for([1, 2])(
  "after random changes, the past events of a watch equal a scan: seed %i (long)",
  async (seed) => {
    const { core, member } = localCore();
    const random = seededRandom(seed);
    const pick = (...items: string[]): string => items[Math.floor(random() * items.length)]!;
    const past = core.shared(PastEvents);
    for (let step = 0; step < 8; step += 1) {
      for (let i = 0; i < 0.6 * fewEvents; i += 1) {
        const [id, service] = [pick("a", "b"), pick("web", "web2", "db")];
        const command = random() < 0.2 ? deregister(id, service) : register(id, { port: 1 + i }, service);
        member.commit({ ...command, namespace: pick("default", "other") });
      }
      for (const filter of filters) {
        const revision = Math.floor(random() * member.registry.revision);
        const selected = (events: EventsSince) =>
          events
            ?.flatMap((event) => selectionOf(filter).changesIn(event, member.registry, []))
            .map((one) => one.revision);
        await past.prepare(filter, revision);
        expect(selected(past.since(filter, revision))).toEqual(
          selected(member.registry.eventsSince(revision)),
        );
      }
    }
  },
);
