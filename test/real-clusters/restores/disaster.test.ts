// Backup, restore and recovery, with real members and the commands that an operator types.

import { execFileSync, spawnSync, type SpawnSyncReturns } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { rollcall } from "../../cli/commands.ts";
import { steadyLeader, TestCluster, type ClusterAnswer } from "../../support/clusters/cluster.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const program = fileURLToPath(new URL("../../../src/cli/main.ts", import.meta.url));
const instances = "/v1/services/web/instances";
const body = { host: "10.0.0.1", port: 80, ttlMs: 600_000 };

async function command(
  ...args: readonly string[]
): Promise<{ readonly status: number; readonly said: string }> {
  const { status, printed, noted } = await rollcall(...args);
  return { status, said: printed + noted };
}

async function register(cluster: TestCluster, member: MemberProcess, ids: readonly string[]): Promise<void> {
  for (const id of ids) {
    const answer = await cluster.request(member, "PUT", `${instances}/${id}`, body);
    expect(answer.status, JSON.stringify(answer.body)).toBe(201);
  }
}

async function idsAt(cluster: TestCluster, member: MemberProcess): Promise<readonly string[]> {
  const answer = await cluster.request<{ instances: readonly { id: string }[] }>(member, "GET", instances);
  return answer.body.instances.map(({ id }) => id);
}

async function serve(
  cluster: TestCluster,
  id: string,
  flags: Readonly<Record<string, string>> = {},
): Promise<MemberProcess> {
  const member = await cluster.add(id, flags);
  member.start();
  await waitFor(async () => (await cluster.request(member, "GET", "/readyz")).status === 200, {
    what: `${id} is ready`,
  });
  return member;
}

test("a backup of a running cluster can be restored as a new cluster, and a damaged backup is refused", async () => {
  const cluster = await TestCluster.start({ size: 1 });
  const [first] = cluster.members;
  if (first === undefined) throw new Error("no member");
  await register(cluster, first, ["a1", "a2", "a3"]);
  const before = await cluster.request<ClusterAnswer>(first, "GET", "/v1/cluster");
  const file = join(cluster.folder, "registry.backup");
  const server = ["--server", first.clientUrl];

  const saved = await command(...server, "backup", file);
  expect(saved.status, saved.said).toBe(0);
  expect(saved.said).toContain("holds 3 instances and 0 keys at revision 3");
  expect((await command("inspect", file)).said).toContain("state: 3 instances and 0 keys at revision 3");
  expect((await command(...server, "backup", file)).said).toContain("exists already");
  const piped = execFileSync(
    fileURLToPath(new URL("../../../scripts/rollcall", import.meta.url)),
    [...server, "backup", "-"],
    // As in a read-only container, there is no folder for temporary files.
    { stdio: "pipe", env: { ...process.env, TMPDIR: "/dev/null/none" } },
  );
  writeFileSync(`${file}.piped`, piped);
  expect((await command("inspect", `${file}.piped`)).said).toContain("state: 3 instances");

  const data = join(cluster.folder, "m1");
  const to = ["--data", `${data}/`, "--id", "m1"];
  const damaged = readFileSync(file);
  damaged[100] = (damaged[100] ?? 0) ^ 1;
  writeFileSync(`${file}.damaged`, damaged);
  expect(await command("restore", `${file}.damaged`, ...to)).toMatchObject({ status: 1 });
  expect(await command("inspect", `${file}.damaged`)).toMatchObject({ status: 1 });
  const restored = await command("restore", file, ...to);
  expect(restored.status, restored.said).toBe(0);
  expect(restored.said).toContain("Consul services whose checks are HTTP, TCP or gRPC");
  expect((await command("restore", file, ...to)).said).toContain("is not empty");
  expect(restored.said).toContain("Start m1 with its usual options");
  expect(restored.said).toMatch(/the state of \S+Z \(\S+ ago\)/);

  const member = await serve(cluster, "m1");
  expect(await idsAt(cluster, member)).toEqual(["a1", "a2", "a3"]);
  const after = await cluster.request<ClusterAnswer>(member, "GET", "/v1/cluster");
  expect(after.body.clusterId).not.toBe(before.body.clusterId);
  expect(after.body.revision).toBeGreaterThanOrEqual(2 ** 40);
  await register(cluster, member, ["a4"]);

  // The new log begins after the backup, so a member that joins needs a snapshot.
  const joining = await serve(cluster, "m2", { join: member.clientUrl });
  expect(await idsAt(cluster, joining)).toEqual(["a1", "a2", "a3", "a4"]);

  const seen = await cluster.request<ClusterAnswer>(member, "GET", "/v1/cluster");
  const again = await rollcall("restore", file, "--data", `${data}-again`, "--id", "m1", "--output", "json");
  const { revision } = JSON.parse(again.printed) as ClusterAnswer;
  expect(revision, "a second restore").toBeGreaterThan(seen.body.revision);
});

