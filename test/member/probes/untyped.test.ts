/** Checks in a cluster that is being upgraded. The stored forms here are those of the release e047a1e. */

import { expect, test } from "vitest";
import { checksOf, reportCheck, registrationInForce } from "../../../src/serving/legacy/any-version.ts";
import { Migration } from "../../../src/serving/legacy/check-migration.ts";
import { UntypedRunner } from "../../../src/serving/legacy/untyped-runner.ts";
import { versionOf } from "../../../src/state/machine/versions.ts";
import type { CheckDefinition } from "../../../src/state/registry/checks.ts";
import type { Register } from "../../../src/state/registry/commands.ts";
import { statusOf, type Instance } from "../../../src/state/registry/model.ts";
import type { Caller } from "../../../src/serving/contract.ts";
import { commandVersion, ruleVersions, versionBefore } from "../../../src/state/common/versions.ts";
import { checked, httpCheck, tcpCheck, ttlCheck } from "../../support/values/checks.ts";
import { aKey, register } from "../../support/values/commands.ts";
import { settle } from "../../support/time/hand-clock.ts";
import { localCore } from "../../support/clusters/local-core.ts";
import type { LocalMember } from "../../support/clusters/local-member.ts";

function earlierCluster(): { readonly member: LocalMember; readonly own: Caller } {
  const { core, member } = localCore();
  member.commandVersion = versionBefore("typedChecks");
  member.commit({ kind: "expire" });
  return { member, own: core.own };
}

function find(member: LocalMember, id = "a"): Instance {
  return member.registry.instance(aKey(id))!;
}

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

/** As the Consul gateway registers it. */
function throughConsul(member: LocalMember, definitions: readonly CheckDefinition[]): Register {
  const command = checked("a", definitions, { node: "db1" });
  const declared = { ...command.declared, metadata: consulMarks({}) };
  return registrationInForce(member.registry, { ...command, declared });
}

