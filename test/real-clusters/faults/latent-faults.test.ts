/** Faults that show only at the next failure or restart, and the manual's restart in spite of them. */

import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import type { Verdict } from "../../../src/api/diagnosis/verdict.ts";
import type { Cluster } from "../../../src/api/types.ts";
import { readSurvivor } from "../../../src/cluster/storage/disaster/survivors.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const instance = { host: "127.0.0.1", port: 80, ttlMs: 600_000 };
const neverCampaigns = { "election-ms": "60000", "disk-stall-ms": "60000" };

const serverOf = (members: readonly MemberProcess[]) => ({
  ROLLCALL_SERVER: members.map(({ clientUrl }) => clientUrl).join(","),
});

/** Without the problems that a busy machine causes. */
async function problemsAt(members: readonly MemberProcess[]): Promise<readonly Verdict[]> {
  const { stdout } = await rollcall(["doctor", "-o", "json", "--timeout", "20s"], serverOf(members));
  const { problems } = JSON.parse(stdout) as { readonly problems: readonly Verdict[] };
  return problems.filter(({ code }) => !/_slow|expiry_held/.test(code));
}

const codesAt = async (members: readonly MemberProcess[]) => [
  ...new Set((await problemsAt(members)).map(({ code }) => code)),
];

const toleratedAt = async (cluster: TestCluster, member: MemberProcess) =>
  (await cluster.request<Cluster>(member, "GET", "/v1/cluster")).body.failuresTolerated;

const put = async (cluster: TestCluster, member: MemberProcess, id: string) =>
  (await cluster.request(member, "PUT", `/v1/services/web/instances/${id}`, instance)).status;

/**
 * Runs the loop of the manual. Its `ssh` restarts a member of this test. Resolves with the members that it restarted, and
 * its outcome. If `startsFail`, `ssh` waits until the new process has ended, so the loop need not wait long for it.
 */
