// After a restore there is one cluster, and a restore never stops a cluster that has kept working.

import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Verdict } from "../../../src/api/diagnosis/verdict.ts";
import { rollcall } from "../../cli/commands.ts";
import { TestCluster, type ClusterAnswer } from "../../support/clusters/cluster.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const instances = "/v1/services/web/instances";

/** Three members with the instance `saved`, and a backup of that. */
async function site() {
  const cluster = await TestCluster.start();
  const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  const put = async (member: MemberProcess, id: string) =>
    (
      await cluster.request(member, "PUT", `${instances}/${id}`, {
        host: "10.0.0.1",
        port: 80,
        ttlMs: 600_000,
      })
    ).status;
  const register = (member: MemberProcess, id: string) =>
    waitFor(async () => (await put(member, id)) < 300, { what: `${member.id} takes a write` });
  /** The first list that the member serves. */
  const idsAt = (member: MemberProcess) =>
    waitFor(
      async () => {
        const { body } = await cluster.request<{ instances?: { id: string }[] }>(member, "GET", instances);
        return body.instances?.map(({ id }) => id) ?? null;
      },
      { what: `${member.id} serves a list` },
    );
  await register(n1, "saved");
  const backup = join(cluster.folder, "registry.backup");
  await succeeds("backup", backup, "--server", n1.clientUrl);
  return { cluster, n1, n2, n3, backup, put, register, idsAt };
}

async function succeeds(...args: readonly string[]): Promise<string> {
  const { status, printed, noted } = await rollcall(...args);
  expect(status, printed + noted).toBe(0);
  return printed;
}

function configOf({ settings: { id, dataFolder, clientUrl, flags } }: MemberProcess): readonly string[] {
  const options = { id, data: dataFolder, listen: new URL(clientUrl).host, members: flags["members"] };
  writeFileSync(`${dataFolder}.json`, JSON.stringify(options));
  return ["--config", `${dataFolder}.json`];
}

async function problemsAt(...members: readonly MemberProcess[]): Promise<readonly Verdict[]> {
  const servers = members.map(({ clientUrl }) => clientUrl).join();
  const { printed } = await rollcall("doctor", "--server", servers, "--output", "json");
  return (JSON.parse(printed) as { problems: Verdict[] }).problems;
}

const codesAt = async (...members: readonly MemberProcess[]) =>
  (await problemsAt(...members)).map(({ code }) => code);
const kill = (...members: readonly MemberProcess[]) => Promise.all(members.map((one) => one.kill()));
const logs = (member: MemberProcess, text: string) => expect.poll(() => member.log).toContain(text);
const fileOf = (member: MemberProcess, name: string) => join(member.settings.dataFolder, name);

function start(...members: readonly MemberProcess[]): void {
  for (const member of members) member.start();
}

test("the same backup on every member gives one cluster of three voters, and no member serves an empty list", async () => {
  const { cluster, n1, backup, register, idsAt } = await site();
  await register(n1, "later");
  await cluster.sameState();
  expect((await rollcall("restore", backup, ...configOf(n1))).noted).toContain("in use by another process");
  await kill(...cluster.members);
  for (const member of [n1, ...cluster.members]) await succeeds("restore", backup, ...configOf(member));
  const undoing = await rollcall("recover", "--alone", "--i-accept-data-loss", ...configOf(n1));
  expect(undoing.noted).toContain(`already has the state of ${backup}`);
  expect(await succeeds("inspect", n1.settings.dataFolder)).toContain(`restored from ${backup}`);
  start(...cluster.members);
  expect(await Promise.all(cluster.members.map(idsAt))).toEqual([["saved"], ["saved"], ["saved"]]);
  await cluster.ready();
  await cluster.sameState();
  await expect.poll(() => codesAt(n1)).toEqual([]);
  const left = readdirSync(n1.settings.dataFolder).filter((name) => name.includes("restore"));
  expect(left).toHaveLength(1);
  expect(await succeeds("inspect", fileOf(n1, left[0]!))).toContain("2 instances");
  await kill(n1);
  await register(cluster.member("n3"), "without-the-founder");
});

test("a recovery begins with the most recent survivor, wherever it is in the list", async () => {
  const { cluster, n1, n2, n3, register, idsAt } = await site();
  await kill(n2);
  await register(n3, "later");
  await kill(n1, n3);
  n1.wipe();
  for (const member of [n2, n3, n3]) await succeeds("recover", "--i-accept-data-loss", ...configOf(member));
  start(n1, n2, n3);
  for (const member of cluster.members) expect(await idsAt(member)).toEqual(["later", "saved"]);
});

