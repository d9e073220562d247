import type { Command } from "commander";
import { existsSync, fstatSync, fsyncSync } from "node:fs";
import { isCutOff } from "../../api/diagnosis/cluster.ts";
import { counted } from "../../base/lib/in-words.ts";
import {
  ageOfBackup,
  IncomingBackup,
  saveBackup,
  type BackupSummary,
} from "../../cluster/storage/disaster/backup-file.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";
import { whileReading, withProgress } from "../output/progress.ts";
import { orFailure } from "../recovery/storage-failures.ts";
import { saveFile } from "../stores/contents.ts";

export function define(command: Command): void {
  command
    .argument("<file>", "the file to create; - writes to standard output")
    .option("--stale", "succeeds even if the member is cut off from the leader, and may lack recent writes")
    .action(async (file: string, options: { readonly stale?: true }) => {
      const { api, printDone } = contextOf(command);
      const isPiped = file === "-";
      if (isPiped && process.stdout.isTTY)
        throw new CommandFailure(
          exitCodes.usage,
          "A backup is binary: redirect standard output, or name a file.",
        );
      if (!isPiped && existsSync(file))
        throw new CommandFailure(exitCodes.conflict, `${file} exists already.`);

      const { parts, staleMs } = await api.download("/v1/cluster/backup");
      const incoming = new IncomingBackup(withProgress(parts, "Received"));
      const backup = await orFailure(() =>
        isPiped
          ? toStandardOutput(incoming)
          : whileReading("Verified", (onProgress) => saveBackup(incoming.bytes(), file, { onProgress })),
      );
      const isStale = isCutOff(backup.header.staleMs ?? staleMs);
      if (isPiped) note(inWords("The backup", backup));
      else printDone(inWords(file, backup), { ...backup.header, ...backup.size, stale: isStale });
      if (!isStale) return;

      const problem = `The backup was written, but it may lack recent writes: ${backup.header.member} is cut off from the leader. Time of its state: ${ageOfBackup(backup)}.`;
      if (options.stale === true) return note(`warning: ${problem}`);
      throw new CommandFailure(
        exitCodes.failed,
        `${problem} Name a member that has a leader in --server, or accept this with --stale.`,
      );
    });
}

async function toStandardOutput(incoming: IncomingBackup): Promise<BackupSummary> {
  const { stdout } = process;
  for await (const part of incoming.bytes()) await saveFile("-", part);
  if (fstatSync(stdout.fd).isFile()) fsyncSync(stdout.fd);
  return incoming.summary();
}

function inWords(name: string, { header: { member, clusterId, index }, size }: BackupSummary): string {
  return `${name} holds ${counted(size.instances, "instance")} and ${counted(size.keys, "key")} at revision ${size.revision} of cluster ${clusterId}, as ${member} had them after log entry ${index}.`;
}
