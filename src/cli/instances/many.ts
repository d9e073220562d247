/** For commands that change many things at once: the question before, and the changes side by side. */

import { inParallel } from "../../client/lib/in-parallel.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { Progress } from "../output/progress.ts";

/** Throws a CommandFailure unless the operator types "yes" or "y". */
export async function mustAgree(): Promise<void> {
  if (!process.stdin.isTTY)
    throw new CommandFailure(exitCodes.usage, "Nothing was changed. To skip the confirmation, add --yes.");
  const { createInterface } = await import("node:readline/promises");
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Ctrl-C and Ctrl-D are a no.
  const result = await new Promise<string>((resolve) => {
    terminal.once("close", () => resolve(""));
    terminal.question("Go on? (y/N) ").then(resolve, () => process.stderr.write("\n"));
  });
  terminal.close();
  if (!/^\s*y(es)?\s*$/i.test(result)) throw new CommandFailure(exitCodes.failed, "Nothing was changed.");
}

/** The most requests that a command has in flight. */
export const parallelMax = 16;

/** The result for one item, or why it was not changed. */
export interface Outcome<Item, Result> {
  readonly item: Item;
  readonly result?: Result;
  readonly failure?: CommandFailure;
}

/** Changes them all, whichever of them fail. `change` rejects with a CommandFailure. */
export async function changeEach<Item, Result>(
  items: readonly Item[],
  change: (item: Item) => Promise<Result>,
): Promise<readonly Outcome<Item, Result>[]> {
  const progress = new Progress("Done");
  let done = 0;
  const outcomes = await inParallel(
    items,
    async (item): Promise<Outcome<Item, Result>> => {
      try {
        return { item, result: await change(item) };
      } catch (error) {
        if (!(error instanceof CommandFailure)) throw error;
        return { item, failure: error };
      } finally {
        done += 1;
        progress.report(`${done} of ${items.length}`);
      }
    },
    parallelMax,
  );
  progress.end();
  return outcomes;
}

/** Throws one CommandFailure for all, with the status that they share. An unknown outcome is never hidden. */
export function mustHaveWorked(failures: readonly CommandFailure[]): void {
  const codes = new Set(failures.map(({ exitCode }) => exitCode));
  const [first] = codes;
  if (first === undefined) return;
  const mixed = codes.has(exitCodes.unknown) ? exitCodes.unknown : exitCodes.failed;
  throw new CommandFailure(
    codes.size === 1 ? first : mixed,
    failures.map(({ message }) => message).join("\n"),
  );
}
