/** Export and import of persistent keys, for all stores. */

import { versionToWrite } from "../../../state/common/versions.ts";
import { readBase64 } from "../../../base/lib/base64.ts";
import type { ExportedKey, Json } from "../../../api/types.ts";
import { shorten } from "../../../base/lib/characters.ts";
import { partlyApplied, RollcallError } from "../../../base/lib/errors.ts";
import type { Caller } from "../../../serving/contract.ts";
import { errorOfFailure, isUnchanged, writeIf } from "../../../serving/writes/update.ts";
import type { Key, KeyRange } from "../../../state/keyspace/model.ts";
import { transactionFault } from "../../../state/keyspace/transaction-fault.ts";
import { unscopedView } from "../../zookeeper/client.ts";
import { keyAsText, keyFromText } from "../../../api/key-text.ts";
import { rangeAfter, type Change, type Store } from "./store.ts";

/** What a key has besides its name. */
export type Content = Omit<ExportedKey, "key">;

/** A store's part in it. The methods throw a RollcallError for whatever the caller may not do. */
export interface Transfer {
  readonly store: Store;
  /** The optional fields that its keys can have. */
  readonly fields: readonly (keyof Content)[];
  /** Like `Store.ranges`, but the token must cover the whole prefix. */
  ranges(caller: Caller, prefix: string, after: string | null): Iterable<KeyRange>;
  /** Leaves out the fields that have their default. */
  contentOf(caller: Caller, stored: Key): Content;
  /** Checks all rights itself, because a dry run submits nothing. */
  write(caller: Caller, key: string, content: Content, present: Key | null): Change;
  /** The key that must be created before this one, if there is any. */
  missingParent?(caller: Caller, key: string): string | null;
}

/** A page or a transaction ends when its keys have this size. It has at least one key. */
const partBytes = 1024 * 1024;

const pageKeys = 1_000;

/** A cursor is the name of a key, and must fit into a URL even if every byte is escaped. */
const cursorBytes = 1_024;

const bytesOf = ({
  name,
  value,
}: {
  readonly name: string;
  readonly value?: Uint8Array | undefined;
}): number => name.length + (value?.length ?? 0);

/** A Consul key that a session has locked usually outlives the session. */
function isEphemeral(caller: Caller, { lease }: Key): boolean {
  return lease !== "" && unscopedView(caller).lease(lease)?.atEnd !== "release";
}

export function exportPage(
  caller: Caller,
  transfer: Transfer,
  prefix: string,
  after: string | null,
): Json<"keyExport"> {
  const keys: ExportedKey[] = [];
  let [ephemeral, bytes, last] = [0, 0, ""];
  for (const stored of keysIn(caller, transfer.ranges(caller, prefix, after))) {
    const isFull = keys.length + ephemeral >= pageKeys || bytes >= partBytes;
    if (isFull && (last.length <= cursorBytes || bytes >= 8 * partBytes))
      return { keys, ephemeral, next: keyAsText(last) };
    last = transfer.store.keyOf(stored.name);
    // A cursor can lead past the node whose ACL hides this one. The error must not name either.
    if (after !== null && transfer.store.isListed?.(caller, last) === false)
      throw new RollcallError("forbidden", "An ACL hides a part of this prefix from this token.");
    bytes += bytesOf(stored);
    if (isEphemeral(caller, stored)) ephemeral += 1;
    else {
      const content = transfer.contentOf(caller, stored);
      keys.push({ key: keyAsText(last), ...content });
      bytes += JSON.stringify(content.acl ?? []).length;
    }
  }
  if (keys.length === 0) caller.requireCaughtUp();
  return { keys, ephemeral };
}

function* keysIn(caller: Caller, ranges: Iterable<KeyRange>): Generator<Key> {
  for (let range of ranges) {
    for (;;) {
      const { keys, count } = unscopedView(caller).keys(range, { limit: 500 })!;
      yield* keys;
      if (keys.length === count) break;
      range = rangeAfter(range, keys.at(-1)!.name);
    }
  }
}

type Result = Json<"keyImport">["results"][number];

interface Decision extends Change {
  readonly result: Result;
  /** Of the old and the new content. */
  readonly bytes: number;
}

interface Import {
  readonly keys: readonly ExportedKey[];
  readonly overwrite: boolean;
  readonly dryRun: boolean;
  readonly timeoutMs: number;
}

