import { PassThrough } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { zooKeeperServer } from "../../../src/protocols/zookeeper/server.ts";
import type { Move } from "../../../src/serving/contract.ts";
import { policies } from "../../../src/serving/policy.ts";
import { waitFor } from "../../../src/serving/follow/wait.ts";
import { listen, serveNacos } from "../../protocols/nacos/serve-nacos.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";
import { ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

type Id = "n1" | "n2" | "n3";
type Counts = Record<Id, number>;
type Balancer = (counts: Counts, moved: number) => Id;

const ids = ["n1", "n2", "n3"] as const;
const leastConnections: Balancer = (counts) => ids.toSorted((one, other) => counts[one] - counts[other])[0]!;
const roundRobin: Balancer = (_, moved) => ids[moved % 3]!;
const pinned: Balancer = () => "n1";

/** n1 is real, and has run for an hour when n3 starts. A client that n1 moves connects where the balancer says. */
function afterRestart(before: Counts, balancer: Balancer, move: Move | null = {}) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { core, member } = localCore();
  const world = {
    counts: { ...before, n1: 0 },
    moved: 0,
    balancer,
    n2: "ready" as "ready" | "not ready" | "down" | "overloaded",
    n2StartedAtMs: 0,
    n3StartedAtMs: 0,
    restartN2: () => void (world.n2StartedAtMs = performance.now()),
    restartN3: () => void (world.n3StartedAtMs = performance.now()),
    /** Returns how many clients were moved meanwhile. */
    pass: (seconds: number): number => {
      const { moved } = world;
      vi.advanceTimersByTime(seconds * 1_000);
      return world.moved - moved;
    },
    connect: (id: Id): void => {
      world.counts[id] += 1;
      if (id !== "n1") return;
      const output = new PassThrough();
      const subscription = core.identify(aRequest(output), policies.listServices).subscribe();
      if (move !== null) subscription.allowMove(move);
      subscription.onEnd(({ cause }) => {
        if (cause !== "moved") return;
        output.emit("close");
        world.counts.n1 -= 1;
        world.moved += 1;
        world.connect(world.balancer(world.counts, world.moved));
      });
    },
  };
  const reportOf = (id: Id, startedAtMs: number, isReady: boolean) => ({
    isReady,
    uptimeMs: performance.now() - startedAtMs,
    subscriptions: world.counts[id],
  });
  member.otherReports = () => [
    [
      "n2",
      world.n2 === "down"
        ? null
        : {
            ...reportOf("n2", world.n2StartedAtMs, world.n2 !== "not ready"),
            hasBacklog: world.n2 === "overloaded",
          },
    ],
    ["n3", reportOf("n3", world.n3StartedAtMs, true)],
  ];
  world.pass(3_600);
  for (let i = 0; i < before.n1; i += 1) world.connect("n1");
  world.restartN3();
  return world;
}

test.each([
  ["least connections", leastConnections],
  ["round robin", roundRobin],
])("behind %s, a member moves a few clients each second until it has about its share", (_, balancer) => {
  const world = afterRestart({ n1: 900, n2: 0, n3: 0 }, balancer);
  expect(world.pass(14)).toBe(0);
  const eachSecond = Array.from({ length: 180 }, () => world.pass(1));
  expect(Math.max(...eachSecond)).toBe(20);
  const { n1, n2, n3 } = world.counts;
  expect(n1 - Math.min(n2, n3)).toBeLessThanOrEqual(60);
  expect(n1).toBeGreaterThanOrEqual(300);
  expect(world.pass(3_600)).toBe(0);
});

test("clients spread out when only every other move reaches an emptier member", () => {
  const turns = ["n1", "n2", "n1", "n3"] as const;
  const world = afterRestart({ n1: 300, n2: 0, n3: 0 }, (_, moved) => turns[moved % 4]!);
  world.pass(600);
  expect(world.counts.n1).toBeLessThan(120);
});

test("a member moves at most twice as many clients as it had at the start", () => {
  const world = afterRestart({ n1: 20, n2: 0, n3: 0 }, leastConnections);
  world.pass(2);
  for (let i = 0; i < 300; i += 1) world.connect("n1");
  expect(world.pass(600)).toBe(40);
});

test("clients that come straight back are moved in two short trials, and then only after another start", () => {
  const world = afterRestart({ n1: 60, n2: 0, n3: 0 }, pinned);
  expect([world.pass(30), world.pass(160), world.pass(60), world.pass(3_600)]).toEqual([20, 0, 20, 0]);
  world.restartN3();
  expect(world.pass(30)).toBe(20);
});

test("clients spread out when the load balancer takes two minutes to use the new member", () => {
  const world = afterRestart({ n1: 300, n2: 0, n3: 0 }, pinned);
  world.pass(120);
  world.balancer = leastConnections;
  world.pass(180);
  expect(world.counts.n1).toBeLessThan(120);
});

