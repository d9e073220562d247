/** Small JSON records that the gateway keeps in keys. They are validated on every read, like any other input. */

import type { z } from "zod";
import type { Caller } from "../../serving/contract.ts";
import type { Comparison, Key, Put } from "../../state/keyspace/model.ts";
import type { KeyspaceView } from "../../state/keyspace/view.ts";

/** Null if the text is not JSON of this shape. */
export function parseRecord<Schema extends z.ZodType>(schema: Schema, text: string): z.output<Schema> | null {
  try {
    return schema.safeParse(JSON.parse(text)).data ?? null;
  } catch {
    return null;
  }
}

/** Null if the key is missing or has another shape. */
export function recordIn<Schema extends z.ZodType>(schema: Schema, key: Key | null): z.output<Schema> | null {
  return key === null ? null : parseRecord(schema, Buffer.from(key.value).toString());
}

export function putRecord(name: string, record: object, lease = ""): Put {
  return { kind: "put", name, value: Buffer.from(JSON.stringify(record)), lease };
}

/** Holds if nobody has written the key since this member read it. */
export function isUnchanged(keyspace: KeyspaceView, name: string): Comparison {
  return { name, target: "modRevision", is: "=", value: keyspace.key(name)?.modRevision ?? 0 };
}

/** For the records of namespaces, which no grant covers, and for counting. Check what the token may see first. */
export function allRecords(caller: Caller): KeyspaceView {
  return caller.core.own.view;
}

/** For a change of such records. Check the right with `must` first. */
export function recordWriter(caller: Caller): Caller {
  return caller.unrestricted;
}
