import { Option, type Command } from "commander";
import { grantsInWords, grantsJson, grantsOf, type AccessToken } from "../../lib/access-token.ts";
import { nearestName } from "../../lib/nearest-name.ts";
import { rollcall } from "../../lib/own-command.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { addGrantOptions, allowedBy } from "../grant-options.ts";
import { note } from "../output.ts";
import { changeTokens, newToken, tokensIn } from "../token-file.ts";

interface FileOption {
  readonly file: string;
}

export function define(tokens: Command): void {
  tokens.helpCommand(false).addHelpText("after", help);
  const subcommand = (name: string, summary: string): Command =>
    tokens.command(name).description(summary).addOption(fileOption());

  const add = addGrantOptions(subcommand("add", "makes a token, and prints it once"))
    .argument("<name>", "who uses it; shown in the history")
    .action((name: string, { file }: FileOption) => {
      const allowed = allowedBy(add);
      const { token, sha256 } = newToken();
      const isFirst = tokensIn(file) === null;
      changeTokens(file, (before) => {
        if (before.some((one) => one.name === name))
          throw new CommandFailure(
            exitCodes.conflict,
            `There is a token ${name} already. To replace it: ${rollcall} tokens rotate ${name} --file ${file}`,
          );
        return [...before, { name, sha256, ...allowed }];
      });
      contextOf(add).printDone(token, { name, token });
      note(`This is the token of ${name}. It is shown only now. ${afterwards(file)}`);
      note(`It may ${grantsInWords(grantsOf(allowed))}.`);
      if (isFirst) note(`Members ask for tokens when they start with --auth-tokens-file ${file}.`);
    });

  const rotate = subcommand("rotate", "makes a new token; the old one works until it is removed")
    .argument("<name>")
    .action((name: string, { file }: FileOption) => {
      const { token, sha256 } = newToken();
      const old = `${name}-old`;
      changeTokens(file, (before) => {
        const present = tokenNamed(before, name);
        if (before.some((one) => one.name === old))
          throw new CommandFailure(
            exitCodes.conflict,
            `The previous token still works. If nobody uses it any more: ${rollcall} tokens remove ${old} --file ${file}`,
          );
        return before.flatMap((one) =>
          one === present
            ? [
                { ...one, sha256 },
                { ...one, name: old },
              ]
            : [one],
        );
      });
      contextOf(rotate).printDone(token, { name, token, old });
      note(
        `This is the new token of ${name}. It is shown only now. ${afterwards(file)}
The old one works too, under the name ${old}. When all programs have the new one: ${rollcall} tokens remove ${old} --file ${file}`,
      );
    });

  const remove = subcommand("remove", "removes a token: programs that still use it are refused")
    .argument("<name>")
    .action((name: string, { file }: FileOption) => {
      changeTokens(file, (before) => {
        const present = tokenNamed(before, name);
        if (before.length > 1) return before.filter((one) => one !== present);
        throw new CommandFailure(
          exitCodes.conflict,
          `${name} is the only token: without any, nobody could ask the members. Add another one first.`,
        );
      });
      contextOf(remove).printDone(`The token ${name} was removed.`, { name });
      note(afterwards(file));
    });

  const list = subcommand(
    "list",
    "lists the tokens by name; the tokens themselves are not in the file",
  ).action(({ file }: FileOption) => {
    const rows = tokensIn(file) ?? [];
    contextOf(list).printTable({
      rows,
      columns: [
        { title: "TOKEN", of: ({ name }) => name },
        { title: "RIGHTS", of: ({ rights }) => rights.join(",") },
        { title: "NAMESPACE", of: ({ namespace }) => namespace },
        {
          title: "SERVICES",
          of: ({ servicePrefix }) => (servicePrefix === null ? null : `${servicePrefix}*`),
        },
        ...(rows.some(({ grants }) => grants !== undefined) ? [grantsColumn] : []),
      ],
      json: rows.map(({ sha256: _sha256, grants, ...shown }) => ({
        ...shown,
        ...(grants && { grants: grantsJson(grants) }),
      })),
    });
  });
}

const grantsColumn = { title: "GRANTS", of: ({ grants = [] }: AccessToken) => grantsInWords(grants) || null };

const fileOption = (): Option =>
  new Option("--file <file>", "the file that members read as --auth-tokens-file")
    .env("ROLLCALL_AUTH_TOKENS_FILE")
    .makeOptionMandatory();

function afterwards(file: string): string {
  return `Members read ${file} again within 10 s. Copy it to every other member.`;
}

function tokenNamed(tokens: readonly AccessToken[], name: string): AccessToken {
  const found = tokens.find((one) => one.name === name);
  if (found !== undefined) return found;
  const names = tokens.map((one) => one.name);
  const meant = nearestName(name, names);
  const hint = meant === null ? `There are: ${names.join(", ")}.` : `Did you mean ${meant}?`;
  throw new CommandFailure(exitCodes.notFound, `There is no token ${name}. ${hint}`);
}

const help = `
  ${rollcall} tokens add shop --read services --write services:shop- keys:shop/ --file /etc/rollcall/tokens.json
  ${rollcall} tokens add deploy --rights read,operate --file /etc/rollcall/tokens.json
  ${rollcall} tokens rotate deploy --file /etc/rollcall/tokens.json`;
