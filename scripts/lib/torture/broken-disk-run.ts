/**
 * One member's disk answers EIO. The member has to report it and acknowledge nothing more, while the others
 * go on. Afterwards everything that it had not synced is gone, as if the kernel had dropped the pages that it
 * could not write. On a repaired disk the member must recover.
 */

import { dirname } from "node:path";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { contentOf, fetchFrom } from "./clients.ts";
import { Lab } from "./lab.ts";
import { BrokenDisk, compileShim, PowerSupply } from "./power.ts";
import { goesOn, type Run } from "./runs.ts";
import type { Tally } from "./tally.ts";

const noticeMs = 60_000;

interface Disk {
  readonly power: PowerSupply;
  readonly broken: BrokenDisk;
}

export const brokenDisks: Run = async (options, tally) => {
  const disks = new Map<string, Disk>();
  let shim: string | null = null;
  const environment = (dataFolder: string): Record<string, string> => {
    shim ??= compileShim(dirname(dataFolder));
    const disk = { power: new PowerSupply(dataFolder), broken: new BrokenDisk(dataFolder) };
    disks.set(dataFolder, disk);
    return { ...disk.power.environment(shim), ...disk.broken.environment() };
  };
  const lab = await Lab.start({ ...options, environment });
  try {
    for (let round = 1; goesOn(tally, options); round += 1) {
      await lab.pause(1_000);
      const victim = (round % 2 === 0 ? await lab.leader() : null) ?? lab.pick(lab.members);
      const disk = disks.get(victim.settings.dataFolder);
      if (disk === undefined) throw new Error(`${victim.id} has no disk`);
      tally.done += 1;
      await breakAndRepair(lab, tally, victim, disk);
      await tally.compare(lab);
    }
  } finally {
    await lab.end();
  }
};

async function breakAndRepair(
  lab: Lab,
  tally: Tally,
  victim: MemberProcess,
  { power, broken }: Disk,
): Promise<void> {
  const what = lab.pick(["sync", "write"] as const);
  broken.fails(what);
  await waitFor(async () => /^\[-\]disk .*EIO/m.test(await (await fetchFrom(victim, "/readyz")).text()), {
    what: `${victim.id} reports on /readyz that its disk answers EIO`,
    withinMs: noticeMs,
  });
  tally.noticed += 1;
  if (!(await lab.leaderOtherThan(victim, noticeMs)))
    tally.wrong.add(`${victim.id} still leads without a disk`);
  await mustAcknowledgeNothing(tally, victim);
  const isTold = lab.random() < 0.5;
  const { code } = await victim.kill(isTold ? "SIGTERM" : "SIGKILL");
  if (isTold && code !== 0) tally.wrong.add(`on SIGTERM ${victim.id} ended with status ${code}`);
  tally.note(`${what} fails, then ${isTold ? "SIGTERM" : "SIGKILL"}`);
  power.cut(lab.random);
  broken.fails(null);
  victim.start();
  await lab.ready([victim]);
  tally.healed += 1;
}

/** The member stays up, so that people can ask it what is wrong. */
async function mustAcknowledgeNothing(tally: Tally, victim: MemberProcess): Promise<void> {
  const alive = await fetchFrom(victim, "/livez");
  if (!alive.ok) tally.wrong.add(`${victim.id} is not alive with a broken disk`);
  const body = JSON.stringify({ host: "10.0.0.1", ...contentOf(1) });
  const write = { method: "PUT", headers: { "content-type": "application/json" }, body };
  const answer = await fetchFrom(victim, "/v1/services/broken/instances/a?timeoutMs=500", write);
  await answer.arrayBuffer();
  if (answer.ok) tally.wrong.add(`${victim.id} acknowledged a write with a broken disk`);
}
