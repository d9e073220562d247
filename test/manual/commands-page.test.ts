// Makes src/manual/commands.md from the help texts: npm run unit -- commands-page --update

import type { Command } from "commander";
import { expect, test } from "vitest";
import { wholeProgram } from "../../src/cli/program.ts";

test("src/manual/commands.md is what the commands say in their help", async () => {
  const program = await wholeProgram();
  const commands = program.commands.filter((command) => command.name() !== "complete");
  const page = [
    "# Commands",
    "`rollcall help COMMAND` prints the same texts. [Command line](command-line.md) explains the grammar and the conventions.",
    helpOf(program),
    ...commands.flatMap((command) => sectionsOf(command, "##")),
  ];
  await expect(`${page.join("\n\n")}\n`).toMatchFileSnapshot("../../src/manual/commands.md");
});

function sectionsOf(command: Command, level: string): string[] {
  const title = level === "##" ? command.name() : `${command.parent?.name()} ${command.name()}`;
  if (title === "serve")
    return ["## serve", "Runs one member in the foreground. [Options](options.md) lists its flags."];
  return [`${level} ${title}`, helpOf(command), ...command.commands.flatMap((one) => sectionsOf(one, "###"))];
}

function helpOf(command: Command): string {
  let text = "";
  command
    .configureHelp({ helpWidth: 100, showGlobalOptions: false })
    .configureOutput({ writeOut: (part) => (text += part), getOutHasColors: () => false })
    .outputHelp();
  const short = text
    .replaceAll("./scripts/rollcall", "rollcall")
    .replace(/^ {2}-h, --help .*\n/m, "")
    .replace(/\nOptions:\n(?! )/, "");
  return `\`\`\`text\n${short.trim()}\n\`\`\``;
}
