/** The work of `keys export` and `keys import`. */

import { importedKeysMax, type KeyStoreName } from "../../api/key-stores.ts";
import type { ExportedKey, Json } from "../../api/types.ts";
import { counted } from "../../base/lib/in-words.ts";
import { queryString } from "../../client/cluster/paths.ts";
import type { Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";
import { Progress } from "../output/progress.ts";
import type { Api } from "../requests/api.ts";
import { bytesOfFile, saveFile, someKeys } from "./contents.ts";
import { decodeKeyFile, encodeKeyFile } from "./key-file.ts";

/** Writes nothing before it has all keys. */
export async function exportKeys(
  { api, printDone }: Context,
  store: KeyStoreName,
  prefix: string | undefined,
  file: string,
): Promise<void> {
  const keys: ExportedKey[] = [];
  let ephemeral = 0;
  let cursor: string | undefined;
  const progress = new Progress("Read");
  try {
    do {
      const query = queryString({ prefix, cursor, consistency: "linearizable" });
      const page = await api.get<Json<"keyExport">>(`/v1/keys/${store}/export${query}`);
      keys.push(...page.keys);
      ephemeral += page.ephemeral;
      cursor = page.next;
      progress.report(counted(keys.length, "key"));
    } while (cursor !== undefined);
  } catch (error) {
    throw withResult(error, "Nothing was exported.");
  } finally {
    progress.end();
  }
  const leftOut = ephemeral === 0 ? "" : ` Left out: ${counted(ephemeral, "ephemeral key")}.`;
  if (keys.length === 0)
    throw new CommandFailure(
      exitCodes.notFound,
      prefix === undefined
        ? `There is no persistent key in ${store}.${leftOut}`
        : `No persistent key of ${store} begins with "${prefix}".${leftOut}`,
    );
  await saveFile(file, encodeKeyFile(store, keys));
  const exported = `Exported ${counted(keys.length, "key")}`;
  if (file === "-") note(`${exported}.${leftOut}`);
  else printDone(`${exported} to ${file}.${leftOut}`, { file, keys: keys.length, ephemeral }, [file]);
}

export interface ImportOptions {
  readonly ifPresent: "abort" | "skip" | "overwrite";
  readonly dryRun?: true;
}

type Result = Json<"keyImport">["results"][number] & { readonly key: string };

/** The cluster checks the whole file before the first key is written. */
export async function importKeys(
  context: Context,
  store: KeyStoreName,
  file: string,
  { ifPresent, dryRun }: ImportOptions,
): Promise<void> {
  const { api } = context;
  const keys = await readKeys(store, file);
  const overwrite = ifPresent === "overwrite";
  const plan = await send(api, store, keys, { overwrite, dryRun: true });
  mustHaveParents(plan);
  if (dryRun === true) printResults(context, plan, true);
  if (ifPresent !== "skip") mustHaveNoConflict(plan, "Nothing was changed.");
  if (dryRun === true) return;
  const wanted = keys.filter((_, i) => isWritten(plan[i]!));
  const sent = await send(api, store, wanted, { overwrite, dryRun: false });
  // A request that was repeated finds its own keys unchanged.
  const news = new Map(sent.filter(({ outcome }) => outcome !== "unchanged").map((one) => [one.key, one]));
  const results = plan.map((planned) => news.get(planned.key) ?? planned);
  printResults(context, results, false);
  if (ifPresent !== "skip") mustHaveNoConflict(results, "The other keys were imported.");
}

const isWritten = ({ outcome }: Result): boolean => outcome === "created" || outcome === "replaced";

async function readKeys(store: KeyStoreName, file: string): Promise<readonly ExportedKey[]> {
  const bytes = await bytesOfFile(file);
  try {
    // A parent's name sorts before those of its children.
    return decodeKeyFile(store, bytes).toSorted((a, b) => (a.key < b.key ? -1 : 1));
  } catch (error) {
    const what = file === "-" ? "The input" : file;
    throw new CommandFailure(
      exitCodes.invalid,
      `${what} cannot be imported: ${(error as Error).message}.\nNothing was changed.`,
    );
  }
}

async function send(
  api: Api,
  store: KeyStoreName,
  keys: readonly ExportedKey[],
  { overwrite, dryRun }: { readonly overwrite: boolean; readonly dryRun: boolean },
): Promise<readonly Result[]> {
  const path = `/v1/keys/${store}/import?overwrite=${overwrite}&dryRun=${dryRun}`;
  const progress = new Progress(dryRun ? "Checked" : "Imported");
  const all: Result[] = [];
  try {
    for (const batch of batchesOf(keys)) {
      // The endpoint ignores idempotency keys, so a repeat could replace a value that a program has written since.
      const { results } =
        overwrite && !dryRun
          ? await api.postOncePatiently<Json<"keyImport">>(path, { keys: batch })
          : await api.write<Json<"keyImport">>("POST", path, { keys: batch });
      all.push(...batch.map(({ key }, i) => ({ key, ...results[i]! })));
      progress.report(`${all.length} of ${keys.length}`);
    }
    return all;
  } catch (error) {
    if (!dryRun)
      throw withResult(
        error,
        `The import stopped after ${all.length} of ${counted(keys.length, "key")}. ${overwrite ? "Another run also replaces values that were written since." : "It is safe to run it again."}`,
      );
    const isUnknown = error instanceof CommandFailure && error.exitCode === exitCodes.unknown;
    const silence = new CommandFailure(exitCodes.unavailable, "No member checked the keys in time.");
    throw withResult(isUnknown ? silence : error, "Nothing was changed.");
  } finally {
    progress.end();
  }
}

/** A larger key is sent alone. */
const batchChars = 512 * 1024;

function* batchesOf(keys: readonly ExportedKey[]): Generator<readonly ExportedKey[]> {
  let batch: ExportedKey[] = [];
  let chars = 0;
  for (const key of keys) {
    const { length } = JSON.stringify(key);
    if (batch.length === importedKeysMax || (batch.length > 0 && chars + length > batchChars)) {
      yield batch;
      [batch, chars] = [[], 0];
    }
    batch.push(key);
    chars += length;
  }
  if (batch.length > 0) yield batch;
}

/** A parent is never made up, because it may have had an ACL. */
function mustHaveParents(plan: readonly Result[]): void {
  const inFile = new Set(plan.map(({ key }) => key));
  for (const { missingParent: parent } of plan)
    if (parent !== undefined && !inFile.has(parent))
      throw new CommandFailure(
        exitCodes.conflict,
        `The node ${parent} is neither in the cluster nor in the file. Create it, or export the prefix ${parent}/ instead.\nNothing was changed.`,
      );
}

function namesOf(results: readonly Result[], wanted: Result["outcome"]): readonly string[] {
  return results.filter(({ outcome }) => outcome === wanted).map(({ key }) => key);
}

function mustHaveNoConflict(results: readonly Result[], ending: string): void {
  const [different, ephemeral] = [namesOf(results, "different"), namesOf(results, "ephemeral")];
  const lines: string[] = [];
  if (different.length > 0)
    lines.push(
      someKeys("These keys are different in the cluster. --if-present overwrite replaces them:", different),
    );
  if (ephemeral.length > 0)
    lines.push(
      someKeys("These keys are ephemeral in the cluster, and an import never replaces those:", ephemeral),
    );
  if (lines.length === 0) return;
  throw new CommandFailure(
    exitCodes.conflict,
    `${lines.join("\n")}\n${ending} To import only the missing keys, use --if-present skip.`,
  );
}

function printResults({ printDone }: Context, results: readonly Result[], dryRun: boolean): void {
  const names = {
    created: namesOf(results, "created"),
    replaced: namesOf(results, "replaced"),
    unchanged: namesOf(results, "unchanged"),
    skipped: [...namesOf(results, "different"), ...namesOf(results, "ephemeral")],
  };
  const counts = Object.entries(names)
    .map(([outcome, { length }]) => `${length} ${outcome}`)
    .join(", ");
  const listed = dryRun ? results.filter(({ outcome }) => outcome !== "unchanged") : [];
  const lines = listed.map(({ outcome, key }) => `${outcome.padEnd(10)} ${key}`);
  const sentence = `${dryRun ? "Dry run with " : ""}${counted(results.length, "key")}: ${counts}.`;
  printDone([...lines, sentence].join("\n"), { dryRun, ...names }, [...names.created, ...names.replaced]);
}

/** Adds what has become of the work. */
function withResult(error: unknown, result: string): unknown {
  if (!(error instanceof CommandFailure)) return error;
  return new CommandFailure(error.exitCode, `${error.message}\n${result}`);
}