test("clients spread out when a rolling restart stops each member as soon as the one before is ready", () => {
  const world = afterRestart({ n1: 30, n2: 270, n3: 0 }, leastConnections);
  world.pass(1);
  world.n2 = "down";
  for (; world.counts.n2 > 0; world.counts.n2 -= 1) world.connect("n1");
  world.pass(5);
  world.restartN2();
  // When n2 is ready, it is older than n3 was when n2 stopped.
  world.pass(2);
  world.n2 = "ready";
  world.pass(600);
  expect(world.counts.n1).toBeLessThan(120);
});

test.each(["down", "not ready", "overloaded"] as const)(
  "nobody is moved while another member is %s",
  (state) => {
    const world = afterRestart({ n1: 300, n2: 0, n3: 0 }, leastConnections);
    expect(world.pass(17)).toBeGreaterThan(0);
    world.n2 = state;
    expect(world.pass(60)).toBe(0);
    world.n2 = "ready";
    expect(world.pass(1)).toBeGreaterThan(0);
  },
);

test("nobody is moved later than ten minutes after a start", () => {
  const world = afterRestart({ n1: 300, n2: 0, n3: 0 }, leastConnections);
  world.pass(5);
  world.n2 = "not ready";
  world.pass(600);
  world.n2 = "ready";
  expect(world.pass(600)).toBe(0);
});

test("clients that chose their member after the start are left alone", () => {
  const world = afterRestart({ n1: 0, n2: 0, n3: 0 }, leastConnections);
  world.pass(2);
  for (let i = 0; i < 300; i += 1) world.connect("n1");
  expect(world.pass(600)).toBe(0);
});

test.each([
  ["few clients", { n1: 10, n2: 0, n3: 0 }, {}],
  ["a small difference", { n1: 1_100, n2: 1_000, n3: 900 }, {}],
  ["less than the average", { n1: 100, n2: 500, n3: 0 }, {}],
  ["clients of a protocol that does not allow it", { n1: 300, n2: 0, n3: 0 }, null],
  ["clients for which it is not safe", { n1: 300, n2: 0, n3: 0 }, { isSafe: () => false }],
])("a member with %s moves nobody", (_, counts, move) => {
  expect(afterRestart(counts, leastConnections, move).pass(600)).toBe(0);
});

test("a client that ignores the request is asked only once", () => {
  const ask = vi.fn<() => void>();
  afterRestart({ n1: 12, n2: 0, n3: 0 }, leastConnections, { ask }).pass(600);
  expect(ask).toHaveBeenCalledTimes(12);
});

test("a long poll that is moved ends as after its timeout, and closes its connection", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { core, member } = localCore();
  member.otherReports = () => [["n2", { isReady: true, uptimeMs: performance.now(), subscriptions: 0 }]];
  const outputs = Array.from({ length: 30 }, () =>
    Object.assign(new PassThrough(), { shouldKeepAlive: true }),
  );
  const ends: string[] = [];
  for (const output of outputs) {
    const caller = core.identify(aRequest(output), policies.listServices);
    void waitFor(caller, { awaited: [], waitMs: 300_000 }).then((end) => ends.push(end));
  }
  await vi.advanceTimersByTimeAsync(15_500);
  expect(ends).toEqual(["timeout", "timeout"]);
  expect(outputs.filter(({ shouldKeepAlive }) => !shouldKeepAlive)).toHaveLength(2);
});

test("Go's listeners of configurations and ZooKeeper's persistent watches stay, because they would miss changes", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const { core, member, server, connect } = await serveNacos();
  await vi.advanceTimersByTimeAsync(20_000);
  const port = await server.openProtocol(listen, zooKeeperServer);
  const session = () => new ZooKeeperClient(port).start(40_000);
  const [listener, idle, persistent, once] = [connect(), connect(), await session(), await session()];
  await listener.ask("ConfigBatchListenRequest", { listen: true, configListenContexts: [{ dataId: "a" }] });
  await idle.ask("HealthCheckRequest");
  await persistent.ask("addWatch", (request) => request.text("/").int(1));
  await once.children("/", true);
  // These cannot be moved, so the member asks every client that can.
  for (let i = 0; i < 30; i += 1)
    core.identify(aRequest(new PassThrough()), policies.listServices).subscribe();
  member.otherReports = () => [["n2", { isReady: true, uptimeMs: 15_000, subscriptions: 0 }]];
  await vi.advanceTimersByTimeAsync(4_000);

  await once.closed();
  await expect(idle.heard()).rejects.toThrow(/ended|closed/);
  expect((await listener.ask("HealthCheckRequest"))[0]).toBe("HealthCheckResponse");
  await persistent.create("/a");
  await persistent.untilEvents(1);
});
