import type { Command } from "commander";
import { existsSync, statSync } from "node:fs";
import { inspectBackup, inspectFolder } from "../../cluster/storage/disaster/inspect.ts";
import { wholeNumber } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { whileReading } from "../output/progress.ts";
import { orFailure } from "../recovery/storage-failures.ts";
import { refuseTyped } from "../unused-options.ts";

export function define(command: Command): void {
  command
    .argument("<path>", "the data folder of a stopped member, or a backup")
    .option("--entries <n>", "how many of the newest log entries are listed", wholeNumber, 100)
    .action(async (path: string, options: { readonly entries: number }) => {
      if (!existsSync(path)) throw new CommandFailure(exitCodes.notFound, `There is no ${path}.`);
      if (!statSync(path).isDirectory()) refuseTyped(command, ["entries"], "on a backup, which has no log");
      const lines = await orFailure(() =>
        statSync(path).isDirectory()
          ? inspectFolder({ dir: path, entriesMax: options.entries })
          : whileReading("Verified", (onProgress) => inspectBackup(path, { onProgress })),
      );
      contextOf(command).printDone(lines.join("\n"), lines);
    });
}
