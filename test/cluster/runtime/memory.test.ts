import { expect, test } from "vitest";
import { ownMemory, ProcessMemoryGauge, type ProcessMemory } from "../../../src/cluster/runtime/memory.ts";

const mebibyte = 1024 * 1024;

/** Sizes in MiB. */
class MadeProcess implements ProcessMemory {
  readonly oldHeapLimitBytes = 1_000 * mebibyte;
  container = Infinity;
  live = 100;
  garbage = 0;
  outsideHeap = 0;
  collected = 0;
  ms = 0;
  collectionMs = 0;
  containerLimitBytes = (): number => this.container * mebibyte;
  oldHeapBytes = (): number => (this.live + this.garbage) * mebibyte;
  residentBytes = (): number => this.oldHeapBytes() + this.outsideHeap * mebibyte;
  collections = (): number => this.collected;
  nowMs = (): number => this.ms;
  collect(): void {
    this.garbage = 0;
    this.collected += 1;
    this.ms += this.collectionMs;
  }
}

function measured(gauge: ProcessMemoryGauge, state: number): string {
  const { kind, usedBytes, limitBytes } = gauge.measure(state * mebibyte);
  return `${kind} ${usedBytes / mebibyte} of ${Math.round(limitBytes / mebibyte)}`;
}

test("garbage does not count, and between collections the heap follows the size of the state", () => {
  const process = new MadeProcess();
  const gauge = new ProcessMemoryGauge(process);
  expect(measured(gauge, 50)).toBe("heap 100 of 474");
  process.garbage = 600;
  expect(measured(gauge, 50)).toBe("heap 100 of 474");
  expect(measured(gauge, 80)).toBe("heap 130 of 474");
  process.live = 200;
  process.collect();
  expect(measured(gauge, 80)).toBe("heap 200 of 474");
});

test("the container counts when its limit is nearer, and garbage is collected first, but not all the time", () => {
  const process = new MadeProcess();
  Object.assign(process, { container: 1_000, outsideHeap: 600, garbage: 200 });
  const gauge = new ProcessMemoryGauge(process);
  expect(measured(gauge, 0)).toBe("container 700 of 850");
  process.garbage = 200;
  expect(measured(gauge, 0)).toBe("container 900 of 850");
  process.ms = 10_000;
  expect(measured(gauge, 0)).toBe("container 700 of 850");
});

test("a warning ends soon after the state has shrunk, and a member that stays as full seldom collects", () => {
  const process = new MadeProcess();
  Object.assign(process, { container: 1_000, outsideHeap: 400, live: 300, collectionMs: 1_000 });
  const gauge = new ProcessMemoryGauge(process);
  for (; process.ms < 60_000; process.ms += 1_000) expect(measured(gauge, 250)).toBe("container 700 of 850");
  expect(process.collected).toBe(1);
  Object.assign(process, { live: 50, garbage: 250 });
  expect(measured(gauge, 0)).toBe("container 450 of 850");
});

test("a warning also ends when only memory outside the heap has become garbage", () => {
  const process = new MadeProcess();
  Object.assign(process, { container: 1_000, outsideHeap: 600 });
  const gauge = new ProcessMemoryGauge(process);
  expect(measured(gauge, 0)).toBe("container 700 of 850");
  Object.assign(process, { outsideHeap: 300, garbage: 300, ms: 100_000 });
  expect(measured(gauge, 0)).toBe("container 400 of 850");
});

test("a container that is resized has its new limit, and keeps it while the files cannot be read", () => {
  const process = new MadeProcess();
  Object.assign(process, { container: 1_000, outsideHeap: 400 });
  const gauge = new ProcessMemoryGauge(process);
  expect(measured(gauge, 0)).toBe("container 500 of 850");
  Object.assign(process, { container: 2_000, ms: 5_000 });
  expect(measured(gauge, 0)).toBe("container 500 of 1700");
  process.ms = 10_000;
  process.containerLimitBytes = () => {
    throw new Error("EMFILE");
  };
  expect(measured(gauge, 0)).toBe("container 500 of 1700");
});

test("this process sees its own collections", async () => {
  const memory = ownMemory();
  const before = memory.collections();
  memory.collect();
  await expect.poll(() => memory.collections()).toBeGreaterThan(before);
  expect(memory.oldHeapBytes()).toBeLessThan(memory.oldHeapLimitBytes);
});
