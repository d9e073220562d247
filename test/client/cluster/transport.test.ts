import { expect, onTestFinished, test } from "vitest";
import { HttpTransport } from "../../../src/client/cluster/transport.ts";
import type { Clock } from "../../../src/client/lib/clock.ts";
import { serve } from "../../protocols/native/harness.ts";

/** A process whose timers run only when the test says so, each after a stall of ten seconds. */
async function aStalledRequest() {
  const { url: server } = await serve();
  const timers = new Set<() => void>();
  let nowMs = 0;
  const clock: Clock = {
    now: () => nowMs,
    after: (_, run) => {
      timers.add(run);
      return () => timers.delete(run);
    },
  };
  const transport = new HttpTransport({ clientName: "test", keepsProcessAlive: true, clock });
  onTestFinished(() => transport.close());
  const response = transport.request({
    server,
    method: "GET",
    path: "/livez",
    headers: {},
    timeoutMs: 2_000,
  });
  while (timers.size === 0) await Promise.resolve();
  const stall = (): void => {
    nowMs += 10_000;
    const due = [...timers];
    timers.clear();
    for (const run of due) run();
  };
  return { response, stall };
}

test("a process that has stalled for longer than its timeout still reads the response", async () => {
  const { response, stall } = await aStalledRequest();
  stall();
  expect((await response).status).toBe(200);
});

test("a process that stalls in every turn gives a request up all the same", async () => {
  const { response, stall } = await aStalledRequest();
  for (let turn = 0; turn < 4; turn += 1) stall();
  await expect(response).rejects.toMatchObject({ kind: "timeout" });
});