test("stored checks of Consul and Nacos are read as typed checks", () => {
  const { member } = earlierCluster();
  for (const command of [storedByConsul, storedByNacos]) member.commit(command);
  const times = { intervalMs: 2_000, timeoutMs: 1_000 };
  expect(checksOf(find(member)).map(({ definition }) => definition)).toEqual([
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
  expect(checksOf(find(member, "n"))).toMatchObject([
    { definition: tcpCheck({ ...times, host: "db2", port: 3306 }), result: { status: "passing" } },
  ]);
});

test("metadata that only looks like stored checks is harmless", () => {
  const { member } = earlierCluster();
  member.commit(
    register("a", { metadata: [...consulMarks({ checks: [null] }), ["rollcall.consul.results", "["]] }),
  );
  expect(checksOf(find(member))).toEqual([]);
});

test("before the upgrade is complete, probes are written in the earlier form, and lose nothing", () => {
  const { member } = earlierCluster();
  const definitions = [
    httpCheck({ host: "h", port: 81, failuresBeforeCritical: 3, headers: [["Host", "shop"]] }),
    tcpCheck({ host: "h", port: 82, intervalMs: 5_000, tls: { verify: true, serverName: "db" } }),
  ];
  const command = throughConsul(member, definitions);
  expect(versionOf(command)).toBeLessThanOrEqual(member.commandVersion);
  expect(JSON.parse(command.health!.checks)).toMatchObject({
    intervalMs: 5_000,
    targets: [
      { kind: "http", url: "http://h:81/", check: "http" },
      { kind: "tcp", host: "h", port: 82 },
    ],
  });
  member.commit(command);
  expect(checksOf(find(member)).map(({ definition }) => definition)).toEqual(definitions);
  expect(statusOf(find(member))).toBe("starting");
});

test("details of probes are left out until all members know them, and the earlier form keeps TLSSkipVerify", () => {
  const { member } = earlierCluster();
  const page = httpCheck({ host: "h", port: 81, redirectTls: { verify: false, serverName: null } });
  member.commit(throughConsul(member, [page]));
  expect(checksOf(find(member))[0]?.definition).toEqual(page);
  const definitions = [page, tcpCheck({ failsAtRefusal: true })];
  const storedAt = (version: number): readonly CheckDefinition[] => {
    member.commandVersion = version;
    member.commit({ kind: "expire" });
    const command = throughConsul(member, definitions);
    expect(versionOf(command)).toBe(version);
    member.commit(command);
    return find(member).checks.map(({ definition }) => definition);
  };
  expect(storedAt(versionBefore("probeDetails"))).toEqual([httpCheck({ host: "h", port: 81 }), tcpCheck()]);
  expect(storedAt(ruleVersions.probeDetails)).toEqual(definitions);
});

test("before the upgrade is complete, a TTL check passes, keeps its result, and expires", async () => {
  const { member, own } = earlierCluster();
  member.commit(throughConsul(member, [ttlCheck("beat", 3_000)]));
  await reportCheck(own, find(member), "beat", "warning", "slow");
  member.commit(throughConsul(member, [ttlCheck("beat", 3_000)]));
  expect(statusOf(find(member))).toBe("up");
  expect(checksOf(find(member))[0]?.result).toMatchObject({ status: "warning", output: "slow" });
  member.advance(3_001);
  expect(checksOf(find(member))[0]?.result).toMatchObject({ status: "critical", output: "TTL expired" });
  await reportCheck(own, find(member), "beat", "passing", "");
  expect(statusOf(find(member))).toBe("up");
});

test("the leader keeps running stored probes: passes renew the lease, and failures let it end", async () => {
  const { member } = earlierCluster();
  member.commit(storedByConsul);
  let outcome: "passing" | "critical" = "passing";
  const runner = new UntypedRunner(member, { probe: async () => ({ outcome, output: "" }) }, 10);
  const statusAfter = async (ms: number): Promise<string> => {
    for (let passed = 0; passed < ms; passed += 2_000) {
      member.advance(2_000);
      runner.tick(member.clusterNow());
      await settle();
    }
    return statusOf(find(member));
  };
  member.leaderId = "n2";
  expect(await statusAfter(2_000)).toBe("starting");
  member.leaderId = member.id;
  expect(await statusAfter(20_000)).toBe("up");
  outcome = "critical";
  expect(await statusAfter(12_000)).toBe("down");
  outcome = "passing";
  expect(await statusAfter(2_000)).toBe("up");
});

/** Brings the newest version into force, and lets the leader work for two minutes. */
async function upgrade(member: LocalMember): Promise<Migration> {
  const migration = new Migration(member);
  await migration.tick(0);
  expect(member.submitted, "nothing is written before").toEqual([]);
  member.commandVersion = commandVersion;
  member.commit({ kind: "expire" });
  for (let nowMs = 0; nowMs < 120_000; nowMs += 500) await migration.tick(nowMs);
  return migration;
}

test("after the upgrade stored checks become typed, and no instance changes its status", async () => {
  const { member } = earlierCluster();
  const listed = consulMarks({ checks: [{ id: "beat", name: "", notes: "", type: "ttl", ttlMs: 5_000 }] });
  const health = { keepDownMs: 86_400_000, checks: "" };
  const stored = [
    storedByConsul,
    storedByNacos,
    { ...register("drained", { metadata: listed, status: "draining" }), health },
    register("unchecked", { metadata: [...consulMarks({ checks: [] }), ["rollcall.permanent", "true"]] }),
    { ...register("ephemeral"), health },
  ];
  for (const command of stored) member.commit(command);
  const all = (): Instance[] => stored.map(({ id }) => find(member, id));
  const definitions = (one: Instance): unknown => checksOf(one).map(({ definition }) => definition);
  const before = all();
  const statuses = new Set(before.map((one) => `${one.id} ${statusOf(one)}`));
  member.onEvents((events) => {
    for (const event of events)
      if (event.type === "put") statuses.add(`${event.instance.id} ${statusOf(event.instance)}`);
  });

  expect((await upgrade(member)).isDone).toBe(true);
  expect(statuses.size).toBe(stored.length);
  expect(all().map(definitions)).toEqual(before.map(definitions));
  expect(all()).toMatchObject([
    { hasLease: false, health: null, node: "db1", declared: { status: "up" } },
    { hasLease: false, health: null, node: null },
    { hasLease: false, drain: { reason: "" }, declared: { status: "up" } },
    { hasLease: false, node: "db1", declared: { metadata: consulMarks({ checks: [] }) } },
    { hasLease: true, health },
  ]);
});

test("a stored probe that could never pass does not keep its instance from being migrated", async () => {
  const { member } = earlierCluster();
  const health = { ...storedByConsul.health!, checks: storedByConsul.health!.checks.replace("GET", "G T") };
  member.commit({ ...storedByConsul, health });
  expect((await upgrade(member)).isDone).toBe(true);
  expect(find(member).checks[0]?.result).toMatchObject({
    status: "critical",
    output: expect.stringContaining("method"),
  });
});
