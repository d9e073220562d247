/**
 * Reads and changes configurations. They are keys, so they are replicated, limited and backed up like the keys of all
 * other protocols. A deleted configuration moves to another key, with its history.
 */

import type { Caller } from "../../../serving/contract.ts";
import {
  configurationKeyName,
  nacosKeyName,
  nacosKeysBelow,
  namesInKey,
  type ConfigurationName,
} from "../../../state/keyspace/configuration-keys.ts";
import { keyspaceLimits } from "../../../state/keyspace/limits.ts";
import { prefixRange, type Key, type KeyRange, type Operation } from "../../../state/keyspace/model.ts";
import { bytesOf } from "../../../state/keyspace/keyspace.ts";
import { newestFirst, StoredKey } from "../../../state/keyspace/stored-key.ts";
import { deletedFolder } from "../../../state/keyspace/user-keys.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import type { KeyspaceView } from "../../../state/keyspace/view.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { authorInWords } from "../../../base/lib/person.ts";
import type { Resource } from "../../../serving/access/rights.ts";
import { itemsPerStep, type Steps } from "../../../base/lib/steps.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { changeKeys, type Decision, type Writer } from "../change-keys.ts";
import { allRecords, recordWriter } from "../records.ts";
import {
  configurationIn,
  decodeConfiguration,
  encodeConfiguration,
  noDetails,
  type Configuration,
  type Details,
  type Version,
} from "./stored-configuration.ts";

/** Details that are left out keep their values. */
export interface Publication extends Pick<Version, "content" | "type" | "encryptedDataKey"> {
  readonly details: Partial<Details>;
}

/** For each namespace. Beyond either limit, the token that has most there loses the one that it deleted first. */
const deletedMax = { count: 500, bytes: 8 * 1024 * 1024 };

function deletedKeyName({ namespace, group, dataId }: ConfigurationName): string {
  return nacosKeyName(deletedFolder, namespace, group, dataId);
}

export function configurationResource({ namespace, dataId }: ConfigurationName): Resource {
  return { kind: "configurations", namespace, name: dataId };
}

export function findConfiguration(keyspace: KeyspaceView, name: ConfigurationName): Configuration | null {
  return configurationIn(keyspace.key(configurationKeyName(name)));
}

/** Null while a configuration of this name exists. */
export function findDeleted(keyspace: KeyspaceView, name: ConfigurationName): Configuration | null {
  if (findConfiguration(keyspace, name) !== null) return null;
  return configurationIn(keyspace.key(deletedKeyName(name)));
}

/** Of the last change, also if that was the deletion. 0 if nothing is stored under this name. */
export function revisionOf(keyspace: KeyspaceView, name: ConfigurationName): number {
  return (keyspace.key(configurationKeyName(name)) ?? keyspace.key(deletedKeyName(name)))?.modRevision ?? 0;
}

/** Whether a client has another content than this member. "" stands for none. */
export function hasChanged(keyspace: KeyspaceView, name: ConfigurationName, md5: string): boolean {
  return (findConfiguration(keyspace, name)?.md5 ?? "") !== md5;
}

/** A configuration that has not been decoded yet, which is the expensive part of a search. */
export interface Listed extends ConfigurationName {
  readonly key: Key;
}

/** The configurations that `isWanted` accepts, sorted by group and data id. */
export function listConfigurations(
  caller: Caller,
  namespace: string,
  isWanted: (one: Listed) => boolean,
  limit?: number,
): Promise<readonly Listed[]> {
  return wantedOf(
    caller,
    caller.view.keys(nacosKeysBelow(namespace))?.keys ?? [],
    namespace,
    isWanted,
    limit,
  );
}

/**
 * Like `listConfigurations`, but it reads only the keys that these names can have. An empty name stands for any. With
 * `isPrefix`, the data id only begins so.
 */