test("after a majority is lost, a new cluster can be made from the data folder of one member", async () => {
  const cluster = await TestCluster.start({ flags: steadyLeader });
  const [first, second, third] = cluster.members;
  if (first === undefined || second === undefined || third === undefined) throw new Error("no members");
  await register(cluster, first, ["a1", "a2"]);
  await cluster.sameState();
  for (const member of [first, second, third]) await member.kill();
  second.wipe();
  third.wipe();

  const args = ["recover", first.settings.dataFolder, "--data", join(cluster.folder, "m1"), "--id", "m1"];
  const asked = await command(...args);
  expect(asked).toMatchObject({ status: 4 });
  expect(asked.said).toContain("--i-accept-data-loss");
  expect(asked.said).toMatch(/^MEMBER +LAST ENTRY +OF TERM +SNAPSHOT AT +INSTANCES +REVISION +DAMAGED /m);
  expect(asked.said).toMatch(/^n1 +\d+ +\d+ +\d+ +2 +2 +no +yes /m);
  const json = await command(...args, "--output", "json");
  expect(json).toMatchObject({ status: 4 });
  expect(json.said).toContain('"instances": 2');
  expect(await command("recover", first.settings.dataFolder)).toMatchObject({ status: 4 });
  expect(await command(...args, "--i-accept-data-loss")).toMatchObject({ status: 0 });
  const member = await serve(cluster, "m1");
  expect(await idsAt(cluster, member)).toEqual(["a1", "a2"]);

  // The old member belongs to the old cluster, and must not join the new one.
  first.start();
  await waitFor(async () => (await cluster.request(first, "GET", "/readyz")).status === 503, {
    what: "n1 answers",
  });
  const { body: picture } = await cluster.request<ClusterAnswer>(member, "GET", "/v1/cluster");
  expect(picture.members.map(({ id }) => id)).toEqual(["m1"]);
  expect(picture.revision).toBeGreaterThanOrEqual(2 ** 40);
});

/** For `node --import`: a release with a bug, in which an entry that names the service `poison` cannot be applied. */
const withBug = `data:text/javascript,${encodeURIComponent(`
  import { Machine } from ${JSON.stringify(new URL("../../../src/state/machine/machine.ts", import.meta.url).href)};
  const { apply } = Machine.prototype;
  Machine.prototype.apply = function (batch, clusterTime) {
    if (JSON.stringify(batch).includes("poison")) throw new TypeError("a planted bug");
    return apply.call(this, batch, clusterTime);
  };`)}`;

test("an entry that stops every member is skipped as the manual says, and nothing else is lost", async () => {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const environment = { NODE_OPTIONS: `--import ${withBug}` };
  for (const member of cluster.members) {
    member.settings = { ...member.settings, environment };
    member.start();
  }
  const leader = cluster.member(await cluster.ready());
  await register(cluster, leader, ["a1", "a2"]);
  const poisoned = await cluster
    .request(leader, "PUT", "/v1/services/poison/instances/a", body)
    .catch(() => null);
  expect(poisoned?.status).not.toBe(201);
  await leader.ended();
  // The next leader ends too. Its follower may be left without learning that the entry is committed.
  await Promise.race(cluster.others(leader.id).map((member) => member.ended()));
  for (const member of cluster.members) if (member.isRunning) await member.kill();
  const [, index = ""] = /log entry (\d+) cannot be applied/.exec(leader.log) ?? [];
  expect(leader.log).toContain("a planted bug");

  const folders = cluster.members.map(({ settings }) => settings.dataFolder);
  const recover = (...args: readonly string[]): SpawnSyncReturns<string> =>
    spawnSync(process.execPath, ["--import", withBug, program, "recover", ...folders, ...args], {
      encoding: "utf8",
    });
  expect(recover().stdout).toContain(`log entry ${index} cannot be applied: a planted bug`);
  expect(recover("--skip-entry", "999").stdout).toContain(`log entry ${index} cannot be applied`);
  expect((await command("inspect", leader.settings.dataFolder)).said).toContain("register default/poison/a");
  expect((await command("inspect", leader.settings.dataFolder, "--entries", "0")).said).not.toContain(
    "register default/poison/a",
  );
  const recovered = recover(
    "--skip-entry",
    index,
    "--i-accept-data-loss",
    "--data",
    join(cluster.folder, "m1"),
    "--id",
    "m1",
  );
  expect(recovered.status, recovered.stderr).toBe(0);

  const member = await cluster.add("m1", {});
  member.settings = { ...member.settings, environment };
  member.start();
  await waitFor(async () => (await cluster.request(member, "GET", "/readyz")).status === 200, {
    what: "m1 is ready",
  });
  expect(await idsAt(cluster, member)).toEqual(["a1", "a2"]);
});
