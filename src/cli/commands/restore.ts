import { statSync } from "node:fs";
import type { Command } from "commander";
import { readBackup } from "../../cluster/storage/disaster/backup-file.ts";
import { contextOf } from "../context.ts";
import {
  addAddressOptions,
  clusterInWords,
  dataOption,
  idOption,
  makeCluster,
  type NewMember,
} from "../recovery/new-cluster.ts";
import { orFailure } from "../recovery/storage-failures.ts";

export function define(command: Command): void {
  command
    .argument("<file>", "a backup")
    .requiredOption(...dataOption)
    .requiredOption(...idOption);
  addAddressOptions(command).action(async (file: string, member: NewMember) => {
    const founded = await orFailure(async () => {
      const { records, header } = await readBackup(file);
      const { term, savedAtMs = statSync(file).mtimeMs } = header;
      return makeCluster(member, { records, term, savedAtMs });
    });
    contextOf(command).printDone(`Restored ${file}. ${clusterInWords(founded, member)}`, founded);
  });
}