export function searchConfigurations(
  caller: Caller,
  { namespace, group, dataId }: ConfigurationName,
  isPrefix: boolean,
  isWanted: (one: Listed) => boolean,
): Promise<readonly Listed[]> {
  const rangeIn = (group: string): KeyRange => {
    const name = configurationKeyName({ namespace, group, dataId });
    return isPrefix || dataId === "" ? prefixRange(name) : { name };
  };
  const groups = group !== "" ? [group] : dataId === "" ? null : groupsIn(allRecords(caller), namespace);
  if (groups === null) return listConfigurations(caller, namespace, isWanted);
  // An empty range would throw on a member that has not caught up, although another group has the name.
  const ranges = groups
    .map(rangeIn)
    .filter((range) => allRecords(caller).keys(range, { limit: 0 })!.count > 0);
  return wantedOf(
    caller,
    ranges.flatMap((range) => caller.view.keys(range)!.keys),
    namespace,
    isWanted,
  );
}

/** With more groups, a search for each would be too long for one step. */
const groupsMax = 256;

/** It jumps from one group to the next. Null if there are too many. */
function groupsIn(keyspace: KeyspaceView, namespace: string): string[] | null {
  const { name, end } = nacosKeysBelow(namespace);
  const groups: string[] = [];
  for (let from = name; groups.length <= groupsMax;) {
    const [first] = keyspace.keys({ name: from, end: end! }, { limit: 1 })!.keys;
    if (first === undefined) return groups;
    const [, group = ""] = namesInKey(first.name);
    groups.push(group);
    from = nacosKeysBelow(namespace, group).end!;
  }
  return null;
}

export function listDeleted(
  caller: Caller,
  namespace: string,
  isWanted: (one: Listed) => boolean,
  limit?: number,
): Promise<readonly Listed[]> {
  const isGone = (one: Listed): boolean => caller.view.key(configurationKeyName(one)) === null;
  return wantedOf(
    caller,
    deletedKeys(caller.view, namespace),
    namespace,
    (one) => isGone(one) && isWanted(one),
    limit,
  );
}

function wantedOf(
  caller: Caller,
  keys: readonly Key[],
  namespace: string,
  isWanted: (one: Listed) => boolean,
  limit = Infinity,
): Promise<Listed[]> {
  function* first(): Steps<Listed[]> {
    const wanted: Listed[] = [];
    for (const [i, key] of keys.entries()) {
      const one = listed(namespace, key);
      if (isWanted(one) && wanted.push(one) === limit) break;
      if (i % itemsPerStep === 0) yield;
    }
    return wanted;
  }
  return inTurns(first(), caller);
}

export function countConfigurations(keyspace: KeyspaceView, namespace: string): number {
  return keyspace.keys(nacosKeysBelow(namespace), { limit: 0 })?.count ?? 0;
}

/** Other work may get its turn after this many bytes. */
const bytesPerTurn = 256 * 1024;
/** What a configuration costs whatever its size, in bytes that take as long. */
const overheadBytes = 2_048;

/** Leaves out keys whose values are not configurations. */
export async function* decoded(
  caller: Caller,
  listed: readonly Listed[],
): AsyncGenerator<Listed & Configuration> {
  let bytes = 0;
  for (const one of listed) {
    const configuration = decodeConfiguration(one.key);
    if (configuration !== null) yield { ...one, ...configuration };
    bytes += overheadBytes + one.key.value.length;
    if (bytes < bytesPerTurn) continue;
    bytes = 0;
    // Not `resume`, which goes before new requests: none would begin until the search has ended.
    await caller.nextTurn();
  }
}

function deletedKeys(keyspace: KeyspaceView, namespace: string): readonly Key[] {
  return keyspace.keys(nacosKeysBelow(deletedFolder, namespace))?.keys ?? [];
}

export function listed(namespace: string, key: Key): Listed {
  const [group = "", dataId = ""] = namesInKey(key.name).slice(-2);
  return { namespace, group, dataId, key };
}

/** Decides whether a write may go ahead. It gets null if the configuration does not exist. */
export type Condition = (present: Configuration | null) => boolean;

export const always: Condition = () => true;
export const ifAbsent: Condition = (present) => present === null;

