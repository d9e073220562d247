/** Events of keys and the audit trail are stored in blocks. */

import { expect, test } from "vitest";
import { administrationLimits } from "../../../src/state/administration/commands.ts";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import { eventLimits } from "../../../src/state/machine/events.ts";
import { register } from "../../support/values/commands.ts";
import { Harness } from "./harness.ts";

function put(harness: Harness, name: string, bytes = 1): void {
  const success = [{ kind: "put", name: `etcd/${name}`, value: new Uint8Array(bytes) }] as const;
  const origin = { protocol: "etcd", address: "10.0.0.9" };
  harness.ok({ kind: "transaction", compare: [], success, failure: [] }, { origin });
}

function recordCount(harness: Harness, kind: string): number {
  harness.save();
  return [...harness.snapshot.keys()].filter((key) => key.startsWith(`${kind}/`)).length;
}

/** Does the same to a member that keeps running and to one that restarts when it is told to. */
function expectSameWithRestarts(
  version: number,
  steps: (harness: Harness, restart: () => void) => void,
): Harness {
  const [running, restarted] = [new Harness(version), new Harness(version)];
  steps(running, () => {});
  steps(restarted, () => restarted.restart());
  const seen = ({ registry }: Harness): unknown => [
    registry.stateHash(),
    registry.eventsSince(registry.compactedRevision)?.map(({ revision }) => revision),
    registry.administration.audit({ limit: Infinity }),
  ];
  expect(seen(restarted)).toEqual(seen(running));
  return restarted;
}

test("a put writes little more than the record of its key, also when the audit trail is full (long)", () => {
  const harness = new Harness();
  for (let i = 0; i < administrationLimits.auditEntries; i += 1) put(harness, `old${i}`);
  harness.save();
  for (let i = 0; i < 1_000; i += 1) put(harness, `new${i}`);
  const { puts, deletes } = harness.registry.takeChanges();
  expect(puts.length + deletes.length).toBeLessThan(1_100);
});

test("repeats leave no empty blocks of the trail behind", () => {
  const harness = expectSameWithRestarts(commandVersion, (one, restart) => {
    for (let i = 0; i < 200; i += 1) {
      put(one, i === 0 ? "once" : "busy");
      if (i % 7 === 0) restart();
    }
  });
  expect(recordCount(harness, "trailblock")).toBe(2);
});

test("a member that restarts while the window moves through a block keeps the same events, and deletes the block (long)", () => {
  const large = 1024 * 1024;
  const harness = expectSameWithRestarts(commandVersion, (one, restart) => {
    for (let i = 0; i < 40; i += 1) put(one, `small${i}`, 1_000);
    while (one.registry.revision < 40 + eventLimits.bytes / large - 1)
      put(one, `large${one.registry.revision}`, large);
    while (one.registry.compactedRevision < 40) {
      const before = one.registry.compactedRevision;
      put(one, `next${one.registry.revision}`, 20_000);
      if (one.registry.compactedRevision > before) restart();
    }
    put(one, "last", large);
  });
  harness.save();
  expect(harness.snapshot.has("window/0000000000000001")).toBe(false);
});

test("single records from before the upgrade stay beside the blocks", () => {
  const harness = expectSameWithRestarts(versionBefore("blocks"), (one, restart) => {
    for (let i = 0; i < 10; i += 1) {
      if (i === 5) one.version = commandVersion;
      put(one, `key${i}`);
      one.ok(register(`i${i}`));
      restart();
    }
  });
  const counts = ["event", "window", "trail", "trailblock"].map((kind) => recordCount(harness, kind));
  expect(counts).toEqual([5, 1, 5, 1]);
  expect(harness.registry.eventsSince(0)).toHaveLength(20);
});
