import { expect, test } from "vitest";
import { eventLimits } from "../../../src/state/machine/events.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { numberKey } from "../../../src/state/common/records.ts";
import { aKey, deregister, register, renewOne } from "../../support/values/commands.ts";
import { anEnvelope, Harness } from "./harness.ts";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";

const { ttlMsMax, textChars, tagChars } = registryLimits;
const { kept: eventsKept, keptMsBefore4: eventsKeptMs } = eventLimits;

function revisions(harness: Harness, after: number): readonly number[] | null {
  return harness.registry.eventsSince(after)?.map((event) => event.revision) ?? null;
}

test("there is exactly one event for each revision, including changes of the service", () => {
  const harness = new Harness();
  harness.ok(register("a"));
  harness.ok(renewOne("a"));
  harness.ok({
    kind: "setSettings",
    namespace: "default",
    service: "web",
    changes: { protectionMinInstances: 2 },
  });
  harness.ok({ kind: "deregister", ...aKey("a"), incarnation: null });
  expect(revisions(harness, 0)).toEqual([1, 2, 3]);
  expect(harness.registry.eventsSince(0)?.map((event) => event.type)).toEqual(["put", "service", "delete"]);
  expect(revisions(harness, 2)).toEqual([3]);
});

test("there are no events after the newest revision", () => {
  const harness = new Harness();
  expect(revisions(harness, 0)).toEqual([]);
  harness.ok(register("a"));
  expect(revisions(harness, 1)).toEqual([]);
  expect(revisions(harness, 7)).toEqual([]);
});

test("a replaced registration is one put event", () => {
  const harness = new Harness();
  harness.ok(register("a"));
  const previous = harness.find(aKey("a"));
  harness.ok({ ...register("a"), session: "s2" });
  expect(harness.registry.eventsSince(1)).toEqual([
    { type: "put", revision: 2, instance: harness.find(aKey("a")), previous },
  ]);
});

test("the event of a removal or a new address has the previous instance, from the upgrade on and after a restart", () => {
  const harness = new Harness(versionBefore("previousInEvents"));
  const moveAndRemove = (id: string): void => {
    harness.ok(register(id, { port: 1 }));
    harness.ok(register(id, { port: 2 }));
    harness.ok({ ...renewOne(id), status: "down" });
    harness.ok(deregister(id));
  };
  moveAndRemove("a");
  harness.version = commandVersion;
  moveAndRemove("b");
  const previousPorts = (): unknown =>
    harness.registry.eventsSince(0)?.map((event) => ("previous" in event ? event.previous.declared.port : 0));
  expect(previousPorts()).toEqual([0, 0, 0, 0, 0, 1, 0, 2]);
  harness.restart();
  expect(previousPorts()).toEqual([0, 0, 0, 0, 0, 1, 0, 2]);
});

test("events are kept whatever their age, also those of an upgraded cluster", () => {
  const harness = new Harness(3);
  harness.ok(register("a"));
  const upgraded = new Harness();
  upgraded.registry = harness.registry;
  for (const id of ["b", "c"]) {
    upgraded.pass(ttlMsMax);
    upgraded.restart();
    upgraded.ok(register(id));
  }
  // Two of the five tell that an instance has expired.
  expect(revisions(upgraded, 0)).toEqual([1, 2, 3, 4, 5]);
});

test("events of instances with much text are fewer, so that they fit into memory (long)", () => {
  const harness = new Harness();
  const tags = (i: number): string[] =>
    Array.from({ length: textChars / tagChars }, (_, tag) => `${tag} ${i}`.padEnd(tagChars));
  // A replacement also has the previous instance.
  const most = Math.floor(eventLimits.bytes / (2 * (textChars + 512 + 32 * tags(0).length)));
  for (let i = 0; i < most + 2; i += 1) harness.ok(register("a", { tags: tags(i) }));
  const check = (): void => expect(harness.registry.compactedRevision).toBe(2);
  check();
  harness.restart();
  harness.ok(register("a"));
  check();
});

test("events of instances with many short pairs of metadata are fewer too, from the upgrade on (long)", () => {
  const harness = new Harness(6);
  const metadata = Array.from({ length: 500 }, (_, i) => [`k${100 + i}`, ""] as const);
  const write = (i: number): unknown => harness.ok(register("a", { metadata, weight: i }));
  for (let i = 0; i < 1_400; i += 1) write(i);
  expect(harness.registry.compactedRevision).toBe(0);
  harness.version = versionBefore("previousInEvents");
  write(0);
  const kept = Math.floor(eventLimits.bytes / (512 + 500 * (4 + 96)));
  expect(harness.registry.eventsSince(harness.registry.compactedRevision)).toHaveLength(kept);
});

