import type { Command } from "commander";
import { mostKnowing, readSurvivor, type Survivor } from "../../cluster/storage/disaster/survivors.ts";
import { wholeNumber } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import {
  addAddressOptions,
  clusterInWords,
  dataOption,
  idOption,
  makeCluster,
  type NewMember,
} from "../recovery/new-cluster.ts";
import { asText, forPeople, print, type Column } from "../output/output.ts";
import { orFailure } from "../recovery/storage-failures.ts";

/** The options for the new cluster are needed only once the operator has agreed. */
type Recovery = { readonly skipEntry?: readonly number[] } & (
  | (NewMember & { readonly iAcceptDataLoss: true })
  | (Partial<NewMember> & { readonly iAcceptDataLoss?: undefined })
);

export function define(command: Command): void {
  command
    .argument("<dirs...>", "data folders of members of the old cluster")
    .option(
      "--i-accept-data-loss",
      "accepts that writes which only the lost members had are gone; needs --data and --id",
    )
    .option(
      "--skip-entry <index>",
      "leaves out the commands of a log entry that cannot be applied; can be repeated",
      (text, earlier: readonly number[] | undefined) => [...(earlier ?? []), wholeNumber(text)],
    )
    .option(...dataOption)
    .option(...idOption);
  addAddressOptions(command)
    .addHelpText("after", help)
    .action(async (dirs: readonly string[], options: Recovery) => {
      const context = contextOf(command);
      const { iAcceptDataLoss, data, id } = options;
      if (iAcceptDataLoss === true && (data === undefined || id === undefined))
        command.error("error: --i-accept-data-loss needs --data and --id: where the new cluster begins");
      const { survivors, best } = await orFailure(() => look(dirs, options.skipEntry));
      const rows = survivors.map((survivor) => rowOf(survivor, survivor === best));
      if (!context.isJson) {
        // For the operator, also when the output goes to a log.
        print(asText({ rows, columns, json: rows }, forPeople));
        for (const { folder, damage } of rows) for (const what of damage) print(`${folder}: ${what}`);
      }
      if (best === null)
        throw new CommandFailure(
          exitCodes.failed,
          "None of these folders has a complete state. If a log entry cannot be applied, name it with --skip-entry. Otherwise restore a backup.",
        );
      if (iAcceptDataLoss !== true) {
        if (context.isJson) context.printDone("", { survivors: rows });
        throw new CommandFailure(exitCodes.conflict, consentInWords(best));
      }
      const saved = { term: best.last.term, savedAtMs: best.writtenAtMs };
      const founded = await orFailure(() =>
        makeCluster(options, { ...saved, records: best.records() ?? [] }),
      );
      const sentence = `Recovered from ${best.dir}. ${clusterInWords(founded, options)}`;
      context.printDone(sentence, { ...founded, survivors: rows });
    });
}

const help = `
Without --i-accept-data-loss it only shows what each folder holds, and changes nothing. The new cluster begins with the folder whose log
ends latest (by term, then index), and applies all of it. To begin with another one, name only that one. Every member of the old cluster
has to be stopped.`;

/** One data folder, with what an operator needs to choose between them. */
interface Row {
  readonly member: string;
  readonly folder: string;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly appliedIndex: number;
  /** Null if the folder does not hold a complete state. */
  readonly instances: number | null;
  readonly revision: number | null;
  readonly damage: readonly string[];
  /** Whether the new cluster begins with this folder. */
  readonly knowsMost: boolean;
}

function rowOf({ memberId, dir, last, appliedIndex, state, damage }: Survivor, knowsMost: boolean): Row {
  return {
    member: memberId,
    folder: dir,
    lastIndex: last.index,
    lastTerm: last.term,
    appliedIndex,
    instances: state?.instances ?? null,
    revision: state?.revision ?? null,
    damage,
    knowsMost,
  };
}

const columns: readonly Column<Row>[] = [
  { title: "MEMBER", of: ({ member }) => member },
  { title: "LAST ENTRY", of: ({ lastIndex }) => lastIndex },
  { title: "OF TERM", of: ({ lastTerm }) => lastTerm },
  { title: "SNAPSHOT AT", of: ({ appliedIndex }) => appliedIndex },
  { title: "INSTANCES", of: ({ instances }) => instances },
  { title: "REVISION", of: ({ revision }) => revision },
  { title: "DAMAGED", of: ({ damage }) => damage.length > 0 },
  { title: "KNOWS MOST", of: ({ knowsMost }) => knowsMost },
  { title: "FOLDER", of: ({ folder }) => folder },
];

function consentInWords({ dir }: Survivor): string {
  return `${dir} has the most recent log, and the new cluster would begin with it. Writes that only unlisted members have would be lost permanently. Stop all members of the old cluster, then repeat this with --i-accept-data-loss, --data and --id.`;
}

/** Reads one folder after the other, because reading locks a folder, and it may have been named twice. */
async function look(
  dirs: readonly string[],
  skipped?: readonly number[],
): Promise<{ readonly survivors: readonly Survivor[]; readonly best: Survivor | null }> {
  const survivors: Survivor[] = [];
  for (const dir of dirs) survivors.push(await readSurvivor(dir, skipped));
  return { survivors, best: mostKnowing(survivors) };
}
