/** A configuration with its history, and how both are encoded as the value of one key. */

import { createHash } from "node:crypto";
import { z } from "zod";
import { keyspaceLimits } from "../../../state/keyspace/limits.ts";
import type { Key } from "../../../state/keyspace/model.ts";
import { parseStored } from "../../../base/lib/parse-stored.ts";

/** Fields for people and searches. Clients never receive them. */
const details = z.object({
  description: z.string().default(""),
  appName: z.string().default(""),
  /** Separated by commas. */
  tags: z.string().default(""),
  use: z.string().default(""),
  effect: z.string().default(""),
  schema: z.string().default(""),
});

export type Details = Readonly<z.output<typeof details>>;
export const noDetails: Details = details.parse({});

const version = details.extend({
  content: z.string(),
  /** Such as `yaml`. It is sent as a header. */
  type: z.string().regex(/^[\w.-]*$/),
  /** Set by clients that encrypt the content. */
  encryptedDataKey: z.string(),
  /** The name of the token, and before it the person of a login. Null without tokens. */
  by: z.string().nullable(),
  /** Milliseconds since 1970. */
  modifiedAt: z.number(),
  /** The revision of its publication. Null if it was replaced by a release that did not record it. */
  revision: z.number().nullable().default(null),
  /** Whether it created the configuration. */
  isFirst: z.boolean().default(false),
  /** Set if a deletion ended this version. */
  deleted: z.object({ by: z.string().nullable(), at: z.number() }).optional(),
});

export type Version = Readonly<z.output<typeof version>>;

/** Time and revision of the published version are those of its key, so the value leaves them out. */
const stored = version.partial({ modifiedAt: true }).extend({ earlier: z.array(version) });

export type Stored = Readonly<z.input<typeof stored>>;

export interface Configuration extends Version {
  /** Clients compare contents by it. */
  readonly md5: string;
  /** The newest first. */
  readonly earlier: readonly Version[];
}

export function md5Of(content: string): string {
  return createHash("md5").update(content).digest("hex");
}

/** A `Key` is immutable, and thousands of clients ask whether their configuration is still the same. */
const decoded = new WeakMap<Key, Configuration | null>();

/** Null if the key is missing, or its value is not a configuration. */
export function configurationIn(key: Key | null): Configuration | null {
  if (key === null) return null;
  if (!decoded.has(key)) decoded.set(key, decodeConfiguration(key));
  return decoded.get(key) ?? null;
}

/** The same without keeping the result. */
export function decodeConfiguration({ value, modifiedAt, modRevision }: Key): Configuration | null {
  const text = Buffer.from(value).toString();
  const end = text.indexOf("\n");
  const found = parseStored(end < 0 ? text : text.slice(0, end), stored);
  if (found === undefined) return null;
  const content = end < 0 ? found.content : text.slice(end + 1);
  return {
    ...found,
    content,
    modifiedAt: found.modifiedAt ?? modifiedAt,
    revision: found.revision ?? modRevision,
    md5: md5Of(content),
  };
}

/** The history is kept as long as it is small compared with the limit of a key. */
const keptMax = { versions: 20, characters: 400_000 };

/**
 * The value is one line of JSON, with as much history as fits. If escapes make even the content alone too large,
 * the content follows that line unescaped. The result may still exceed the limit of a key.
 */
export function encodeConfiguration(configuration: Stored): Buffer {
  let characters = configuration.content.length;
  const earlier = configuration.earlier.slice(0, keptMax.versions).filter(({ content }) => {
    characters += content.length;
    return characters <= keptMax.characters;
  });
  for (;;) {
    const value = Buffer.from(JSON.stringify({ ...configuration, earlier }, withoutEmptyDetails));
    if (value.length <= keyspaceLimits.keyValueBytes) return value;
    if (earlier.pop() !== undefined) continue;
    const fields = JSON.stringify({ ...configuration, content: "", earlier }, withoutEmptyDetails);
    return Buffer.from(`${fields}\n${configuration.content}`);
  }
}

function withoutEmptyDetails(name: string, value: unknown): unknown {
  return value === "" && Object.hasOwn(noDetails, name) ? undefined : value;
}
