/** What one verb does to one key. Each verb decides by the present key, as Consul does. Nothing is written here. */

import { RollcallError } from "../../../base/lib/errors.ts";
import type { Caller } from "../../../serving/contract.ts";
import {
  keyRoots,
  prefixRange,
  type Comparison,
  type Operation,
  type Put,
} from "../../../state/keyspace/model.ts";
import { instanceToPut } from "../../common/keys/described-instance.ts";
import { stillDrained } from "../../common/keys/drained-providers.ts";
import { entryOf, nameText, packContent, type Content, type Entry } from "./entry.ts";
import { LockDelays } from "./lock-delay.ts";
import { sessionDataOf } from "./session-data.ts";
import { otherSpellings, storedKey } from "./spelling.ts";
import type { Change } from "./verbs.ts";

/** An error says why the present key does not allow the change. `after`: the key then, null if it is gone. */
type Decision = { readonly operations: readonly Operation[]; readonly after: Entry | null } | RollcallError;

export type KeyPut = Put & { readonly value: Uint8Array };

/** Stands for the revision of this transaction, until that is known. */
export const pending = -1;

export const emptyEntry: Omit<Entry, "name"> = {
  createRevision: -1,
  modRevision: -1,
  session: "",
  flags: 0n,
  lockIndex: 0,
  lockDelayMs: 0,
  value: Buffer.alloc(0),
};

export function decide(caller: Caller, change: Change, present: Entry | null): Decision {
  const { verb, revision, session } = change;
  const unchanged = { operations: [], after: present };
  if (isTakenElsewhere(caller, change, present)) return refusal(change, "is taken under another spelling");
  switch (verb) {
    case "set":
      return decidePut(caller, change, present);
    case "cas":
      return revision === (present?.modRevision ?? 0)
        ? decidePut(caller, change, present)
        : refusal(change, "has changed");
    case "lock": {
      if (session === "") return new RollcallError("unavailable", "missing session");
      const lease = caller.view.lease(keyRoots.consul + session);
      if (lease === null) return new RollcallError("unavailable", `invalid session "${session}"`);
      const { lockDelayMs } = sessionDataOf(lease);
      if (present?.session === session) return decidePut(caller, change, present, { lockDelayMs });
      if ((present !== null && isLocked(caller, present)) || isDelayedAfterDeletion(caller, change.name))
        return refusal(change, "is locked already");
      return decidePut(caller, change, present, {
        session,
        lockDelayMs,
        lockIndex: (present?.lockIndex ?? 0) + 1,
      });
    }
    case "unlock":
      return session !== "" && present?.session === session
        ? decidePut(caller, change, present, { session: "", lockDelayMs: 0 })
        : refusal(change, "is not locked by this session");
    case "delete-cas":
      if (present !== null && present.modRevision !== revision) return refusal(change, "has changed");
      return present === null ? unchanged : decide(caller, { ...change, verb: "delete" }, present);
    case "delete":
      return { operations: [{ kind: "delete", name: keyRoots.consul + change.name }], after: null };
    case "delete-tree":
      return { operations: [{ kind: "delete", ...treeOf(change.name) }], after: null };
    case "get-tree":
    case "get-or-empty":
      return unchanged;
    case "get":
      return present === null ? refusal(change, "doesn't exist") : unchanged;
    case "check-index":
      return present?.modRevision === revision ? unchanged : refusal(change, "has changed");
    case "check-session":
      return present?.session === session ? unchanged : refusal(change, "is not locked by this session");
    case "check-not-exists":
      return present === null ? unchanged : refusal(change, "exists");
  }
}

/** The put that gives the key this value and these flags. There is no put if the key has them already. */
export function decidePut(
  caller: Caller,
  { name, value, flags }: Change,
  present: Entry | null,
  changes: Partial<Content & Pick<Entry, "session">> = {},
): { readonly operations: readonly KeyPut[]; readonly after: Entry } {
  const wanted = { ...(present ?? emptyEntry), ...changes, flags, value, name };
  const { session } = wanted;
  if (present?.session === session && packContent(present).equals(packContent(wanted)))
    return { operations: [], after: present };
  // The delay counts from the key's last change, so a write keeps only what is left of it.
  const lockDelayMs = changes.lockDelayMs ?? (present === null ? 0 : delayMsOf(caller, present));
  const after = { ...wanted, lockDelayMs };
  const lease = session === "" ? "" : keyRoots.consul + session;
  const key = keyRoots.consul + name;
  const instance = stillDrained(caller.view, key, instanceToPut("consul", name, value));
  return {
    operations: [{ kind: "put", name: key, value: packContent(after), lease, instance }],
    after: { ...after, createRevision: present?.createRevision ?? pending, modRevision: pending },
  };
}

function refusal({ name }: Change, why: string): RollcallError {
  return new RollcallError("precondition_failed", `key "${nameText(name)}" ${why}`);
}

/** Whether a session holds the key, or its lock delay has not passed. */
function isLocked(caller: Caller, entry: Entry): boolean {
  return entry.session !== "" || delayMsOf(caller, entry) > 0;
}

function isDelayedAfterDeletion(caller: Caller, name: string): boolean {
  const delay = caller.view.deletedLock(keyRoots.consul + name);
  return delay !== null && caller.core.shared(LockDelays).remainingMs(caller, delay) > 0;
}

/** The lock delay that is left. None of it has passed while a session holds the key, or since a write of this transaction. */
function delayMsOf(caller: Caller, entry: Entry): number {
  if (entry.session !== "" || entry.modRevision === pending) return entry.lockDelayMs;
  return caller.core.shared(LockDelays).remainingMs(caller, entry);
}

/** A new lock fails while any other spelling is locked. A `cas` creates no key while the other spelling of its path exists. */
function isTakenElsewhere(caller: Caller, change: Change, present: Entry | null): boolean {
  const others = rivalSpellings(caller, change).names.flatMap((name) => storedKey(caller, name) ?? []);
  // Also if the same session holds it, because a release frees only one key.
  if (change.verb === "lock")
    return present?.session !== change.session && others.some((key) => isLocked(caller, entryOf(key)));
  return change.verb === "cas" && present === null && others.length > 0;
}

/** The other spellings on which the change depends. */
function rivalSpellings(caller: Caller, change: Change): ReturnType<typeof otherSpellings> {
  if (change.verb === "lock") return otherSpellings(caller, change);
  return { names: change.otherSpelling === undefined ? [] : [change.otherSpelling], emptyRanges: [] };
}

/** Holds while the other spellings on which the change depends stay as they are now. */
export function areSpellingsUnchanged(caller: Caller, change: Change): readonly Comparison[] {
  const { names, emptyRanges } = rivalSpellings(caller, change);
  const same = { target: "modRevision", is: "=" } as const;
  return [
    ...names.map((name) => ({
      ...same,
      name: keyRoots.consul + name,
      value: storedKey(caller, name)?.modRevision ?? 0,
    })),
    ...emptyRanges.map((range) => ({ ...same, ...range, value: 0 })),
  ];
}

export function findEntry({ view }: Caller, name: string): Entry | null {
  const key = view.key(keyRoots.consul + name);
  return key === null ? null : entryOf(key);
}

/** All keys that begin with the prefix. */
export function treeOf(prefix: string): { readonly name: string; readonly end: string } {
  return prefixRange(keyRoots.consul + prefix);
}
