/** Turns a refusal by the storage into the failure of a command. */

import { BackupBrokeOffError } from "../../cluster/storage/disaster/backup-file.ts";
import { DiskError } from "../../cluster/storage/disk/disk.ts";
import { StorageRefusal } from "../../cluster/storage/refusal.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

export async function orFailure<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof StorageRefusal) throw new CommandFailure(exitCodes.failed, `${error.message}.`);
    if (error instanceof BackupBrokeOffError)
      throw new CommandFailure(
        exitCodes.unavailable,
        `The backup was interrupted: ${error.message}. Try again.`,
      );
    if (error instanceof DiskError || (error instanceof Error && "syscall" in error))
      throw new CommandFailure(exitCodes.failed, `A file cannot be used: ${error.message}.`);
    throw error;
  }
}
