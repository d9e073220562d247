/** Runs commands in this process, as the program would, and keeps what they print. */

import { vi } from "vitest";
import { run } from "../../src/cli/program.ts";

export interface Ended {
  readonly status: number;
  /** What went to standard output. */
  readonly printed: string;
  /** What went to standard error. */
  readonly noted: string;
}

/** Standard output is no terminal. */
export async function rollcall(...args: readonly string[]): Promise<Ended> {
  let printed = "";
  let noted = "";
  const toOutput = vi.spyOn(process.stdout, "write").mockImplementation((text, done?: unknown) => {
    printed += String(text);
    if (typeof done === "function") done();
    return true;
  });
  const toError = vi.spyOn(process.stderr, "write").mockImplementation((text) => {
    noted += String(text);
    return true;
  });
  try {
    const status = await run(args);
    return { status, printed, noted };
  } finally {
    toOutput.mockRestore();
    toError.mockRestore();
  }
}
