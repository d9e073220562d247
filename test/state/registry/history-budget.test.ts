import { expect, test } from "vitest";
import type { Command } from "../../../src/state/machine/commands.ts";
import { eventLimits } from "../../../src/state/machine/events.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import type { HistoryEvent } from "../../../src/state/registry/view.ts";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";
import { deregister, register } from "../../support/values/commands.ts";

const { historyBytes, historyBytesTidiedPerEntry, historyPerService } = registryLimits;

/** Lines of about 8 KiB, so that 2,000 of them fill the budget. */
const by = "t".repeat(8_000);
const lineBytes = 8_400;
/** Events of about 50 KiB, so that 1,300 of them fill the window. */
const metadata = Array.from({ length: 500 }, (_, i) => [`k${100 + i}`, ""] as const);

function write(harness: Harness, commands: readonly Command[]): void {
  harness.entry(...commands.map((command) => anEnvelope(command, { by })));
}

/** Each service gets a new version of its instance. */
function deploy(harness: Harness, services: number, round: number, declared = {}): void {
  const changes = { ...declared, version: `1.${round}` };
  write(
    harness,
    Array.from({ length: services }, (_, i) => register("a", changes, `s${i}`)),
  );
}

function historyOf({ registry }: Harness, service: string): readonly HistoryEvent[] {
  return registry.history("default", service, { id: null, beforeRevision: null, limit: 1_000 });
}

function revisionsOf(harness: Harness): readonly (readonly number[])[] {
  const services = harness.registry.services("default");
  return services.map(({ name }) => historyOf(harness, name).map(({ revision }) => revision));
}

function storedBytes(harness: Harness): number {
  harness.save();
  return [...harness.snapshot].reduce((sum, [key, bytes]) => sum + key.length + bytes.length, 0);
}

test("deployments keep the histories within one budget, and each service keeps its newest lines (long)", () => {
  const harness = new Harness();
  for (let round = 0; round < 30; round += 1) deploy(harness, 100, round);
  expect(harness.registry.usage.historyBytes).toBeLessThanOrEqual(historyBytes);
  expect(harness.registry.usage.historyBytes).toBeGreaterThan(historyBytes - lineBytes);
  expect(new Set(revisionsOf(harness).map(({ length }) => length))).toEqual(new Set([20, 21]));
  expect(historyOf(harness, "s7")[0]?.revision).toBe(29 * 100 + 8);
});

test("busy services shorten their own histories, and not that of a quiet one (long)", () => {
  const harness = new Harness();
  for (let i = 0; i < 10; i += 1) write(harness, [register(`i${i}`, {}, "quiet")]);
  for (let round = 0; round < historyPerService; round += 1) deploy(harness, 20, round);
  expect(historyOf(harness, "quiet")).toHaveLength(10);
  expect(historyOf(harness, "s0").length).toBeLessThan(110);
});

test("with more services than lines, those that changed last keep theirs (long)", () => {
  const harness = new Harness();
  deploy(harness, 2_500, 0);
  write(harness, [deregister("a", "s0")]);
  harness.restart();
  expect(historyOf(harness, "s1")).toEqual([]);
  expect(historyOf(harness, "s2499")).toHaveLength(1);
  expect(harness.registry.service("default", "s0").lastInstance).toMatchObject({ reason: "deregistered" });
});

test("a forgotten service gives its part of the budget back", () => {
  const harness = new Harness();
  write(harness, [register("a"), deregister("a")]);
  harness.ok({ kind: "removeService", namespace: "default", service: "web" });
  expect(harness.registry.usage.historyBytes).toBe(0);
});

test("a line is stored without its instance once the window has dropped its event", () => {
  const harness = new Harness();
  for (let i = 0; i < 100; i += 1) harness.ok(register("a", { metadata, weight: i }));
  expect(storedBytes(harness)).toBeGreaterThan(100 * 3_000);
  const lines = historyOf(harness, "web");
  harness.registry.leapAhead();
  expect(storedBytes(harness)).toBeLessThan(3_500 + 100 * 150);
  harness.restart();
  expect(historyOf(harness, "web")).toEqual(lines);
});

test("the records take at most twice the usage, plus the window of events (long)", () => {
  const harness = new Harness();
  const tags = Array.from({ length: 4 }, (_, i) => String(i).repeat(registryLimits.tagChars));
  for (let round = 0; round < 100; round += 1)
    for (let i = 0; i < 20; i += 1) harness.ok(register("a", { tags, weight: round }, `s${i}`));
  const { instanceBytes, historyBytes: ofHistory } = harness.registry.usage;
  expect(storedBytes(harness)).toBeLessThan(2 * (instanceBytes + ofHistory) + eventLimits.bytes);
});

test("histories that an earlier release has left shrink step by step, without any client (long)", () => {
  const harness = new Harness(versionBefore("historyBudget"));
  for (let round = 0; round < 30; round += 1) deploy(harness, 100, round, { metadata });
  harness.registry.leapAhead();
  harness.restart();
  const usage = (): number => harness.registry.usage.historyBytes;
  expect(usage()).toBeGreaterThan(1.4 * historyBytes);
  expect(harness.registry.nextDeadline()).toBeGreaterThan(harness.now);
  harness.version = commandVersion;
  harness.entry();
  while (harness.registry.nextDeadline() === harness.now) {
    const before = usage();
    harness.pass(0);
    expect(before - usage()).toBeLessThan(historyBytesTidiedPerEntry + lineBytes);
  }
  expect(usage()).toBeLessThanOrEqual(historyBytes);
  // Each instance is stored once, with its owner. A line is stored in less than it counts for.
  expect(storedBytes(harness)).toBeLessThan(historyBytes + 100 * 12_000);
});

test("members agree through the upgrade, wherever one of them has loaded its records (long)", () => {
  const [steady, restarted, seldom] = [new Harness(), new Harness(), new Harness()];
  const all = [steady, restarted, seldom];
  let largest = 0;
  for (let round = 0; round < 56; round += 1) {
    for (const harness of all) {
      // Lines with records of their own, lines in the records of instances, and lines that are stored with their event.
      harness.version = round < 2 ? 4 : round < 32 ? versionBefore("historyBudget") : commandVersion;
      deploy(harness, 40 + ((round * 37) % 90), round, round % 8 === 0 ? { metadata } : {});
      write(harness, [register(`i${round}`, {}, `s${round % 5}`), deregister("a", `s${100 + (round % 30)}`)]);
      harness.do({ kind: "removeService", namespace: "default", service: `s${100 + (round % 7)}` });
      if (round % 20 === 19) harness.registry.leapAhead();
    }
    if (round % 8 === 1 || round > 29) restarted.restart();
    if (round % 12 === 11) seldom.restart();
    for (const harness of [restarted, seldom]) {
      expect(harness.registry.stateHash(), `round ${round}`).toBe(steady.registry.stateHash());
      expect(harness.registry.usage.historyBytes).toBe(steady.registry.usage.historyBytes);
      expect(revisionsOf(harness)).toEqual(revisionsOf(steady));
    }
    largest = Math.max(largest, steady.registry.usage.historyBytes);
  }
  expect(largest).toBeGreaterThan(1.2 * historyBytes);
  expect(steady.registry.usage.historyBytes).toBeLessThanOrEqual(historyBytes);
});
