// What ./scripts/test runs: every step in turn, with one line each. If a step fails, its output and the
// command that repeats or repairs it are shown, and the others still run.

import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, constants, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs, stripVTControlCharacters } from "node:util";
import type { FileReport } from "../../test/support/reporter.ts";

/** `named` is a step of --only without --all. */
type Tier = "quick" | "all" | "named";

type Step = {
  readonly name: string;
  readonly what: string;
  /** In package.json, if it is not the name. */
  readonly script?: string;
  /** The command that repairs a failure. */
  readonly repair?: string;
  /** Counts its tests instead of counting as one check. */
  readonly isVitest?: true;
  /** It only computes, so it runs beside the other steps, in the time that they spend waiting. */
  readonly isBackground?: true;
  /** The tiers that have this step, with what they add to its command. Without it, both have the whole step. */
  readonly tiers?: { readonly [Name in Tier]?: { readonly args?: readonly string[]; readonly env?: object } };
};

const quickClusters = ["features/leases", "manual/readme"].map((name) => `real-clusters/${name}.test.ts`);

/** The quick tests leave out these unit test files. */
const longFiles = [
  // Exhaustive matrices.
  "guarantees/odd-input",
  "guarantees/quotas",
  "links/copies",
  "links/key-copies",
  "links/keys",
  "links/nacos",
  "links/nacos-versions",
  "protocols/consul/simultaneous",
  "protocols/consul/translation/round-trip",
  "protocols/split-weights",
  "serving/listeners/acceptor",
  // Minutes of simulated time, or many random logs.
  "agent/uplink",
  "client/provider/model",
  "cluster/replica/bad-days",
  "cluster/replica/ordinary-days",
  "cluster/replica/overloaded-days",
  "cluster/replica/tolerance",
  "guarantees/decisions",
  "guarantees/locks",
  "links/simulation",
  "member/probes/holds",
  "member/probes/simulation",
  "protocols/common/keys/round-trip",
  "release/released-decoders",
  "serving/clients/spreading",
  "serving/listeners/grpc/fuzz",
  "state/machine/lease-model",
  "state/machine/replay",
  "state/machine/twin",
  // Real processes.
  "cli/process",
  "cli/supervisor/run",
  "client/manual",
  "client/package",
  "cluster/storage/kill",
  "cluster/storage/open-member",
  "cluster/transport/failures",
  "cluster/transport/tls",
  "links/gate",
  // Waits in real time.
  "client/provider/shutdown",
  "links/link",
  "serving/logins/key-rotation",
  // Seconds of setup: certificates, an issuer, or a process of their own that loads a whole member.
  "agent/consent",
  "agent/dns",
  "cli/access/login",
  "cli/commands/split",
  "cli/instances/drain",
  "cluster/transport/probe",
  "member/credentials",
  "member/next-start",
  "protocols/consul/access/logins",
  "protocols/consul/blocking",
  "protocols/nacos/http/login",
  "protocols/native/connections",
  "protocols/waiting-heartbeats",
  "serving/follow/watched-names",
  "serving/logins/ending",
  "serving/logins/proxy",
];
const withoutLongFiles = longFiles.map((name) => `--exclude=test/${name}.test.ts`);
/** They also leave out each test whose name ends in "(long)". */
const withoutLongTests = String.raw`--testNamePattern=^(?!.*\(long\)$)`;
/** With one worker for each core, the cores are idle for a tenth of the time, while tests wait for sockets and disks. */
const withSpareWorker = `--maxWorkers=${availableParallelism() + 1}`;

const steps: readonly Step[] = [
  { name: "format", what: "formatting", script: "format:check", repair: "npm run format" },
  { name: "types", what: "types" },
  { name: "lint", what: "lint: imports, purity, promises" },
  { name: "dead-code", what: "dead code and dependencies" },
  {
    name: "unit",
    what: "unit tests",
    isVitest: true,
    tiers: { quick: { args: [...withoutLongFiles, withoutLongTests, withSpareWorker] }, all: {} },
  },
  {
    name: "simulation",
    what: "simulation",
    isVitest: true,
    isBackground: true,
    tiers: { quick: { args: [withoutLongTests], env: { SHORT_SIMULATION: "1" } }, all: {} },
  },
  {
    name: "cluster",
    what: "real processes",
    isVitest: true,
    tiers: { quick: { args: [...quickClusters, withoutLongTests] }, all: {} },
  },
  { name: "planted", what: "planted bugs in the matrix", isVitest: true, tiers: { all: {} } },
  { name: "console", what: "the console in a browser", isVitest: true, tiers: { all: {} } },
  { name: "compatibility", what: "clients of other registries", isVitest: true, tiers: {} },
];