test("an old majority that comes back serves nothing, keeps its data, and can be added again", async () => {
  const { cluster, n1, n2, n3, put, register, idsAt } = await site();
  await cluster.sameState();
  await kill(n1, n2, n3);
  await succeeds("recover", "--alone", "--i-accept-data-loss", ...configOf(n1));
  start(n1);
  await register(n1, "recovered");
  start(n2, n3);
  for (const member of [n2, n3]) await logs(member, "a restore has replaced");

  // The mark holds while the successor is down, and does not keep that from starting.
  await kill(...cluster.members.filter(({ isRunning }) => isRunning));
  start(n2, n3);
  for (const member of [n2, n3])
    await expect
      .poll(async () => JSON.stringify((await cluster.request(member, "GET", instances)).body))
      .toContain("a restore has replaced");
  expect(await put(n2, "late")).toBe(503);
  start(n1);
  await register(n1, "recovered");
  await expect.poll(() => codesAt(n2, n3, n1)).toEqual(["member_replaced", "member_replaced"]);
  expect(await succeeds("inspect", n2.settings.dataFolder)).toContain("1 instance");

  await kill(n2);
  n2.wipe();
  start(n2);
  await logs(n2, "not a member of the cluster");
  const urls = ["--peer-url", `http://127.0.0.1:${n2.settings.peerPort}`, "--client-url", n2.clientUrl];
  await succeeds("members", "add", "n2", ...urls, "--server", n1.clientUrl);
  expect(await idsAt(n2)).toEqual(["recovered", "saved"]);
});

test("an old member that still runs ends when its successor appears", async () => {
  const { n1, n2, n3, backup } = await site();
  await kill(n1, n3);
  // Until then it counts as working, and the restored member would give way.
  await expect
    .poll(async () => Number((await fetch(n2.clientUrl + instances)).headers.get("rollcall-stale-ms")))
    .toBeGreaterThan(5_000);
  await succeeds("restore", backup, "--alone", ...configOf(n1));
  start(n1);
  expect(await n2.ended()).toMatchObject({ code: 1 });
  expect(existsSync(fileOf(n2, "replaced.json"))).toBe(true);
});

test("of three members that were each restored alone, one takes writes", async () => {
  const { cluster, backup, put, register } = await site();
  await kill(...cluster.members);
  for (const member of cluster.members) {
    member.wipe();
    await succeeds("restore", backup, "--data", member.settings.dataFolder, "--id", member.id);
  }
  start(...cluster.members);
  const stopped = () => cluster.members.filter(({ log }) => log.includes("was restored on its own"));
  await expect.poll(() => stopped().length).toBe(2);
  await register(
    cluster.members.find((member) => !stopped().includes(member))!,
    "a",
  );
  for (const member of stopped()) expect(await put(member, "a")).toBe(503);
});

test("a mistaken restore on one machine stops nobody else, even after all have restarted", async () => {
  const { cluster, n1, n2, n3, backup, put, register } = await site();
  const { dataFolder } = n1.settings;
  await kill(n1);
  await succeeds("restore", backup, ...configOf(n1));
  start(n1);
  await logs(n1, "Its restored state is not used");
  await kill(n1);

  await succeeds("restore", backup, "--alone", ...configOf(n1));
  const restoredAtMs = Date.now();
  cpSync(dataFolder, `${dataFolder}.unused`, { recursive: true });
  await register(n2, "a");
  start(n1);
  await logs(n1, "was restored on its own");
  expect(await put(n1, "a")).toBe(503);
  for (const member of [n2, n3])
    await expect
      .poll(() => Date.parse(readFileSync(fileOf(member, "last-contact"), "utf8").trim()))
      .toBeGreaterThan(restoredAtMs + 1_000);

  // After a power failure, the restored member is the first to boot.
  await kill(n1, n2, n3);
  rmSync(dataFolder, { recursive: true });
  renameSync(`${dataFolder}.unused`, dataFolder);
  start(n1);
  await register(n1, "b");
  start(n2, n3);
  await register(n2, "c");
  for (const member of [n1, n2]) {
    const { body } = await cluster.request<ClusterAnswer>(member, "GET", "/v1/cluster");
    expect(body.leader).not.toBeNull();
    await expect
      .poll(async () => (await problemsAt(member))[0])
      .toMatchObject({
        code: "two_clusters",
        severity: "critical",
        advice: expect.stringMatching(/^Keep the restored cluster.*a mistake/) as unknown,
      });
  }
  await register(n3, "d");
  await logs(n2, "found another cluster");
  await kill(n1);
  start(n1);
  await register(n1, "e");
});

test("a staging copy with the same names disturbs nothing, even if it was made while the original was down", async () => {
  const { cluster, n1, backup, register } = await site();
  await kill(...cluster.members);
  const staging = await TestCluster.prepare({ size: 1 });
  const copy = staging.member("n1");
  await succeeds("restore", backup, ...configOf(copy));
  start(copy);
  await register(copy, "staging");
  start(...cluster.members);
  await cluster.ready();
  for (const member of [n1, copy]) await expect.poll(() => codesAt(member)).toEqual([]);
});
