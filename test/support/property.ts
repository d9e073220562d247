/**
 * Runs a property on generated input: always the same, unless SEED is set. A failure prints the command that
 * repeats it. For a long run, FUZZ multiplies the number of inputs: `FUZZ=100 npm run unit -- fuzz --testTimeout 0`.
 */

import { crc32 } from "node:zlib";
import * as fc from "fast-check";

const seed = Number(process.env["SEED"] ?? 1);
const factor = Number(process.env["FUZZ"] ?? 1);

/**
 * @param file The test file, as `npm run unit -- FILE` finds it.
 * @param runs How many inputs to try.
 */
export async function checkProperty<Input>(
  file: string,
  runs: number,
  arbitrary: fc.Arbitrary<Input>,
  holds: (input: Input) => void | Promise<void>,
): Promise<void> {
  try {
    await fc.assert(fc.property(arbitrary, holds), { seed, numRuns: runs * factor });
  } catch (error) {
    console.error(`replay: SEED=${seed} FUZZ=${factor} npm run unit -- ${file}`);
    throw error;
  }
}

/** Valid input with a few bytes changed, added or removed. Random bytes rarely get past the first field. */
export function damaged(valid: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Buffer> {
  const byte = fc.oneof(fc.constantFrom(0, 1, 0x7f, 0x80, 0xff), fc.nat(255));
  const edit = fc.record({ at: fc.nat(), removed: fc.nat(2), added: fc.array(byte, { maxLength: 2 }) });
  return fc.tuple(valid, fc.array(edit, { maxLength: 3 })).map(([original, edits]) => {
    const bytes = [...original];
    for (const { at, removed, added } of edits) bytes.splice(at % (bytes.length + 1), removed, ...added);
    return Buffer.from(bytes);
  });
}

/** Seeds for a test that draws its own values: one, or more in a long run. They differ between names. */
export function seedsFor(name: string): readonly number[] {
  return Array.from({ length: factor }, (_, i) => (crc32(name) % 1_000) * 1_000 + seed + i);
}
