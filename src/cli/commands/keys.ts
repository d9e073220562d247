import { Argument, Option, type Command } from "commander";
import type { Json, ListedKey } from "../../api/types.ts";
import { queryString } from "../../client/cluster/paths.ts";
import { counted } from "../../base/lib/in-words.ts";
import { deletionBatches, keyPath, keyStoreNames, type KeyStoreName } from "../../api/key-stores.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Api } from "../requests/api.ts";
import { wholeNumber } from "../arguments.ts";
import { fileOption, givenValue, printValue, someKeys } from "../stores/contents.ts";
import type { ImportOptions } from "../stores/key-transfer.ts";
import { contextOf, type Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { changeEach, mustAgree, mustHaveWorked, type Outcome } from "../instances/many.ts";
import { Progress } from "../output/progress.ts";
import { note } from "../output/output.ts";

interface Options {
  readonly contains?: string;
  readonly file?: string;
  readonly ifRevision?: number;
  readonly prefix?: true;
  readonly all?: true;
  readonly yes?: true;
}

export function define(keys: Command): void {
  keys.addHelpText("after", help);
  const subcommand = (name: string, description: string): Command =>
    keys
      .command(name)
      .description(description)
      .addArgument(new Argument("<store>", "whose keys").choices(keyStoreNames));

  keys
    .command("list")
    .description("lists keys, without their values")
    .addArgument(new Argument("[store]", "whose keys; by default those of all stores").choices(keyStoreNames))
    .argument("[prefix]", "only keys with this prefix")
    .option("--contains <text>", "only keys with this text anywhere in their name")
    .action(
      async (
        store: KeyStoreName | undefined,
        prefix: string | undefined,
        { contains }: Options,
        command: Command,
      ) => {
        const { api, printTable } = contextOf(command);
        const rows: readonly (ListedKey & { readonly store?: KeyStoreName })[] =
          store === undefined
            ? await keysOfAllStores(api, contains)
            : await keysWith(api, store, prefix, contains);
        printTable({
          rows,
          columns: [
            ...(store === undefined
              ? [{ title: "STORE", of: (row: (typeof rows)[number]) => row.store }]
              : []),
            { title: "KEY", of: ({ key }) => key, isName: true },
            { title: "BYTES", of: ({ bytes }) => bytes },
            { title: "REVISION", of: ({ revision }) => revision },
            { title: "LEASE", of: ({ hasLease }) => hasLease },
            { title: "MODIFIED", of: ({ modifiedAt }) => modifiedAt, isWide: true },
          ],
          json: rows,
        });
      },
    );

  subcommand("get", "prints the value of a key")
    .argument("<key>")
    .action(async (store: KeyStoreName, key: string, _options: unknown, command: Command) => {
      const { api, isJson, printDone } = contextOf(command);
      const found = await api.get<Json<"keyWithValue">>(`${keyPath(store, key)}&consistency=linearizable`);
      if (isJson) printDone("", found);
      else
        printValue(
          found.value === undefined ? Buffer.from(found.valueBase64!, "base64") : Buffer.from(found.value),
        );
    });

  subcommand("put", "creates or changes a key")
    .argument("<key>")
    .argument("[value]", "- takes what is piped in")
    .option(...fileOption)
    .option(
      "--if-revision <n>",
      "only if the key has this revision; 0: only if it does not exist",
      wholeNumber,
    )
    .action(
      async (
        store: KeyStoreName,
        key: string,
        text: string | undefined,
        { file, ifRevision }: Options,
        command: Command,
      ) => {
        const { api, printDone } = contextOf(command);
        const valueBase64 = (await givenValue(command, text, file)).toString("base64");
        const written = await api.write<Json<"keyChanged">>("PUT", keyPath(store, key), {
          valueBase64,
          ifRevision,
        });
        printDone(`${key} was written (revision ${written.revision}).`, written, [key]);
      },
    );

  subcommand("delete", "deletes a key, or all keys with a prefix")
    .argument("[key]")
    .addOption(
      new Option("--if-revision <n>", "only if the key has this revision")
        .argParser(wholeNumber)
        .conflicts(["prefix", "all"]),
    )
    .option("--prefix", "all keys with the prefix <key>; lists them and asks for confirmation")
    .addOption(new Option("--all", "all keys of the store; also asks for confirmation").conflicts("prefix"))
    .option("-y, --yes", "does not ask for confirmation")
    .action(
      async (
        store: KeyStoreName,
        key: string | undefined,
        { ifRevision, prefix, all, yes }: Options,
        command: Command,
      ) => {
        const context = contextOf(command);
        if ((key === undefined) !== (all === true)) command.error("error: give either a key or --all");
        if (key === undefined || prefix === true) return deleteAll(context, store, key, yes === true);
        const written = await remove(context.api, store, key, ifRevision);
        context.printDone(`${key} was deleted (revision ${written.revision}).`, written, [key]);
      },
    );

  subcommand("export", "saves the persistent keys with a prefix, with their flags and ACLs")
    .usage("STORE PREFIX [FILE], or STORE --all [FILE]")
    .argument("[prefix]")
    .argument("[file]", "the file to create; - writes to standard output, as by default")
    .option("--all", "all keys of the store, instead of a prefix")
    .action(
      async (
        store: KeyStoreName,
        first: string | undefined,
        second: string | undefined,
        { all }: Options,
        command: Command,
      ) => {
        if (all === true ? second !== undefined : first === undefined)
          command.error("error: give either a prefix or --all");
        const [prefix, file = "-"] = all === true ? [undefined, first] : [first, second];
        const { exportKeys } = await import("../stores/key-transfer.ts");
        await exportKeys(contextOf(command), store, prefix, file);
      },
    );

  subcommand("import", "creates the keys of a file of keys export, or of consul kv export")
    .argument("<file>", "- reads standard input")
    .addOption(
      new Option("--if-present <choice>", "what to do if a key exists, and is different")
        .choices(["abort", "skip", "overwrite"])
        .default("abort"),
    )
    .option("--dry-run", "lists what would change, and changes nothing")
    .action(async (store: KeyStoreName, file: string, options: ImportOptions, command: Command) => {
      const { importKeys } = await import("../stores/key-transfer.ts");
      await importKeys(contextOf(command), store, file, options);
    });
}

async function keysOfAllStores(api: Api, contains: string | undefined): Promise<readonly ListedKey[]> {
  const lists = keyStoreNames.map(async (store) =>
    (await keysWith(api, store, undefined, contains)).map((key) => ({ store, ...key })),
  );
  return (await Promise.all(lists)).flat();
}

async function keysWith(
  api: Api,
  store: KeyStoreName,
  prefix: string | undefined,
  contains?: string,
): Promise<readonly ListedKey[]> {
  const keys: ListedKey[] = [];
  let cursor: string | undefined;
  do {
    const page: Json<"keyPage"> = await api.get<Json<"keyPage">>(
      `/v1/keys/${store}${queryString({ prefix, contains, cursor, consistency: "linearizable" })}`,
    );
    keys.push(...page.keys);
    cursor = page.next;
  } while (cursor !== undefined);
  return keys;
}

function remove(
  api: Api,
  store: KeyStoreName,
  key: string,
  ifRevision: number | undefined,
): Promise<Json<"keyChanged">> {
  const condition = ifRevision === undefined ? "" : `&ifRevision=${ifRevision}`;
  return api.write("DELETE", keyPath(store, key) + condition);
}

/** Deletes only what was listed: a key that has changed since then stays. */
async function deleteAll(
  { api, printDone }: Context,
  store: KeyStoreName,
  prefix: string | undefined,
  isAgreed: boolean,
): Promise<void> {
  const keys = await keysWith(api, store, prefix);
  if (keys.length === 0)
    throw new CommandFailure(
      exitCodes.notFound,
      prefix === undefined ? `There is no key in ${store}.` : `No key begins with ${prefix}.`,
    );
  const names = keys.map(({ key }) => key);
  note(someKeys(`${counted(keys.length, "key")} will be deleted:`, names));
  if (!isAgreed) await mustAgree();
  const outcomes: Outcome<ListedKey, Json<"keyChanged">>[] = [];
  const progress = new Progress("Deleted");
  for (const batch of deletionBatches(store, keys)) {
    outcomes.push(...(await deleteBatch(api, store, batch)));
    progress.report(`${outcomes.length} of ${keys.length}`);
  }
  progress.end();
  const deleted = outcomes.filter(({ failure }) => failure === undefined).map(({ item }) => item.key);
  printDone(`${deleted.length} of ${counted(keys.length, "key")} deleted.`, { deleted }, deleted);
  mustHaveWorked(outcomes.flatMap(({ item, failure }) => failure?.about(item.key) ?? []));
}

/** A batch that is refused changes nothing. Then its keys are sent one by one, and each gets its own reason. */
async function deleteBatch(
  api: Api,
  store: KeyStoreName,
  batch: readonly ListedKey[],
): Promise<readonly Outcome<ListedKey, Json<"keyChanged">>[]> {
  try {
    const keys = batch.map(({ key, revision }) => ({ key, ifRevision: revision }));
    await api.write("POST", `/v1/keys/${store}/delete`, { keys });
    return batch.map((item) => ({ item }));
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error;
    if (error.exitCode === exitCodes.unknown) return batch.map((item) => ({ item, failure: error }));
    return changeEach(batch, ({ key, revision }) => remove(api, store, key, revision));
  }
}

const help = `
Each protocol has its own keys, and all namespaces share them. In a key, \\xNN stands for a byte.
  ${rollcall} keys list zookeeper /dubbo
  ${rollcall} keys put consul shop/limit 20
  ${rollcall} keys get etcd /shop/tls.crt > tls.crt
  ${rollcall} keys export consul shop/ shop.json`;
