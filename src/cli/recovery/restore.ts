/** The work of `restore` and `recover`: choose the most recent source, and prepare a data folder with its state. */

import { resolve } from "node:path";
import { Option, type Command } from "commander";
import { counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { timeAndAge } from "../../cluster/storage/disaster/age.ts";
import type { Backup } from "../../cluster/storage/disaster/backup-file.ts";
import { accessIn, type TokenChoice } from "../../cluster/storage/disaster/later-access.ts";
import { asOwnerOf } from "../../cluster/storage/disaster/folder-owner.ts";
import {
  createCluster,
  restoreAlone,
  restoreSeed,
  type RestoredState,
} from "../../cluster/storage/disaster/new-cluster.ts";
import { mostKnowing } from "../../cluster/storage/disaster/survivors.ts";
import { wholeNumber } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { Progress } from "../output/progress.ts";
import { dataOf, ownSource, printSources, readSources, rowOf, type Source } from "./sources.ts";
import { orFailure } from "./storage-failures.ts";
import { addTargetOptions, targetOf, type Target } from "./target.ts";
import { chooseTokens, someOf, type TokenOptions } from "./tokens.ts";

interface Options extends TokenOptions {
  readonly iAcceptDataLoss?: true;
  readonly skipEntry?: readonly number[];
}

const help = `
Stop all members first. Run this at each member that has a data folder, and then start them all. The member's options come from
--config and from the environment. Its old data is kept in a subfolder.

The most recent source is used, by term and then by index. Unless you restore a single backup, the command only shows the
sources until you add --i-accept-data-loss.

A backup's tokens and anonymous grants follow the member's old data: those that were removed, rotated or changed later stay so.
If that data cannot be read, the command asks for --keep-tokens.`;

export function defineRestore(command: Command): void {
  addTargetOptions(command)
    .option("--i-accept-data-loss", "accepts that writes which the sources lack are gone")
    .option(
      "--skip-entry <index>",
      "leaves out the commands of a log entry that cannot be applied; can be repeated",
      (text, earlier: readonly number[] | undefined) => [...(earlier ?? []), wholeNumber(text)],
    )
    .option(
      "--keep-tokens <names>",
      "the tokens of a backup that work again as they were: NAME,NAME, or all, or none",
    )
    .addOption(
      new Option(
        "--tokens-from <dir>",
        "the data folder that a backup's tokens follow, if it is not the member's",
      ).conflicts("keepTokens"),
    )
    .addHelpText("after", help)
    .action((paths: readonly string[], options: Options) =>
      orFailure(() => restore(command, paths, options)),
    );
}

async function restore(command: Command, paths: readonly string[], options: Options): Promise<void> {
  const { iAcceptDataLoss, skipEntry } = options;
  const context = contextOf(command);
  const isRestore = command.name() === "restore";
  // A look at the sources needs no target. Otherwise wrong options are reported before the long reading.
  const target = isRestore || iAcceptDataLoss ? targetOf(command) : null;
  const sources = await readSources(
    paths.length > 0 ? paths : [ownSource((target ?? targetOf(command)).dir)],
    skipEntry,
  );
  const best = mostKnowing(sources);
  const survivors = sources.map((source) => rowOf(source, source === best));
  const isOneBackup = isRestore && sources.length === 1 && best?.isBackup === true;
  if (!context.isJson && !isOneBackup) printSources(survivors);
  if (best === null)
    throw new CommandFailure(
      exitCodes.failed,
      "None of these folders has a complete state. If a log entry cannot be applied, name it with --skip-entry. Otherwise restore a backup.",
    );
  if (target === null || !(iAcceptDataLoss || isOneBackup)) {
    if (context.isJson) context.printDone("", { survivors });
    throw new CommandFailure(
      exitCodes.conflict,
      `Nothing was changed. ${best.dir} is the most recent of these sources. Writes that only lost members have would be lost permanently. Stop all members, then repeat this with --i-accept-data-loss.`,
    );
  }
  const records = await best.records();
  const isChosen = (options.keepTokens ?? options.tokensFrom) !== undefined;
  const choice =
    best.isBackup || isChosen ? await chooseTokens(best, accessIn(records), target.dir, options) : null;
  // An operator who names one backup, or a state that differed, wants exactly that state.
  const restored = await write(target, { ...best, records }, !isOneBackup && !best.isWrong, choice);
  const { instances, keptIn, tokens } = restored;
  const lines = [
    `${isRestore ? "Restored" : "Recovered from"} ${best.dir}. It has ${counted(instances, "instance")}, and is the state of ${timeAndAge(best.writtenAtMs)}.`,
    keptIn === undefined
      ? `The data folder is ${resolve(target.dir)}. It had no data.`
      : `The member's old data is kept in ${resolve(keptIn)}.`,
    nextStepInWords(target),
    "",
    lossesInWords + tokensInWords(tokens, choice !== null && options.keepTokens === undefined),
  ];
  context.printDone(lines.join("\n"), { ...restored, survivors });
}

async function write(
  target: Target,
  source: Omit<Source, "records"> & Pick<Backup, "records">,
  isSurvivor: boolean,
  choice: TokenChoice | null,
): Promise<RestoredState> {
  const { clusterId, last, writtenAtMs: savedAtMs, records } = source;
  const isOwn = !source.isBackup && resolve(source.dir) === resolve(dataOf(target.dir));
  const tokensAt = choice?.knownAt && { tokensAt: choice.knownAt };
  const progress = new Progress("Writing");
  const state = {
    dir: target.dir,
    records,
    seed: { clusterId, last, isSurvivor, ...tokensAt, source: isOwn ? null : resolve(source.dir) },
    restoration: { term: last.term, savedAtMs, nowMs: Date.now(), access: choice?.access },
    onWritten: (count: number) => progress.report(`${count} of ${records.length} records`),
  };
  return asOwnerOf(target.dir, () => {
    if (target.kind === "together") return restoreSeed(state);
    return (target.kind === "alone" ? restoreAlone : createCluster)({ ...state, member: target.member });
  }).finally(() => progress.end());
}

function nextStepInWords(target: Target): string {
  if (target.kind !== "together")
    return `Start ${target.member.id} with its usual options. It is the only member of the new cluster.
Start the others with empty data folders. Add each with ${rollcall} members add, and ${rollcall} members promote.`;
  const listed = target.listed.length === 0 ? "" : ` (${target.listed.join(", ")})`;
  return `Do the same at each other member that has a data folder. Then start the members with their usual options.
The new cluster begins when all listed members are up${listed}.`;
}

const lossesInWords = `Later writes are lost. Instances with heartbeats or a session register again by themselves.
These are missing if they were added later, and have their old values if they were changed later:
  Consul services whose checks are HTTP, TCP or gRPC, or that have none: register them again, or restart their programs
  Nacos' persistent instances, Consul's catalog registrations, and other instances without heartbeats
  keys, configurations, settings, overrides, drains and quotas
Later removals of these are undone. Tokens that were added later are missing.`;

/** With `-o json` all are listed. */
function tokensInWords(tokens: readonly string[], followOldData: boolean): string {
  if (tokens.length === 0) return "";
  const how = followOldData ? "as the old data last had them" : "with the secrets and grants of this state";
  return `\n\nThese tokens are valid, ${how}:\n  ${someOf(tokens)}`;
}
