/** Says how much a state holds from its records alone, for tools that have no memory to load it. */

import { FieldReader } from "../../base/lib/message-pack.ts";
import { fieldsOf, type StateRecord } from "../common/record-format.ts";
import { Counters } from "../common/shared-state.ts";
import { isUserKey } from "../keyspace/user-keys.ts";
import { kindOf } from "./record-keys.ts";

export interface RecordCounts {
  instances: number;
  /** Keys and configurations that users have written, without the gateways' own keys. */
  keys: number;
  revision: number;
}

export function countRecord(counts: RecordCounts, [key, bytes]: StateRecord): void {
  const kind = kindOf(key);
  if (kind === "instance" || kind === "registration") counts.instances += 1;
  if ((kind === "key" || kind === "owned-key") && isUserKey(key.slice(kind.length + 1))) counts.keys += 1;
  if (kind === "meta") {
    const counters = new Counters();
    counters.read(new FieldReader(fieldsOf(bytes), key));
    counts.revision = counters.revision;
  }
}
