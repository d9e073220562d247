import { expect, test } from "vitest";
import type { RaftDriver } from "../../../src/cluster/replica/driver/raft-driver.ts";
import { Measurements } from "../../../src/cluster/replica/condition/measurements.ts";
import type { LogStore } from "../../../src/cluster/replica/ports.ts";
import { replicaOptions } from "../../support/clusters/replica-options.ts";
import { probedLag } from "../../support/time/probed-lag.ts";
import { VirtualProcess, VirtualTime } from "../../support/time/virtual-time.ts";

/** Of a member that should have a turn every 50 ms. */
function bench(hasMoreToApply = false) {
  const time = new VirtualTime();
  const log = { oldestPendingMs: () => 0 } as unknown as LogStore;
  const driver = { core: { hasMoreToApply }, unreadSinceMs: 0 };
  const process = new VirtualProcess(time);
  const { lag, probe } = probedLag(process, 50);
  const options = replicaOptions(process, { log, lag });
  const measurements = new Measurements(options, driver as unknown as RaftDriver);
  const turnAfter = (ms: number): void => {
    driver.unreadSinceMs = time.nowMs;
    time.runFor(ms);
    probe();
    measurements.turn(time.nowMs);
  };
  /** The lag after checks that each follow a turn so long after the one before it. */
  const lagAfter = (...gapsMs: readonly number[]): number | null => {
    turnAfter(0);
    for (const gapMs of gapsMs) {
      turnAfter(gapMs);
      measurements.check(time.nowMs);
    }
    return measurements.lagMs;
  };
  const write = (ms: number): void => {
    const startedAtMs = time.nowMs;
    turnAfter(ms);
    measurements.written(startedAtMs);
  };
  return { time, measurements, turnAfter, lagAfter, write };
}

test("the lag is unknown before five checks", () => {
  expect(bench().lagAfter(500, 500, 500, 500)).toBe(null);
  expect(bench().lagAfter(500, 500, 500, 500, 500)).toBe(450);
});

test("an event loop with a turn in every tick has no lag", () => {
  expect(bench().lagAfter(50, 50, 20, 50, 50)).toBe(0);
});

test("one long pause is no lag, and one good second ends it", () => {
  expect(bench().lagAfter(50, 50, 5_000, 50, 50)).toBe(0);
  expect(bench().lagAfter(900, 900, 900, 900, 900, 50)).toBe(0);
});

test("the latest turn between two checks counts", () => {
  const { time, measurements, turnAfter } = bench();
  turnAfter(0);
  for (let check = 0; check < 5; check += 1) {
    for (const gapMs of [50, 750, 50]) turnAfter(gapMs);
    measurements.check(time.nowMs);
  }
  expect(measurements.lagMs).toBe(700);
});

test("a member that always has more to apply is as late as this has lasted", () => {
  const gaps = Array.from({ length: 10 }, () => 50);
  expect(bench(true).lagAfter(...gaps)).toBe(300);
  expect(bench(false).lagAfter(...gaps)).toBe(0);
});

test("the time for a write is the median of the last nine, once there are nine", () => {
  const { measurements, write } = bench();
  for (let i = 0; i < 8; i += 1) write(500);
  expect(measurements.writeMs).toBe(null);
  for (const ms of [1, 1, 1, 1]) write(ms);
  expect(measurements.writeMs).toBe(500);
  write(1);
  expect(measurements.writeMs).toBe(1);
});

test("a write that is slow while turns are late is not held against the disk", () => {
  const { time, measurements, write } = bench();
  for (let i = 0; i < 20; i += 1) write(200);
  expect(measurements.writeMs).toBe(200);
  expect(measurements.provenWriteMs(time.nowMs)).toBe(0);
});
