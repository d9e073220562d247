// Plants each mutant in a process of its own and counts the seeds that it takes to find it.

import { spawn } from "node:child_process";
import type { Mutant } from "../../test/simulation/mutants/mutant.ts";
import { planted } from "../../test/simulation/mutants/planted.ts";
import { unitTestFinds } from "../../test/simulation/mutants/unit-test.ts";
import { mutants } from "../../test/simulation/mutants/mutants.ts";
import { runSeed, withoutStacks } from "../../test/simulation/run-seeds.ts";

const eventsMax = 5000;
/** A mutant can make the code run for ever. Its process is killed after this. */
const processMs = 600_000;

interface Finding {
  /** How many seeds it took; null if none of them found it. */
  readonly seeds: number | null;
  /** The checker that found it, or why the mutant could not be run. */
  readonly how: string;
}

/** `seedsMax`: the most seeds for one mutant. `only`: a part of the names of those that are run. */
export async function huntMutants({
  base = 1,
  seedsMax = 500,
  only = "",
}: {
  readonly base: number | undefined;
  readonly seedsMax: number | undefined;
  readonly only: string | undefined;
}): Promise<void> {
  withoutStacks();
  const hunted = mutants.filter(({ name }) => name.includes(only));
  let found = 0;
  for (const mutant of hunted) {
    const { seeds, how } = await hunt(mutant, base, seedsMax);
    if (seeds !== null) found += 1;
    const count = seeds === null ? "NOT FOUND" : `${seeds} seeds`;
    console.log(`${count.padStart(10)}  ${mutant.name}${how === "" ? "" : ` (${how})`}`);
  }
  console.log(`${found} of ${hunted.length} mutants found within ${seedsMax} seeds of ${eventsMax} events`);
  if (found < hunted.length) process.exitCode = 1;
}

/** A seed that fails without the mutant as well proves nothing, so the hunt goes on after it. */
async function hunt(mutant: Mutant, base: number, seedsMax: number): Promise<Finding> {
  if (mutant.unitTest !== undefined)
    return { seeds: (await unitTestFinds(mutant)) ? 0 : null, how: mutant.unitTest.file };
  let seedsRun = 0;
  while (seedsRun < seedsMax) {
    const run = await runHunter(mutant, base + seedsRun, seedsMax - seedsRun);
    if (typeof run === "string") return { seeds: null, how: run };
    seedsRun += run.seeds;
    if (run.seed !== null && runSeed(run.seed, { eventsMax }).violation === null)
      return { seeds: seedsRun, how: run.checker ?? "" };
  }
  return { seeds: null, how: "" };
}

/** What hunt.ts prints. */
interface HunterReport {
  readonly seeds: number;
  /** The seed that failed; null if none did. */
  readonly seed: number | null;
  readonly checker?: string;
}

/** Resolves with text if there is no report: then the mutant or the simulator is broken. */
function runHunter(mutant: Mutant, base: number, seedsMax: number): Promise<HunterReport | string> {
  const hunter = new URL("../../test/simulation/mutants/hunt.ts", import.meta.url).pathname;
  const child = spawn(process.execPath, [hunter, String(base), String(seedsMax), String(eventsMax)], {
    env: { ...process.env, ...planted(mutant.name) },
  });
  return new Promise((resolve) => {
    let output = "";
    let errors = "";
    child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
    child.stderr.on("data", (chunk: Buffer) => (errors += chunk.toString()));
    const timer = setTimeout(() => child.kill("SIGKILL"), processMs);
    child.on("close", (_code, signal) => {
      clearTimeout(timer);
      if (signal !== null) return resolve(`killed after ${processMs / 60_000} minutes`);
      resolve(readReport(output) ?? lastError(errors) ?? "it did not run");
    });
  });
}

function readReport(output: string): HunterReport | null {
  try {
    return JSON.parse(output) as HunterReport;
  } catch {
    return null;
  }
}

function lastError(errors: string): string | undefined {
  return errors
    .trim()
    .split("\n")
    .findLast((line) => line.includes("Error"));
}