/** Nacos' `casMd5`: any value matches a configuration that does not exist, and "" matches every one. */
export function ifCasMd5(md5: string): Condition {
  return (present) => md5 === "" || present === null || present.md5 === md5;
}

/** Whether the publication would change nothing. */
export function isPublished(present: Configuration | null, { details, ...published }: Publication): boolean {
  return present !== null && hasFields(present, { ...detailsOf(present), ...details, ...published });
}

/** Resolves with false if the condition does not hold. */
export function publish(
  writer: Writer,
  name: ConfigurationName,
  { details, ...published }: Publication,
  condition: Condition,
): Promise<boolean> {
  const { view } = writer.caller;
  return change(writer, name, true, () => {
    const present = findConfiguration(view, name);
    if (!condition(present)) return { operations: [], result: false };
    const fields = { ...detailsOf(present ?? noDetails), ...details, ...published };
    // Programs publish the same content at each start. That must not push real changes out of the history.
    if (present !== null && hasFields(present, fields)) return { operations: [], result: true };
    return { operations: supersede(writer, name, fields), result: true };
  });
}

/** Publishes the version that was deleted. */
export function restore(
  writer: Writer,
  name: ConfigurationName,
  condition = always,
): Promise<"restored" | "refused" | "exists" | "unknown"> {
  const { view } = writer.caller;
  return change(writer, name, "restored", () => {
    const present = findConfiguration(view, name);
    if (!condition(present)) return { operations: [], result: "refused" };
    if (present !== null) return { operations: [], result: "exists" };
    const deleted = findDeleted(view, name);
    if (deleted === null) return { operations: [], result: "unknown" };
    const { content, type, encryptedDataKey } = deleted;
    const fields = { ...detailsOf(deleted), content, type, encryptedDataKey };
    return { operations: supersede(writer, name, fields), result: "restored" };
  });
}

/** Keeps the history, unless there is no space for it. Resolves with false if the condition does not hold. */
export async function remove(
  writer: Writer,
  name: ConfigurationName,
  condition: Condition,
): Promise<boolean> {
  const { view } = writer.caller;
  try {
    const isRemoved = await change(writer, name, true, () => {
      const present = findConfiguration(view, name);
      if (!condition(present)) return { operations: [], result: false };
      const operations: Operation[] = [{ kind: "delete", name: configurationKeyName(name) }];
      if (present === null) return { operations, result: true };
      const deleted = { by: authorOf(writer), at: Date.now() };
      const value = encodeConfiguration({ ...versionOf(present), deleted, earlier: [...present.earlier] });
      if (value.length <= keyspaceLimits.keyValueBytes)
        operations.push({ kind: "put", name: deletedKeyName(name), value, lease: "" });
      return { operations, result: true };
    });
    const all = allRecords(writer.caller);
    await forget(writer, beyondQuota(all, ownerOf(all.key(deletedKeyName(name)))));
    await forget(writer, beyondLimits(deletedKeys(all, name.namespace)));
    return isRemoved;
  } catch (error) {
    // Deleting is how a full cluster gets space again.
    if (error instanceof RollcallError && error.code === "storage_full")
      return purge(writer, name, condition);
    throw error;
  }
}

/** Removes a configuration together with its history. Resolves with false if the condition does not hold. */
export function purge(writer: Writer, name: ConfigurationName, condition: Condition): Promise<boolean> {
  return change(writer, name, true, () => {
    if (!condition(findConfiguration(writer.caller.view, name))) return { operations: [], result: false };
    const operations = keysOf(name).map((key) => ({ kind: "delete", name: key }) as const);
    return { operations, result: true };
  });
}

function keysOf(name: ConfigurationName): readonly string[] {
  return [configurationKeyName(name), deletedKeyName(name)];
}

function change<const Result>(
  writer: Writer,
  name: ConfigurationName,
  success: NoInfer<Result>,
  decide: () => Decision<Result>,
): Promise<Result> {
  // A decision without operations needs the right too.
  writer.caller.must("write", configurationResource(name));
  return changeKeys(writer, keysOf(name), decide, success);
}

