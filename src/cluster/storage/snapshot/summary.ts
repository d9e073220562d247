/**
 * One more record of the store that holds a state snapshot: the position in the log, and the totals of all other
 * records. They show when LevelDB has lost a whole batch.
 */

import { decode, DecodeError } from "../../../base/lib/message-pack.ts";
import type { LogBase } from "../../raft/types.ts";
import { encodeRecord, fieldsOf, isIntact, type Totals } from "../../../state/common/record-format.ts";
import { mustHaveOurFormat, type Owner, storageFormat } from "../identity.ts";
import { baseToArray, readBase } from "../log-base.ts";

/** No key of the state machine begins with "!", and it sorts before all of them. */
export const summaryKey = "!summary";

export interface SnapshotSummary {
  readonly owner: Owner;
  /** The position of the log that the records stand for. */
  readonly base: LogBase;
  /** The totals of all records except this one. */
  readonly totals: Totals;
  /** Received from another member and not written since: the log may still begin earlier, or end earlier. */
  readonly isReceived: boolean;
}

export function encodeSummary({ owner, base, totals, isReceived }: SnapshotSummary): Uint8Array {
  return encodeRecord(summaryKey, [
    storageFormat,
    owner.clusterId,
    owner.memberId,
    owner.incarnation,
    baseToArray(base),
    totals.count,
    totals.sum,
    isReceived,
  ]);
}

/**
 * Null when the bytes are not what was written. Throws StorageRefusal when the snapshot has another format.
 */
export function decodeSummary(bytes: Uint8Array): SnapshotSummary | null {
  if (!isIntact([summaryKey, bytes])) return null;
  try {
    return decode(fieldsOf(bytes), "snapshot summary", (fields) => {
      mustHaveOurFormat(fields.integer(), "the state snapshot");
      return {
        owner: { clusterId: fields.text(), memberId: fields.text(), incarnation: fields.text() },
        base: fields.nested("log base", readBase),
        totals: { count: fields.integer(), sum: fields.integer() },
        isReceived: fields.boolean(),
      };
    });
  } catch (error) {
    if (error instanceof DecodeError) return null;
    throw error;
  }
}
