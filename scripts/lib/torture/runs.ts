/** What all runs have in common, and the one that needs nothing else: kills. */

import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { Lab } from "./lab.ts";
import type { Tally } from "./tally.ts";

export interface RunOptions {
  /** How many faults. */
  readonly count: number;
  readonly seed: number;
  /** No new fault begins after this time, by `performance.now()`. */
  readonly endsAtMs: number;
  readonly say: (line: string) => void;
}

/** Breaks a cluster in one way, again and again, while clients use it. */
export type Run = (options: RunOptions, tally: Tally) => Promise<void>;

/** Comparing everything takes a while, so a run does it after every fifth round. */
const roundsPerComparison = 5;

/** How often a member that was killed is killed again while it starts. */
const killedAgainShare = 0.4;

export function goesOn(tally: Tally, { count, endsAtMs }: RunOptions): boolean {
  return tally.done < count && performance.now() < endsAtMs;
}

export async function compareAtTimes(tally: Tally, lab: Lab, round: number): Promise<void> {
  if (round % roundsPerComparison === 0) await tally.compare(lab);
}

/** SIGKILL at random moments: one member, two, or all at once, and again while they start. */
export const kills: Run = async (options, tally) => {
  const lab = await Lab.start(options);
  try {
    for (let round = 1; goesOn(tally, options); round += 1) {
      await lab.pause(600);
      const victims = await pickVictims(lab);
      await Promise.all(victims.map((member) => member.kill()));
      tally.done += victims.length;
      tally.note(`kill of ${victims.length} at once`);
      await lab.pause(100);
      for (const member of victims) member.start();
      while (lab.random() < killedAgainShare) {
        await lab.pause(800);
        const again = lab.pick(victims);
        await again.kill();
        tally.done += 1;
        tally.note("kill while it started");
        again.start();
      }
      await lab.ready(lab.members);
      tally.noticed = tally.healed = tally.done;
      await compareAtTimes(tally, lab, round);
    }
    await tally.compare(lab);
  } finally {
    await lab.end();
  }
};

async function pickVictims(lab: Lab): Promise<readonly MemberProcess[]> {
  const drawn = lab.random();
  if (drawn < 0.3) return lab.members;
  const first = await pickVictim(lab);
  if (drawn < 0.7) return [first];
  return [first, lab.pick(lab.members.filter((member) => member !== first))];
}

/** Half of the time the leader. */
export async function pickVictim(lab: Lab): Promise<MemberProcess> {
  return (lab.random() < 0.5 ? await lab.leader() : null) ?? lab.pick(lab.members);
}
