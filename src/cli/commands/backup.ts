import type { Command } from "commander";
import { createReadStream, existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { counted } from "../../base/lib/in-words.ts";
import { saveBackup, type Backup } from "../../cluster/storage/disaster/backup-file.ts";
import type { Api } from "../api.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output.ts";
import { withProgress } from "../progress.ts";
import { orFailure } from "../storage-failures.ts";

export function define(command: Command): void {
  command
    .argument("<file>", "the file to create; - writes to standard output")
    .action(async (file: string) => {
      const { api, printDone } = contextOf(command);
      if (file === "-") return note(inWords("The backup", await toStandardOutput(api)));
      if (existsSync(file)) throw new CommandFailure(exitCodes.conflict, `${file} exists already.`);
      const backup = await save(api, file);
      printDone(inWords(file, backup), { ...backup.header, ...backup.size });
    });
}

async function save(api: Api, file: string): Promise<Backup> {
  const parts = await api.download("/v1/cluster/backup");
  return orFailure(() => saveBackup(withProgress(parts, "Received"), file));
}

/** Through a file, so that nothing is written before the whole backup was verified. */
async function toStandardOutput(api: Api): Promise<Backup> {
  if (process.stdout.isTTY)
    throw new CommandFailure(
      exitCodes.usage,
      "A backup is binary: redirect standard output, or name a file.",
    );
  const folder = await mkdtemp(join(tmpdir(), "rollcall-backup-"));
  const file = join(folder, "backup");
  try {
    const backup = await save(api, file);
    await pipeline(createReadStream(file), process.stdout, { end: false });
    return backup;
  } finally {
    await rm(folder, { recursive: true });
  }
}

function inWords(name: string, { header: { member, clusterId, index }, size }: Backup): string {
  return `${name} holds ${size.instances} instances and ${counted(size.keys, "key")} at revision ${size.revision} of cluster ${clusterId}, as ${member} had them after log entry ${index}.`;
}
