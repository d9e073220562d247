/** Upgrades of a running cluster: members of an older release beside newer ones. */

import { checked, ttlCheck } from "../../support/values/checks.ts";
import { expect, test } from "vitest";
import type { WriteResponse } from "../../../src/cluster/replica/writes/write-queue.ts";
import { aKey, register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";
import { commandVersion, sharedVersion } from "../../../src/state/common/versions.ts";

const newCommand = {
  kind: "patch",
  ...aKey("kept"),
  changes: { drainedUntil: "undrain" },
  incarnation: null,
  ifRevision: null,
} as const;

function ofLastRelease(): VirtualCluster {
  const commandVersions = { n1: sharedVersion, n2: sharedVersion, n3: sharedVersion };
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(7), commandVersions });
  const leader = cluster.waitForLeader();
  cluster.mustSubmit(leader, register("kept", { ttlMs: 600_000 }));
  return cluster;
}

function upgrade(cluster: VirtualCluster, id: string): void {
  cluster.commandVersions.delete(id);
  cluster.restart(id);
  cluster.waitForLeader();
}

test("a cluster is upgraded member by member under load, and new commands wait for the last one", () => {
  const cluster = ofLastRelease();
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
    cluster.time.runFor(200);
    for (const at of cluster.ids) {
      const refused = cluster.submit(at, newCommand);
      expect(refused).toMatchObject({
        kind: "error",
        error: { code: "unavailable", outcome: "not_applied" },
      });
      expect(refused).toHaveProperty("error.message", expect.stringContaining(`upgrade ${oldest}`));
      expect(cluster.replica(at).registry.commandVersion).toBe(sharedVersion);
    }
  }
  upgrade(cluster, "n3");
  cluster.time.runUntil(() => sent === 400 && cluster.running.length === 3, 20_000, "the load");
  cluster.waitForAgreement();
  for (const id of cluster.ids) expect(cluster.replica(id).registry.commandVersion).toBe(commandVersion);
  expect(cluster.mustSubmit("n2", newCommand)).toMatchObject({ kind: "patch" });
  const applied = answers.filter((answer) => answer.kind === "result" && answer.result.ok).length;
  expect(applied).toBeGreaterThan(300);
  expect(cluster.replica("n1").registry.instanceCount).toBeGreaterThanOrEqual(applied);
});

test("a member that is down holds new commands back, because it may return with the old release", () => {
  const cluster = ofLastRelease();
  cluster.crash("n3");
  upgrade(cluster, "n1");
  upgrade(cluster, "n2");
  cluster.time.runFor(5_000);
  const refused = cluster.submit("n1", newCommand);
  expect(refused).toHaveProperty("error.message", expect.stringContaining("n3 does not answer"));
  cluster.start("n3");
  cluster.time.runFor(5_000);
  expect(cluster.replica("n3").registry.commandVersion).toBe(sharedVersion);
});

test("the version in force survives a restart of all members", () => {
  const cluster = ofLastRelease();
  for (const id of cluster.ids) upgrade(cluster, id);
  cluster.time.runFor(15_000);
  for (const id of cluster.ids) cluster.crash(id);
  const ended: string[] = [];
  cluster.onFatal = (_id, error) => ended.push(String(error));
  for (const id of cluster.ids) expect(cluster.start(id).registry.commandVersion).toBe(commandVersion);
  expect(ended).toEqual([]);
});

test("a new cluster writes no entry of an old version, also with a member down and before its first election", () => {
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(7) });
  cluster.crash("n3");
  const check = ttlCheck("beat", 60_000);
  cluster.mustSubmit("n2", checked("a/b", [check]));
  expect(cluster.replica("n2").registry.commandVersion).toBe(sharedVersion);
  expect(cluster.replica("n2").registry.instance(aKey("a/b"))?.checks).toMatchObject([{ definition: check }]);
});

test("a cluster without writes leaves its old version as soon as it has a leader", () => {
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(7) });
  cluster.crash("n3");
  const { registry } = cluster.replica(cluster.waitForLeader());
  cluster.time.runFor(100);
  expect(registry.commandVersion).toBe(sharedVersion);
});
