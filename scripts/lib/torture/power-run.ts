/** The power fails at one member or at all, sometimes while a member starts or receives a snapshot. */

import { dirname } from "node:path";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../test/support/time/wait-for.ts";
import { Lab } from "./lab.ts";
import { compileShim, PowerSupply } from "./power.ts";
import { compareAtTimes, goesOn, pickVictim, type Run } from "./runs.ts";
import type { Tally } from "./tally.ts";

/** Every third power failure hits the whole cluster. */
const roundsPerWholeFailure = 3;

/**
 * How often members are killed shortly before: then the power takes away what a process has read at its
 * start.
 */
const killedBeforeShare = 0.3;

/**
 * How often a member comes back so far behind that it needs a snapshot, and the power fails again meanwhile.
 */
const snapshotShare = 0.4;

/** With a short log, a member that missed a few writes needs a snapshot. */
const shortLog = { "retain-entries": "1" };
const writesMissed = 20;

export const powerLosses: Run = async (options, tally) => {
  const supplies = new Map<string, PowerSupply>();
  let shim: string | null = null;
  const environment = (dataFolder: string): Record<string, string> => {
    shim ??= compileShim(dirname(dataFolder));
    const supply = new PowerSupply(dataFolder);
    supplies.set(dataFolder, supply);
    return supply.environment(shim);
  };
  const lab = await Lab.start({ ...options, environment, flags: shortLog });
  const failures = new PowerFailures(lab, tally, supplies);
  try {
    for (let round = 1; goesOn(tally, options); round += 1) {
      await lab.pause(700);
      if (round % roundsPerWholeFailure === 0) await failures.ofAll();
      else await failures.ofOne(await pickVictim(lab));
      await lab.ready(lab.members);
      tally.noticed = tally.healed = tally.done;
      await compareAtTimes(tally, lab, round);
    }
    await tally.compare(lab);
  } finally {
    await lab.end();
  }
};

class PowerFailures {
  readonly #lab: Lab;
  readonly #tally: Tally;
  readonly #supplies: ReadonlyMap<string, PowerSupply>;

  constructor(lab: Lab, tally: Tally, supplies: ReadonlyMap<string, PowerSupply>) {
    this.#lab = lab;
    this.#tally = tally;
    this.#supplies = supplies;
  }

  async ofAll(): Promise<void> {
    const { members } = this.#lab;
    await this.#killBefore(members);
    await this.#cut(members, "power failure of the whole cluster");
    for (const member of members) member.start();
  }

  async ofOne(victim: MemberProcess): Promise<void> {
    const lab = this.#lab;
    await this.#killBefore([victim]);
    await this.#cut([victim], "power failure of one member");
    if (lab.random() < snapshotShare) {
      const others = lab.members.filter((member) => member !== victim);
      await this.#compactAhead(others);
      const before = others.map(({ log }) => log.length);
      victim.start();
      const isSending = (): boolean =>
        others.some(({ log }, i) => log.slice(before[i]).includes("sending snapshot"));
      const hasBegun = await waitFor(isSending, { what: "a snapshot", everyMs: 5, withinMs: 10_000 }).catch(
        () => false,
      );
      await lab.pause(200);
      const when = hasBegun ? "that receives a snapshot" : "that has just started";
      await this.#cut([victim], `power failure of a member ${when}`);
    }
    victim.start();
  }

  /**
   * A process that is killed leaves unsynced data in the page cache. The next process reads it, and must not
   * take it for durable.
   */
  async #killBefore(members: readonly MemberProcess[]): Promise<void> {
    if (this.#lab.random() >= killedBeforeShare) return;
    await Promise.all(members.map((member) => member.kill()));
    for (const member of members) member.start();
    await this.#lab.pause(1_500);
    this.#tally.note("kill shortly before a power failure");
  }

  async #cut(members: readonly MemberProcess[], what: string): Promise<void> {
    const tally = this.#tally;
    await Promise.all(members.map((member) => member.kill()));
    const taken = members.map(({ settings }) =>
      this.#supplies.get(settings.dataFolder)?.cut(this.#lab.random),
    );
    tally.done += 1;
    tally.note(what);
    if (taken.some((one) => one !== undefined && one.bytes > 0)) tally.note("loss of unsynced bytes");
    if (taken.some((one) => one !== undefined && one.names > 0)) tally.note("loss of unsynced names");
  }

  /** The others write more, and drop the log entries that the member lacks. */
  async #compactAhead(others: readonly MemberProcess[]): Promise<void> {
    await this.#lab.ready(others);
    await this.#lab.acknowledges(writesMissed);
    for (const other of others) await this.#lab.compact(other);
  }
}
