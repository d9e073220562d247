import type { Command } from "commander";
import { defineRestore } from "../recovery/restore.ts";

export function define(command: Command): void {
  defineRestore(command.argument("<sources...>", "a backup; or backups and data folders to choose from"));
}
