// The registry as a replicated state machine: equal logs make equal registries, wherever a member began.

import * as fc from "fast-check";
import { unpack } from "msgpackr";
import { expect, test } from "vitest";
import { FingerprintSum, fingerprint } from "../../../src/state/common/hash.ts";
import { fieldsOf, totalsOf } from "../../../src/state/common/record-format.ts";
import type { Machine } from "../../../src/state/machine/machine.ts";
import type { HistoryEvent } from "../../../src/state/registry/view.ts";
import { effective, nodesPlace } from "../../../src/state/registry/model.ts";
import { isSuspect } from "../../../src/state/registry/status.ts";
import { checkProperty } from "../../support/property.ts";
import { everything, Harness } from "./harness.ts";
import { entry, machineEntry } from "./random-commands.ts";
import { answers, apply } from "./random-logs.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";

/** Long enough for things to run out; a failure is shrunk to a short one. */
const length = { minLength: 40, maxLength: 60 };
const log = fc.oneof(
  { weight: 3, arbitrary: fc.array(entry, length) },
  { weight: 1, arbitrary: fc.array(machineEntry, length) },
);

/** The machine may be busy with other tests. */
const timeout = 60_000;

test(
  "two members that apply the same log have the same results, events, records and hash at every step",
  { timeout },
  async () => {
    await checkProperty("machine/replay", 40, log, (entries) => {
      const [left, right] = [new Harness(), new Harness()];
      for (const one of entries) {
        expect(apply(left, one)).toEqual(apply(right, one));
        expect(left.events).toEqual(right.events);
        expect(left.registry.stateHash()).toBe(right.registry.stateHash());
        // One asks what is due, as a leader does, and the other never does.
        left.registry.nextDeadline();
        expect(left.registry.takeChanges()).toEqual(right.registry.takeChanges());
      }
      expect(answers(left.registry)).toEqual(answers(right.registry));
    });
  },
);

test(
  "records are the same whenever they are encoded, also while members are upgraded",
  { timeout },
  async () => {
    const withUpgrade = fc.tuple(log, fc.nat(59), fc.integer({ min: 2, max: 20 }));
    await checkProperty("machine/replay", 60, withUpgrade, ([entries, upgradedAt, every]) => {
      const [soon, late] = [new Harness(4), new Harness(4)];
      entries.forEach((one, i) => {
        for (const harness of [soon, late]) {
          if (i === upgradedAt) harness.version = commandVersion;
          apply(harness, one);
        }
        soon.save();
        if (i % every !== 0) return;
        late.save();
        expect(late.snapshot).toEqual(soon.snapshot);
        expect(late.registry.stateHash()).toBe(soon.registry.stateHash());
      });
    });
  },
);

test(
  "a member that is loaded from its records continues exactly like one that never stopped",
  { timeout },
  async () => {
    const withRestarts = fc.tuple(log, fc.array(fc.nat(59), { maxLength: 6 }), fc.nat(59));
    await checkProperty("machine/replay", 40, withRestarts, ([entries, restarts, upgradedAt]) => {
      const from = [4, 7, commandVersion - 1][upgradedAt % 3]!;
      const [steady, restarted] = [new Harness(from), new Harness(from)];
      entries.forEach((one, i) => {
        for (const harness of [steady, restarted]) if (i === upgradedAt) harness.version = commandVersion;
        if (restarts.includes(i)) {
          restarted.restart();
          steady.save();
        }
        expect(answers(restarted.registry)).toEqual(answers(steady.registry));
        expect(apply(restarted, one)).toEqual(apply(steady, one));
        expect(restarted.registry.stateHash()).toBe(steady.registry.stateHash());
      });
      expect(answers(restarted.registry)).toEqual(answers(steady.registry));
      // A batch is written as a whole, so the order of its records does not matter.
      const [ofRestarted, ofSteady] = [restarted, steady].map(({ registry }) => {
        const { puts, deletes, totals } = registry.takeChanges();
        return { puts: new Map(puts), deletes: new Set(deletes), totals };
      });
      expect(ofRestarted).toEqual(ofSteady);
    });
  },
);

test("the state hash is the sum over all records", { timeout }, async () => {
  await checkProperty("machine/replay", 30, log, (entries) => {
    const [harness, before5] = [new Harness(), new Harness(4)];
    entries.forEach((one, i) => {
      apply(harness, one);
      apply(before5, one);
      if (i % 3 !== 0) return;
      harness.save();
      before5.save();
      expect(harness.totals).toEqual(totalsOf(harness.snapshot));
      expect(harness.registry.stateHash()).toContain(harness.totals.sum.toString(16));
      const sum = new FingerprintSum();
      for (const [key, bytes] of before5.records()) sum.add(fingerprint(key, unpack(fieldsOf(bytes))));
      expect(before5.registry.stateHash()).toBe(sum.text());
    });
  });
});

