import type { Command } from "commander";
import { defineRestore } from "../recovery/restore.ts";

export function define(command: Command): void {
  defineRestore(
    command.argument(
      "[sources...]",
      "data folders and backups to choose from; by default the member's own folder",
    ),
  );
}
