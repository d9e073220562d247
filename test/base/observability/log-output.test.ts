// What happens when the log cannot be written. A named pipe that nobody reads behaves like a full disk.

import { execFileSync } from "node:child_process";
import { constants, mkdtempSync, openSync, readSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { droppedLogLines, LogOutput } from "../../../src/base/observability/log-output.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const line = `${"x".repeat(1_023)}\n`;
const waitingBytesMax = 100 * line.length;

function unreadPipe(): { readonly output: LogOutput; readonly read: () => string; readonly told: number[] } {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-log-"));
  const path = join(folder, "log");
  execFileSync("mkfifo", [path]);
  const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  // The pipe stays open: the output may still write to it, and a closed number could become another file.
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const told: number[] = [];
  const output = new LogOutput(fd, { waitingBytesMax, onRecovered: (dropped) => told.push(dropped) });
  const read = (): string => {
    const bytes = Buffer.alloc(1024 * 1024);
    try {
      return bytes.toString("utf8", 0, readSync(fd, bytes));
    } catch {
      // It is empty.
      return "";
    }
  };
  return { output, read, told };
}

test("lines wait up to a bound, further ones are dropped and counted, and told about when writing works again", async () => {
  const { output, read, told } = unreadPipe();
  const droppedBefore = droppedLogLines();
  for (let i = 0; i < 1_000; i += 1) output.write(line);
  const dropped = droppedLogLines() - droppedBefore;
  expect(dropped).toBe(900);
  let text = "";
  await waitFor(() => (text += read()).length === waitingBytesMax, { what: "what waited arrives" });
  expect(text).toBe(line.repeat(100));
  await waitFor(() => told.length > 0, { what: "the loss is told" });
  expect(told).toEqual([dropped]);
  output.write("next\n");
  await output.written();
  expect(read()).toBe("next\n");
  expect(told).toEqual([dropped]);
});

test("the end of the process does not wait for a reader that never comes", async () => {
  const { output, read } = unreadPipe();
  for (let i = 0; i < 100; i += 1) output.write(line);
  await output.written();
  output.write("last\n");
  output.writeNow();
  expect(read()).not.toContain("last");
});

test("a process that ends at once writes its last lines", () => {
  const { output, read } = unreadPipe();
  output.write("first\n");
  output.write("last\n");
  output.writeNow();
  expect(read()).toContain("last\n");
});
