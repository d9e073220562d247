/** The values of keys and configurations: from arguments and files, and to standard output. */

import { open, rm } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import type { Command } from "commander";
import { readFileBytes } from "../../base/config/text-file.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { print } from "../output/output.ts";

export const fileOption = [
  "-f, --file <file>",
  "takes the value from a file; - reads standard input",
] as const;

/** `file`: a path, or - for standard input. */
export async function bytesOfFile(file: string, exitCode: number = exitCodes.usage): Promise<Buffer> {
  try {
    return file === "-" ? await buffer(process.stdin) : readFileBytes(file, file);
  } catch (error) {
    throw new CommandFailure(exitCode, (error as Error).message);
  }
}

export async function givenValue(
  command: Command,
  text: string | undefined,
  file: string | undefined,
): Promise<Buffer> {
  if ((text === undefined) === (file === undefined)) command.error("error: give either a value or --file");
  if (text !== undefined && text !== "-") return Buffer.from(text);
  // As in `consul kv put KEY -`.
  const source = file ?? "-";
  const value = file === undefined && process.stdin.isTTY ? Buffer.alloc(0) : await bytesOfFile(source);
  // The program before the pipe may have failed.
  if (source === "-" && value.length === 0)
    throw new CommandFailure(
      exitCodes.usage,
      'Nothing was piped in, so nothing was changed. To store an empty value, write "". To store a dash, pipe it in.',
    );
  return value;
}

/** A pipe or a file gets the exact bytes. A terminal gets text, with its control characters escaped. */
export function printValue(value: Buffer): void {
  if (process.stdout.isTTY) print(value.toString().replaceAll("\r\n", "\n").replace(/\n$/, ""));
  else process.stdout.write(value);
}

/** `file`: a path that does not exist yet, or - for standard output. Leaves no file that is incomplete. */
export async function saveFile(file: string, bytes: Uint8Array): Promise<void> {
  try {
    await (file === "-" ? writeToOutput(bytes) : createFile(file, bytes));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "EEXIST") throw new CommandFailure(exitCodes.conflict, `${file} exists already.`);
    const what = file === "-" ? "The output" : file;
    throw new CommandFailure(exitCodes.failed, `${what} cannot be written: ${message}.`);
  }
}

async function writeToOutput(bytes: Uint8Array): Promise<void> {
  if (process.stdout.isTTY) return printValue(Buffer.from(bytes));
  await new Promise<void>((resolve, reject) =>
    process.stdout.write(bytes, (error) => (error ? reject(error) : resolve())),
  );
}

async function createFile(path: string, bytes: Uint8Array): Promise<void> {
  // Keys and configurations often hold passwords.
  const file = await open(path, "wx", 0o600);
  try {
    await file.writeFile(bytes);
    await file.sync();
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  } finally {
    await file.close();
  }
}

const shownMax = 20;

/** The heading, and the first keys below it. */
export function someKeys(heading: string, keys: readonly string[]): string {
  const more = keys.length > shownMax ? [`and ${keys.length - shownMax} more`] : [];
  return [heading, ...keys.slice(0, shownMax), ...more].join("\n  ");
}
