import { once } from "node:events";
import { connect } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { isIn, thresholdOf } from "../../../src/api/diagnosis/condition.ts";
import { etcdServer } from "../../../src/protocols/etcd/server.ts";
import { AcceptQueues } from "../../../src/serving/overload/accept-queues.ts";
import { handshakesPerTurn } from "../../../src/serving/overload/handshakes.ts";
import { serve } from "../../protocols/native/harness.ts";
import { restoreClock, stopClock } from "../../support/time/fake-clock.ts";

beforeEach(stopClock);
afterEach(restoreClock);

const turnMs = 100;
const backlogMs = thresholdOf("backlog");

/** A member whose every turn takes 100 ms. `turns` resolves with whether it reported a backlog in each. */
async function slowMember() {
  const { server, member } = await serve();
  const port = await server.openProtocol({ host: "127.0.0.1", port: 0 }, (shared) => etcdServer(shared, []));
  const open = (): Promise<unknown> => {
    const socket = connect(port, "127.0.0.1").on("error", () => {});
    onTestFinished(() => void socket.destroy());
    return once(socket, "connect");
  };
  const turns = async (count: number): Promise<readonly boolean[]> => {
    const reported = [];
    while (reported.length < count) {
      await nextTurn();
      vi.advanceTimersByTime(turnMs);
      reported.push(member.servingReports().get(member.id)!.hasBacklog === true);
    }
    return reported;
  };
  return { open, turns };
}

test("a member reports a backlog while many clients wait to be accepted, and not afterwards", async () => {
  const { open, turns } = await slowMember();
  await Promise.all(Array.from({ length: 100 }, open));
  const reported = await turns(200);
  expect(reported.indexOf(true) * turnMs).toBeGreaterThanOrEqual(backlogMs - 2 * turnMs);
  expect(reported.at(-1)).toBe(false);
});

test("a slow member that keeps up with its new connections reports none", async () => {
  const { open, turns } = await slowMember();
  for (let burst = 0; burst < 10; burst += 1) {
    await Promise.all(Array.from({ length: 5 }, open));
    expect(await turns(10)).not.toContain(true);
  }
});

test.for([
  { msPerConnection: 1, hasBacklog: false },
  { msPerConnection: 2, hasBacklog: true },
])(
  "a queue that is never empty, and takes $msPerConnection ms for a connection, has a backlog: $hasBacklog",
  async ({ msPerConnection, hasBacklog }) => {
    const [queues, listener] = [new AcceptQueues(), {}];
    const seen = new Set<boolean>();
    for (let ms = 0; ms < 3 * backlogMs; ms += msPerConnection) {
      queues.accepted(listener);
      await nextTurn();
      vi.advanceTimersByTime(msPerConnection);
      if (ms >= backlogMs) seen.add(isIn("backlog", queues));
    }
    expect([...seen]).toEqual([hasBacklog]);
  },
);

test("a connection whose handshake waits behind newer ones is a backlog too", async () => {
  const queues = new AcceptQueues();
  const handshakes = queues.addHandshakes();
  const oldest = handshakes.enter();
  for (let ms = 0; ms < backlogMs; ms += turnMs) {
    expect(isIn("backlog", queues)).toBe(false);
    for (let i = 0; i < handshakesPerTurn; i += 1) void handshakes.enter();
    await nextTurn();
    vi.advanceTimersByTime(turnMs);
  }
  expect(isIn("backlog", queues)).toBe(true);
  await oldest;
  expect(isIn("backlog", queues)).toBe(false);
});
