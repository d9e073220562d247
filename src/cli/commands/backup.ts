import type { Command } from "commander";
import { existsSync } from "node:fs";
import { saveBackup } from "../../storage/disaster/backup-file.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { withProgress } from "../progress.ts";
import { orFailure } from "../storage-failures.ts";

export function define(command: Command): void {
  command.argument("<file>", "the file to create").action(async (file: string) => {
    const { api, printDone } = contextOf(command);
    if (existsSync(file)) throw new CommandFailure(exitCodes.conflict, `${file} exists already.`);
    const parts = await api.download("/v1/cluster/backup");
    const { header, size } = await orFailure(() => saveBackup(withProgress(parts, "Received"), file));
    const { member, clusterId, index } = header;
    const sentence = `${file} holds ${size.instances} instances at revision ${size.revision} of cluster ${clusterId}, as ${member} had them after log entry ${index}.`;
    printDone(sentence, { ...header, ...size });
  });
}
