// What ./scripts/torture runs.

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { previousRelease, releases, unpackRelease } from "../../../test/release/releases.ts";
import { days } from "./bad-days/days.ts";
import { badDays, type Variant } from "./bad-days/run.ts";
import { allowanceMs } from "./bad-days/stays.ts";
import { brokenDisks } from "./broken-disk-run.ts";
import { networkFaults } from "./network-run.ts";
import { powerLosses } from "./power-run.ts";
import { kills, type Run } from "./runs.ts";
import { Tally } from "./tally.ts";

const help = `Usage: ./scripts/torture KIND [--count N] [--seed S] [--seconds T]
       ./scripts/torture bad-days [--days DAY,...] [--at-once N] [--no-holds | --compare] [--against RELEASE]
                                  [--checkout DIR] [--real]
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

bad-days gives each day three members with tokens, a balancer, and providers and consumers of each protocol. On a bad
day the registry has trouble, and on an ordinary day providers die. Consumers call the providers of their list in turn,
without retries. A dead address, a wrong service and an empty list each count as a failed call. Needs gcc.

A day fails if a consumer loses a living provider, unless that provider gave up its own lease and returns. It also fails
if a dead provider stays listed beyond the day's bound. Delivery may add ${allowanceMs / 1_000} s, and the interval of a consumer that polls.
Exits with status 1 if a day fails.

  --days DAY,...  all by default. "bad" and "ordinary" stand for all days of that kind:
${Object.entries(days)
  .map(([name, { kind, title }]) => `      ${name.padEnd(18)}${kind.padEnd(10)}${title}`)
  .join("\n")}
  --at-once N     how many days run at the same time; 3 by default, which is the limit for two cores
  --no-holds      turns holds off, to show what they prevent
  --compare       plays each day with and without holds, and prints both. Only the day with holds can fail
  --against RELEASE  plays each day with the previous release too, which is ${previousRelease}. It names the days on which consumers
                  now lose clearly more calls. Needs the git history
  --checkout DIR  runs the members and agents of another checkout. It needs its dependencies
  --real          runs the real clients of Nacos, etcd and ZooKeeper instead of imitations. Needs Go, Java and Maven`;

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

// Handlers of "exit" end the members, and remove an unpacked release.
for (const [signal, status] of [
  ["SIGINT", 130],
  ["SIGTERM", 143],
  ["SIGHUP", 129],
] as const)
  process.once(signal, () => process.exit(status));

const text = { type: "string" } as const;
const { values, positionals } = parseArgs({
  options: {
    count: text,
    seed: text,
    seconds: text,
    days: text,
    "at-once": text,
    "no-holds": { type: "boolean" },
    compare: { type: "boolean" },
    against: text,
    checkout: text,
    real: { type: "boolean" },
    help: { type: "boolean" },
  },
  allowPositionals: true,
});
const kind = positionals[0] ?? "";
const run = runs[kind];
const count = Number(values.count ?? 100);
const seed = Number(values.seed ?? Date.now() % 1_000_000);
const seconds = Number(values.seconds ?? Infinity);
const names = (values.days ?? "bad,ordinary").split(",").flatMap((word) => {
  const ofKind = Object.keys(days).filter((name) => days[name]!.kind === word);
  return ofKind.length > 0 ? ofKind : word;
});
const atOnce = Number(values["at-once"] ?? 3);
if (
  kind === "bad-days" &&
  values.help !== true &&
  atOnce >= 1 &&
  names.every((name) => Object.hasOwn(days, name))
) {
  const checkout = resolve(values.checkout ?? join(import.meta.dirname, "../../.."));
  if (!["src/cli/main.ts", "node_modules"].every((path) => existsSync(join(checkout, path)))) {
    console.error(
      `${checkout} is no checkout of Rollcall with its dependencies. Check the path, and run npm ci there.`,
    );
    process.exit(2);
  }
  const variants = await variantsOf(checkout);
  const options = { names, atOnce, variants, against: values.against, isReal: values.real === true };
  process.exit((await badDays(options)) ? 0 : 1);
}
if (values.help === true || run === undefined || !(count > 0 && seconds > 0 && Number.isInteger(seed))) {
  console.log(help);
  process.exit(values.help === true ? 0 : 2);
}

console.log(`${kind}: ${count} faults, seed ${seed}`);
const tally = new Tally();
const say = (line: string): void => console.log(`  ${line}`);
await run({ count, seed, say, endsAtMs: performance.now() + seconds * 1_000 }, tally);
for (const fault of [...tally.lost, ...tally.wrong].slice(0, 20)) say(fault);
for (const [what, times] of tally.details) say(`${times} x ${what}`);
console.log(String(tally));
if (!tally.isClean) console.log(`repeat: ./scripts/torture ${kind} --count ${tally.done} --seed ${seed}`);
process.exit(tally.isClean ? 0 : 1);

async function variantsOf(checkout: string): Promise<readonly Variant[]> {
  const withHolds = { title: "with holds", hasHolds: true, checkout };
  const without = { title: "without holds", hasHolds: false, checkout };
  const own = values["no-holds"] === true && values.compare !== true ? without : withHolds;
  const others = values.compare === true ? [without] : [];
  const { against } = values;
  if (against === undefined) return [own, ...others];
  if (against !== previousRelease) {
    console.error(
      `--against ${against}: only the previous release can be compared. Write --against ${previousRelease}.`,
    );
    process.exit(2);
  }
  const { folder } = await unpackRelease(releases[previousRelease]);
  const earlier = { ...own, title: against, checkout: folder };
  return [{ ...own, title: "now" }, earlier, ...others];
}
