import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { Rights } from "../../../src/serving/access/rights.ts";
import { ResponseCache, sweepEveryMs } from "../../../src/serving/reads/response-cache.ts";
import { localCore } from "../../support/clusters/local-core.ts";

test("a cached response stays while it is used, and is dropped when it is not", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const cache = localCore().core.shared(ResponseCache);
  const bodyOf = (name: string) => cache.get(Rights.all, name, 1)?.body;
  const sweep = async (): Promise<void> => {
    vi.advanceTimersByTime(sweepEveryMs);
    // A slow machine may take each of its few steps in a turn of its own.
    for (let turn = 0; turn < 5; turn += 1) await nextTurn();
  };
  for (const name of ["used", "unused"]) cache.set(Rights.all, name, { body: name, revision: 1 });
  await sweep();
  expect(bodyOf("used")).toBe("used");
  await sweep();
  expect([bodyOf("used"), bodyOf("unused")]).toEqual(["used", undefined]);
});
