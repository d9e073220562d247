/** Backs up and restores a `TestCluster`, as the manual does. */

import { renameSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { TestCluster } from "./cluster.ts";
import { rollcall } from "./command.ts";
import type { MemberProcess } from "./member-process.ts";

async function succeed({ token }: TestCluster, args: readonly string[], environment = {}): Promise<void> {
  const { status, stderr } = await rollcall(args, {
    ...environment,
    ...(token !== null && { ROLLCALL_TOKEN: token }),
  });
  expect(status, stderr).toBe(0);
}

/** Resolves with the file. */
export async function backUp(cluster: TestCluster): Promise<string> {
  const file = join(cluster.folder, "registry.backup");
  await succeed(cluster, ["backup", file, "--server", cluster.running[0]!.clientUrl]);
  return file;
}

/** Without a backup, it recovers from the folder of the first member. */
export async function restore(cluster: TestCluster, backup: string | null, environment = {}): Promise<void> {
  await Promise.all(cluster.running.map((member) => member.kill()));
  for (const { settings } of cluster.members) renameSync(settings.dataFolder, `${settings.dataFolder}.old`);
  const urls = ({ settings, clientUrl }: MemberProcess) => [
    "--peer-url",
    `http://127.0.0.1:${settings.peerPort}`,
    "--client-url",
    clientUrl,
  ];
  const first = cluster.members[0]!;
  const { dataFolder } = first.settings;
  const source =
    backup === null ? ["recover", `${dataFolder}.old`, "--i-accept-data-loss"] : ["restore", backup];
  await succeed(cluster, [...source, "--data", dataFolder, "--id", first.id, ...urls(first)], environment);
  first.start();
  await cluster.ready();
  for (const member of cluster.others(first.id)) member.start();
  for (const member of cluster.others(first.id))
    await succeed(cluster, ["members", "replace", member.id, ...urls(member), "--server", first.clientUrl]);
  await cluster.ready();
}
