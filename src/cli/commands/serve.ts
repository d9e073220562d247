import type { Command } from "commander";
import { addMemberOptions, memberOptionsOf } from "../member-options.ts";

export function define(command: Command): void {
  addMemberOptions(command);
  command
    .addHelpText(
      "after",
      "\nEvery option can also be set in the environment or in the config file; a flag wins over the environment, which wins over the file.",
    )
    .action(async () => {
      // Loaded only here: help needs none of it.
      const { serveMember } = await import("../../main.ts");
      await serveMember(memberOptionsOf(command));
    });
}
