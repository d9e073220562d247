/** The values of keys and configurations: from arguments and files, and to standard output. */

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
  if (text !== undefined && file === undefined) return Buffer.from(text);
  if (text === undefined && file !== undefined) return bytesOfFile(file);
  return command.error("error: give either a value or --file");
}

/** A pipe or a file gets the exact bytes. A terminal gets text, with its control characters escaped. */
export function printValue(value: Buffer): void {
  if (process.stdout.isTTY) print(value.toString().replaceAll("\r\n", "\n").replace(/\n$/, ""));
  else process.stdout.write(value);
}
