import { Option, type Command } from "commander";
import { grantsInWords, grantsJson, grantsOf, type AccessToken } from "../../base/lib/access-token.ts";
import { nearestName } from "../../base/text/nearest-name.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { addGrantOptions, allowedBy, hasGrantOptions } from "../access/grant-options.ts";
import { note } from "../output/output.ts";
import { changeTokens, newToken, tokensIn } from "../access/token-file.ts";
import { duration } from "../arguments.ts";
import { addStored, changeStored, listStored, removeStored, rotateStored } from "../access/stored-tokens.ts";
import { clusterOptions, refuseTyped } from "../unused-options.ts";

interface Options {
  readonly file?: string;
  readonly cluster?: true;
  /** Milliseconds. */
  readonly expires?: number | "never";
  readonly overlap?: number;
  readonly endPrevious?: true;
}

/** Null: the tokens that the cluster stores are meant. */
function fileIn({ file, cluster, expires, overlap }: Options): string | null {
  if (file === undefined || cluster === true) return null;
  if (expires === undefined && overlap === undefined) return file;
  throw new CommandFailure(
    exitCodes.usage,
    "Tokens in a file do not expire. For a stored token, add --cluster.",
  );
}

export function define(tokens: Command): void {
  tokens.helpCommand(false).addHelpText("after", help);
  const subcommand = (name: string, summary: string): Command =>
    tokens
      .command(name)
      .description(summary)
      .addOption(fileOption())
      .option("--cluster", "the stored tokens, even if ROLLCALL_AUTH_TOKENS_FILE is set")
      .hook("preAction", (command) => {
        if (command.getOptionValueSource("file") === "cli" && command.opts<Options>().cluster === true)
          command.error("error: give --file or --cluster, not both");
        const file = fileIn(command.opts<Options>());
        if (file !== null)
          refuseTyped(command, clusterOptions, `on the file ${file} (--cluster chooses the stored tokens)`);
      });

  const add = addGrantOptions(subcommand("add", "makes a token, and prints it once"))
    .alias("create")
    .argument("<name>", "who uses it; shown in the history")
    .option("--expires <time>", "how long a stored token lasts, such as 90d (default: never)", lifetime)
    .action(async (name: string, options: Options) => {
      const allowed = allowedBy(add);
      const file = fileIn(options);
      if (file === null)
        return addStored(
          contextOf(add),
          name,
          allowed,
          options.expires === "never" ? undefined : options.expires,
        );
      const { token, sha256 } = newToken();
      // `changeTokens` reports the doubts.
      const isFirst = tokensIn(file, () => {}) === null;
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

  const rotate = subcommand("rotate", "makes a new token; the old one works for a while")
    .argument("<name>")
    .option(
      "--overlap <time>",
      "how long the old secret of a stored token still works (default: 24h)",
      duration,
    )
    .action(async (name: string, options: Options) => {
      const file = fileIn(options);
      if (file === null) return rotateStored(contextOf(rotate), name, options.overlap);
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

  const change = addGrantOptions(
    tokens.command("change").description("replaces the grants or the lifetime of a stored token"),
  )
    .argument("<name>")
    .option("--expires <time>", "how long it lasts from now, such as 90d, or never", lifetime)
    .option("--end-previous", "ends the old secret of the last rotation now")
    .action((name: string, { expires, endPrevious }: Options) => {
      if (!hasGrantOptions(change)) refuseTyped(change, ["namespace"], "without new grants");
      const allowed = hasGrantOptions(change) ? allowedBy(change) : undefined;
      if (allowed === undefined && expires === undefined && endPrevious === undefined)
        throw new CommandFailure(exitCodes.usage, "Give new grants, --expires or --end-previous.");
      const lifetimeMs = expires === "never" ? null : expires;
      return changeStored(contextOf(change), name, { allowed, lifetimeMs, endPrevious });
    });

  const remove = subcommand("remove", "removes a token: programs that still use it are refused")
    .argument("<name>")
    .action(async (name: string, options: Options) => {
      const file = fileIn(options);
      if (file === null) return removeStored(contextOf(remove), name);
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

  const list = subcommand("list", "lists the tokens by name; their secrets are stored nowhere").action(
    async (options: Options) => {
      const file = fileIn(options);
      if (file === null) return listStored(contextOf(list));
      const rows = tokensIn(file);
      if (rows === null) throw new CommandFailure(exitCodes.notFound, `There is no ${file}.`);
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
    },
  );
}

const grantsColumn = { title: "GRANTS", of: ({ grants = [] }: AccessToken) => grantsInWords(grants) || null };

const fileOption = (): Option =>
  new Option(
    "--file <file>",
    "the file that members read as --auth-tokens-file (default: the tokens that the cluster stores)",
  ).env("ROLLCALL_AUTH_TOKENS_FILE");

function lifetime(text: string): number | "never" {
  return text === "never" ? text : duration(text);
}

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
The first administrator is in the token file. All other tokens can be stored in the cluster:
  ${rollcall} tokens add admin --rights read,write,operate,check,admin --file /etc/rollcall/tokens.json
  ${rollcall} tokens add shop --read services --write services:shop- keys:shop/ --expires 90d
  ${rollcall} tokens rotate shop`;
