import { spawnSync } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { violationReport } from "./report.ts";
import { rareMarks } from "./rare-marks.ts";
import { runSeedsInParallel, type SeedRun } from "./run-in-parallel.ts";
import { runSeed, type Totals } from "./run-seeds.ts";
import { fixedSeeds, isShort, seedsFrom } from "./seeds.ts";

async function mustHold(runs: readonly SeedRun[]): Promise<Totals> {
  const left = [...runs];
  const violations: string[] = [];
  const totals = await runSeedsInParallel(
    // Each thread compiles the code anew, which a few seeds do not repay.
    isShort ? 1 : availableParallelism(),
    () => left.shift() ?? null,
    (result, { limits }) => violations.push(violationReport(result, limits)),
  );
  expect(violations, violations.join("\n\n")).toEqual([]);
  expect(totals.seeds).toBe(runs.length);
  return totals;
}

test(`the fixed seeds hold${isShort ? "" : ", and runs reach every rare situation"}`, async () => {
  const reached = new Set((await mustHold(fixedSeeds)).marks.keys());
  if (isShort) return;
  const missing = (): readonly string[] => rareMarks.filter((mark) => !reached.has(mark));
  // When the code changes, these seeds do something else and may miss a situation. Then more seeds run,
  // always the same ones.
  for (let first = 1_001; missing().length > 0 && first < 1_400; first += 40)
    for (const mark of (await mustHold(seedsFrom(first, 40))).marks.keys()) reached.add(mark);
  expect(missing()).toEqual([]);
});

test("the same seed does the same, twice in a process and in another process (long)", () => {
  const script = fileURLToPath(new URL("trace-hashes.ts", import.meta.url));
  const elsewhere = spawnSync(process.execPath, [script, "7", "3", "3000"], { encoding: "utf8" });
  const hashes = [7, 8, 9].map((seed) => runSeed(seed, { eventsMax: 3000 }).traceHash);
  expect([7, 8, 9].map((seed) => runSeed(seed, { eventsMax: 3000 }).traceHash)).toEqual(hashes);
  expect(elsewhere.stdout.trim().split("\n"), elsewhere.stderr).toEqual(hashes);
  expect(new Set(hashes).size).toBe(3);
});

test("without faults there is no violation, and clients get a lot done", () => {
  const limits = { eventsMax: 10_000, noFaults: true };
  const result = runSeed(3, limits);
  expect(result.violation, violationReport(result, limits)).toBeNull();
  expect(result.entries).toBeGreaterThan(100);
  expect(result.faults).toBe(0);
});

test("a run that crashes counts as a violation, and the next seed is run all the same", async () => {
  // Clients of a cluster without members have nobody to ask.
  const left = [7, 8].map((seed) => ({ seed, limits: { members: 0 } }));
  const checkers: string[] = [];
  const totals = await runSeedsInParallel(
    1,
    () => left.shift() ?? null,
    ({ violation }) => checkers.push(violation!.checker),
  );
  expect(checkers).toEqual(["crashed", "crashed"]);
  expect(totals.violations).toBe(2);
});