type Fields = Details & Omit<Publication, "details">;

/** The operations that put a new version on top of the history, whether the last one is published or deleted. */
function supersede(writer: Writer, name: ConfigurationName, fields: Fields): readonly Operation[] {
  const { view } = writer.caller;
  const present = findConfiguration(view, name);
  const last = present ?? findDeleted(view, name);
  const earlier = last === null ? [] : [versionOf(last), ...last.earlier];
  const value = encodeConfiguration({ ...fields, by: authorOf(writer), isFirst: present === null, earlier });
  if (value.length > keyspaceLimits.keyValueBytes)
    throw new RollcallError(
      "too_large",
      `The configuration takes ${value.length} bytes with its fields. The limit is ${keyspaceLimits.keyValueBytes}.`,
    );
  return [
    { kind: "put", name: configurationKeyName(name), value, lease: "" },
    { kind: "delete", name: deletedKeyName(name) },
  ];
}

function authorOf({ caller }: Writer): string | null {
  return authorInWords(caller.name, caller.token?.login?.person);
}

function versionOf({ md5: _md5, earlier: _earlier, ...version }: Configuration): Version {
  return version;
}

function detailsOf({ description, appName, tags, use, effect, schema }: Details): Details {
  return { description, appName, tags, use, effect, schema };
}

function hasFields(present: Configuration, fields: Fields): boolean {
  return Object.entries(fields).every(([name, value]) => present[name as keyof Fields] === value);
}

/** The token that has deleted the configuration. */
function ownerOf(deleted: Key | null): string | null {
  return deleted instanceof StoredKey ? deleted.owner : null;
}

/** What a token has deleted, in all namespaces, may take as much as its quota. Its last deletion always stays. */
function beyondQuota(view: MachineView, owner: string | null): readonly Key[] {
  if (owner === null) return [];
  const bytesMax =
    view.quotas().find(({ scope, name }) => scope === "token" && name === owner)?.bytes ?? Infinity;
  if (view.usage.share("deletedConfigurations", owner).bytes <= bytesMax) return [];
  const own = view.keys(nacosKeysBelow(deletedFolder), { except: (key) => ownerOf(key) !== owner });
  let bytes = 0;
  return newestFirst(own?.keys ?? []).filter((key, i) => {
    bytes += bytesOf(key);
    return i > 0 && bytes > bytesMax;
  });
}

/** The deleted configurations of one namespace that exceed `deletedMax`. */
function beyondLimits(deleted: readonly Key[]): readonly Key[] {
  const bytesIn = (keys: readonly Key[]): number => keys.reduce((sum, { value }) => sum + value.length, 0);
  const shares = [...Map.groupBy(newestFirst(deleted), ownerOf).values()];
  const surplus: Key[] = [];
  for (;;) {
    const kept = shares.flat();
    const isTooLarge = bytesIn(kept) > deletedMax.bytes;
    if (!isTooLarge && kept.length <= deletedMax.count) return surplus;
    const sizeOf = (keys: readonly Key[]): number => (isTooLarge ? bytesIn(keys) : keys.length);
    // Among equal shares, the last one has gone longest without a deletion.
    surplus.push(shares.reduce((most, one) => (sizeOf(one) >= sizeOf(most) ? one : most)).pop()!);
  }
}

/** One transaction for each key, because a few large values exceed the limit of one. */
async function forget({ caller }: Writer, surplus: readonly Key[]): Promise<void> {
  const writer = { caller: recordWriter(caller) };
  // The deletion itself has succeeded. What fails here is tried again after the next one.
  await Promise.allSettled(
    surplus.map(({ name, modRevision }) =>
      changeKeys(writer, [name], () => {
        const isSame = writer.caller.view.key(name)?.modRevision === modRevision;
        return { operations: isSame ? [{ kind: "delete", name }] : [], result: null };
      }),
    ),
  );
}