function isIn(tier: Tier, { tiers }: Step): boolean {
  return tiers === undefined || tier in tiers;
}

function whenOf(step: Step): string {
  if (isIn("quick", step)) return "";
  return isIn("all", step) ? " (with --all)" : " (only with --only)";
}

const help = `Usage: ./scripts/test [--all] [--only STEP] [--except STEP] ...

Runs the static checks, the unit tests without the long ones, a short simulation and a few real clusters.
That needs only Node and npm.
A test that lacks something on this machine, such as curl or openssl, is listed as "not run".
The last line is \`N passed, N failed\`.

  --all           the whole of each step. A test fails if it lacks the git history, or a program that .ci/run installs.
                  Only a test that needs Linux or the right to mount can be "not run"
  --only STEP     run only this step, and the whole of it. Can be repeated
  --except STEP   leave out this step. Can be repeated
  --help          this text

Steps:
${steps.map((step) => `  ${step.name.padEnd(15)}${step.what}${whenOf(step)}`).join("\n")}

To run single test files: npm run unit -- raft (all files whose path contains "raft", with their long tests).
To record golden files: npm run unit -- -u`;

function refuse(message: string): never {
  console.error(`test: ${message}`);
  process.exit(2);
}

function readOptions(): { readonly tier: Tier; readonly chosen: readonly Step[] } {
  const flag = { type: "boolean" } as const;
  const list = { type: "string", multiple: true } as const;
  const options = { only: list, except: list, all: flag, help: flag } as const;
  let values;
  try {
    ({ values } = parseArgs({ options }));
  } catch (error) {
    refuse(`${(error as Error).message.split(". ")[0]}. See ./scripts/test --help.`);
  }
  if (values.help === true) {
    console.log(help);
    process.exit(0);
  }
  const { only, except = [], all = false } = values;
  const names = steps.map((step) => step.name);
  const unknown = [...(only ?? []), ...except].find((name) => !names.includes(name));
  if (unknown !== undefined) refuse(`there is no step "${unknown}". The steps are ${names.join(", ")}.`);
  const tier = all ? "all" : only === undefined ? "quick" : "named";
  const wanted = steps.filter((step) => only?.includes(step.name) ?? isIn(tier, step));
  return { tier, chosen: wanted.filter(({ name }) => !except.includes(name)) };
}

const { tier, chosen } = readOptions();
const { isTTY } = process.stdout;
const reportFolder = mkdtempSync(join(tmpdir(), "rollcall-test-"));
const running = new Map<Step, ReturnType<typeof spawn>>();

process.on("exit", () => rmSync(reportFolder, { recursive: true, force: true }));
for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"] as const) {
  process.on(signal, () => {
    // To the process group of each step, because npm does not pass a signal on to vitest and its members.
    for (const { pid, exitCode } of running.values())
      if (pid !== undefined && exitCode === null) process.kill(-pid, signal);
    process.exit(128 + constants.signals[signal]);
  });
}

/** The test files of a step that have ended. */
function reportsOf({ name }: Step): readonly FileReport[] {
  const lines = readFileSync(join(reportFolder, name), "utf8").split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as FileReport);
}

