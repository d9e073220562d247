// A restore brings no access back that an operator has ended since the backup.

import { join } from "node:path";
import { expect, test } from "vitest";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { backUp } from "../../support/clusters/restore.ts";
import { rollcall } from "../../support/machine/command.ts";

/** The backup has three tokens and anonymous grants. Each may read. */
async function site() {
  const cluster = await TestCluster.prepare();
  const flags = cluster.useTokens();
  for (const member of cluster.members) member.start(flags);
  await cluster.ready();
  const server = cluster.members[1]!.clientUrl;
  const run = (...args: string[]) =>
    rollcall(args, { ROLLCALL_TOKEN: cluster.token!, ROLLCALL_SERVER: server });
  const must = async (...args: string[]): Promise<string> => {
    const { status, stdout, stderr } = await run(...args);
    expect(status, stderr).toBe(0);
    return stdout.trim();
  };
  const secrets: Record<string, string> = { nobody: "" };
  for (const name of ["kept", "leaked", "rotated"])
    secrets[name] = await must("tokens", "add", name, "--read", "services");
  await must("anonymous", "set", "--read", "services", "--networks", "127.0.0.0/8");
  const backup = await backUp(cluster);
  const stop = () => Promise.all(cluster.running.map((member) => member.kill("SIGTERM")));
  /** Starts the members, and resolves with the names of the secrets that work. */
  const admitted = async (): Promise<string[]> => {
    for (const member of cluster.members) member.start();
    await cluster.ready();
    const works = async (secret: string) =>
      (
        await fetch(`${server}/v1/services`, {
          headers: secret === "" ? {} : { authorization: `Bearer ${secret}` },
        })
      ).ok;
    const names = [];
    for (const [name, secret] of Object.entries(secrets)) if (await works(secret)) names.push(name);
    return names;
  };
  return { cluster, backup, secrets, run, must, stop, admitted };
}

test("what was revoked after the backup stays revoked, although the first member was down then", async () => {
  const { cluster, backup, secrets, must, stop, admitted } = await site();
  await cluster.sameState();
  await cluster.members[0]!.kill("SIGTERM");
  await must("tokens", "remove", "leaked");
  secrets["new secret"] = await must("tokens", "rotate", "rotated", "--overlap", "0s");
  secrets["added later"] = await must("tokens", "add", "later", "--read", "services");
  await must("anonymous", "close");
  await stop();
  for (const { settings } of cluster.members) await must("restore", backup, "--data", settings.dataFolder);
  expect(await admitted()).toEqual(["kept", "new secret"]);
});

test("a list of tokens at one member wins over the old data of the others", async () => {
  const { cluster, backup, must, stop, admitted } = await site();
  await stop();
  for (const { id, settings } of cluster.members)
    await must(
      "restore",
      backup,
      "--data",
      settings.dataFolder,
      ...(id === "n3" ? ["--keep-tokens", "kept"] : []),
    );
  expect(await admitted()).toEqual(["kept"]);
});

test("without the old data, a restore changes nothing until the operator names the tokens that may work", async () => {
  const { cluster, backup, run, must, stop, admitted } = await site();
  await stop();
  const [n1, n2] = cluster.members.map(({ settings }) => settings.dataFolder) as [string, string];
  const elsewhere = ["--data", join(cluster.folder, "elsewhere")];
  expect(await must("restore", backup, ...elsewhere, "--tokens-from", n2)).toContain("kept, leaked, rotated");
  for (const member of cluster.members) member.wipe();
  const refused = await run("restore", backup, "--data", n1);
  expect(refused.status).toBe(4);
  expect(refused.stderr).toMatch(/kept, leaked, rotated, @anonymous[^]*has no data[^]*--keep-tokens/);
  expect((await run("restore", backup, "--data", n1, "--keep-tokens", "kpet")).status).toBe(2);
  await must("restore", backup, "--data", n1, "--keep-tokens", "kept,@anonymous");
  expect(await admitted()).toEqual(["nobody", "kept"]);
});
