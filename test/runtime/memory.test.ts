import { expect, test } from "vitest";
import { ownMemory, ProcessMemoryGauge, type ProcessMemory } from "../../src/runtime/memory.ts";

const mebibyte = 1024 * 1024;

/** Sizes in MiB. */
class MadeProcess implements ProcessMemory {
  readonly oldHeapLimitBytes = 1_000 * mebibyte;
  containerLimitBytes = Infinity;
  live = 100;
  garbage = 0;
  outsideHeap = 0;
  collected = 0;
  ms = 0;
  oldHeapBytes = (): number => (this.live + this.garbage) * mebibyte;
  residentBytes = (): number => this.oldHeapBytes() + this.outsideHeap * mebibyte;
  collections = (): number => this.collected;
  nowMs = (): number => this.ms;
  collect(): void {
    this.garbage = 0;
    this.collected += 1;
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
  Object.assign(process, { containerLimitBytes: 1_000 * mebibyte, outsideHeap: 600, garbage: 200 });
  const gauge = new ProcessMemoryGauge(process);
  expect(measured(gauge, 0)).toBe("container 700 of 850");
  process.garbage = 200;
  expect(measured(gauge, 0)).toBe("container 900 of 850");
  process.ms = 10_000;
  expect(measured(gauge, 0)).toBe("container 700 of 850");
});

test("this process sees its own collections", async () => {
  const memory = ownMemory();
  const before = memory.collections();
  memory.collect();
  await expect.poll(() => memory.collections()).toBeGreaterThan(before);
  expect(memory.oldHeapBytes()).toBeLessThan(memory.oldHeapLimitBytes);
});