/** Checks all keys before it writes the first. A key is written only if it is still as it was when it was checked. */
export async function importKeys(
  caller: Caller,
  transfer: Transfer,
  { keys, overwrite, dryRun, timeoutMs }: Import,
): Promise<readonly Result[]> {
  await caller.read({ consistency: "linearizable", waitMs: timeoutMs });
  if (dryRun) return decideAll(caller, transfer, keys, overwrite).map(({ result }) => result);
  const results: Result[] = [];
  let hasWritten = false;
  const writeNextPart = async (): Promise<void> => {
    const decisions = decideAll(caller, transfer, keys.slice(results.length), overwrite);
    const parent = decisions.find(({ result }) => result.missingParent !== undefined)?.result.missingParent;
    if (parent !== undefined)
      throw new RollcallError("conflict", `The node ${parent} does not exist. Create it first.`);
    let bytes = 0;
    const part = decisions.filter((one, i) => (bytes += one.bytes) <= partBytes || i === 0);
    const first = part.find(({ operations }) => operations.length > 0);
    if (first !== undefined) {
      const compare = part.flatMap((one) => one.compare ?? []);
      const operations = part.flatMap((one) => one.operations);
      await writeIf(first.by ?? caller, compare, operations, { timeoutMs });
      hasWritten = true;
    }
    results.push(...part.map(({ result }) => result));
  };
  try {
    while (results.length < keys.length) await caller.update(keys[0]!.key, writeNextPart, { timeoutMs });
  } catch (error) {
    throw hasWritten ? partlyApplied(error) : error;
  }
  return results;
}

function decideAll(
  caller: Caller,
  transfer: Transfer,
  keys: readonly ExportedKey[],
  overwrite: boolean,
): readonly Decision[] {
  const earlier = new Set<string>();
  return keys.map(({ key: text, ...content }) => {
    const key = keyFromText(text);
    try {
      if (earlier.has(key)) throw new RollcallError("invalid_argument", "This key is given twice.");
      earlier.add(key);
      const decision = decide(caller, transfer, { key, content, overwrite });
      const parent = transfer.missingParent?.(caller, key) ?? null;
      if (parent === null || earlier.has(parent)) return decision;
      return { ...decision, result: { ...decision.result, missingParent: keyAsText(parent) } };
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      throw new RollcallError(error.code, `${shorten(200, text)} cannot be imported. ${error.message}`);
    }
  });
}

function decide(
  caller: Caller,
  transfer: Transfer,
  {
    key,
    content,
    overwrite,
  }: { readonly key: string; readonly content: Content; readonly overwrite: boolean },
): Decision {
  const known: readonly string[] = ["valueBase64", ...transfer.fields];
  const foreign = Object.keys(content).find((field) => !known.includes(field));
  if (foreign !== undefined)
    throw new RollcallError("invalid_argument", `The keys of this store have no field ${foreign}.`);
  const view = unscopedView(caller);
  const name = transfer.store.nameOf(key);
  const present = view.key(name);
  if (present !== null) {
    const isSame = fingerprint(transfer.contentOf(caller, present)) === fingerprint(content);
    const kept = (outcome: Result["outcome"]): Decision => ({
      result: { outcome },
      operations: [],
      bytes: 0,
    });
    if (isEphemeral(caller, present)) return kept("ephemeral");
    if (isSame) return kept("unchanged");
    if (!overwrite) return kept("different");
  }
  const change = transfer.write(caller, key, content, present);
  const fault = transactionFault(
    { compare: [], success: change.operations, failure: [] },
    versionToWrite(view),
  );
  if (fault !== null) throw errorOfFailure({ ...fault, detail: `It is too large: ${fault.detail}.` });
  const puts = change.operations.filter((operation) => operation.kind === "put");
  return {
    ...change,
    compare: [isUnchanged(view, name), ...(change.compare ?? [])],
    result: { outcome: present === null ? "created" : "replaced" },
    bytes: puts.reduce((sum, put) => sum + bytesOf(put) + bytesOf(view.key(put.name) ?? { name: "" }), 0),
  };
}

/** Equal for contents that are stored alike. */
function fingerprint({
  valueBase64,
  flags = "0",
  acl,
  isContainer = false,
  isNull = false,
}: Content): string {
  const entries = acl?.map(({ permissions, scheme, id }) => `${permissions} ${scheme} ${id}`);
  const value = readBase64(valueBase64)!.toString("base64");
  return JSON.stringify([flags, [...new Set(entries ?? ["31 world anyone"])], isContainer, isNull]) + value;
}
