/**
 * Keeps tests from hiding. It lists the tests that did not run and the known failures, and fails a run whose filter
 * matches nothing. `./scripts/test` follows a run through the file that TEST_REPORT names.
 */

import { appendFileSync } from "node:fs";
import {
  parseCLI,
  type Reporter,
  type TestCase,
  type TestModule,
  type TestSpecification,
  type Vitest,
} from "vitest/node";

declare module "vitest" {
  interface TaskMeta {
    /** The fault because of which the test fails. */
    knownFailure?: string;
    /** For a test that runs the suite of a client: the tests of that suite that did not run, with the reason. */
    leftOut?: readonly string[];
  }
}

/** One line of JSON in the report. */
export interface FileReport {
  readonly file: string;
  /** How many files the run has. */
  readonly files: number;
  readonly seconds: number;
  readonly passed: number;
  readonly failed: number;
  /** The names of the tests that failed. */
  readonly failures: readonly string[];
  /** One line for each test that did not run, and for each known failure. */
  readonly notes: readonly string[];
}

export class HonestReporter implements Reporter {
  #vitest!: Vitest;
  #files = 0;
  readonly #notes: string[] = [];

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunStart(specifications: readonly TestSpecification[]): void {
    this.#files = specifications.length;
  }

  onTestModuleEnd(module: TestModule): void {
    const { collectDuration, duration } = module.diagnostic();
    const failures = [...module.children.allTests("failed")].map(({ fullName }) => fullName);
    const failed = failures.length;
    const report: FileReport = {
      file: module.relativeModuleId,
      files: this.#files,
      seconds: (collectDuration + duration) / 1000,
      passed: [...module.children.allTests("passed")].filter((test) => !test.meta().knownFailure).length,
      // A file that cannot be loaded has no tests, and counts as one.
      failed: failed === 0 && module.state() === "failed" ? 1 : failed,
      failures,
      notes: [...module.children.allTests()].flatMap(notesOf),
    };
    const file = process.env["TEST_REPORT"];
    if (file === undefined) this.#notes.push(...report.notes);
    else appendFileSync(file, `${JSON.stringify(report)}\n`);
  }

  async onTestRunEnd(modules: readonly TestModule[]): Promise<void> {
    for (const note of this.#notes) console.log(note);
    const { testNamePattern } = this.#vitest.config;
    // Vitest itself fails only if none of the filters matches.
    const { filter: filters } = parseCLI(["vitest", ...process.argv.slice(2)]);
    for (const filter of filters.length > 1 ? filters : [])
      if ((await this.#vitest.globTestSpecifications([filter])).length === 0)
        fail(`file matches "${filter}"`);
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    if (testNamePattern !== undefined && tests.every(isFilteredOut)) fail(`matches ${testNamePattern}`);
  }
}

function fail(what: string): void {
  console.error(`No test ${what}.`);
  process.exitCode = 1;
}

/** A test that `needs` has ended has a note. */
function isFilteredOut(test: TestCase): boolean {
  const result = test.result();
  return result.state === "skipped" && result.note === undefined;
}

function notesOf(test: TestCase): readonly string[] {
  const result = test.result();
  const { knownFailure, leftOut = [] } = test.meta();
  const name = `${test.module.relativeModuleId}: ${test.fullName}`;
  if (result.state === "skipped") {
    const isFiltered = test.project.globalConfig.testNamePattern !== undefined && isFilteredOut(test);
    return isFiltered ? [] : [`not run: ${name}: ${result.note ?? "skipped, or its setup failed"}`];
  }
  return [
    ...(knownFailure === undefined ? [] : [`known failure: ${name}: ${knownFailure}`]),
    ...leftOut.map((reason) => `not run: ${name}: ${reason}`),
  ];
}
