/** Configurations are keys, so they are replicated, limited and backed up as those of all other protocols. */

import { createHash } from "node:crypto";
import { submit } from "../../serving/submit.ts";
import { keyRoots, type Comparison, type Key } from "../../keyspace/model.ts";
import type { KeyspaceView } from "../../keyspace/view.ts";
import { joinNames, splitNames } from "../../lib/names.ts";
import type { RegistryMember, WriteOptions } from "../../replica/registry-member.ts";

export interface ConfigurationName {
  readonly namespace: string;
  readonly group: string;
  readonly dataId: string;
}

/** What somebody publishes. */
export interface Publication {
  readonly content: string;
  /** Such as `yaml`. */
  readonly type: string;
  /** Of clients that encrypt the content. */
  readonly encryptedDataKey: string;
}

export interface Version extends Publication {
  /** The name of the token; null without tokens. */
  readonly by: string | null;
  /** Milliseconds since 1970. */
  readonly modifiedAt: number;
}

export interface Configuration extends Version {
  /** Clients compare contents by it. */
  readonly md5: string;
  /** The newest first. */
  readonly earlier: readonly Version[];
}

/** The value of its key, as JSON. */
type Stored = Publication & Pick<Configuration, "by" | "earlier">;

/** Earlier versions are kept as long as everything together is small enough for one key. */
const keptMax = { versions: 20, characters: 400_000 };

/** The name of its key: text as bytes. */
export function keyNameOf({ namespace, group, dataId }: ConfigurationName): string {
  return keyRoots.nacos + Buffer.from(joinNames(namespace, group, dataId)).toString("latin1");
}

/** Keys never change, and thousands of clients ask whether theirs is still the same. */
const known = new WeakMap<Key, Configuration>();

export function findConfiguration(registry: KeyspaceView, name: ConfigurationName): Configuration | null {
  const key = registry.key(keyNameOf(name));
  if (key === null) return null;
  const found = known.get(key) ?? read(key);
  known.set(key, found);
  return found;
}

function read({ value, modifiedAt }: Key): Configuration {
  const stored = JSON.parse(Buffer.from(value).toString()) as Stored;
  return { ...stored, modifiedAt, md5: createHash("md5").update(stored.content).digest("hex") };
}

/** Those of a namespace, in order of their groups and names. */
export function* configurationNames(registry: KeyspaceView, namespace: string): Generator<ConfigurationName> {
  const start = keyNameOf({ namespace, group: "", dataId: "" }).slice(0, -1);
  // The names of its keys begin with this and a slash, after which comes 0.
  const range = { name: start, end: `${start.slice(0, -1)}0` };
  for (const key of registry.keys(range)?.keys ?? []) {
    const joined = Buffer.from(key.name.slice(keyRoots.nacos.length), "latin1").toString();
    const [, group = "", dataId = ""] = splitNames(joined);
    yield { namespace, group, dataId };
  }
}

/** Whether a client has another content than this. "" stands for none. */
export function hasChanged(registry: KeyspaceView, name: ConfigurationName, md5: string): boolean {
  return (findConfiguration(registry, name)?.md5 ?? "") !== md5;
}

interface Writer {
  readonly member: RegistryMember;
  readonly options: WriteOptions;
}

/**
 * With `casMd5` only if the content has that now. Where there is none, any value is right, as in Nacos. Resolves with
 * whether it is published.
 */
export async function publish(
  writer: Writer,
  name: ConfigurationName,
  publication: Publication,
  casMd5: string,
): Promise<boolean> {
  const { registry } = writer.member;
  const key = keyNameOf(name);
  for (;;) {
    const present = findConfiguration(registry, name);
    if (casMd5 !== "" && present !== null && present.md5 !== casMd5) return false;
    // Programs publish the same at each start.
    if (present !== null && isSame(present, publication)) return true;
    const earlier = present === null ? [] : keptWith(publication, present);
    const stored: Stored = { ...publication, by: writer.options.by, earlier };
    const put = { kind: "put", name: key, value: Buffer.from(JSON.stringify(stored)), lease: "" } as const;
    const compare = [isUnchanged(registry, key)];
    const command = { kind: "transaction", compare, success: [put], failure: [] } as const;
    const { succeeded } = await submit(writer, command);
    // Otherwise this member has applied the other change, so the next turn begins with that.
    if (succeeded) return true;
  }
}

/** Nobody has written the key since this member read it. */
function isUnchanged(registry: KeyspaceView, name: string): Comparison {
  return { name, target: "modRevision", is: "=", value: registry.key(name)?.modRevision ?? 0 };
}

function isSame(present: Publication, { content, type, encryptedDataKey }: Publication): boolean {
  return (
    present.content === content && present.type === type && present.encryptedDataKey === encryptedDataKey
  );
}

function keptWith({ content: next }: Publication, present: Configuration): readonly Version[] {
  const { content, type, encryptedDataKey, by, modifiedAt, earlier } = present;
  const versions = [{ content, type, encryptedDataKey, by, modifiedAt }, ...earlier];
  let characters = next.length;
  return versions.slice(0, keptMax.versions).filter((version) => {
    characters += version.content.length;
    return characters <= keptMax.characters;
  });
}

/** With `casMd5` only if the content has that now. Resolves with whether it is gone. */
export async function remove(writer: Writer, name: ConfigurationName, casMd5 = ""): Promise<boolean> {
  const { registry } = writer.member;
  if (casMd5 !== "" && hasChanged(registry, name, casMd5)) return false;
  const key = keyNameOf(name);
  const compare = casMd5 === "" ? [] : [isUnchanged(registry, key)];
  const success = [{ kind: "delete", name: key }] as const;
  const { succeeded } = await submit(writer, { kind: "transaction", compare, success, failure: [] });
  return succeeded;
}
