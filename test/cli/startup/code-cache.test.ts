import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { cacheSuffix, CodeCache } from "../../../src/cli/startup/code-cache.ts";

function aPart(): string {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-code-cache-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return join(folder, "part.js");
}

/** Returns what the part exports. Each answer has one digit, because V8 itself compares only the length of the code. */
function start(file: string, answer: number): unknown {
  const [cache, exports] = [new CodeCache(), {}];
  cache.compile(file, Buffer.from(`exports.answer = ${answer};`))(exports);
  cache.save();
  return exports;
}

test("a start writes the cache for all users, and the next one leaves it alone", () => {
  const file = aPart();
  start(file, 1);
  const { ino, mode } = statSync(file + cacheSuffix);
  expect(start(file, 1)).toEqual({ answer: 1 });
  expect([statSync(file + cacheSuffix).ino, mode & 0o777]).toEqual([ino, 0o644]);
});

test("the cache of other code is not used", () => {
  const file = aPart();
  start(file, 1);
  expect(start(file, 2)).toEqual({ answer: 2 });
});

test.each<[string, (bytes: Buffer) => Buffer]>([
  ["empty", () => Buffer.alloc(0)],
  ["cut short", (bytes) => bytes.subarray(0, -8)],
  ["overwritten at its end", (bytes) => bytes.fill(255, bytes.length - 40)],
])("a cache that is %s is replaced", (_, damage) => {
  const file = aPart();
  start(file, 1);
  const damaged = damage(readFileSync(file + cacheSuffix));
  writeFileSync(file + cacheSuffix, damaged);
  expect(start(file, 1)).toEqual({ answer: 1 });
  expect(readFileSync(file + cacheSuffix)).not.toEqual(damaged);
});

test("a cache that cannot be written costs nothing but time", () => {
  const file = aPart();
  expect(start(join(file, "missing/part.js"), 1)).toEqual({ answer: 1 });
  expect(readdirSync(join(file, ".."))).toEqual([]);
});
