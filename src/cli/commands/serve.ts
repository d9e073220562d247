import { Option, type Command } from "commander";
import { flagOf, optionNames, options, type OptionName } from "../../base/config/options.ts";
import { groupOf, optionInWords } from "../../base/config/render-options.ts";
import type { GlobalOptions } from "../global-options.ts";

/** Its flags are the table of options. */
export function define(command: Command): void {
  command
    .addOption(
      new Option("--config <FILE>", 'a JSON file with options as keys, such as {"electionMs": 1000}').env(
        "ROLLCALL_CONFIG",
      ),
    )
    .addHelpText(
      "after",
      "\nEvery option can also be set in the environment or in the config file; a flag wins over the environment, which wins over the file.",
    )
    .action(async (given: Partial<Record<OptionName, string>> & { readonly config?: string }) => {
      const { config, ...flags } = given;
      // Loaded only here: help needs none of it.
      const { serveMember } = await import("../../main.ts");
      await serveMember({
        flags,
        configPath: config ?? null,
        caFile: command.optsWithGlobals<GlobalOptions>().caFile,
      });
    });
  for (const name of optionNames) {
    const flag = new Option(`--${flagOf(name)} <${options[name].placeholder}>`, optionInWords(name));
    command.addOption(flag.helpGroup(`${groupOf(name)}:`));
  }
}
