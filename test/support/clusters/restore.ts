/** Backs up and restores a `TestCluster`, as the manual does. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { TestCluster } from "./cluster.ts";
import { rollcall } from "../machine/command.ts";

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

interface Way {
  /** The first member goes on by itself. The others stay down, and keep their folders. */
  readonly isAlone?: boolean;
  /** Of the command. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** At the first member, while the others have lost their disks. Without a backup, it recovers from its own folder. */
export async function restore(
  cluster: TestCluster,
  backup: string | null,
  { isAlone = false, environment }: Way = {},
): Promise<void> {
  await Promise.all(cluster.running.map((member) => member.kill()));
  const first = cluster.members[0]!;
  const { id, dataFolder: data, clientUrl, flags } = first.settings;
  const config = `${data}.json`;
  writeFileSync(
    config,
    JSON.stringify({ id, data, listen: new URL(clientUrl).host, members: flags["members"] }),
  );
  const command = backup === null ? ["recover", "--i-accept-data-loss"] : ["restore", backup];
  await succeed(cluster, [...command, "--config", config, ...(isAlone ? ["--alone"] : [])], environment);
  first.start();
  for (const member of isAlone ? [] : cluster.others(id)) {
    member.wipe();
    member.start();
  }
  await cluster.ready();
}
