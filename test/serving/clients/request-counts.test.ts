import { expect, onTestFinished, test, vi } from "vitest";
import { countedNamesMax, RequestCounts } from "../../../src/serving/clients/request-counts.ts";

test("the busiest token and address are named among any number of others, and forgotten when they stop", () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const counts = new RequestCounts();
  const later = () => {
    vi.advanceTimersByTime(5_000);
    counts.age();
    return counts.report();
  };
  for (let i = 0; i < 2 * countedNamesMax; i += 1) {
    counts.add(`2001:db8::${i.toString(16)}`, "shop");
    for (const token of ["batch", "batch", null]) counts.add("192.0.2.9", token);
  }
  expect(later()).toEqual({
    perSecond: 16_000,
    token: { name: "batch", percent: 50 },
    address: { name: "192.0.2.9", percent: 75 },
  });
  expect(later()).toEqual({ perSecond: 0, token: null, address: null });
});