async function rollingRestart(cluster: TestCluster, { startsFail = false } = {}): Promise<readonly string[]> {
  const page = readFileSync(join(root, "src/manual/restart.md"), "utf8");
  const [, loop = ""] = /(\(for member in[^]*?)```/.exec(page)!;
  const restarted: string[] = [];
  const machines = createServer((request, response) => {
    const member = cluster.member(request.url!.slice(1));
    restarted.push(member.id);
    void member.kill("SIGTERM").then(async () => {
      member.start();
      if (startsFail) await member.ended();
      response.end();
    });
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void machines.close());
  await once(machines, "listening");
  const script = [
    `limit() { [ "$2" = ready ] && ${startsFail} && echo 3s || echo 60s; }`,
    `rollcall() { "${root}scripts/rollcall" "$@" --for "$(limit "$@")"; }`,
    `ssh() { "${process.execPath}" -e "fetch('http://127.0.0.1:${(machines.address() as AddressInfo).port}/\${1%%.*}')"; }`,
    ...cluster.members.map(({ id, clientUrl }) => `url_${id}=${clientUrl}`),
    loop.replace("https://$member.example.com:7401", '"$(eval echo \\$url_$member)"'),
  ].join("\n");
  const env = { ...process.env, ...serverOf(cluster.members) };
  const error = await new Promise((resolve) => execFile("bash", ["-c", script], { env }, resolve));
  return [...restarted, error === null ? "succeeded" : "failed"];
}

test("the manual's rolling restart restarts all members, and with a broken options file it ends with one down", async () => {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const config = join(cluster.folder, "rollcall.json");
  writeFileSync(config, "{}");
  for (const member of cluster.members) member.start({ config });
  await cluster.ready();
  expect(await rollingRestart(cluster)).toEqual(["n1", "n2", "n3", "succeeded"]);
  await expect.poll(() => problemsAt(cluster.members)).toEqual([]);

  writeFileSync(config, '{"electionMS": 500}');
  for (const { pid } of cluster.members) process.kill(pid, "SIGHUP");
  await expect.poll(() => codesAt(cluster.members)).toEqual(["start_fails"]);
  expect(await rollingRestart(cluster, { startsFail: true })).toEqual(["n1", "failed"]);
  expect(cluster.members.map(({ isRunning }) => isRunning)).toEqual([false, true, true]);
  // A hurried operator runs the loop for the rest.
  const checkNext = () => rollcall(["check", "can-stop", "n2"], serverOf(cluster.members));
  expect((await checkNext()).status).toBe(1);
  // If n1 has led, the reason needs a new leader.
  await expect.poll(checkNext).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("Writes may stop without n2: n1 does not respond"),
  });
  expect((await rollcall(["check", "can-stop"], serverOf(cluster.members))).status).toBe(2);
  expect((await rollcall(["check", "ready"], serverOf(cluster.members))).status).toBe(0);
});

test("a wrong peer secret lowers the number and blocks only unsafe changes, while all members stay ready", async () => {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const secretOf = ({ id }: MemberProcess): string => join(cluster.folder, `${id}.secret`);
  for (const member of cluster.members) {
    writeFileSync(secretOf(member), "s".repeat(32));
    member.start({ "peer-secret-file": secretOf(member) });
  }
  const leader = cluster.member(await cluster.ready());
  const [sound, wrong] = cluster.others(leader.id) as [MemberProcess, MemberProcess];
  const reload = (secret: string): void => {
    writeFileSync(secretOf(wrong), secret);
    process.kill(wrong.pid, "SIGHUP");
  };
  const numbers = () => Promise.all(cluster.members.map((member) => toleratedAt(cluster, member)));
  await expect.poll(numbers).toEqual([1, 1, 1]);
  // Without a signal, and long before the member would read the file by itself.
  writeFileSync(secretOf(wrong), "x".repeat(32));
  const canStop = async ({ id }: MemberProcess) =>
    (await rollcall(["check", "can-stop", id], serverOf([leader]))).status;
  expect(await canStop(sound)).toBe(1);
  await expect.poll(() => canStop(wrong)).toBe(0);
  await expect.poll(() => codesAt([leader])).toEqual(["one_failure_left", "peer_unreachable"]);
  expect((await problemsAt([leader]))[1]!.problem).toContain("(secret)");
  expect(await toleratedAt(cluster, leader)).toBe(0);
  expect((await cluster.request<string>(leader, "GET", "/metrics")).body).toMatch(
    /^rollcall_failures_tolerated\S* 0$/m,
  );
  for (const member of cluster.members)
    expect((await cluster.request(member, "GET", "/readyz")).status).toBe(200);
  const remove = async ({ id }: MemberProcess) =>
    (await cluster.request(leader, "DELETE", `/v1/cluster/members/${id}`)).status;
  expect(await remove(sound)).toBe(409);

  reload("s".repeat(32));
  await expect.poll(numbers).toEqual([1, 1, 1]);
  reload("x".repeat(32));
  await expect.poll(() => toleratedAt(cluster, leader)).toBe(0);
  expect(await remove(wrong)).toBe(200);
});

test.for(["", "wal/0000000001.wal"])(
  "a member that loses data/%s at rest stops counting, and doctor names its disk",
  async (path) => {
    const cluster = await TestCluster.start({ flags: steadyLeader });
    const leader = cluster.member(await cluster.leader());
    const [lost, other] = cluster.others(leader.id) as [MemberProcess, MemberProcess];
    rmSync(join(lost.settings.dataFolder, path), { recursive: true });
    await expect.poll(() => codesAt([leader])).toEqual(["one_failure_left", "disk_failed"]);
    await other.kill();
    expect(await put(cluster, leader, "a")).toBeGreaterThanOrEqual(500);
  },
);

test("can-stop sees a log that was deleted just now, and doctor does not blame the network", async () => {
  const cluster = await TestCluster.start({ flags: steadyLeader });
  const leader = cluster.member(await cluster.leader());
  const [lost, other] = cluster.others(leader.id) as [MemberProcess, MemberProcess];
  const canStop = async ({ id }: MemberProcess) =>
    (await rollcall(["check", "can-stop", id], serverOf([leader]))).status;
  await expect.poll(() => canStop(other)).toBe(0);
  rmSync(join(lost.settings.dataFolder, "wal/0000000001.wal"));
  expect(await canStop(other)).toBe(1);
  expect(await codesAt([leader])).not.toContain("member_cut_off");
  await expect.poll(() => canStop(lost)).toBe(0);
});

/** n1 has founded the cluster alone, and the others have joined with a token file. */
async function grownCluster(): Promise<TestCluster> {
  const cluster = await TestCluster.start({ size: 1, flags: steadyLeader });
  const n1 = cluster.member("n1");
  const token = join(cluster.folder, "join.token");
  writeFileSync(token, "t".repeat(32));
  for (const id of ["n2", "n3"]) {
    (await cluster.add(id, { ...steadyLeader, join: n1.clientUrl, "join-token-file": token })).start();
    await cluster.ready();
    expect((await rollcall(["members", "promote", id], serverOf([n1]))).status).toBe(0);
  }
  rmSync(token);
  expect(await put(cluster, n1, "first")).toBe(201);
  // The others can do without n1 only once both know the final membership.
  await cluster.sameState();
  return cluster;
}

async function asksForReplacement(cluster: TestCluster, member: MemberProcess): Promise<void> {
  await expect
    .poll(async () => (await cluster.request<string>(member, "GET", "/readyz").catch(() => null))?.body)
    .toContain(`members replace ${member.id}`);
}

test("a founder with an empty folder creates no second cluster while the old one calls it, and is replaced", async () => {
  const cluster = await grownCluster();
  const [n1, n2] = cluster.members as [MemberProcess, MemberProcess];
  await expect.poll(() => codesAt([n2])).toEqual(["would_found_cluster"]);
  await n2.kill("SIGTERM");
  n2.start();
  await cluster.ready();

  await n1.kill();
  await cluster.ready();
  rmSync(n1.settings.dataFolder, { recursive: true });
  // This spelling leads to loopback too, but only the usual ones spare a founder the wait.
  n1.start({ "peer-advertise": `http://[::ffff:127.0.0.1]:${n1.settings.peerPort}` });
  await asksForReplacement(cluster, n1);
  expect((await rollcall(["members", "replace", "n1"], serverOf([n2]))).stdout).toContain("n1 was replaced");
  await cluster.ready();
  expect((await cluster.request(n1, "GET", "/v1/services/web/instances/first")).status).toBe(200);
});

