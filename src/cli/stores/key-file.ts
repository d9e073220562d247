/** The files of `keys export` and `keys import`. Consul's store has the file of `consul kv export`. */

import { isUtf8 } from "node:buffer";
import { z } from "zod";
import { keyStoreNames, type KeyStoreName } from "../../api/key-stores.ts";
import { keyAsText, keyFromText } from "../../api/key-text.ts";
import type { ExportedKey } from "../../api/types.ts";
import { parseJsonFile, type JsonFile } from "../../base/config/json-file.ts";
import { decodeText } from "../../base/lib/decode-text.ts";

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
const base64 = z.base64("must be a string in Base64");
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
  flags: z.number(flagsRule).optional(),
  value: base64.nullable(),
  keyBase64: base64.min(1, "must not be empty").optional(),
  // Consul Enterprise writes these.
  namespace: onlyDefault,
  partition: onlyDefault,
});

const aclEntry = object({ permissions: z.int32("must be a whole number"), scheme: text, id: text });

const ownKey = object({
  key: name,
  valueBase64: base64,
  acl: z.array(aclEntry, "must be a list").min(1, "must not be empty").optional(),
  isContainer: flag,
  isNull: flag,
});

const ownFile = z.object({ store: z.enum(keyStoreNames).exclude(["consul"]), keys: z.array(z.unknown()) });

type Path = readonly (string | number)[];

/** Throws an Error that says why the file cannot be used, and shows none of its values. */
export function decodeKeyFile(store: KeyStoreName, bytes: Uint8Array): readonly ExportedKey[] {
  const file = parse(decodeText(bytes));
  const found = Array.isArray(file.value)
    ? { store: "consul", keys: file.value as unknown[] }
    : ownFile.safeParse(file.value).data;
  if (found === undefined) throw new Error("it is not a file of keys export, or of consul kv export");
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
  const { key, keyBase64, value } = checked(file, path, consulKey, given);
  // A number holds only 53 of the 64 bits.
  const flags = file.sourceOf(...path, "flags") ?? "0";
  if (!/^\d+$/.test(flags) || BigInt(flags) >= 2n ** 64n)
    throw mistake(file, [...path, "flags"], `flags ${flagsRule}`);
  const bytes = keyBase64 === undefined ? Buffer.from(key) : Buffer.from(keyBase64, "base64");
  if (bytes.toString() !== key) throw mistake(file, path, "key and keyBase64 name different keys");
  return { key: keyAsText(bytes.toString("latin1")), valueBase64: value ?? "", flags };
}

function checked<Value>(file: JsonFile, path: Path, schema: z.ZodType<Value>, given: unknown): Value {
  const result = schema.safeParse(given);
  if (result.success) return result.data;
  // An unknown field comes last, and explains a missing one.
  const issue = result.error.issues.at(-1)!;
  const place = [...path, ...(issue.path as Path)];
  const subject = issue.path.join(".") || "the entry";
  if (file.sourceOf(...place) === undefined) throw mistake(file, path, `${subject} is missing`);
  throw mistake(file, place, `${subject} ${issue.message}`);
}

function mistake(file: JsonFile, path: Path, what: string): Error {
  return new Error(`there is a mistake in line ${file.lineOf(...path)}: ${what}`);
}
