/** Consul's key-value store: https://developer.hashicorp.com/consul/api-docs/kv */

import { compareText } from "../../../base/lib/names.ts";
import type { Caller } from "../../../serving/contract.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { readBytes } from "../../../serving/listeners/http/body.ts";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import { waitFor } from "../../../serving/follow/wait.ts";
import { keyRoots, type Key, type KeyRange } from "../../../state/keyspace/model.ts";
import { recordConsumer } from "../../common/keys/consumer-keys.ts";
import { selectKeys } from "../../common/keys/key-selection.ts";
import { anyKey } from "../../../serving/follow/selection.ts";
import { catchesUp, queryHeaders, seenRevision, waitMsOf } from "../blocking.ts";
import { hasFlag, type ConsulCall } from "../call.ts";
import { longJson } from "../../../serving/listeners/http/long-response.ts";
import { changeKeys } from "./change.ts";
import { setKey } from "./set-key.ts";
import { revisionOf, type Change } from "./verbs.ts";
import { EmptyWaits } from "./empty-waits.ts";
import { entriesOf, entryJson, entryOf, keysIn, nameBytes, nameText, valueBytesMax } from "./entry.ts";
import { RecentChanges } from "./recent-changes.ts";
import { keyOfLock, meantKey, rangeOf, rangesOf, writtenName, type MeantKey } from "./spelling.ts";

/**
 * Spring keeps the first index of an empty prefix for ever. A client with an index of this age sets its own pace, so it
 * need not queue in `EmptyWaits`.
 */
const oldIndexMs = 10_000;

export async function readKeys(call: ConsulCall): Promise<HttpResponse> {
  const isList = hasFlag(call, "keys");
  const asked = meantKey(call);
  if (asked.name === "" && !isList && !hasFlag(call, "recurse"))
    throw wrong("key", "is missing from the path");
  const revision = await revisionAfter(call, asked);
  // The other spelling may have been created during a blocking query.
  const meant = meantKey(call);
  const { name } = meant;
  const range = rangeOf(call, name);
  const headers = queryHeaders(call, name === asked.name ? revision : presentRevision(call.caller, range));
  const ranges = rangesToRead(call, meant);
  // Consul accepts the misspelling too.
  const separator = nameBytes(call.query.get("separator") ?? call.query.get("seperator") ?? "");
  const keys = keysInAll(call.caller, ranges, isList ? separator : "");
  for (const one of ranges) recordConsumer(call.caller, one);
  if (keys.length === 0 && isList && name === "") return json(200, [], headers);
  if (keys.length === 0) return { kind: "whole", status: 404, headers, content: null };
  if (isList) return longJson(call, 200, folders(keys, ranges, separator), headers);
  const entries = entriesOf(keys);
  if (!hasFlag(call, "raw") || range.end !== undefined)
    return longJson(call, 200, entries.map(entryJson), headers);
  const content = { mediaType: "application/octet-stream", body: entryOf(keys[0]!).value };
  return { kind: "whole", status: 200, headers, content };
}

/** A list has both spellings, because the keys that a client has written through one prefix may be stored in either. */
function rangesToRead(call: ConsulCall, key: MeantKey): readonly KeyRange[] {
  const ranges = rangesOf(call, key);
  return ranges[0]!.end === undefined ? ranges.slice(0, 1) : ranges;
}

/** In the order of their names, each once. With a separator, it may leave out all but the first key of each folder. */
function keysInAll({ view }: Caller, ranges: readonly KeyRange[], separator = ""): readonly Key[] {
  if (ranges.length === 1) return keysIn(view, ranges[0]!, separator);
  const byName = new Map(ranges.flatMap((range) => keysIn(view, range)).map((key) => [key.name, key]));
  return [...byName.values()].sort((left, right) => compareText(left.name, right.name));
}

/**
 * Waits for a change if the client wants it, and gives the revision of the response. For one key it is the key's
 * revision, because libkv sends it back in `cas`. Otherwise the response has all changes up to the revision, which
 * stays the same after a wait that timed out, unless there are no keys.
 */
async function revisionAfter(call: ConsulCall, asked: MeantKey): Promise<number> {
  const { caller } = call;
  const range = rangeOf(call, asked.name);
  const seen = seenRevision(call);
  const isWaiting =
    seen !== null && (await catchesUp(call, [anyKey()], () => hasReached(caller, range, seen)));
  if (!isWaiting) return presentRevision(caller, range);
  const changes = caller.core.shared(RecentChanges);
  const read = rangesToRead(call, asked);
  const newest = keysInAll(caller, read).reduce((max, key) => Math.max(max, key.modRevision), -1);
  const isEmpty = newest < 0;
  const isOutdated = (): boolean => isEmpty && changes.storeRevision > seen;
  const hasMissed =
    newest > seen ||
    (keyRevision(caller, range) === null && read.some((one) => changes.hasListChanged(one, seen)));
  if (hasMissed || (isOutdated() && caller.member.clusterNow() - caller.view.timeOf(seen) >= oldIndexMs))
    return presentRevision(caller, range);
  // As in current Consul, other keys do not end a wait for one absent key once it has begun.
  const followsStore = isOutdated() || (isEmpty && range.end !== undefined);
  const end = await waitFor(caller, {
    awaited: rangesOf(call, asked).map((one) => selectKeys(one)),
    waitMs: call.exchange.startedAtMs + waitMsOf(call) - performance.now(),
    ...(followsStore && { endsEarly: (end) => caller.core.shared(EmptyWaits).add(seen, end) }),
  });
  return keyRevision(caller, range) ?? (end === "met" || isOutdated() ? caller.view.revision : seen);
}

