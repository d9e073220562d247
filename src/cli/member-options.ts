/** The command line of a member: the table of options as flags, and the config file. */

import { Option, type Command } from "commander";
import { flagOf, optionNames, options, type OptionName } from "../base/config/options.ts";
import { groupOf, optionInWords } from "../base/config/render-options.ts";
import type { GivenOptions } from "../main.ts";
import type { GlobalOptions } from "./global-options.ts";

export function addMemberOptions(command: Command): void {
  command.addOption(
    new Option("--config <FILE>", 'a JSON file with options as keys, such as {"electionMs": 1000}').env(
      "ROLLCALL_CONFIG",
    ),
  );
  for (const name of optionNames) {
    const flag = new Option(`--${flagOf(name)} <${options[name].placeholder}>`, optionInWords(name));
    command.addOption(flag.helpGroup(`${groupOf(name)}:`));
  }
}

export function memberOptionsOf(command: Command): GivenOptions {
  const { config, ...flags } = command.opts<Partial<Record<OptionName | "config", string>>>();
  return { flags, configPath: config ?? null, caFile: command.optsWithGlobals<GlobalOptions>().caFile };
}