function execute(step: Step): Promise<{ status: number; output: string }> {
  const { args = [], env: ofTier = {} } = step.tiers?.[tier] ?? {};
  const report = join(reportFolder, step.name);
  writeFileSync(report, "");
  const colors = isTTY ? { FORCE_COLOR: "1" } : { NO_COLOR: "1" };
  // With CI set, a missing golden file fails the test instead of being written.
  const env = {
    // The type checker and the linter are Go programs. Fewer collections save them a quarter of their processor time.
    GOGC: step.isVitest ? undefined : "400",
    ...process.env,
    SHORT_SIMULATION: undefined,
    TESTS_MUST_RUN: tier === "all" && isIn(tier, step) ? "1" : undefined,
    ...ofTier,
    ...colors,
    CI: "1",
    TEST_REPORT: report,
  };
  // Beside the long steps of --all, a lower priority would starve it until its tests time out.
  const niceness = step.isBackground && tier === "quick" ? "10" : "0";
  const command = ["-n", niceness, "npm", "run", "--silent", step.script ?? step.name, "--", ...args];
  return new Promise((resolve) => {
    const child = spawn("nice", command, { env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
    running.set(step, child);
    let output = "";
    const take = (chunk: Buffer): void => {
      output += chunk.toString();
    };
    child.stdout.on("data", take);
    child.stderr.on("data", take);
    child.on("error", (error) => resolve({ status: 1, output: `${output}${error.message}\n` }));
    child.on("close", (code, signal) => {
      const end = signal === null ? "" : `ended by ${signal}\n`;
      resolve({ status: code ?? 1, output: output + end });
    });
  });
}

const secondsSince = (startMs: number): string =>
  ((performance.now() - startMs) / 1000).toFixed(1).padStart(6);

/** On a terminal the next line replaces the line of progress. */
const clearLine = isTTY ? "\r\u001B[K" : "";

function showProgress(): void {
  const parts = [...running.keys()].map((step) => {
    const reports = reportsOf(step);
    const failed = reports.filter((report) => report.failed > 0).length;
    const files = reports[0] === undefined ? "" : ` ${reports.length}/${reports[0].files} files`;
    return `${step.name}${files}${failed === 0 ? "" : ` (${failed} FAILED)`}`;
  });
  process.stdout.write(
    `${clearLine}...    after ${secondsSince(0).trim()} s: ${parts.join(", ")}${isTTY ? "" : "\n"}`,
  );
}

const total = { passed: 0, failed: 0 };

async function run(step: Step): Promise<void> {
  const startMs = performance.now();
  const { status, output } = await execute(step);
  running.delete(step);
  const reports = reportsOf(step);
  const sum = (count: "passed" | "failed"): number => reports.reduce((all, one) => all + one[count], 0);
  const passed = step.isVitest ? sum("passed") : Number(status === 0);
  // An unhandled error fails the run although every test passed.
  const failed = Math.max(sum("failed"), Number(status !== 0));
  total.passed += passed;
  total.failed += failed;

  const label = failed === 0 ? "ok    " : "FAILED";
  const tests = step.isVitest ? `, ${passed} passed, ${failed} failed` : "";
  console.log(
    `${clearLine}${label} ${step.name.padEnd(13)} ${secondsSince(startMs)} s  ${step.what}${tests}`,
  );
  for (const note of reports.flatMap(({ notes }) => notes)) console.log(`       ${note}`);
  if (failed === 0) return;
  const shown = (isTTY ? output : stripVTControlCharacters(output)).trim().replaceAll(/^/gm, "    ");
  const repeat = `repeat: ./scripts/test ${tier === "all" ? "--all " : ""}--only ${step.name}`;
  console.log(`\n${shown}\n\n    ${step.repair === undefined ? repeat : `repair: ${step.repair}`}\n`);
}

const progress = setInterval(showProgress, isTTY ? 1_000 : 20_000);
const background = chosen.filter((step) => step.isBackground).map(run);
for (const step of chosen) if (!step.isBackground) await run(step);
await Promise.all(background);
clearInterval(progress);

const slowest = chosen
  .flatMap(reportsOf)
  .toSorted((a, b) => b.seconds - a.seconds)
  .slice(0, 10);
if (slowest.length > 0) console.log("The slowest files:");
for (const { file, seconds } of slowest) console.log(`${seconds.toFixed(1).padStart(27)} s  ${file}`);
const notes = chosen.flatMap(reportsOf).flatMap((report) => report.notes);
const countOf = (kind: string): number => notes.filter((note) => note.startsWith(kind)).length;
if (notes.length > 0)
  console.log(`Not run: ${countOf("not run")}. Known failures: ${countOf("known failure")}.`);
// Again at the end, because a CI system may keep only the last part of a long output.
for (const { file, failures } of chosen.flatMap(reportsOf).filter(({ failed }) => failed > 0))
  console.log(`FAILED ${[file, ...failures].join("\n         ")}`);
console.log(`${total.passed} passed, ${total.failed} failed`);
process.exitCode = total.failed === 0 ? 0 : 1;
