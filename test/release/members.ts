/** Members that change their release. */

import { join } from "node:path";
import { Machine } from "../../src/state/machine/machine.ts";
import { commandVersion } from "../../src/state/common/versions.ts";
import { readBackup, saveBackup } from "../../src/cluster/storage/disaster/backup-file.ts";
import type { TestCluster } from "../support/clusters/cluster.ts";
import type { MemberProcess } from "../support/clusters/member-process.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { nodeOf } from "./releases.ts";

/** `program`: undefined for today's release. */
export function run(
  member: MemberProcess,
  program?: string,
  flags: Readonly<Record<string, string>> = {},
): void {
  const { program: _, node: __, ...settings } = member.settings;
  member.settings = program === undefined ? settings : { ...settings, program, node: nodeOf(program) };
  member.start(flags);
}

/** Waits until today's command version is in force at the first member, as its backup shows. */
export async function untilUpgraded({ members: [member], token, folder }: TestCluster): Promise<void> {
  const isUpgraded = async (): Promise<boolean> => {
    const headers = token === null ? {} : { authorization: `Bearer ${token}` };
    const { body } = await fetch(`${member!.clientUrl}/v1/cluster/backup`, { headers });
    const file = join(folder, "upgraded.backup");
    await saveBackup(body!, file);
    const { records } = await readBackup(file);
    return Machine.load(records).commandVersion === commandVersion;
  };
  await waitFor(isUpgraded, { what: "today's command version is in force" });
}
