/** Dates a state that has no other date, by the newest key, instance or entry of the audit trail in it. */

import { FieldReader } from "../../base/lib/message-pack.ts";
import { AuditBlock } from "../administration/audit-records.ts";
import { fieldsOf, type StateRecord } from "../common/record-format.ts";
import { readKey } from "../keyspace/codec.ts";
import { Registration } from "../registry/data/registration.ts";
import { kindOf, numberIn } from "./record-keys.ts";

const anyInstance = { namespace: "", service: "", id: "" };

/** When the record was written, ms since 1970; 0 if it does not say. */
export function timeIn([key, bytes]: StateRecord): number {
  const kind = kindOf(key);
  const open = (): FieldReader => new FieldReader(fieldsOf(bytes), key);
  if (kind === "instance" || kind === "registration")
    return Registration.read(anyInstance, false, open()).instance.registeredAt;
  if (kind === "trailblock") return AuditBlock.read(numberIn(key), open()).entries.at(-1)?.at ?? 0;
  if (kind !== "key" && kind !== "owned-key") return 0;
  const fields = open();
  fields.integer(); // The incarnation that it announces.
  return fields.nested("key", readKey).modifiedAt;
}
