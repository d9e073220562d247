// What `rollcall backup` promises: a fresh file or a failure, with little memory.

import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { verifyBackup } from "../../../src/cluster/storage/disaster/backup-file.ts";
import { rollcall } from "../../cli/commands.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { needs } from "../../support/needs.ts";

const program = fileURLToPath(new URL("../../../src/cli/main.ts", import.meta.url));

test("a backup has the last write, and that of a member without a majority is written, dated, and a failure", async () => {
  const cluster = await TestCluster.start({ flags: steadyLeader });
  const leader = cluster.member(await cluster.leader());
  const member = cluster.members.find((one) => one !== leader)!;
  const backUp = async (name: string, ...flags: readonly string[]) => {
    const file = join(cluster.folder, name);
    const { status, noted } = await rollcall("--server", member.clientUrl, "backup", file, ...flags);
    const { size, header } = await verifyBackup(file);
    return { status, noted, keys: size.keys, atMs: header.savedAtMs };
  };
  await cluster.request(leader, "PUT", "/v1/keys/consul/value?key=a", { value: "x" });
  expect(await backUp("fresh")).toMatchObject({ status: 0, keys: 1 });

  await Promise.all(cluster.members.filter((one) => one !== member).map((one) => one.kill()));
  const cutAtMs = Date.now();
  const failure = { status: 1, keys: 1, noted: expect.stringMatching(/Z \(\w+ ago\).* --stale/) };
  expect(await backUp("at once")).toMatchObject(failure);
  const accepted = await backUp("accepted", "--stale");
  expect(accepted).toMatchObject({ status: 0, noted: expect.stringContaining("warning") });
  expect(accepted.atMs).toBeLessThan(cutAtMs + 2_500);

  await member.kill("SIGTERM");
  member.start();
  await expect.poll(async () => (await cluster.request(member, "GET", "/v1/cluster")).status).toBe(200);
  const restarted = await backUp("restarted");
  expect(restarted).toMatchObject(failure);
  expect(restarted.atMs).toBeLessThan(cutAtMs);
});

test("backup - fails if its last bytes do not fit, and takes under 200 MiB for a large state", async (context) => {
  needs(context, "prlimit");
  const cluster = await TestCluster.start({ size: 1 });
  const member = cluster.member("n1");
  const file = join(cluster.folder, "piped");
  const peak = `data:text/javascript,process.on("exit",()=>console.error("peak",process.resourceUsage().maxRSS))`;
  const command = [process.execPath, "--import", peak, program, "--server", member.clientUrl, "backup", "-"];
  const backUp = (script: string) =>
    spawnSync("bash", ["-c", script, file, ...command], { encoding: "utf8" });
  expect(backUp('"$@" >"$0"').status).toBe(0);
  expect(backUp(`prlimit --fsize=${statSync(file).size - 18} "$@" >"$0"`)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("output cannot be written"),
  });

  const value = randomBytes(250_000).toString("hex");
  for (let i = 0; i < 100; i += 1)
    await cluster.request(member, "PUT", `/v1/keys/consul/value?key=k${i}`, { value });
  const { stderr } = backUp('"$@" | cat >"$0"');
  expect((await verifyBackup(file)).size.keys).toBe(100);
  expect(Number(/peak (\d+)/.exec(stderr)?.[1]) / 1024).toBeLessThan(200);
});
