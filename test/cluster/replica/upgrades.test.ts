/** Upgrades of a running cluster: members of an older release beside newer ones. */

import { expect, test } from "vitest";
import type { WriteResponse } from "../../../src/cluster/replica/writes/write-queue.ts";
import { aKey, deregister, register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";

const newCommand = { kind: "removeService", namespace: "default", service: "old" } as const;

function ofFirstRelease(): VirtualCluster {
  const commandVersions = { n1: 1, n2: 1, n3: 1 };
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(7), commandVersions });
  const leader = cluster.waitForLeader();
  cluster.mustSubmit(leader, register("a", {}, "old"));
  cluster.mustSubmit(leader, deregister("a", "old"));
  return cluster;
}

function upgrade(cluster: VirtualCluster, id: string): void {
  cluster.commandVersions.delete(id);
  cluster.restart(id);
  cluster.waitForLeader();
}

test("a cluster is upgraded member by member under load, and new commands wait for the last one", () => {
  const cluster = ofFirstRelease();
  const answers: WriteResponse[] = [];
  let sent = 0;
  const load = (): void => {
    const id = cluster.running[sent % cluster.running.length]!;
    const options = { timeoutMs: 10_000, idempotencyKey: `k${sent}`, by: null };
    cluster.replica(id).writes.submit(register(`a${sent}`), options, (answer) => answers.push(answer));
    sent += 1;
    if (sent < 400) cluster.time.after(20, load);
  };
  load();
  for (const [id, oldest] of [
    ["n1", "n2"],
    ["n2", "n3"],
  ] as const) {
    upgrade(cluster, id);
    for (const at of cluster.ids) {
      const refused = cluster.submit(at, newCommand);
      expect(refused).toMatchObject({
        kind: "error",
        error: { code: "unavailable", outcome: "not_applied" },
      });
      expect(refused).toHaveProperty("error.message", expect.stringContaining(`upgrade ${oldest}`));
      expect(cluster.replica(at).registry.commandVersion).toBe(1);
    }
  }
  upgrade(cluster, "n3");
  cluster.time.runUntil(() => sent === 400 && cluster.running.length === 3, 20_000, "the load");
  cluster.waitForAgreement();
  for (const id of cluster.ids) expect(cluster.replica(id).registry.commandVersion).toBe(commandVersion);
  expect(cluster.mustSubmit("n2", newCommand)).toMatchObject({ kind: "removeService" });
  const applied = answers.filter((answer) => answer.kind === "result" && answer.result.ok).length;
  expect(applied).toBeGreaterThan(300);
  expect(cluster.replica("n1").registry.instanceCount).toBeGreaterThanOrEqual(applied);
});

test("renewals with a load succeed beside older members, which it reaches once all are upgraded", () => {
  const cluster = ofFirstRelease();
  cluster.mustSubmit("n1", register("a", { ttlMs: 600_000 }));
  const loadsAfterRenewal = (): (number | null)[] => {
    const renewal = { key: aKey("a"), incarnation: null, status: null, loadPercent: 40 };
    let isRenewed = false;
    cluster.replica("n1").renewals.renew(renewal, 10_000, ({ ok }) => (isRenewed = ok));
    cluster.time.runUntil(() => isRenewed, 10_000, "the renewal");
    cluster.waitForAgreement();
    return cluster.ids.map((id) => cluster.replica(id).registry.load(aKey("a")));
  };
  expect(loadsAfterRenewal()).toEqual([null, null, null]);
  for (const id of cluster.ids) upgrade(cluster, id);
  const isRaised = (): boolean => cluster.replica("n1").registry.commandVersion === commandVersion;
  cluster.time.runUntil(isRaised, 10_000, "the new version");
  expect(loadsAfterRenewal()).toEqual([0.4, 0.4, 0.4]);
});

test("a member that is down holds new commands back, because it may return with the old release", () => {
  const cluster = ofFirstRelease();
  cluster.crash("n3");
  upgrade(cluster, "n1");
  upgrade(cluster, "n2");
  cluster.time.runFor(5_000);
  const refused = cluster.submit("n1", newCommand);
  expect(refused).toHaveProperty("error.message", expect.stringContaining("n3 does not answer"));
  cluster.start("n3");
  cluster.time.runFor(5_000);
  expect(cluster.replica("n3").registry.commandVersion).toBe(1);
});

test("the version in force survives a restart of all members", () => {
  const cluster = ofFirstRelease();
  for (const id of cluster.ids) upgrade(cluster, id);
  cluster.time.runFor(15_000);
  for (const id of cluster.ids) cluster.crash(id);
  const ended: string[] = [];
  cluster.onFatal = (_id, error) => ended.push(String(error));
  for (const id of cluster.ids) expect(cluster.start(id).registry.commandVersion).toBe(commandVersion);
  expect(ended).toEqual([]);
});
