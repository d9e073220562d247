/** The migration of untyped checks. The stored forms here are those of the release e047a1e. */

import { expect, test } from "vitest";
import type { Register } from "../../../src/state/registry/commands.ts";
import { statusOf, type Instance } from "../../../src/state/registry/model.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";
import { seededRandom } from "../../support/random.ts";
import { httpCheck, tcpCheck, ttlCheck } from "../../support/values/checks.ts";
import { aKey, register } from "../../support/values/commands.ts";

/** Stores the instances, and returns what a follower has of them when the leader has done its work. */
function migrated(stored: readonly Register[], passMs = 500) {
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(7) });
  const leader = cluster.waitForLeader();
  const follower = cluster.replica(cluster.ids.find((id) => id !== leader)!);
  const statuses = new Set<string>();
  follower.onEvents((events) => {
    for (const event of events)
      if (event.type === "put") statuses.add(`${event.instance.id} ${statusOf(event.instance)}`);
  });
  cluster.mustSubmit(leader, { kind: "batch", operations: stored });
  cluster.time.runFor(passMs);
  cluster.waitForAgreement();
  return { instances: stored.map(({ id }) => follower.registry.instance(aKey(id))), statuses: [...statuses] };
}

const definitionsOf = (instance?: Instance | null) => instance?.checks.map(({ definition }) => definition);

function consulMarks(service: object): [string, string][] {
  return [
    ["rollcall.consul", "{}"],
    ["rollcall.consul.service", JSON.stringify({ id: "a", node: "db1", ...service })],
  ];
}

const storedByConsul: Register = {
  ...register("a", {
    status: "starting",
    ttlMs: 11_000,
    metadata: consulMarks({
      checks: [
        { id: "page", name: "Page", notes: "n", type: "http", removeAfterMs: 90_000 },
        { id: "port", name: "Port", notes: "", type: "tcp" },
      ],
    }),
  }),
  health: {
    keepDownMs: 90_000,
    checks:
      '{"intervalMs":2000,"timeoutMs":1000,"targets":[{"kind":"http","url":"https://me:p%40ss@[::1]/health?deep","method":"GET","headers":{"X":["1","2"]},"body":"","verify":false,"check":"page"},{"kind":"tcp","host":"db1","port":5432,"check":"port"}]}',
  },
};

const storedByNacos: Register = {
  ...register("n", { ttlMs: 10_000 }),
  health: {
    keepDownMs: 86_400_000,
    checks: '{"intervalMs":2000,"timeoutMs":1000,"targets":[{"kind":"tcp","host":"db2","port":3306}]}',
  },
};

test("stored checks of Consul and Nacos become typed checks", () => {
  const [ofConsul, ofNacos] = migrated([storedByConsul, storedByNacos]).instances;
  const times = { intervalMs: 2_000, timeoutMs: 1_000 };
  expect(definitionsOf(ofConsul)).toEqual([
    httpCheck({
      ...times,
      id: "page",
      name: "Page",
      notes: "n",
      deregisterAfterMs: 90_000,
      host: "::1",
      port: 443,
      tls: { verify: false, serverName: null },
      path: "/health?deep",
      headers: [
        ["X", "1"],
        ["X", "2"],
        ["Authorization", `Basic ${btoa("me:p@ss")}`],
      ],
      followsRedirects: true,
    }),
    tcpCheck({ ...times, id: "port", name: "Port", host: "db1", port: 5432 }),
  ]);
  expect(ofNacos?.checks).toMatchObject([
    { definition: tcpCheck({ ...times, host: "db2", port: 3306 }), result: { status: "passing" } },
  ]);
});

test("metadata that only looks like stored checks is harmless, and its lease still ends", () => {
  const metadata = [...consulMarks({ checks: [null] }), ["rollcall.consul.results", "["]] as const;
  expect(migrated([register("a", { metadata })]).instances).toMatchObject([{ hasLease: true, checks: [] }]);
});

test("no instance changes its status by the migration", () => {
  const listed = consulMarks({ checks: [{ id: "beat", name: "", notes: "", type: "ttl", ttlMs: 5_000 }] });
  const health = { keepDownMs: 86_400_000, checks: "" };
  const { instances, statuses } = migrated([
    storedByConsul,
    storedByNacos,
    { ...register("drained", { metadata: listed, status: "draining" }), health },
    register("unchecked", { metadata: [...consulMarks({ checks: [] }), ["rollcall.permanent", "true"]] }),
    register("beating", { metadata: listed }),
    { ...register("ephemeral"), health },
  ]);
  expect(statuses).toEqual([
    "a starting",
    "n up",
    "drained draining",
    "unchecked up",
    "beating up",
    "ephemeral up",
  ]);
  expect(instances).toMatchObject([
    { hasLease: false, health: null, node: "db1", declared: { status: "up" } },
    { hasLease: false, health: null, node: null },
    { hasLease: false, drain: { reason: "" }, declared: { status: "up" } },
    { hasLease: false, node: "db1", declared: { metadata: consulMarks({ checks: [] }) } },
    { hasLease: false, checks: [{ definition: ttlCheck("beat", 5_000) }] },
    { hasLease: true, health },
  ]);
});

test("more instances than fit into one entry are migrated, and none of them expires", () => {
  const health = { ...storedByNacos.health!, keepDownMs: 0 };
  const stored = Array.from({ length: 250 }, (_, i) => ({ ...register(`n${i}`, { ttlMs: 1_000 }), health }));
  expect(migrated(stored, 5_000).instances.map((one) => one?.checks.length)).toEqual(stored.map(() => 1));
});

test("a stored probe that could never pass does not keep its instance from being migrated", () => {
  const health = { ...storedByConsul.health!, checks: storedByConsul.health!.checks.replace("GET", "G T") };
  expect(migrated([{ ...storedByConsul, health }]).instances[0]?.checks[0]?.result).toMatchObject({
    status: "critical",
    output: expect.stringContaining("method"),
  });
});

test("an instance that cannot be migrated does not stop expiry", () => {
  const checks = Array.from({ length: 200 }, (_, i) => ({ id: `c${i}`, name: "", notes: "", type: "" }));
  const refused = register("a", { metadata: consulMarks({ checks }), ttlMs: 600_000 });
  const { instances } = migrated([refused, register("dead", { ttlMs: 1_000 })], 5_000);
  expect(instances).toMatchObject([{ hasLease: true }, null]);
});
