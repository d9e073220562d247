// Members whose disks are really full: each has a small tmpfs.

import { execFileSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, rmSync, statfsSync, writeSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { needsMounts } from "../../support/needs.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const instances = "/v1/services/web/instances";
const registration = { host: "10.0.0.1", port: 80, ttlMs: 600_000 };
const megabyte = 1024 * 1024;

function mount(folder: string): void {
  mkdirSync(folder, { recursive: true });
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=32m", "tmpfs", folder], { stdio: "ignore" });
}

function unmount(folder: string): void {
  execFileSync("umount", ["-l", folder], { stdio: "ignore" });
}

/** Writes a file until only this many bytes are free. */
function fill({ settings }: MemberProcess, freeBytes: number): void {
  const file = openSync(fillerOf(settings.dataFolder), "a");
  const block = Buffer.alloc(64 * 1024);
  const free = (): number => {
    const { bavail, bsize } = statfsSync(settings.dataFolder);
    return bavail * bsize;
  };
  try {
    while (free() > freeBytes) writeSync(file, block);
  } catch {
    // The member took the last block.
  } finally {
    closeSync(file);
  }
}

function fillerOf(dataFolder: string): string {
  return join(dataFolder, "filler");
}

test("when free disk space is low only new registrations are refused, when it is gone all writes wait, and then the cluster recovers by itself", async (context) => {
  needsMounts(context);
  const flags = { ...steadyLeader, "disk-soft-bytes": String(8 * megabyte), "segment-bytes": "65536" };
  const cluster = await TestCluster.prepare({ flags });
  for (const { settings } of cluster.members) {
    mount(settings.dataFolder);
    onTestFinished(() => unmount(settings.dataFolder));
  }
  for (const member of cluster.members) member.start();
  await cluster.ready();
  const [one, two] = cluster.members as [MemberProcess, MemberProcess];
  const ask = async (method: string, path: string, body?: unknown): Promise<number> =>
    (await cluster.request(one, method, path, body)).status;
  for (const id of ["a", "b", "c"]) expect(await ask("PUT", `${instances}/${id}`, registration)).toBe(201);

  for (const member of cluster.members) fill(member, 6 * megabyte);
  // The members measure their free disk space once in a while, so the first new ones may be accepted.
  let more = 0;
  const grow = (): Promise<number> => ask("PUT", `${instances}/more${(more += 1)}`, registration);
  await waitFor(async () => (await grow()) === 507, { what: "growth is refused" });
  expect(await ask("DELETE", `${instances}/a`)).toBe(200);
  // A process that restarts registers again, with another session.
  expect(await ask("PUT", `${instances}/c`, { ...registration, session: "restarted" })).toBe(200);
  expect(await ask("POST", `${instances}/b/renew`, {})).toBe(200);
  const warned = await waitFor(
    async () => {
      const { status, body } = await cluster.request<string>(two, "GET", "/readyz");
      return body.includes("[+]disk ok, but the disk of n") ? status : null;
    },
    { what: "/readyz reports that free disk space is low" },
  );
  expect(warned).toBe(200);

  // The log still has the rest of its last block, and a member that cannot write frees its reserve. So it takes many
  // renewals to use up the space, and may take them again.
  const useUpSpace = (): Promise<boolean> =>
    waitFor(
      async () => {
        for (const member of cluster.members) fill(member, 0);
        return (await ask("POST", `${instances}/b/renew?timeoutMs=500`, {})) !== 200;
      },
      { what: "not even a renewal succeeds" },
    );
  await useUpSpace();
  expect(cluster.running).toHaveLength(3);
  expect(await ask("GET", "/livez")).toBe(200);
  const advice = await waitFor(
    async () => {
      await useUpSpace();
      const { stdout } = await rollcall(["doctor", "--server", one.clientUrl]);
      return stdout.includes("the disk is full") ? stdout : null;
    },
    { what: "doctor names the cause" },
  );
  expect(advice).toContain("df -h");

  for (const { settings } of cluster.members) rmSync(fillerOf(settings.dataFolder));
  await waitFor(async () => (await ask("PUT", `${instances}/d`, registration)) < 300, {
    what: "the registry grows again",
  });
  await cluster.ready();
  for (const member of cluster.members) await member.kill();
  for (const member of cluster.members) member.start();
  await cluster.ready();
  await cluster.sameState();
  const { body } = await cluster.request<{ instances: { id: string }[] }>(
    two,
    "GET",
    `${instances}?consistency=linearizable`,
  );
  expect(body.instances.map(({ id }) => id)).toEqual(expect.arrayContaining(["b", "c", "d"]));
  expect(body.instances.map(({ id }) => id)).not.toContain("a");
});
