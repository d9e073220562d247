// What ./scripts/torture runs.

import { parseArgs } from "node:util";
import { days } from "./bad-days/days.ts";
import { badDays } from "./bad-days/run.ts";
import { brokenDisks } from "./broken-disk-run.ts";
import { networkFaults } from "./network-run.ts";
import { powerLosses } from "./power-run.ts";
import { kills, type Run } from "./runs.ts";
import { Tally } from "./tally.ts";

const help = `Usage: ./scripts/torture KIND [--count N] [--seed S] [--seconds T]
       ./scripts/torture bad-days [--days DAY,...] [--at-once N] [--no-holds]
       ./scripts/torture kubernetes --help

Breaks a real cluster of three members again and again while clients write, read and watch. Compares what the members
answer and hold with what was acknowledged. Exits with status 1 if something acknowledged was lost or a wrong value served.

  kill       SIGKILL at random moments: one member, two, or all, also while they start
  network    members that cannot reach each other, in one direction or both, that are slow, or that are paused
  power      the power fails, at one member or at all: files and names that were not synced are lost (needs gcc)
  broken     a disk answers EIO: its member must say so and acknowledge nothing (needs gcc)

  --count N    how many faults; 100 by default
  --seed S     repeats the choices of an earlier run, as far as real processes allow it
  --seconds T  ends after this time
  --help       this text

bad-days gives each day three members with tokens, a balancer, and living providers and consumers of each protocol.
Exits with status 1 if a consumer loses a provider, unless that provider gave up its own lease and returns. Needs gcc.

  --days DAY,...  all by default:
${Object.entries(days)
  .map(([name, { title }]) => `      ${name.padEnd(18)}${title}`)
  .join("\n")}
  --at-once N     how many days run at the same time; 3 by default, which is the limit for two cores
  --no-holds      turns holds off, to show what they prevent`;

const runs: Readonly<Record<string, Run>> = {
  kill: kills,
  network: networkFaults,
  power: powerLosses,
  broken: brokenDisks,
};

if (process.argv[2] === "kubernetes") {
  const { firstMonth } = await import("./kubernetes/run.ts");
  process.exit(await firstMonth(process.argv.slice(3)));
}

const text = { type: "string" } as const;
const { values, positionals } = parseArgs({
  options: {
    count: text,
    seed: text,
    seconds: text,
    days: text,
    "at-once": text,
    "no-holds": { type: "boolean" },
    help: { type: "boolean" },
  },
  allowPositionals: true,
});
const kind = positionals[0] ?? "";
const run = runs[kind];
const count = Number(values.count ?? 100);
const seed = Number(values.seed ?? Date.now() % 1_000_000);
const seconds = Number(values.seconds ?? Infinity);
const names = values.days?.split(",") ?? Object.keys(days);
const atOnce = Number(values["at-once"] ?? 3);
if (
  kind === "bad-days" &&
  values.help !== true &&
  atOnce >= 1 &&
  names.every((name) => Object.hasOwn(days, name))
)
  process.exit((await badDays({ names, atOnce, hasHolds: values["no-holds"] !== true })) ? 0 : 1);
if (values.help === true || run === undefined || !(count > 0 && seconds > 0 && Number.isInteger(seed))) {
  console.log(help);
  process.exit(values.help === true ? 0 : 2);
}
// The members end with this process; see Lab.
for (const [signal, status] of [
  ["SIGINT", 130],
  ["SIGTERM", 143],
  ["SIGHUP", 129],
] as const)
  process.once(signal, () => process.exit(status));

console.log(`${kind}: ${count} faults, seed ${seed}`);
const tally = new Tally();
const say = (line: string): void => console.log(`  ${line}`);
await run({ count, seed, say, endsAtMs: performance.now() + seconds * 1_000 }, tally);
for (const fault of [...tally.lost, ...tally.wrong].slice(0, 20)) say(fault);
for (const [what, times] of tally.details) say(`${times} x ${what}`);
console.log(String(tally));
if (!tally.isClean) console.log(`repeat: ./scripts/torture ${kind} --count ${tally.done} --seed ${seed}`);
process.exit(tally.isClean ? 0 : 1);
