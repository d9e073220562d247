// A loaded state behaves like the running one: one machine runs on, and its twin is saved and loaded before every entry.
// For a long run: SEED=$RANDOM FUZZ=100 npm run unit -- machine/twin --testTimeout 0

import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { administrationLimits } from "../../../src/state/administration/commands.ts";
import { commandVersion, isInForce } from "../../../src/state/common/versions.ts";
import { keyspaceLimits } from "../../../src/state/keyspace/limits.ts";
import type { StoredKey } from "../../../src/state/keyspace/stored-key.ts";
import { eventLimits } from "../../../src/state/machine/events.ts";
import type { Machine } from "../../../src/state/machine/machine.ts";
import { continueAfterRestore } from "../../../src/state/machine/restore.ts";
import { versionOf } from "../../../src/state/machine/versions.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { checkProperty } from "../../support/property.ts";
import { restoration } from "../../support/values/records.ts";
import { collidingEntries } from "./colliding-commands.ts";
import { Harness } from "./harness.ts";
import { entry, machineEntry, type RandomEntry } from "./random-commands.ts";
import { answers, apply } from "./random-logs.ts";

interface Life {
  readonly entries: readonly RandomEntry[];
  readonly firstVersion: number;
  /** Positions among the entries. */
  readonly upgradedAt: number;
  readonly restoredAt: number;
  /** The running machine encodes its records only at every so many entries. */
  readonly hashEvery: number;
}

const life: fc.Arbitrary<Life> = fc.record({
  entries: fc.oneof(
    ...[...collidingEntries, entry, machineEntry].map((one) => fc.array(one, { maxLength: 80, size: "max" })),
  ),
  firstVersion: fc.oneof(fc.constant(commandVersion), fc.integer({ min: 3, max: commandVersion })),
  upgradedAt: fc.nat(50),
  restoredAt: fc.nat(300),
  hashEvery: fc.constantFrom(1, 1, 7),
});

function staysEqual({ entries, firstVersion, upgradedAt, restoredAt, hashEvery }: Life): void {
  const [running, twin] = [new Harness(firstVersion), new Harness(firstVersion)];
  entries.forEach(({ passMs, envelopes }, i) => {
    if (i === upgradedAt) running.version = twin.version = commandVersion;
    if (i === restoredAt) [running, twin].forEach(restore);
    // As after a restart, and as after a snapshot from the leader.
    if (isAllInRecords(running.registry)) twin.restart(i % 2 === 0 ? undefined : twin.registry);
    const known = {
      passMs,
      envelopes: envelopes.filter(({ command }) => versionOf(command) <= twin.version),
    };
    expect(apply(twin, known)).toEqual(apply(running, known));
    expect(twin.events).toEqual(running.events);
    expect(twin.registry.nextDeadline()).toBe(running.registry.nextDeadline());
    if (i % hashEvery !== 0) return;
    expect(twin.registry.stateHash()).toBe(running.registry.stateHash());
  });
  expect(twin.registry.stateHash()).toBe(running.registry.stateHash());
  expect(answers(twin.registry)).toEqual(answers(running.registry));
}

function restore(harness: Harness): void {
  continueAfterRestore(harness.registry, restoration);
  harness.restart();
}

/**
 * Earlier versions did not store which key of an instance counts. Loading finds it, except in the two cases that
 * legacy/machine/sole-key-before-9.ts names.
 */
function isAllInRecords(machine: Machine): boolean {
  if (isInForce("severalKeys", machine)) return true;
  const keys = machine.keys({ name: "", end: "~" })!.keys as readonly StoredKey[];
  const instances = machine.services("default").flatMap(({ name }) => machine.instances("default", name));
  return instances.every((instance) => {
    const own = keys.filter(({ incarnation }) => incarnation === instance.incarnation);
    if (machine.keyNamesOf(instance).length === 0) return own.length === 0;
    const newest = Math.max(...own.map(({ modRevision }) => modRevision));
    return (
      newest > machine.compactedRevision ||
      own.filter(({ modRevision }) => modRevision === newest).length === 1
    );
  });
}

function lower<Limits extends object>(limits: Limits, lowered: { [Name in keyof Limits]?: number }): void {
  const before = { ...limits };
  onTestFinished(() => void Object.assign(limits, before));
  Object.assign(limits, lowered);
}

test("a machine that is loaded before every entry has the results, events and hashes of one that runs on", async () => {
  await checkProperty("machine/twin", 60, life, staysEqual);
});

test("the two also drop and refuse the same when every bound is reached", async () => {
  lower(eventLimits, { kept: 8, bytes: 5_000 });
  lower(keyspaceLimits, {
    keysPerInstance: 2,
    leases: 4,
    leasesPerFreeLease: 2,
    leaseBytes: 2_000,
    keyspaceBytes: 9_000,
  });
  lower(administrationLimits, {
    auditEntries: 2,
    auditEntriesOfAll: 3,
    auditedKeysPerCommand: 1,
    auditTextChars: 20,
    tokens: 2,
    quotas: 2,
  });
  lower(registryLimits, {
    expiriesPerEntry: 2,
    followersPerEntry: 1,
    tidiedPerEntry: 1,
    idempotencyKeys: 3,
    idempotencyBytes: 2_000,
    historyPerService: 4,
    historyBytes: 2_000,
    historyBytesTidiedPerEntry: 300,
    emptyServicesKept: 1,
    overridesRetained: 2,
    overridesRetainedBytes: 800,
    removedServices: 2,
    removedServicesBytes: 2_850,
    checkOutputChars: 9,
  });
  await checkProperty("machine/twin", 100, life, staysEqual);
});