test("if a founder has created a second cluster, doctor says so at either, and its advice works", async () => {
  const cluster = await grownCluster();
  const [n1, n2] = cluster.members as [MemberProcess, MemberProcess];
  const startEmpty = async (flags = {}): Promise<void> => {
    await n1.kill();
    rmSync(n1.settings.dataFolder, { recursive: true });
    n1.start(flags);
  };
  const others = cluster.others("n1");
  for (const member of others) process.kill(member.pid, "SIGSTOP");
  await startEmpty();
  await expect
    .poll(async () => (await cluster.request(n1, "GET", "/readyz").catch(() => null))?.status)
    .toBe(200);
  for (const member of others) process.kill(member.pid, "SIGCONT");
  for (const asked of [[n1], [n2], cluster.members])
    await expect.poll(() => codesAt(asked)).toContain("two_clusters");

  const members = cluster.members
    .map(({ id, settings }) => `${id}=http://127.0.0.1:${settings.peerPort}`)
    .join(",");
  await startEmpty({ members });
  await asksForReplacement(cluster, n1);
  await expect.poll(() => put(cluster, n2, "first")).toBe(200);
  expect((await rollcall(["members", "replace", "n1"], serverOf([n2]))).status).toBe(0);
  await expect.poll(() => problemsAt(cluster.members)).toEqual([]);
});

/** Starts members of a stopped cluster. Only `leader` campaigns, so it leads the next term. Resolves with that term. */
async function startLedBy(
  cluster: TestCluster,
  leader: MemberProcess,
  ...followers: MemberProcess[]
): Promise<number> {
  leader.start(steadyLeader);
  for (const follower of followers) follower.start(neverCampaigns);
  expect(await cluster.ready()).toBe(leader.id);
  return (await cluster.request<Cluster>(leader, "GET", "/v1/cluster")).body.term;
}

async function transferTo(cluster: TestCluster, member: MemberProcess): Promise<void> {
  await expect
    .poll(async () => {
      await cluster.request(member, "POST", "/v1/cluster/leader", { to: member.id });
      return cluster.ready();
    })
    .toBe(member.id);
}

/**
 * n1 and n3 have committed writes, up to `lostIndex`. Now n1 is down, and n3 leads n2 from an older copy of its disk, in
 * the same term again. Followers stop before their leader, because they would elect another one.
 */
