import { isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { Option, type Command } from "commander";
import { namedNamespace, queryString } from "../../client/cluster/paths.ts";
import {
  configurationPath,
  listenersInWords,
  typeOfName,
  type Configuration,
  type ConfigurationList,
  type ConfigurationName,
  type ConfigurationVersion,
  type ImportPreview,
  type ImportResult,
} from "../../api/configurations.ts";
import { counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { duration, numberBetween, wholeNumber } from "../arguments.ts";
import { limitOption } from "../output/client-table.ts";
import { awaitListeners, printListeners } from "../stores/configuration-listeners.ts";
import { bytesOfFile, fileOption, givenValue, printValue, saveFile } from "../stores/contents.ts";
import { contextOf, type Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";
import { namespaceNames } from "../requests/registry.ts";

interface Options {
  readonly group: string;
  readonly file?: string;
  readonly type?: string;
  readonly deleted?: true;
  readonly purge?: true;
  readonly ifMd5?: string;
  readonly ifRevision?: number;
  readonly ifPresent: string;
  readonly dryRun?: true;
  readonly unchangedSince?: number;
  readonly back?: number;
  readonly limit: number;
  readonly wait?: number;
}

/** The most that the API lists. */
const listedMax = 1_000;

export function define(configurations: Command): void {
  configurations.addHelpText("after", help);
  const onOne = (name: string, description: string): Command =>
    configurations
      .command(name)
      .description(description)
      .argument("<data-id>")
      .option("-g, --group <group>", "its group", "DEFAULT_GROUP");

  configurations
    .command("list")
    .description("lists configurations")
    .argument("[search]", "only those with these words in their group or data id")
    .option("--deleted", "lists the deleted configurations that can be restored")
    .action((search: string | undefined, options: Options, command: Command) =>
      list(contextOf(command), search, options),
    );

  onOne("get", "prints the content of a configuration").action(
    async (dataId: string, { group }: Options, command: Command) => {
      const context = contextOf(command);
      printContent(context, await latest(context, { group, dataId }));
    },
  );

  onOne("put", "publishes a configuration")
    .argument("[content]", "- takes what is piped in")
    .option(...fileOption)
    .option(
      "--type <type>",
      "such as yaml or properties (default: its present type, or that of the data id's extension)",
    )
    .option("--if-md5 <md5>", "only if its present content has this MD5")
    .option("--if-revision <n>", "only if it has this revision, as get -o json shows it", wholeNumber)
    .addOption(
      new Option("--wait [time]", "waits until all listeners have it, and fails after this time")
        .preset("30s")
        .argParser(duration),
    )
    .action(async (dataId: string, text: string | undefined, options: Options, command: Command) =>
      publish(contextOf(command), dataId, await givenValue(command, text, options.file), options),
    );

  onOne("listeners", "lists the clients that listen to a configuration, with their versions")
    .addOption(limitOption())
    .action((dataId: string, { group, limit }: Options, command: Command) =>
      printListeners(contextOf(command), { group, dataId }, limit),
    );

  onOne("history", "lists the versions of a configuration, the newest first")
    .option(
      "--back <n>",
      "prints the content of the version with this number in the BACK column",
      wholeNumber,
    )
    .action(async (dataId: string, { group, back }: Options, command: Command) => {
      const context = contextOf(command);
      const found = await latestOrDeleted(context, { group, dataId });
      if (found.deleted !== undefined) note(deletedInWords({ group, dataId }));
      if (back === undefined) return printHistory(context, found);
      printContent(context, versionOf(found, back, dataId));
    });

  onOne("rollback", "publishes an earlier version of a configuration again")
    .option(
      "--back <n>",
      "how many versions to go back, as history shows (default: 1)",
      numberBetween(1, 1_000),
    )
    .action(async (dataId: string, { group, back = 1 }: Options, command: Command) => {
      const context = contextOf(command);
      const found = await latestOrDeleted(context, { group, dataId });
      if (found.deleted !== undefined)
        throw new CommandFailure(exitCodes.notFound, deletedInWords({ group, dataId }));
      const { content, type, encryptedDataKey, modifiedAt } = versionOf(found, back, dataId);
      const body = { content, type, encryptedDataKey, ifMd5: found.md5 };
      const written = await context.api.write("PUT", pathOf(context, { group, dataId }), body);
      const when = new Date(modifiedAt).toISOString();
      context.printDone(`${group}/${dataId} was rolled back to its version of ${when}.`, written, [dataId]);
    });

  onOne("delete", "deletes a configuration; it can be restored")
    .option("--purge", "also erases its history, so that it cannot be restored")
    .action(async (dataId: string, { group, purge }: Options, command: Command) => {
      const context = contextOf(command);
      // The API accepts the deletion of what does not exist, which would hide a typing error.
      const found = await latestOrDeleted(context, { group, dataId }).catch((error: unknown) => {
        // A token that only writes may purge too.
        if (purge !== true || !hasStatus(error, exitCodes.unauthorized)) throw error;
        return null;
      });
      const written = await context.api.write(
        "DELETE",
        pathOf(context, { group, dataId }, { purge: purge && "true" }),
      );
      if (found === null) note("warning: the name was not checked, because your token may not read it.");
      const erased = found === null ? "was erased if it existed" : "was erased";
      const deleted = found?.deleted === undefined ? "was deleted" : "is deleted already";
      context.printDone(`${group}/${dataId} ${purge === true ? erased : deleted}.`, written, [dataId]);
    });

  onOne("restore", "publishes a deleted configuration again").action(
    async (dataId: string, { group }: Options, command: Command) => {
      const context = contextOf(command);
      const path = `${configurationPath({ group, dataId })}/restore${queryOf(context)}`;
      try {
        const written = await context.api.write("POST", path);
        context.printDone(`${group}/${dataId} was restored.`, written, [dataId]);
      } catch (error) {
        if (!hasStatus(error, exitCodes.conflict)) throw error;
        // A restore repeats the last version. Any other content was published in its place.
        const { content, earlier } = await latest(context, { group, dataId });
        if (earlier[0]?.content !== content) throw error;
        context.printDone(`${group}/${dataId} is restored already.`, {}, [dataId]);
      }
    },
  );

  configurations
    .command("export")
    .description("saves the configurations of a namespace as a ZIP in Nacos' format")
    .argument("<file>", "the file to create; - writes to standard output")
    .action((file: string, _options: unknown, command: Command) => exportAll(contextOf(command), file));

  configurations
    .command("import")
    .description("publishes the configurations of a ZIP that Rollcall or Nacos has exported")
    .argument("<file>", "- reads standard input")
    .addOption(
      new Option("--if-present <choice>", "what to do if one of them exists")
        .choices(["abort", "skip", "overwrite"])
        .default("abort"),
    )
    .option("--dry-run", "lists which are missing and which differ, and changes nothing")
    .addOption(
      new Option("--unchanged-since <revision>", "skips those that have changed since a dry run")
        .argParser(wholeNumber)
        .conflicts("dryRun"),
    )
    .action((file: string, options: Options, command: Command) =>
      options.dryRun === true
        ? previewImport(contextOf(command), file)
        : importAll(contextOf(command), file, options),
    );
}

type Query = Parameters<typeof queryString>[0];

function queryOf({ namespace }: Context, query: Query = {}): string {
  return queryString({ namespace: namedNamespace(namespace), ...query });
}

function pathOf(context: Context, name: ConfigurationName, query?: Query): string {
  return configurationPath(name) + queryOf(context, query);
}

function latest(context: Context, name: ConfigurationName): Promise<Configuration> {
  return context.api.get<Configuration>(pathOf(context, name, { consistency: "linearizable" }));
}

/** A deleted configuration keeps its history. */
function latestOrDeleted(context: Context, name: ConfigurationName): Promise<Configuration> {
  return latest(context, name).catch((error: unknown) => {
    if (!hasStatus(error, exitCodes.notFound)) throw error;
    const path = pathOf(context, name, { consistency: "linearizable", deleted: "true" });
    return context.api.get<Configuration>(path).catch((second: unknown) => {
      throw hasStatus(second, exitCodes.notFound) ? error : second;
    });
  });
}

function hasStatus(error: unknown, status: number): boolean {
  return error instanceof CommandFailure && error.exitCode === status;
}

function deletedInWords({ group, dataId }: ConfigurationName): string {
  return `${group}/${dataId} is deleted. ${rollcall} configurations restore publishes it again.`;
}

function printContent(context: Context, version: ConfigurationVersion): void {
  if (context.isJson) context.printDone("", version);
  else printValue(Buffer.from(version.content));
}

/** The newest first, so the index of a version says how far back it is. */
function versionsOf({
  earlier,
  md5: _md5,
  revision: _revision,
  ...present
}: Configuration): readonly ConfigurationVersion[] {
  return [present, ...earlier];
}

function versionOf(configuration: Configuration, back: number, dataId: string): ConfigurationVersion {
  const version = versionsOf(configuration)[back];
  if (version !== undefined) return version;
  const count = counted(configuration.earlier.length, "earlier version");
  throw new CommandFailure(exitCodes.notFound, `${dataId} has ${count}, so it cannot go back by ${back}.`);
}

function printHistory({ printTable }: Context, configuration: Configuration): void {
  const rows = versionsOf(configuration).map((version, back) => ({ back, ...version }));
  printTable({
    rows,
    columns: [
      { title: "BACK", of: ({ back }) => back },
      { title: "PUBLISHED", of: ({ modifiedAt }) => new Date(modifiedAt).toISOString() },
      { title: "BY", of: ({ by }) => by },
      { title: "TYPE", of: ({ type }) => type },
      { title: "BYTES", of: ({ content }) => Buffer.byteLength(content) },
    ],
    json: rows,
  });
}

async function list(context: Context, search: string | undefined, { deleted }: Options): Promise<void> {
  const query = queryOf(context, { search, limit: listedMax, deleted: deleted && "true" });
  const { configurations: rows } = await context.api.get<ConfigurationList>(`/v1/configurations${query}`);
  context.printTable({
    rows,
    columns: [
      { title: "GROUP", of: ({ group }) => group },
      { title: "DATA ID", of: ({ dataId }) => dataId, isName: true },
      { title: "TYPE", of: ({ type }) => type },
      {
        title: deleted ? "DELETED" : "MODIFIED",
        of: (row) => new Date(row.deleted?.at ?? row.modifiedAt).toISOString(),
      },
      { title: "BY", of: (row) => (row.deleted ?? row).by },
    ],
    json: rows,
  });
  if (rows.length === listedMax) note(`These are the first ${listedMax}. Search for the others.`);
}

async function publish(
  context: Context,
  dataId: string,
  bytes: Buffer,
  { group, type, ifMd5, ifRevision, wait }: Options,
): Promise<void> {
  if (!isUtf8(bytes)) throw new CommandFailure(exitCodes.invalid, "A configuration must be text in UTF-8.");
  const path = pathOf(context, { group, dataId });
  const present = await context.api.get<Configuration>(path).catch((error: unknown) => {
    if (hasStatus(error, exitCodes.notFound)) return null;
    throw error;
  });
  const body = {
    content: bytes.toString(),
    type: type ?? present?.type ?? typeOfName(dataId),
    ifMd5,
    ifRevision,
  };
  warnOfPublic(context);
  const written = await context.api.write<object>("PUT", path, body);
  const published = `${group}/${dataId} was published.`;
  if (wait === undefined) return context.printDone(published, written, [dataId]);
  const list = await awaitListeners(context, { group, dataId }, hash("md5", bytes), wait);
  const sentence = `${published} ${listenersInWords(list, "this version")}`;
  context.printDone(sentence, { ...written, listeners: list.total }, [dataId]);
}

async function isKnownNamespace({ api, namespace }: Context): Promise<boolean> {
  if (namespace === "default") return true;
  const names = await namespaceNames(api, namespace).catch((error: unknown): readonly string[] => {
    if (hasStatus(error, exitCodes.unauthorized)) return [];
    throw error;
  });
  return names.includes(namespace);
}

async function exportAll(context: Context, file: string): Promise<void> {
  const query = queryOf(context, { limit: 1, consistency: "linearizable" });
  if ((await context.api.get<ConfigurationList>(`/v1/configurations${query}`)).configurations.length === 0) {
    const none = `namespace ${context.namespace} has no configuration`;
    // A job that saves every namespace must not fail at one that has only services.
    if (!(await isKnownNamespace(context)))
      throw new CommandFailure(exitCodes.notFound, `The ${none}. Nothing was exported.`);
    note(`warning: the ${none}, so the ZIP is empty.`);
  }
  const { parts } = await context.api.download(
    `/v1/configurations/export${queryOf(context, { consistency: "linearizable" })}`,
  );
  const zip = await buffer(parts);
  await saveFile(file, zip);
  if (file === "-") return;
  context.printDone(
    `The configurations of namespace ${context.namespace} were saved in ${file}.`,
    { file, bytes: zip.length },
    [file],
  );
}

function warnOfPublic({ namespace }: Context): void {
  if (namespace === "public")
    note("warning: Nacos clients that ask for public read the namespace default. Use -n default for them.");
}

async function sendArchive<Result>(context: Context, file: string, query: Query): Promise<Result> {
  warnOfPublic(context);
  const path = `/v1/configurations/import${queryOf(context, query)}`;
  return context.api.write<Result>("POST", path, await bytesOfFile(file), {
    headers: { "content-type": "application/zip" },
  });
}

async function previewImport(context: Context, file: string): Promise<void> {
  const preview = await sendArchive<ImportPreview>(context, file, { dryRun: "true" });
  const { revision, missing, equal, different, unrecognized } = preview;
  const lines = [
    ...missing.map(({ group, dataId }) => `missing    ${group}/${dataId}`),
    ...different.map(({ group, dataId }) => `different  ${group}/${dataId}`),
    `Dry run at revision ${revision}: ${missing.length} missing, ${different.length} different, ${equal.length} equal.`,
  ];
  context.printDone(
    lines.join("\n"),
    preview,
    [...missing, ...different].map(({ dataId }) => dataId),
  );
  mustAllBeRecognized(unrecognized);
}

async function importAll(
  context: Context,
  file: string,
  { ifPresent, unchangedSince }: Options,
): Promise<void> {
  const result = await sendArchive<ImportResult>(context, file, { ifPresent, unchangedSince });
  const { imported, skipped, unrecognized } = result;
  context.printDone(
    `${counted(imported.length, "configuration")} imported, ${skipped.length} skipped.`,
    result,
    imported.map(({ dataId }) => dataId),
  );
  mustAllBeRecognized(unrecognized);
}

function mustAllBeRecognized(unrecognized: readonly string[]): void {
  if (unrecognized.length > 0)
    throw new CommandFailure(
      exitCodes.failed,
      `These files of the ZIP were not recognized: ${unrecognized.join(", ")}`,
    );
}

const help = `
These are the configurations that Nacos clients read. -n chooses the namespace.
  ${rollcall} configurations put shop.yaml --file shop.yaml
  ${rollcall} configurations import nacos_config_export.zip -n staging`;
