/** `./scripts/torture bad-days`: plays each day in a process of its own, and prints what the consumers lost. */

import { fork } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { availableParallelism, loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { days } from "./days.ts";
import { isGood, type Outcome } from "./losses.ts";

export interface Report {
  readonly outcomes: readonly (Outcome & { readonly protocol: string })[];
  /** Whether the lists became complete, and all holds ended. */
  readonly isCalm: boolean;
  /** The logs of all members. */
  readonly log: string;
}

/** Members need most CPU while they start. */
const startEveryMs = 5_000;

const headings = [
  "of 26 providers",
  "lost",
  "empty lists",
  "gave up lease",
  "empty lists by that",
  "recovered after",
];

/** Resolves with whether all days were good. */
export async function badDays(options: {
  readonly names: readonly string[];
  readonly atOnce: number;
  readonly hasHolds: boolean;
}): Promise<boolean> {
  const { names, hasHolds } = options;
  const atOnce = Math.min(options.atOnce, names.length);
  console.log(`bad-days: ${atOnce} of ${names.length} at once. A day takes one to four minutes.`);
  const waiting = [...names];
  const failed: string[] = [];
  const work = async (delayMs: number): Promise<void> => {
    await sleep(delayMs);
    for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
      const report = await play(name, hasHolds);
      console.log(`\n${days[name]!.title} (${name})`);
      if (report === null) console.log("  The day ended with the error above.");
      if (report === null || !judge(report)) failed.push(name);
    }
  };
  await Promise.all(Array.from({ length: atOnce }, (_, i) => work(i * startEveryMs)));
  const load = `load average ${loadavg()[1]!.toFixed(1)} on ${availableParallelism()} cores`;
  console.log(
    `\n${names.length - failed.length} of ${names.length} days passed in ${Math.round(process.uptime())} s, ${load}`,
  );
  if (failed.length > 0)
    console.log(`repeat: ./scripts/torture bad-days --days ${failed.join()}${hasHolds ? "" : " --no-holds"}`);
  return failed.length === 0;
}

function play(name: string, hasHolds: boolean): Promise<Report | null> {
  const child = fork(new URL("day-process.ts", import.meta.url), [name, hasHolds ? "on" : "off"], {
    // Each Node client warns of the fault.
    execArgv: ["--no-warnings"],
  });
  let report: Report | null = null;
  child.on("message", (message) => (report = message as Report));
  return new Promise((resolve) => child.on("close", () => resolve(report)));
}

/** Prints the day's table, and keeps the logs of a day that failed. */
function judge({ outcomes, isCalm, log }: Report): boolean {
  printRow(headings);
  for (const { protocol, lost, emptyLists, givenUp, emptyByGivingUp, recoveryMs } of outcomes) {
    const recovery = recoveryMs === null ? "never" : `${(recoveryMs / 1_000).toFixed(1)} s`;
    printRow([protocol, lost, emptyLists, givenUp, emptyByGivingUp, lost + givenUp > 0 ? recovery : "-"]);
  }
  if (isCalm && outcomes.every(isGood)) return true;
  if (!isCalm) console.log("  At the end, a list was incomplete or expiry was still held.");
  const file = join(mkdtempSync(join(tmpdir(), "rollcall-bad-day-")), "members.log");
  writeFileSync(file, log);
  console.log(`  FAILED. The members' logs are in ${file}`);
  return false;
}

function printRow(cells: readonly (string | number)[]): void {
  console.log(cells.map((cell, i) => String(cell).padStart(headings[i]!.length + 2)).join(""));
}
