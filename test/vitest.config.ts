// The projects: unit, simulation (fixed seeds), planted (bugs that the matrix of guarantees must catch), and with real
// processes cluster, console (in a browser) and compatibility (clients of other registries). record-data writes fixtures.
// `npm run unit -- raft` runs the files whose path contains "raft".

import { globSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { configDefaults, defineConfig, type Plugin } from "vitest/config";
import { clientBugs } from "./client/provider/model-bugs.ts";
import { bugs } from "./guarantees/bugs.ts";
import { propertyBugs } from "./guarantees/property-bugs.ts";
import { plant } from "./simulation/mutants/plant.ts";
import { mutants } from "./simulation/mutants/mutants.ts";
import { untilFound } from "./simulation/mutants/until-found.ts";
import { HonestReporter } from "./support/reporter.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

const planted = [...mutants, ...Object.values(bugs), ...clientBugs, ...propertyBugs].find(
  ({ name }) => name === process.env["PLANTED_MUTANT"],
);
const plantedError = process.env["PLANTED_ERROR"];
const hasBug = (id: string): boolean => planted !== undefined && id.endsWith(`/src/${planted.file}`);

/** Plants the bug that PLANTED_MUTANT names, if any: see test/simulation/mutants/README.md. */
const planting: Plugin = {
  name: "planted-mutant",
  enforce: "pre",
  transform: (source, id) => (hasBug(id) ? plant(source, planted!) : null),
  // The file with the bug must neither come from the cache nor get into it.
  configureVitest: ({ defineCacheKeyGenerator }) =>
    defineCacheKeyGenerator(({ id }) => (hasBug(id) ? false : undefined)),
};

const plantedBugs = "test/guarantees/planted.test.ts";

const unitFiles = globSync("test/**/*.test.ts", { cwd: root }).filter(
  (file) =>
    file !== plantedBugs &&
    !/^test\/(?:simulation|real-clusters|browser|compatibility|fixtures)\//.test(file),
);

/**
 * Unit test files share processes, which halves their time. A file gets its own process if it fakes the clock, or
 * changes or measures the whole process: timers and garbage of earlier files would disturb it.
 */
const wholeProcess =
  /useFakeTimers|fake-clock\.ts|spyOn\((?:performance|Date|process)\b|stubEnv|stubGlobal|vi\.mock|globalThis|process\.(?:on|once)\(|memoryUsage|[cC]puUsage|HeapStatistics|runtime\/(?:memory|event-loop)\.ts/;
const isolatedFiles = unitFiles.filter(
  (file) =>
    /^test\/(?:cli|guarantees)\//.test(file) || wholeProcess.test(readFileSync(join(root, file), "utf8")),
);
/** A project with an `exclude` of its own would ignore the `--exclude` of the quick tests. */
const sharedFiles = unitFiles.filter((file) => !isolatedFiles.includes(file));

/** The command line must not find the developer's own logins. */
const withoutSavedLogins = { XDG_CONFIG_HOME: "/nonexistent" };

const globalSetup = "test/support/clusters/before-clusters.ts";

/** Ports are claimed across processes (support/machine/free-ports.ts), and each test has its own folders. */
const twoAtATime = { maxWorkers: 2, globalSetup };

export default defineConfig({
  root,
  plugins: [planting],
  test: {
    root,
    // ./scripts/test shows this output only after a failure, where lines about passed tests would be noise.
    reporters: [
      ...(process.env["TEST_REPORT"] === undefined ? configDefaults.reporters : ["minimal"]),
      new HonestReporter(),
      ...(plantedError === undefined ? [] : [untilFound(new RegExp(plantedError))]),
    ],
    // The default leaves one core unused.
    maxWorkers: "100%",
    fsModuleCache: true,
    // Only with --coverage. Files that no test has loaded are listed too.
    coverage: { include: ["src/**/*.ts"], exclude: ["**/dist/**"], reporter: ["text-summary", "html"] },
    // Show the whole difference.
    diff: { expand: false, truncateThreshold: 0 },
    // A spy or a variable that is left over would affect the next test.
    restoreMocks: true,
    unstubEnvs: true,
    // These limits end tests that hang. They are long enough for a slow machine.
    testTimeout: 120_000,
    hookTimeout: 60_000,
    expect: { poll: { timeout: planted === undefined ? 60_000 : 10_000, interval: 20 } },
    projects: [
      {
        extends: true,
        test: { name: "unit", include: sharedFiles, isolate: false, env: withoutSavedLogins },
      },
      { extends: true, test: { name: "unit-isolated", include: isolatedFiles, env: withoutSavedLogins } },
      {
        extends: true,
        test: {
          name: "planted",
          include: [plantedBugs],
          testTimeout: 300_000,
          maxConcurrency: availableParallelism(),
        },
      },
      {
        extends: true,
        test: {
          name: "simulation",
          include: ["test/simulation/**/*.test.ts"],
          // All fixed seeds are one test. The simulator ends runs that hang by itself.
          testTimeout: 1_200_000,
        },
      },
      {
        extends: true,
        test: {
          name: "cluster",
          include: ["test/real-clusters/**/*.test.ts"],
          ...twoAtATime,
          testTimeout: 300_000,
        },
      },
      {
        extends: true,
        test: { name: "record-data", include: ["test/release/data/record.ts"], testTimeout: 300_000 },
      },
      {
        extends: true,
        test: {
          name: "console",
          include: ["test/browser/**/*.test.ts"],
          ...twoAtATime,
        },
      },
      {
        extends: true,
        test: {
          name: "compatibility",
          include: ["test/compatibility/**/*.test.ts"],
          fileParallelism: false,
          globalSetup,
          // The first run downloads the libraries.
          testTimeout: 600_000,
        },
      },
    ],
  },
});
