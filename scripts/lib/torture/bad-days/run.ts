/** `./scripts/torture bad-days`: plays each day in a process of its own, and prints what it cost the consumers. */

import { fork } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { availableParallelism, loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { realClients } from "./clients/real/index.ts";
import { days } from "./days.ts";
import { dayTable, faultsOf, isWorse, summaryTable, type Played, type Report } from "./report.ts";

export interface Variant {
  readonly title: string;
  readonly hasHolds: boolean;
  /** The folder whose sources the members run. */
  readonly checkout: string;
}

export interface Play extends Variant {
  readonly name: string;
  /** Whether the clients of Nacos, etcd and ZooKeeper are the real libraries. */
  readonly isReal: boolean;
}

interface Options extends Pick<Play, "isReal"> {
  readonly names: readonly string[];
  readonly atOnce: number;
  /** Each day is played once in each variant. Only the first can fail. */
  readonly variants: readonly Variant[];
  /** The release that the second variant runs, if the days are compared with one. */
  readonly against: string | undefined;
}

/** Members need most CPU while they start. */
const startEveryMs = 5_000;

/** Resolves with whether all days passed. */
export async function badDays({ names, atOnce, variants, against, isReal }: Options): Promise<boolean> {
  // Builds them once, before the first cluster needs the cores.
  if (isReal) await realClients();
  const workers = Math.min(atOnce, names.length);
  console.log(`bad-days: ${workers} of ${names.length} at once. A day takes one to four minutes.`);
  const titles = variants.map(({ title }) => title);
  const waiting = names.entries();
  // By position, because a day may be named several times.
  const played: Played[] = [];
  const work = async (delayMs: number): Promise<void> => {
    await sleep(delayMs);
    for (const [i, name] of waiting) {
      const reports: (Report | null)[] = [];
      for (const variant of variants) reports.push(await play({ ...variant, name, isReal }));
      const day = { title: days[name]!.title, reports };
      played[i] = day;
      console.log(`\n${day.title} (${name})\n${dayTable(day, titles)}`);
      explain(reports[0]!);
    }
  };
  await Promise.all(Array.from({ length: workers }, (_, i) => work(i * startEveryMs)));
  console.log(`\n${summaryTable(played, titles)}`);
  const failed = names.filter((_, i) => faultsOf(played[i]!.reports[0]!).length > 0);
  const load = `load average ${loadavg()[1]!.toFixed(1)} on ${availableParallelism()} cores`;
  console.log(
    `\n${names.length - failed.length} of ${names.length} days passed in ${Math.round(process.uptime())} s, ${load}`,
  );
  if (failed.length > 0)
    console.log(`To repeat the others, run the same command with --days ${failed.join()}`);
  if (against !== undefined) compare(names, played, against);
  return failed.length === 0;
}

function compare(names: readonly string[], played: readonly Played[], release: string): void {
  const among = (isOne: (day: Played) => boolean): string =>
    names.filter((_, i) => isOne(played[i]!)).join() || "none";
  console.log(`Days with clearly more failed calls than in ${release}: ${among(isWorse)}`);
  console.log(`Days that could not be compared: ${among(({ reports }) => reports.includes(null))}`);
}

function play(what: Play): Promise<Report | null> {
  const child = fork(new URL("day-process.ts", import.meta.url), [JSON.stringify(what)], {
    // Each Node client warns of the fault.
    execArgv: ["--no-warnings"],
  });
  let report: Report | null = null;
  child.on("message", (message) => (report = message as Report));
  return new Promise((resolve) => child.on("close", () => resolve(report)));
}

/** Also keeps the logs of a day that failed. */
function explain(report: Report | null): void {
  // A machine that is too busy causes holds of its own, which would otherwise look like the day's.
  for (const reason of report?.holdReasons ?? []) console.log(`  Expiry was held: ${reason}`);
  for (const fault of faultsOf(report)) console.log(`  FAILED: ${fault}`);
  if (report === null || faultsOf(report).length === 0) return;
  const file = join(mkdtempSync(join(tmpdir(), "rollcall-bad-day-")), "members.log");
  writeFileSync(file, report.log);
  console.log(`  The members' logs are in ${file}`);
}
