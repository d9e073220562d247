import type { Command } from "commander";
import { existsSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { counted } from "../../base/lib/in-words.ts";
import {
  BackupBrokeOffError,
  BackupParser,
  saveBackup,
  type BackupSummary,
} from "../../cluster/storage/disaster/backup-file.ts";
import type { Api } from "../requests/api.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";
import { withProgress } from "../output/progress.ts";
import { orFailure } from "../recovery/storage-failures.ts";

export function define(command: Command): void {
  command
    .argument("<file>", "the file to create; - writes to standard output")
    .action(async (file: string) => {
      const { api, printDone } = contextOf(command);
      if (file === "-") return note(inWords("The backup", await toStandardOutput(api)));
      if (existsSync(file)) throw new CommandFailure(exitCodes.conflict, `${file} exists already.`);
      const backup = await orFailure(async () => saveBackup(await download(api), file));
      printDone(inWords(file, backup), { ...backup.header, ...backup.size });
    });
}

async function download(api: Api): Promise<AsyncIterable<Uint8Array>> {
  return withProgress(await api.download("/v1/cluster/backup"), "Received");
}

/** Writes nothing before the whole backup is verified. It waits in memory, because a container may have no writable folder. */
async function toStandardOutput(api: Api): Promise<BackupSummary> {
  if (process.stdout.isTTY)
    throw new CommandFailure(
      exitCodes.usage,
      "A backup is binary: redirect standard output, or name a file.",
    );
  const parts = await download(api);
  return orFailure(async () => {
    const bytes = await buffer(parts).catch((error: Error) => {
      throw new BackupBrokeOffError(error.message, { cause: error });
    });
    const parser = new BackupParser((why) => `the member has sent a damaged backup: ${why}`);
    parser.push(bytes);
    const backup = parser.end();
    await pipeline([bytes], process.stdout, { end: false });
    return backup;
  });
}

function inWords(name: string, { header: { member, clusterId, index }, size }: BackupSummary): string {
  return `${name} holds ${counted(size.instances, "instance")} and ${counted(size.keys, "key")} at revision ${size.revision} of cluster ${clusterId}, as ${member} had them after log entry ${index}.`;
}
