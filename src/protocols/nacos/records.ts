/** Small JSON records that the gateway keeps in keys. They are validated on every read, like any other input. */

import type { z } from "zod";
import type { Caller } from "../../serving/contract.ts";
import type { Key, Put } from "../../state/keyspace/model.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { parseStored } from "../../base/lib/parse-stored.ts";

/** Null if the key is missing or has another shape. */
export function recordIn<Value>(schema: z.ZodType<Value>, key: Key | null): Value | null {
  return key === null ? null : (parseStored(Buffer.from(key.value).toString(), schema) ?? null);
}

export function putRecord(name: string, record: object, lease = ""): Put {
  return { kind: "put", name, value: Buffer.from(JSON.stringify(record)), lease };
}

/** For the records of namespaces, which no grant covers, and for counting. Check what the token may see first. */
export function allRecords(caller: Caller): MachineView {
  return caller.core.own.view;
}

/** For a change of such records. Check the right with `must` first. */
export function recordWriter(caller: Caller): Caller {
  return caller.unrestricted;
}
