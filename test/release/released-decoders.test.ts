/**
 * A member exits at an entry that it cannot decode. If this test fails, a command has a field or a value that the previous
 * release does not know, and `versionOf` lets it through: give it a rule in src/state/machine/versions.ts.
 */

import { rmSync, symlinkSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { DecodeError } from "../../src/base/lib/message-pack.ts";
import { commandVersion } from "../../src/state/common/versions.ts";
import * as today from "../../src/state/machine/command-codec.ts";
import { versionOf } from "../../src/state/machine/versions.ts";
import { anEnvelope } from "../state/machine/harness.ts";
import { needsCommits } from "../support/needs.ts";
import { checkProperty } from "../support/property.ts";
import { seededRandom } from "../support/random.ts";
import { randomFields } from "./random-fields.ts";
import { previousRelease, releases, unpackSources } from "./releases.ts";

const anyCommand = fc
  .tuple(fc.noBias(fc.nat()), fc.noBias(fc.constantFrom(...Object.values(today.kindNumbers))))
  .map(([seed, kind]) => {
    try {
      return today.readCommand(randomFields(seededRandom(seed), kind));
    } catch (error) {
      if (error instanceof DecodeError) return null;
      throw error;
    }
  })
  .filter((command) => command !== null);

async function codecOf(commit: string): Promise<typeof today> {
  const folder = await unpackSources(commit);
  try {
    symlinkSync(join(import.meta.dirname, "../../node_modules"), join(folder, "node_modules"));
    return createRequire(import.meta.url)(join(folder, "src/state/machine/command-codec.ts")) as typeof today;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function newestVersionOf(codec: typeof today, version: number = commandVersion): number {
  try {
    return codec.decodeCommands(today.encodeCommands({ version, envelopes: [] })).version;
  } catch (error) {
    if (error instanceof codec.UnknownCommandError) return newestVersionOf(codec, version - 1);
    throw error;
  }
}

test("the previous release decodes every command that claims a version that it knows", async (context) => {
  needsCommits(context, releases[previousRelease]);
  const released = await codecOf(releases[previousRelease]);
  const version = newestVersionOf(released);
  await checkProperty("released-decoders", 10_000, anyCommand, (command) => {
    fc.pre(versionOf(command) <= version);
    const bytes = today.encodeCommands({ version, envelopes: [anEnvelope(command)] });
    const again = released.encodeCommands(released.decodeCommands(bytes));
    expect(bytes.equals(again), "no field is lost").toBe(true);
  });
});