async function forkedCluster() {
  const cluster = await TestCluster.start({ flags: steadyLeader });
  const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  await transferTo(cluster, n3);
  for (const member of [n1, n2, n3]) await member.kill();
  const old = join(cluster.folder, "old");
  cpSync(n3.settings.dataFolder, old, { recursive: true });

  const term = await startLedBy(cluster, n3, n1);
  expect(await put(cluster, n1, "lost")).toBe(201);
  // It saves its state, and so remembers what is committed.
  await n1.kill("SIGTERM");
  const lostIndex = (await cluster.sameState()).appliedIndex;
  await n3.kill();

  n3.wipe();
  cpSync(old, n3.settings.dataFolder, { recursive: true });
  expect(await startLedBy(cluster, n3, n2)).toBe(term);
  return { cluster, n1, n2, n3, lostIndex };
}

/** Starts n1, which must exit and keep its folder. After its next start, doctor must say `diagnosis`. */
async function expectWithdrawal(
  cluster: TestCluster,
  logged: string,
  diagnosis: string | RegExp,
): Promise<void> {
  const n1 = cluster.member("n1");
  n1.start();
  await expect.poll(() => n1.log).toContain(logged);
  expect((await n1.ended()).code).toBe(1);
  n1.start();
  await expect.poll(async () => JSON.stringify(await problemsAt([cluster.member("n2")]))).toMatch(diagnosis);
  await expect.poll(() => existsSync(join(n1.settings.dataFolder, "wrong-state.1", "wal"))).toBe(true);
}

test.for(["the same", "a later"])(
  "a member whose committed entries the others have lost says so in %s term, and keeps its folder",
  async (term) => {
    const { cluster, n2 } = await forkedCluster();
    if (term === "a later") await transferTo(cluster, n2);
    await expectWithdrawal(
      cluster,
      "the leader's log conflicts with committed entries",
      "have lost acknowledged writes",
    );
  },
);

test("if other entries have taken the terms and indexes of the lost ones, their times or the state hashes show the fork", async () => {
  const { cluster, n3, lostIndex } = await forkedCluster();
  for (let index = 0; index < lostIndex; index++) expect(await put(cluster, n3, `other${index}`)).toBe(201);
  // The logs conflict if the other entries have earlier times than the lost ones. Otherwise only the states differ.
  const diagnosis = /have lost acknowledged writes|state_differs/;
  await expectWithdrawal(cluster, "this member differs from the majority", diagnosis);
});

test("if the member with the lost entries is elected before any other write, all members get them back", async () => {
  const { cluster, n1, n2, n3 } = await forkedCluster();
  for (const member of [n2, n3]) await member.kill();
  await startLedBy(cluster, n1, n2, n3);
  await cluster.sameState();
  expect((await cluster.request(n2, "GET", "/v1/services/web/instances/lost")).status).toBe(200);
});

test("a clean-up of *.log is reported, and loses nothing, also just before or after a stop", async () => {
  const cluster = await TestCluster.start({ flags: { ...steadyLeader, "retain-entries": "2" } });
  const { members } = cluster;
  const cleanUp = (some: readonly MemberProcess[]) =>
    execFileSync("find", [...some.map(({ settings }) => settings.dataFolder), "-name", "*.log", "-delete"]);
  const [killed, stopped] = [cluster.member("n1"), cluster.member("n2")];
  for (let i = 0; i < 10; i += 1) await put(cluster, killed, `a${i}`);
  for (const member of members)
    expect((await cluster.request(member, "POST", "/v1/cluster/compact")).status).toBe(200);
  cleanUp([killed]);
  await expect.poll(() => killed.log).toContain("replaced the deleted files");
  await expect.poll(() => problemsAt(members)).toMatchObject([{ code: "file_lost", member: "n1" }]);
  await expect
    .poll(async () => JSON.stringify(await rollcall(["check", "can-stop", "n1"], serverOf(members))))
    .toContain("has deleted state.1/*.log");

  cleanUp([stopped]);
  await Promise.all(members.map((member) => member.kill(member === killed ? "SIGKILL" : "SIGTERM")));
  cleanUp([cluster.member("n3")]);
  for (const { settings } of members)
    expect((await readSurvivor(settings.dataFolder)).state).toMatchObject({ instances: 10 });
});