/** A restore can take a key back to before the client's index, although the revision of the whole state leaps ahead. */
function hasReached(caller: Caller, range: KeyRange, seen: number): boolean {
  const { revision, compactedRevision } = caller.view;
  return seen <= (seen < compactedRevision ? presentRevision(caller, range) : revision);
}

function presentRevision(caller: Caller, range: KeyRange): number {
  return keyRevision(caller, range) ?? caller.view.revision;
}

/** Null for a list, and for an absent key. */
function keyRevision({ view }: Caller, range: KeyRange): number | null {
  return range.end === undefined ? (view.key(range.name)?.modRevision ?? null) : null;
}

/** The names up to the next separator after the prefix, each once. */
function folders(
  keys: readonly Key[],
  ranges: readonly KeyRange[],
  separator: string,
): Iterable<string | undefined> {
  const textOf = (name: string): string => nameText(name.slice(keyRoots.consul.length));
  if (separator === "") return keys.values().map(({ name }) => textOf(name));
  const seen = new Set<string>();
  return keys.values().map(({ name }) => {
    const start = Math.max(...ranges.map((range) => (name.startsWith(range.name) ? range.name.length : 0)));
    const end = name.indexOf(separator, start);
    if (end < 0) return textOf(name);
    const folder = name.slice(0, end + separator.length);
    if (seen.has(folder)) return undefined;
    seen.add(folder);
    return textOf(folder);
  });
}

export async function putKey(call: ConsulCall): Promise<HttpResponse> {
  const { exchange, query, bodyLimits } = call;
  const value = await readBytes(exchange, { bytesMax: valueBytesMax, ...bodyLimits });
  refuseTogether(call, ["cas", "acquire", "release"]);
  const session = query.get("acquire") ?? query.get("release") ?? "";
  const verb = query.has("acquire")
    ? "lock"
    : query.has("release")
      ? "unlock"
      : query.has("cas")
        ? "cas"
        : "set";
  return change(call, { verb, value, session });
}

export function deleteKey(call: ConsulCall): Promise<HttpResponse> {
  refuseTogether(call, ["recurse", "cas"]);
  const isTree = hasFlag(call, "recurse");
  return change(call, { verb: isTree ? "delete-tree" : call.query.has("cas") ? "delete-cas" : "delete" });
}

function refuseTogether({ query }: ConsulCall, parameters: readonly string[]): void {
  const [first, second] = parameters.filter((name) => query.has(name));
  if (second !== undefined) throw wrong(second, `cannot be used with ${first}: Conflicting flags`);
}

async function change(
  call: ConsulCall,
  given: Pick<Change, "verb"> & Partial<Change>,
): Promise<HttpResponse> {
  const { query } = call;
  // This member may not know yet which spelling is stored.
  if (meantKey(call).otherSpelling !== undefined) await call.caller.read({ consistency: "linearizable" });
  const key = given.session ? keyOfLock(call, given.session) : meantKey(call);
  // `app/$UNSET/db` must not delete all of `app/db`, unless it would in Consul too.
  if (given.verb === "delete-tree" && key.name !== writtenName(call)) return redirectToKey(call, key.name);
  if (key.name === "" && given.verb !== "delete-tree") throw wrong("key", "is missing from the path");
  const flags = query.get("flags") ?? "0";
  const index = query.get("cas") ?? "0";
  if (!isFlags(flags)) throw wrong("flags", "must be a whole number of 64 bits");
  if (!/^\d{1,20}$/.test(index)) throw wrong("cas", "must be a whole number");
  const asked = {
    value: Buffer.alloc(0),
    flags: BigInt(flags),
    revision: revisionOf(Number(index)),
    session: "",
    ...key,
    ...given,
  };
  if (given.verb === "set") {
    await setKey(call.caller, asked);
    return json(200, true);
  }
  const [refusal] = (await changeKeys(call.caller, [asked])).refused;
  if (refusal?.why.code === "unavailable") throw refusal.why;
  return json(200, refusal === undefined);
}

export function isFlags(text: string): boolean {
  return /^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n;
}

function redirectToKey({ query }: ConsulCall, name: string): HttpResponse {
  const Location = `/v1/kv/${nameText(name).split("/").map(encodeURIComponent).join("/")}?${query.toString()}`;
  return { kind: "whole", status: 301, headers: { Location }, content: null };
}

function wrong(pointer: string, detail: string): Error {
  return invalidArgument([{ pointer, detail }]);
}