test("events of an instance with a large override are fewer too, from the upgrade on", () => {
  const harness = new Harness(versionBefore("overridesCount"));
  const tags = Array.from({ length: 8 }, (_, i) => String(i).padEnd(tagChars));
  harness.ok(register("a"));
  const override = { weight: null, tags, status: null, reason: "", endsInMs: null };
  harness.ok({ kind: "setOverride", ...aKey("a"), override });
  for (let i = 0; i < 600; i += 1) harness.ok(register("a", { weight: i }));
  expect(harness.registry.compactedRevision).toBe(0);
  harness.version = versionBefore("previousInEvents");
  harness.ok(register("a"));
  const kept = harness.registry.revision - harness.registry.compactedRevision;
  expect(kept).toBe(Math.floor(eventLimits.bytes / (512 + 128 + 8 * (32 + tagChars))));
});

test("before version 4 events are kept for ten minutes, and an older cursor needs a snapshot", () => {
  const harness = new Harness(3);
  harness.ok(register("a", { ttlMs: ttlMsMax }));
  harness.now = 1_000;
  harness.ok(register("b", { ttlMs: ttlMsMax }));
  harness.pass(eventsKeptMs - 1_001);
  expect(revisions(harness, 0)).toEqual([1, 2]);
  harness.pass(1);
  expect(revisions(harness, 0)).toBeNull();
  expect(revisions(harness, 1)).toEqual([2]);
  harness.pass(1_000);
  expect(revisions(harness, 1)).toBeNull();
  expect(revisions(harness, 2)).toEqual([]);
  harness.ok(register("c", { ttlMs: ttlMsMax }));
  expect(revisions(harness, 2)).toEqual([3]);
});

test("events that are no longer kept are deleted from the records", () => {
  const harness = new Harness(3);
  harness.ok(register("a", { ttlMs: ttlMsMax }));
  harness.save();
  harness.ok(register("b", { ttlMs: ttlMsMax }));
  harness.pass(eventsKeptMs);
  harness.ok(register("c", { ttlMs: ttlMsMax }));
  const { puts, deletes } = harness.registry.takeChanges();
  const events = (keys: readonly string[]): readonly string[] =>
    keys.filter((key) => key.startsWith("event/"));
  expect(events(deletes).toSorted()).toEqual([1, 2].map((revision) => `event/${numberKey(revision)}`));
  expect(events(puts.map(([key]) => key))).toEqual([`event/${numberKey(3)}`]);
});

test.each([
  ["was received", false],
  ["was made, and since", true],
])("a snapshot from another member loses the events that left the window while it %s", (_, alsoBefore) => {
  const [member, other] = [new Harness(3), new Harness(3)];
  const both = (id: string): void => {
    for (const harness of [member, other]) harness.ok(register(id, { ttlMs: ttlMsMax }));
  };
  both("a");
  member.save();
  both("b");
  if (alsoBefore) for (const harness of [member, other]) harness.pass(eventsKeptMs);
  both("c");
  other.save();
  // The log brings the member beyond the snapshot while it becomes durable.
  both("d");
  member.snapshot.clear();
  for (const [key, value] of other.snapshot) member.snapshot.set(key, value);
  for (const harness of [member, other]) harness.pass(eventsKeptMs);
  both("e");
  member.restart();
  other.save();
  expect(member.records()).toEqual(other.records());
  expect(member.registry.stateHash()).toBe(other.registry.stateHash());
});

test("only the newest 100,000 events are kept, and the same ones after a restart (long)", () => {
  const harness = new Harness();
  const perEntry = 1_000;
  const flip = (i: number): ReturnType<typeof anEnvelope> =>
    anEnvelope({ ...renewOne("a"), status: i % 2 === 0 ? "down" : "up" });
  harness.ok(register("a"));
  for (let done = 0; done < eventsKept; done += perEntry) {
    harness.entry(...Array.from({ length: perEntry }, (_, i) => flip(i)));
    harness.save();
  }
  const check = (): void => {
    expect(harness.registry.revision).toBe(eventsKept + 1);
    expect(revisions(harness, 0)).toBeNull();
    expect(revisions(harness, 1)).toHaveLength(eventsKept);
    expect(revisions(harness, eventsKept - 1)).toEqual([eventsKept, eventsKept + 1]);
  };
  check();
  const hash = harness.registry.stateHash();
  const events = harness.registry.eventsSince(eventsKept - 5);
  harness.restart();
  check();
  expect(harness.registry.eventsSince(eventsKept - 5)).toEqual(events);
  expect(harness.registry.stateHash()).toBe(hash);
});
