/**
 * Records the logs, texts and limits of the newest command version, unless it has them. `./scripts/release` runs it.
 *
 * Usage: node test/release/record-log.ts [FOLDER]. The folder has `harness.ts` and `random-commands.ts` of the release
 * that is recorded, by default test/state/machine of this checkout.
 */

import { join, resolve } from "node:path";
import * as fc from "fast-check";
import { decodeEntry, encodeCommands } from "../../src/state/machine/command-codec.ts";
import { isInForce } from "../../src/state/common/versions.ts";
import { withDecisions } from "../state/machine/random-logs.ts";
import type * as Harnesses from "../state/machine/harness.ts";
import type * as RandomCommands from "../state/machine/random-commands.ts";
import { directedEntries } from "./directed-entries.ts";
import { freeze, frozenVersions, textsAndLimitsOf } from "./frozen-literals.ts";
import { outcomesOf, recordedLogs, writeLog, type RecordedEntry } from "./recorded-log.ts";

const folder = resolve(process.argv[2] ?? join(import.meta.dirname, "../state/machine"));
const { Harness } = (await import(join(folder, "harness.ts"))) as typeof Harnesses;
const { entry } = (await import(join(folder, "random-commands.ts"))) as typeof RandomCommands;

const { version } = new Harness();

function record(name: string, entries: readonly RandomCommands.RandomEntry[]): void {
  if (recordedLogs().includes(name)) return;
  const { registry } = new Harness();
  let clusterTime = 0;
  const log = entries.map(({ passMs, envelopes }): RecordedEntry => {
    clusterTime += passMs;
    const decided = isInForce("leaderDecides", { commandVersion: version })
      ? withDecisions(envelopes, registry, clusterTime)
      : envelopes;
    const commands = encodeCommands({ version, envelopes: decided });
    const { results } = registry.apply(decodeEntry(commands), clusterTime);
    return {
      clusterTime,
      commands: commands.toString("base64"),
      outcomes: outcomesOf(results),
      hash: registry.stateHash(),
    };
  });
  writeLog(name, log);
}

const randomEntries = (await fc.sample(entry, { seed: 1, numRuns: 1_500 })).map(
  ({ passMs, envelopes }, i) => {
    // A kept result is part of the state, with the words of its error.
    const kept = envelopes.map((one, j) => ({ ...one, idempotencyKey: one.idempotencyKey ?? `${i}-${j}` }));
    return { passMs, envelopes: i % 2 === 0 ? kept : envelopes };
  },
);
record(`commands-${version}`, randomEntries);
record(`directed-${version}`, directedEntries(version));
// A later release has the texts and limits of the earlier ones too.
if (frozenVersions().every((one) => one < version))
  freeze(version, await textsAndLimitsOf(join(folder, "../../..")));
