/** Probes without a response: living providers stay when the members are cut off, and dead ones still go down. */

import { expect, test } from "vitest";
import type { TcpCheck } from "../../../src/state/registry/checks.ts";
import { statusOf } from "../../../src/state/registry/model.ts";
import { tcpCheck } from "../../support/values/checks.ts";
import { LocalMember } from "../../support/clusters/local-member.ts";
import { Fleet } from "./fleet.ts";

interface Shape {
  readonly size?: number;
  readonly voters?: number;
  readonly machineOf?: (i: number) => number;
  readonly serviceOf?: (i: number) => number;
  readonly check?: Partial<TcpCheck>;
  readonly state?: LocalMember;
}

/** The ids are numbers. By default each instance has a machine and a service of its own. */
async function healthy({
  size = 12,
  machineOf = Number,
  serviceOf = Number,
  check,
  ...options
}: Shape = {}): Promise<Fleet> {
  const fleet = new Fleet(options);
  fleet.commitMs = 50;
  await fleet.pass(100);
  const definition = tcpCheck({ intervalMs: 2_000, timeoutMs: 1_000, ...check });
  for (let i = 0; i < size; i += 1)
    fleet.add([String(i)], definition, { service: `s${serviceOf(i)}`, host: `m${machineOf(i)}` });
  await fleet.pass(1_000);
  expect(passing(fleet)).toBe(size);
  return fleet;
}

function passing({ state }: Fleet): number {
  return state.registry
    .checkedInstances()
    .filter((one) => statusOf(one) === "up" && one.checks[0]!.result.status === "passing").length;
}

function held({ state }: Fleet): string[] {
  return state.registry.expiry
    .holdsInEffect(state.clusterNow())
    .map(({ cause, instances }) => `${cause} ${instances}`);
}

const silences = ["silent", "noRoute"] as const;

const cuts: Record<string, Shape> = {
  "services of one": {},
  "two large services": { size: 100, serviceOf: (i) => i % 2 },
  "two machines": { size: 6, machineOf: (i) => i % 2 },
  "a single member": { voters: 1 },
  "five members": { voters: 5 },
  "a long interval": { check: { intervalMs: 120_000 } },
  "a long timeout": { check: { timeoutMs: 15_000 } },
  "an early warning": { check: { failuresBeforeCritical: 3 } },
};

test.each(Object.keys(cuts).flatMap((name) => silences.map((how) => [name, how] as const)))(
  "a cut takes no provider down: %s, %s",
  async (name, how) => {
    const fleet = await healthy(cuts[name]);
    const size = passing(fleet);
    let fewest = size;
    fleet.state.onEvents(() => void (fewest = Math.min(fewest, passing(fleet))));
    fleet.target = () => how;
    await fleet.pass(130_000);
    expect(held(fleet)).toEqual([`probes ${size}`]);
    fleet.target = () => "passing";
    await fleet.pass(30_000);
    expect([fewest, held(fleet)]).toEqual([size, []]);
  },
);

test.each([
  [9, 12],
  [6, 6],
])("if %i of 12 are cut off in services of four, with probes 10 s apart, %i stay", async (cut, expected) => {
  const fleet = await healthy({ serviceOf: (i) => i % 3, check: { intervalMs: 10_000 } });
  fleet.target = (id) => (Number(id) < cut ? "silent" : "passing");
  await fleet.pass(25_000);
  expect(passing(fleet)).toBe(expected);
});

const deaths: Record<string, Shape & { readonly dead: number }> = {
  "one process": { dead: 1 },
  "one machine with 30 services": { size: 33, dead: 30, machineOf: (i) => Math.max(i, 29) },
  "a third of the fleet": { size: 150, dead: 50 },
  "five on a laptop": { size: 5, dead: 5, machineOf: () => 0 },
};

test.each(Object.keys(deaths).flatMap((name) => silences.map((how) => [name, how] as const)))(
  "dead providers go down within 0.5 s of their time without holds: %s, %s",
  async (name, how) => {
    const { dead, ...shape } = deaths[name]!;
    const downAtMs = async (state: LocalMember): Promise<number> => {
      const fleet = await healthy({ ...shape, state });
      const living = passing(fleet) - dead;
      fleet.target = (id) => (Number(id) < dead ? how : "passing");
      while (passing(fleet) > living && fleet.nowMs < 10_000) await fleet.pass(50);
      expect(passing(fleet)).toBe(living);
      return fleet.nowMs;
    };
    const withoutHolds = new LocalMember();
    withoutHolds.commit({ kind: "changeHolds", change: "off" });
    expect((await downAtMs(new LocalMember())) - (await downAtMs(withoutHolds))).toBeLessThanOrEqual(500);
  },
);

test("members that are cut off hold nothing while another reaches the fleet", async () => {
  const fleet = await healthy();
  fleet.target = (_, member) => (member === "n3" ? "passing" : "silent");
  await fleet.pass(10_000);
  expect(passing(fleet)).toBe(12);
  fleet.target = (id, member) => (member === "n3" && Number(id) >= 4 ? "passing" : "silent");
  await fleet.pass(4_500);
  expect([passing(fleet), held(fleet)]).toEqual([8, []]);
});

async function cutOff(shape?: Shape): Promise<Fleet> {
  const fleet = await healthy(shape);
  fleet.target = () => "silent";
  await fleet.pass(10_000);
  expect(held(fleet)).toEqual(["probes 12"]);
  return fleet;
}

test("a refused connection counts during a hold", async () => {
  const fleet = await cutOff();
  fleet.target = (id) => (id === "0" ? "refused" : "silent");
  await fleet.pass(2_500);
  expect([passing(fleet), held(fleet)]).toEqual([11, ["probes 11"]]);
});

test("a hold ends after five minutes, and the protection of a service does not begin anew", async () => {
  const fleet = await cutOff({ serviceOf: (i) => i % 2 });
  await fleet.pass(285_000);
  expect(passing(fleet)).toBe(12);
  await fleet.pass(7_000);
  expect(passing(fleet)).toBe(0);
});

test.each(["end", "off"] as const)("an operator's %s lets go of held probes", async (change) => {
  const fleet = await cutOff();
  fleet.state.commit({ kind: "changeHolds", change });
  await fleet.pass(200);
  expect(passing(fleet)).toBe(0);
});

test("a provider that died during a cut goes down when the others have had time to return", async () => {
  const fleet = await cutOff({ serviceOf: (i) => i % 4 });
  fleet.target = (id) => (id === "0" ? "silent" : "passing");
  await fleet.pass(64_000);
  expect([passing(fleet), held(fleet)]).toEqual([11, []]);
});

test("a returning voter that alone reaches the fleet releases the held checks", async () => {
  const fleet = await healthy();
  fleet.dead.add("n3");
  fleet.target = (_, member) => (member === "n3" ? "passing" : "silent");
  await fleet.pass(10_000);
  expect(held(fleet)).toEqual(["probes 12"]);
  fleet.dead.clear();
  await fleet.pass(5_000);
  expect([passing(fleet), held(fleet)]).toEqual([12, []]);
});

test("slow members hold the silence of a single provider", async () => {
  const fleet = await healthy({ size: 1 });
  fleet.target = () => "silent";
  for (let second = 0; second < 10; second += 1) {
    const now = fleet.state.clusterNow();
    const span = { since: now, lastAt: now + 1_000, namespace: null };
    fleet.state.commit({ kind: "noteTrouble", cause: "slow", member: null, span });
    await fleet.pass(1_000);
  }
  expect([passing(fleet), held(fleet)]).toEqual([1, ["slow 1"]]);
});
