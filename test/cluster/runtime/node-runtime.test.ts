import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { nodeScheduler } from "../../../src/cluster/runtime/node-runtime.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("a timer's task runs one turn of the event loop after it is due", () => {
  const ran: string[] = [];
  nodeScheduler.after(10, () => ran.push("timer"));
  setTimeout(() => setImmediate(() => ran.push("what had arrived")), 9);
  vi.advanceTimersByTime(9);
  vi.advanceTimersByTime(1);
  expect(ran).toEqual(["what had arrived"]);
  vi.advanceTimersByTime(1);
  expect(ran).toEqual(["what had arrived", "timer"]);
});

test("a task that is cancelled between being due and running does not run", () => {
  const ran: string[] = [];
  const cancel = nodeScheduler.after(10, () => ran.push("timer"));
  setTimeout(() => setImmediate(cancel), 10);
  vi.advanceTimersByTime(9);
  cancel();
  vi.advanceTimersByTime(100);
  expect(ran).toEqual([]);
});
