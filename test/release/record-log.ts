/**
 * Records a log of random commands for the newest command version, unless it has one. `./scripts/release` runs it.
 *
 * Usage: node test/release/record-log.ts [FOLDER]. The folder has `harness.ts` and `random-commands.ts` of the release
 * that is recorded, by default test/machine of this checkout.
 */

import { join, resolve } from "node:path";
import fc from "fast-check";
import { decodeCommands } from "../../src/state/machine/command-codec.ts";
import type * as Harnesses from "../machine/harness.ts";
import type * as RandomCommands from "../machine/random-commands.ts";
import { outcomesOf, recordedVersions, writeLog, type RecordedEntry } from "./recorded-log.ts";

const folder = resolve(process.argv[2] ?? join(import.meta.dirname, "../machine"));
const { Harness } = (await import(join(folder, "harness.ts"))) as typeof Harnesses;
const { entry } = (await import(join(folder, "random-commands.ts"))) as typeof RandomCommands;

const harness = new Harness();
const entries = fc
  .sample(entry, { seed: 1, numRuns: 1_500 })
  .map(({ passMs, envelopes }, i): RecordedEntry => {
    harness.now += passMs;
    // A kept result is part of the state, with the words of its error.
    const kept = envelopes.map((one, j) => ({ ...one, idempotencyKey: one.idempotencyKey ?? `${i}-${j}` }));
    const results = harness.entry(...(i % 2 === 0 ? kept : envelopes));
    return {
      clusterTime: harness.now,
      commands: Buffer.from(harness.log.at(-1)!.commands).toString("base64"),
      outcomes: outcomesOf(results),
      hash: harness.registry.stateHash(),
    };
  });
const { version } = decodeCommands(harness.log[0]!.commands);
if (!recordedVersions().includes(version)) writeLog(version, entries);
