/** The files of `keys export` and `keys import`. Consul's store has the file of `consul kv export`. */

import { isUtf8 } from "node:buffer";
import { z } from "zod";
import { keyStoreNames, type KeyStoreName } from "../../api/key-stores.ts";
import { keyAsText, keyFromText } from "../../api/key-text.ts";
import type { ExportedKey } from "../../api/types.ts";
import { parseJsonFile, type JsonFile } from "../../base/config/json-file.ts";
import { readBase64 } from "../../base/lib/base64.ts";
import { decodeText } from "../../base/text/decode-text.ts";

export function encodeKeyFile(store: KeyStoreName, keys: readonly ExportedKey[]): Buffer {
  // One key a line, so that grep and diff work.
  const [head, entries, tail] =
    store === "consul"
      ? ["[", keys.map(consulEntry), "]"]
      : [`{"store": "${store}", "keys": [`, keys.map((key) => JSON.stringify(key)), "]}"];
  const lines = [head, ...entries.map((entry, i) => (i < entries.length - 1 ? `${entry},` : entry)), tail];
  return Buffer.concat(lines.map((line) => Buffer.from(`${line}\n`)));
}

/** Consul's file cannot express a name that is not UTF-8. Such a key also gets `keyBase64`, which Consul ignores. */
function consulEntry({ key, flags = "0", valueBase64 }: ExportedKey): string {
  const name = Buffer.from(keyFromText(key), "latin1");
  // Go escapes these characters.
  const quoted = JSON.stringify(name.toString()).replaceAll(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  const fields = [`"key": ${quoted}`, `"flags": ${flags}`, `"value": "${valueBase64}"`];
  if (!isUtf8(name)) fields.push(`"keyBase64": "${name.toString("base64")}"`);
  return `\t{\n\t\t${fields.join(",\n\t\t")}\n\t}`;
}

const text = z.string("must be a string").refine((given) => given.isWellFormed(), "must be valid Unicode");
const name = text.min(1, "must not be empty");
const base64Rule = "must be a string in Base64";
/** The result has no line breaks. */
const base64 = z.string(base64Rule).transform((given, context) => {
  const bytes = readBase64(given);
  if (bytes === null) context.addIssue(base64Rule);
  return bytes?.toString("base64") ?? "";
});
const flag = z.boolean("must be true or false").optional();
const flagsRule = "must be a whole number of at most 64 bits";
const onlyDefault = z.enum(["", "default"], 'must be "default", because keys have no other').optional();

const object = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.strictObject(shape, {
    error: (issue) =>
      issue.code === "unrecognized_keys"
        ? `has the unknown field ${JSON.stringify(issue.keys[0])}`
        : "must be an object",
  });

const consulKey = object({
  key: name,
  flags: z.number(flagsRule).nullish(),
  value: base64.nullish(),
  keyBase64: base64.optional(),
  // Consul Enterprise writes these.
  namespace: onlyDefault,
  partition: onlyDefault,
  // A response of GET /v1/kv has these, and an import carries none over.
  lockIndex: z.unknown().optional(),
  createIndex: z.unknown().optional(),
  modifyIndex: z.unknown().optional(),
  session: z.unknown().optional(),
});

/** Consul ignores the case of field names. */
const consulFields = new Map(Object.keys(consulKey.shape).map((field) => [field.toLowerCase(), field]));

const aclEntry = object({ permissions: z.int32("must be a whole number"), scheme: text, id: text });

const ownKey = object({
  key: name,
  valueBase64: base64,
  acl: z.array(aclEntry, "must be a list").min(1, "must not be empty").optional(),
  isContainer: flag,
  isNull: flag,
});

const ownFile = z.object({
  store: z.enum(keyStoreNames).exclude(["consul"], 'must be "etcd" or "zookeeper", in lower case'),
  keys: z.array(z.unknown(), "must be a list"),
});

const forms = {
  consul: '[{"key": "a", "value": "BASE64"}], as consul kv export writes it',
  etcd: '{"store": "etcd", "keys": [{"key": "a", "valueBase64": "BASE64"}]}, as keys export writes it',
  zookeeper:
    '{"store": "zookeeper", "keys": [{"key": "/a", "valueBase64": "BASE64"}]}, as keys export writes it',
} satisfies Record<KeyStoreName, string>;

type Path = readonly (string | number)[];

/** Throws an Error that says why the file cannot be used, and shows none of its values. */
export function decodeKeyFile(store: KeyStoreName, bytes: Uint8Array): readonly ExportedKey[] {
  const file = parse(decodeText(bytes));
  const found = Array.isArray(file.value)
    ? { store: "consul", keys: file.value as unknown[] }
    : file.sourceOf("store") === undefined
      ? undefined
      : checked(file, [], ownFile, file.value);
  if (found === undefined) throw new Error(`it must have the form ${forms[store]}`);
  if (found.store !== store) throw new Error(`it is for the store ${found.store}, and not for ${store}`);
  const seen = new Set<string>();
  return found.keys.map((given, i) => {
    const path = store === "consul" ? [i] : ["keys", i];
    const entry = store === "consul" ? fromConsul(file, path, given) : checked(file, path, ownKey, given);
    // A name has several spellings.
    const key = keyAsText(keyFromText(entry.key));
    if (seen.has(key)) throw mistake(file, path, `the key ${key} is given twice`);
    seen.add(key);
    return { ...entry, key };
  });
}

function parse(content: string): JsonFile {
  try {
    // The text was decoded without loss, so this character belongs to a name.
    const file = parseJsonFile(content.replaceAll("\ufffd", "\\ufffd"));
    if (file.doubts[0] !== undefined) throw new Error(file.doubts[0]);
    return file;
  } catch (error) {
    const why =
      error instanceof RangeError
        ? "it is nested too deeply"
        : `there is a mistake ${(error as Error).message}`;
    throw new Error(why, { cause: error });
  }
}

function fromConsul(file: JsonFile, path: Path, given: unknown): ExportedKey {
  const isObject = typeof given === "object" && given !== null && !Array.isArray(given);
  const fields = isObject ? Object.entries(given) : [];
  const fieldOf = (written: string): string => consulFields.get(written.toLowerCase()) ?? written;
  const spellings = new Map(fields.map(([written]) => [fieldOf(written), written]));
  if (spellings.size < fields.length) throw mistake(file, path, "a field is repeated in another case");
  const entry = isObject
    ? Object.fromEntries(fields.map(([written, value]) => [fieldOf(written), value]))
    : given;
  const { key, keyBase64, value, flags: number } = checked(file, path, consulKey, entry, spellings);
  // A number holds only 53 of the 64 bits.
  const flagsPath = [...path, spellings.get("flags") ?? "flags"];
  const flags = number == null ? "0" : file.sourceOf(...flagsPath)!;
  if (!/^\d+$/.test(flags) || BigInt(flags) >= 2n ** 64n)
    throw mistake(file, flagsPath, `flags ${flagsRule}`);
  const bytes = keyBase64 === undefined ? Buffer.from(key) : Buffer.from(keyBase64, "base64");
  if (bytes.toString() !== key) throw mistake(file, path, "key and keyBase64 name different keys");
  return { key: keyAsText(bytes.toString("latin1")), valueBase64: value ?? "", flags };
}

/** `spellings`: how the file writes the fields of the schema. */
function checked<Value>(
  file: JsonFile,
  path: Path,
  schema: z.ZodType<Value>,
  given: unknown,
  spellings?: ReadonlyMap<string, string>,
): Value {
  const result = schema.safeParse(given);
  if (result.success) return result.data;
  // An unknown field comes last, and explains a missing one.
  const issue = result.error.issues.at(-1)!;
  const below = (issue.path as Path).map((part) => spellings?.get(String(part)) ?? part);
  const place = [...path, ...below];
  const subject = below.join(".") || "the entry";
  if (file.sourceOf(...place) === undefined) throw mistake(file, path, `${subject} is missing`);
  throw mistake(file, place, `${subject} ${issue.message}`);
}

function mistake(file: JsonFile, path: Path, what: string): Error {
  return new Error(`there is a mistake in line ${file.lineOf(...path)}: ${what}`);
}