test(
  "revisions have no gaps, counts are right, and the events lead from the past state to the present one",
  { timeout },
  async () => {
    await checkProperty("machine/replay", 30, log, (entries) => {
      const harness = new Harness();
      const mirror = new Map<string, unknown>();
      for (const one of entries) {
        const before = harness.registry.revision;
        apply(harness, one);
        const { registry } = harness;
        expect(harness.events.map((event) => event.revision)).toEqual(
          Array.from({ length: registry.revision - before }, (_, i) => before + 1 + i),
        );
        for (const event of harness.events) {
          if (event.type === "put") mirror.set(keyOf(event.instance), event.instance);
          if (event.type === "delete") mirror.delete(keyOf(event));
        }
        checkCounts(registry, mirror);
      }
    });
  },
);

test("the random logs reach every kind of change", { timeout }, async () => {
  const seen = new Map<string, number>();
  const see = (what: string): void => {
    seen.set(what, (seen.get(what) ?? 0) + 1);
  };
  for (const entries of await fc.sample(log, { seed: 1, numRuns: 400 })) {
    const harness = new Harness();
    for (const one of entries) {
      const before = harness.registry.revision;
      const servicesBefore = serviceRecords(harness);
      apply(harness, one);
      harness.save();
      if (serviceRecords(harness) < servicesBefore) see("service forgotten");
      for (const key of harness.snapshot.keys()) see(`record ${key.split("/")[0] ?? key}`);
      for (const event of harness.events) if (event.type === "service") see(`protected ${event.protected}`);
      for (const { type, reason } of newHistory(harness, before)) {
        see(`${type}: ${(reason ?? "").replaceAll(/\d+/g, "N")}`);
      }
    }
  }
  const wanted = [
    "record override",
    "record holds",
    "record token",
    "record quota",
    "record trailblock",
    "record window",
    "record idempotency",
    "record lease-block",
    "protected true",
    "protected false",
    "service forgotten",
    "deregistered: ",
    "override: ended",
    "override: cleared",
    "recovered: renewed",
    "suspect: connection N broke",
    "suspect: down: not renewed for N ms, last through nN",
    "expired: down for as long as its health rules keep it, last through nN",
    "suspect: held (silence): it leaves in N s unless it is heard",
    "expired: its connection broke and did not return within its linger time",
    "replaced: registered by another session",
    "replaced: registered with another declaration",
    "expired: its address went to api/a",
    'expired: its machine was reaped: TCP check "p" got no response for N hours',
    'check: TTL check "u" got no response for long, and no longer applies to new instances',
    "status: its maintenance has ended: nothing has run on the node for an hour",
  ];
  expect(wanted.filter((what) => (seen.get(what) ?? 0) < 3)).toEqual([]);
});

function serviceRecords(harness: Harness): number {
  return [...harness.snapshot.keys()].filter((key) => key.startsWith("service/")).length;
}

function newHistory(harness: Harness, after: number): readonly HistoryEvent[] {
  const query = { id: null, beforeRevision: null, limit: 999 };
  return [{ namespace: "default", service: "web" }, { namespace: "default", service: "api" }, nodesPlace]
    .flatMap(({ namespace, service }) => harness.registry.history(namespace, service, query))
    .filter(({ revision }) => revision > after);
}

function keyOf(key: { readonly namespace: string; readonly service: string; readonly id: string }): string {
  return `${key.namespace} ${key.service} ${key.id}`;
}

function checkCounts(registry: Machine, mirror: ReadonlyMap<string, unknown>): void {
  expect(registry.instanceCount).toBe(mirror.size);
  for (const namespace of ["default", "blue"]) {
    for (const summary of registry.services(namespace, { prefix: "", after: null, limit: 99 })) {
      const instances = registry.instances(namespace, summary.name, everything);
      for (const instance of instances) expect(mirror.get(keyOf(instance))).toEqual(instance);
      const count = (status: string): number =>
        instances.filter((instance) => effective(instance).status === status).length;
      expect(summary.instances).toEqual({
        total: instances.length,
        up: count("up"),
        starting: count("starting"),
        draining: count("draining"),
        down: count("down"),
        suspect: instances.filter(isSuspect).length,
        outOfService: instances.filter(({ override }) => override?.status === "down").length,
      });
      expect(summary.revision).toBeGreaterThanOrEqual(
        Math.max(0, ...instances.map(({ revision }) => revision)),
      );
    }
  }
}
