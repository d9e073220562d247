// The projects: unit (in one process), simulation (fixed seeds), and with real processes cluster, console (in a browser)
// and compatibility (clients of other registries). `npm run unit -- raft` runs the files whose path contains "raft".

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { configDefaults, defineConfig, type Plugin } from "vitest/config";
import { plant } from "./simulation/mutants/plant.ts";
import { mutants } from "./simulation/mutants/mutants.ts";
import { HonestReporter } from "./support/reporter.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** Plants the bug that PLANTED_MUTANT names, if any: see test/simulation/mutants/README.md. */
const planting: Plugin = {
  name: "planted-mutant",
  enforce: "pre",
  transform: (source, id) => {
    const mutant = mutants.find(({ name }) => name === process.env["PLANTED_MUTANT"]);
    return mutant !== undefined && id.endsWith(`/src/${mutant.file}`) ? plant(source, mutant) : null;
  },
};

const unitFiles = globSync("test/**/*.test.ts", { cwd: root }).filter(
  (file) => !/^test\/(?:simulation|cluster|browser|compatibility|fixtures)\//.test(file),
);

/**
 * Unit test files share processes, which halves their time. A file gets its own process if it fakes the clock, or
 * changes or measures the whole process: timers and garbage of earlier files would disturb it.
 */
const wholeProcess =
  /useFakeTimers|spyOn\((?:performance|Date|process)\b|stubEnv|stubGlobal|vi\.mock|globalThis|process\.(?:on|once)\(|memoryUsage|[cC]puUsage|HeapStatistics|runtime\/(?:memory|event-loop)\.ts/;
const isolatedFiles = unitFiles.filter(
  (file) =>
    /^test\/(?:cli|guarantees)\//.test(file) || wholeProcess.test(readFileSync(join(root, file), "utf8")),
);

/** Ports are claimed across processes (support/free-ports.ts), and each test has its own folders. */
const twoAtATime = { maxWorkers: 2, globalSetup: "test/support/build-console.ts" };

export default defineConfig({
  root,
  plugins: [planting],
  test: {
    root,
    reporters: [...configDefaults.reporters, new HonestReporter()],
    // The default leaves one core unused.
    maxWorkers: "100%",
    // Another run must not get a planted bug from the cache.
    fsModuleCache: process.env["PLANTED_MUTANT"] === undefined,
    // Show the whole difference.
    diff: { expand: false, truncateThreshold: 0 },
    // A spy or a variable that is left over would affect the next test.
    restoreMocks: true,
    unstubEnvs: true,
    // These limits end tests that hang. They are long enough for a slow machine.
    testTimeout: 120_000,
    hookTimeout: 60_000,
    expect: { poll: { timeout: 60_000, interval: 20 } },
    projects: [
      { extends: true, test: { name: "unit", include: unitFiles, exclude: isolatedFiles, isolate: false } },
      { extends: true, test: { name: "unit-isolated", include: isolatedFiles } },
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
          include: ["test/cluster/**/*.test.ts"],
          ...twoAtATime,
          testTimeout: 300_000,
        },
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
          // The first run downloads the libraries.
          testTimeout: 600_000,
        },
      },
    ],
  },
});
