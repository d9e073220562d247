import { expect, test } from "vitest";
import { Machine } from "../../../src/state/machine/machine.ts";
import { deregister, register } from "../../support/values/commands.ts";

const leap = 2 ** 40;
const anything = { statuses: null, tags: [], version: null, zone: null, metadata: [] };

test("leapAhead raises the revision to the next multiple of 2^40 and drops all events", () => {
  const registry = new Machine();
  const records = new Map<string, Uint8Array>();
  const envelope = { command: register("a"), member: "n1", at: 0, idempotencyKey: null, by: null };
  registry.apply({ version: 1, envelopes: [envelope] }, 10);
  for (const expected of [leap, 2 * leap]) {
    registry.leapAhead();
    for (const [key, value] of registry.takeChanges().puts) records.set(key, value);
    expect(registry.revision).toBe(expected);
    expect(registry.eventsSince(1)).toBe(null);
    expect(registry.eventsSince(expected)).toEqual([]);
  }
  expect([...records.keys()].filter((key) => key.startsWith("event/"))).toEqual([]);
  const loaded = Machine.load(records);
  expect(loaded.revision).toBe(2 * leap);
  expect(loaded.stateHash()).toBe(registry.stateHash());
});

test("leapAhead raises the revision of every service, so that clients that wait for a lost revision get an answer", () => {
  const registry = new Machine();
  const records = new Map<string, Uint8Array>();
  const envelopes = [register("a"), deregister("a"), register("b", {}, "api")].map((command) => ({
    command,
    member: "n1",
    at: 0,
    idempotencyKey: null,
    by: null,
  }));
  registry.apply({ version: 1, envelopes }, 10);
  registry.leapAhead();
  for (const [key, value] of registry.takeChanges().puts) records.set(key, value);
  const loaded = Machine.load(records);
  for (const service of ["web", "api", "forgotten-or-registered-after-the-backup"])
    expect(loaded.service("default", service).revision, service).toBe(leap);
  expect(loaded.instances("default", "api", anything)).toMatchObject([{ id: "b", revision: 3 }]);
  expect(loaded.stateHash()).toBe(registry.stateHash());
});

test("the state hash can be computed in parts", () => {
  const make = (): Machine => {
    const registry = new Machine();
    for (let i = 0; i < 50; i += 1) {
      const envelope = { command: register(`a${i}`), member: "n1", at: 0, idempotencyKey: null, by: null };
      registry.apply({ version: 1, envelopes: [envelope] }, i);
    }
    return registry;
  };
  const [atOnce, inParts] = [make(), make()];
  const left = inParts.settle(0);
  expect(left).toBeGreaterThan(50);
  expect(inParts.settle(10)).toBe(left - 10);
  while (inParts.settle(7) > 0);
  expect(inParts.stateHash()).toBe(atOnce.stateHash());
  expect(Machine.load(atOnce.takeChanges().puts).stateHash()).toBe(atOnce.stateHash());
});
