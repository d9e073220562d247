/**
 * What changes in a state that begins a new cluster. Clients have seen later states of the old cluster, and maybe of an
 * earlier restore of the same backup. Nothing that they compare may go back, and no session may go on unaware.
 */

import { timeInWords } from "../../base/lib/in-words.ts";
import { decode, type FieldReader } from "../../base/lib/message-pack.ts";
import { readAnonymous } from "../administration/codec.ts";
import { TokenRecord, type Access } from "../administration/tokens.ts";
import { hasExpired } from "../administration/view.ts";
import { fieldsOf, type StateRecord } from "../common/record-format.ts";
import { isInForce } from "../common/versions.ts";
import { listClockKey, perTermMs, putListClock, readListClock } from "../keyspace/list-clock-key.ts";
import type { Envelope } from "./commands.ts";
import type { Machine } from "./machine.ts";
import { putLastRestore } from "./last-restore.ts";

/** Where a state comes from, and when it is restored. Times are on the wall clock, ms since 1970. */
export interface Restoration {
  /** The term of the old cluster when the state was saved. */
  readonly term: number;
  readonly savedAtMs: number;
  readonly nowMs: number;
  /** The tokens and anonymous grants that still count. Without it, all of the state's do. */
  readonly access?: Access | undefined;
}

/** No cluster makes this many changes in a millisecond for long. Revisions keep 15 digits until the year 2286. */
const revisionsPerMs = 100;

/** Elections after the state was saved are unknown. This allows for 100 of them, and one more every 30 s. */
const unknownTerms = { atOnce: 100, everyMs: 30_000 };

export function continueAfterRestore(machine: Machine, restoration: Restoration): void {
  const { term, savedAtMs, nowMs, access } = restoration;
  const terms = term + unknownTerms.atOnce + Math.max(0, nowMs - savedAtMs) / unknownTerms.everyMs;
  const leadMs = readListClock(machine.key(listClockKey)).leadMs + Math.ceil(terms * perTermMs);
  const put = putListClock({ offsetMs: nowMs + leadMs - machine.clusterTime, leadMs });
  const success = [put, putLastRestore(machine.clusterTime)];
  const command = { kind: "transaction", compare: [], success, failure: [] } as const;
  const envelope = { command, member: "", at: nowMs, idempotencyKey: null, by: null };
  const detail = `the state was ${timeInWords(Math.max(0, nowMs - savedAtMs))} old`;
  const action = { kind: "recordAction", action: "cluster.restore", subject: "cluster", detail } as const;
  const audited = { ...envelope, command: action, origin: { protocol: "member", address: "" } };
  const envelopes: Envelope[] = [envelope];
  if (isInForce("auditByToken", machine)) envelopes.push(audited);
  // An administrator may have ended any of them since.
  if (isInForce("logins", machine))
    envelopes.push({ ...envelope, command: { kind: "expireLogins", until: Number.MAX_SAFE_INTEGER } });
  machine.apply({ version: machine.commandVersion, envelopes }, machine.clusterTime);
  if (access !== undefined) machine.followAccess(access);
  machine.leapAhead(nowMs * revisionsPerMs);
  machine.endSessions();
}

export type { Access };

/** Reads the tokens and anonymous grants without loading the rest of the state. */
export function accessIn(records: readonly StateRecord[]): Access {
  const read = <Value>(prefix: string, reader: (fields: FieldReader) => Value): Value[] =>
    records
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, bytes]) => decode(fieldsOf(bytes), key, reader));
  return {
    tokens: read("token/", (fields) => TokenRecord.read(fields).token),
    anonymous: read("tokenless", readAnonymous)[0] ?? null,
  };
}

/** The names of the stored tokens that work in the new cluster. */
export function validTokens({ administration }: Machine, nowMs: number): readonly string[] {
  return [...administration.tokens.all()]
    .filter(({ secret, previous }) =>
      [secret, previous].some((one) => one !== null && !hasExpired(one, nowMs)),
    )
    .map(({ name }) => name)
    .sort();
}
