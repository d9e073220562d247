import type { Command } from "commander";
import { flagOf, optionNames, options, variableOf } from "../../base/config/options.ts";
import { optionInWords, optionsAsMarkdown } from "../../base/config/render-options.ts";
import { contextOf } from "../context.ts";

export function define(command: Command): void {
  command
    .option("--markdown", "as a page in Markdown")
    .action(({ markdown }: { readonly markdown?: true }) => {
      const list = optionNames.map((name) => `--${flagOf(name)}\n    ${optionInWords(name)}`).join("\n");
      contextOf(command).printDone(markdown === true ? optionsAsMarkdown() : list, optionNames.map(factsOf));
    });
}

function factsOf(name: (typeof optionNames)[number]): unknown {
  const { shownDefault, limits, help } = options[name];
  return { name, flag: `--${flagOf(name)}`, variable: variableOf(name), default: shownDefault, limits, help };
}
