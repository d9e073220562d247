/** Changes of keys. Each verb decides by the present key, as Consul does. */

import type { Caller } from "../../../serving/contract.ts";
import { originOf } from "../../../serving/access/identity.ts";
import { keyResource } from "../../../serving/access/key-resources.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { SharedWrites } from "../../../serving/writes/shared-writes.ts";
import { isUnchanged, writeIf } from "../../../serving/writes/update.ts";
import {
  keyRoots,
  prefixRange,
  type Comparison,
  type Key,
  type Operation,
  type Put,
} from "../../../state/keyspace/model.ts";
import { instanceToPut } from "../../common/keys/described-instance.ts";
import { stillDrained } from "../../common/keys/drained-providers.ts";
import { ReadBudget } from "../../common/read-budget.ts";
import { compareText } from "../../../base/lib/names.ts";
import { fromIndex } from "../blocking.ts";
import {
  entriesOf,
  entryOf,
  keysIn,
  nameText,
  packContent,
  sameHeadAs,
  type Content,
  type Entry,
} from "./entry.ts";
import { LockDelays } from "./lock-delay.ts";
import { sessionDataOf } from "./session-data.ts";
import { otherSpellings, storedKey } from "./spelling.ts";

/** The names are those of https://developer.hashicorp.com/consul/api-docs/txn#kv-operations */
export const verbs = [
  "set",
  "cas",
  "lock",
  "unlock",
  "delete",
  "delete-cas",
  "delete-tree",
  "get",
  "get-or-empty",
  "get-tree",
  "check-index",
  "check-session",
  "check-not-exists",
] as const;

export interface Change {
  readonly verb: (typeof verbs)[number];
  /** The bytes of the key, without the root. */
  readonly name: string;
  /** For a path with a doubled slash: the spelling that was not chosen. See `isTakenElsewhere`. */
  readonly otherSpelling?: string;
  readonly value: Uint8Array;
  readonly flags: bigint;
  /** From `revisionOf`. For the verbs that compare it. */
  readonly revision: number;
  /** For `lock`, `unlock` and `check-session`. */
  readonly session: string;
}

/** An error says why the present key does not allow the change. `after`: the key then, null if it is gone. */
type Decision = { readonly operations: readonly Operation[]; readonly after: Entry | null } | RollcallError;

type KeyPut = Put & { readonly value: Uint8Array };

export interface ChangeResult {
  /** The changes that their keys do not allow. If there is one, nothing is changed. */
  readonly refused: readonly { readonly position: number; readonly why: RollcallError }[];
  /** Each change's part of the response: the keys that were read, and those that were written. */
  readonly shown: readonly IteratorObject<Entry>[];
  readonly hasWritten: boolean;
}

/** Stands for the revision of this transaction, until that is known. */
const pending = -1;

/** Decides on the present state, and writes only if no key that mattered has changed meanwhile. */
export async function changeKeys(caller: Caller, changes: readonly Change[]): Promise<ChangeResult> {
  for (const change of changes) checkRight(caller, change);
  // The comparisons of a write show whether this member's state was current. Any other outcome must ask the leader.
  let isCurrent = !changes.every(({ verb }) => ["set", "cas", "delete", "delete-cas"].includes(verb));
  if (isCurrent) await caller.read({ consistency: "linearizable" });
  let hasLost = false;
  const attempt = async (): Promise<ChangeResult> => {
    const draft = new Draft(caller);
    const shown: IteratorObject<Entry>[] = [];
    const success: Operation[] = [];
    const refused: { position: number; why: RollcallError }[] = [];
    for (const [position, change] of changes.entries()) {
      const decision = decide(caller, change, change.verb.endsWith("-tree") ? null : draft.key(change.name));
      if (decision instanceof RollcallError) {
        refused.push({ position, why: decision });
        continue;
      }
      draft.note(change, decision.after);
      success.push(...decision.operations);
      shown.push(Iterator.from(draft.shown(change)));
    }
    if (refused.length > 0 || success.length === 0) {
      if (isCurrent) return { refused, shown, hasWritten: false };
      await caller.read({ consistency: "linearizable" });
      isCurrent = true;
      return attempt();
    }
    // A deletion is right whatever the key has.
    const single = changes.filter(({ verb }) => verb !== "delete" && !verb.endsWith("-tree"));
    const compare = [...Map.groupBy(single, ({ name }) => keyRoots.consul + name)].flatMap(
      ([name, ofKey]) =>
        (hasLost ? withAnyValue(caller.view.key(name), ofKey, success) : null) ??
        isUnchanged(caller.view, name),
    );
    // After a conflict this member has applied the transaction, so the next attempt sees the new state.
    [isCurrent, hasLost] = [true, true];
    const conditions = changes.flatMap((change) => areRivalsUnchanged(caller, change));
    const revision = await writeIf(caller, compare, success, { conditions });
    return { refused, shown: shown.map((entries) => entries.map(at(revision))), hasWritten: true };
  };
  return caller.update(keyRoots.consul + changes[0]?.name, attempt);
}

/**
 * A condition that other writes of the key's value do not break, so that they neither starve a lock nor take a commit
 * each. Null if the changes depend on the value or the index.
 */
function withAnyValue(
  key: Key | null,
  changes: readonly Change[],
  operations: readonly Operation[],
): readonly Comparison[] | null {
  if (key === null || !changes.every(({ verb }) => ["set", "lock", "unlock"].includes(verb))) return null;
  const { name, createRevision } = key;
  const puts = operations.filter(
    (one) => one.kind === "put" && one.name === name && one.instance === undefined,
  );
  const hasSameHead = puts.length === changes.length ? sameHeadAs(key) : null;
  return hasSameHead && [...hasSameHead, { name, target: "createRevision", is: "=", value: createRevision }];
}

/** A set with other flags breaks the condition of all other sets. So these share a write, in which the last one wins. */
class FlagWrites extends SharedWrites<KeyPut, number> {}

/**
 * A `set` by itself. After a conflict it depends only on the key's flags and lock, so that simultaneous ones share a
 * commit. The first attempt does not, because that condition holds a second copy of the value.
 */
export async function setKey(caller: Caller, change: Change): Promise<void> {
  checkRight(caller, change);
  const name = keyRoots.consul + change.name;
  const putNow = (): KeyPut | undefined => write(caller, change, find(caller, change.name)).operations[0];
  let attempts = 0;
  await caller.update(name, async () => {
    attempts += 1;
    // Without a write, nothing would show that this member's state is old.
    const put = putNow() ?? (await caller.read({ consistency: "linearizable" }).then(putNow));
    if (put === undefined) return;
    const key = caller.view.key(name);
    // Whether an instance stays drained depends on the value before.
    const hasSameHead = attempts > 1 && put.instance === undefined ? sameHeadAs(key) : null;
    if (hasSameHead === null) return void (await writeIf(caller, [isUnchanged(caller.view, name)], [put]));
    if (entryOf(key!).flags !== change.flags) {
      // Only those of one author, because the audit trail gets one entry.
      const { token } = caller.identity;
      const subject = JSON.stringify([caller.name, originOf({ request: caller.request, token }), name]);
      const writeLast = (puts: readonly KeyPut[]) => writeIf(caller, hasSameHead, puts.slice(-1));
      return void (await caller.core.shared(FlagWrites).join(subject, key?.modRevision, put, writeLast));
    }
    // As in Consul, the same value keeps its index.
    const differs = { name, target: "value", is: "!=", value: put.value } as const;
    await writeIf(caller, hasSameHead, [{ kind: "branch", compare: [differs], success: [put], failure: [] }]);
  });
}

/** Also for changes that turn out to write nothing. `get-tree` leaves out the keys that the token does not cover. */
function checkRight(caller: Caller, { verb, name }: Change): void {
  const resource = keyResource(keyRoots.consul + name)!;
  if (!/^(?:get|check)/.test(verb)) return caller.must("write", resource);
  if (verb === "get-tree" && (caller.rights.has("read", "keys") || caller.rights.has("write", "keys")))
    return;
  if (!caller.rights.may("write", resource)) caller.must("read", resource);
}

function at(revision: number): (entry: Entry) => Entry {
  const known = (given: number): number => (given === pending ? revision : given);
  return (entry) => ({
    ...entry,
    createRevision: known(entry.createRevision),
    modRevision: known(entry.modRevision),
  });
}

/** Added for each key, so that many small keys use up the budget too. */
const bytesPerKey = 256;

/** The keys as the changes before have left them, which are not written yet. */
class Draft {
  readonly #caller: Caller;
  readonly #changed = new Map<string, Entry | null>();
  readonly #removedTrees: string[] = [];
  readonly #budget = new ReadBudget();

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  key(name: string): Entry | null {
    const changed = this.#changed.get(name);
    if (changed !== undefined) return changed;
    return this.#removedTrees.some((prefix) => name.startsWith(prefix)) ? null : find(this.#caller, name);
  }

  note({ verb, name }: Change, after: Entry | null): void {
    if (verb === "get-tree") return;
    if (verb !== "delete-tree") return void this.#changed.set(name, after);
    this.#removedTrees.push(name);
    for (const changed of this.#changed.keys())
      if (changed.startsWith(name)) this.#changed.set(changed, null);
  }

  /** Written keys are returned without their values. Throws `too_large` beyond the budget of the transaction. */
  shown({ verb, name }: Change): Iterable<Entry> {
    if (verb === "get-tree") {
      const keys = keysIn(this.#caller.view, treeOf(name));
      const added = [...this.#changed.keys()].filter((changed) => changed.startsWith(name));
      const written = added
        .flatMap((one) => this.key(one) ?? [])
        .filter((one) => one.modRevision === pending);
      this.#count([...keys, ...written]);
      const stored = entriesOf(keys);
      if (this.#changed.size === 0 && this.#removedTrees.length === 0) return stored;
      const names = stored.map((entry) => entry.name);
      const all = [...new Set([...names, ...added])].toSorted(compareText);
      return all.map((one) => this.key(one)).filter((entry) => entry !== null);
    }
    if (verb.startsWith("delete")) return [];
    const entry = this.key(name);
    if (verb.startsWith("get") && entry !== null) this.#count([entry]);
    if (verb === "get-or-empty") return [entry ?? { ...nothing, name }];
    if (entry === null) return [];
    return [verb === "get" ? entry : { ...entry, value: Buffer.alloc(0) }];
  }

  #count(read: readonly Pick<Key, "name" | "value">[]): void {
    this.#budget.returned(
      read.reduce((sum, { name, value }) => sum + bytesPerKey + name.length + value.length, 0),
    );
  }
}

const nothing: Omit<Entry, "name"> = {
  createRevision: -1,
  modRevision: -1,
  session: "",
  flags: 0n,
  lockIndex: 0,
  lockDelayMs: 0,
  value: Buffer.alloc(0),
};

/** The revision to compare with for this index. 0: the key must not exist. The index 1 belongs to no key. */
export function revisionOf(index: number): number {
  return index === 1 ? -2 : fromIndex(index);
}

function find({ view }: Caller, name: string): Entry | null {
  const key = view.key(keyRoots.consul + name);
  return key === null ? null : entryOf(key);
}

/** A new lock fails while any other spelling is locked. A `cas` creates no key while the other spelling of its path exists. */
function isTakenElsewhere(caller: Caller, change: Change, present: Entry | null): boolean {
  const others = rivalsOf(caller, change).names.flatMap((name) => storedKey(caller, name) ?? []);
  // Also if the same session holds it, because a release frees only one key.
  if (change.verb === "lock")
    return present?.session !== change.session && others.some((key) => isLocked(caller, entryOf(key)));
  return change.verb === "cas" && present === null && others.length > 0;
}

/** The other spellings on which the change depends. */
function rivalsOf(caller: Caller, change: Change): ReturnType<typeof otherSpellings> {
  if (change.verb === "lock") return otherSpellings(caller, change);
  return { names: change.otherSpelling === undefined ? [] : [change.otherSpelling], emptyRanges: [] };
}

/** Whether a session holds the key, or its lock delay has not passed. */
function isLocked(caller: Caller, entry: Entry): boolean {
  return entry.session !== "" || delayMsOf(caller, entry) > 0;
}

function areRivalsUnchanged(caller: Caller, change: Change): readonly Comparison[] {
  const { names, emptyRanges } = rivalsOf(caller, change);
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

function decide(caller: Caller, change: Change, present: Entry | null): Decision {
  const { verb, revision, session } = change;
  const unchanged = { operations: [], after: present };
  if (isTakenElsewhere(caller, change, present)) return refusal(change, "is taken under another spelling");
  switch (verb) {
    case "set":
      return write(caller, change, present);
    case "cas":
      return revision === (present?.modRevision ?? 0)
        ? write(caller, change, present)
        : refusal(change, "has changed");
    case "lock": {
      if (session === "") return new RollcallError("unavailable", "missing session");
      const lease = caller.view.lease(keyRoots.consul + session);
      if (lease === null) return new RollcallError("unavailable", `invalid session "${session}"`);
      const { lockDelayMs } = sessionDataOf(lease);
      if (present?.session === session) return write(caller, change, present, { lockDelayMs });
      if (present !== null && isLocked(caller, present)) return refusal(change, "is locked already");
      return write(caller, change, present, {
        session,
        lockDelayMs,
        lockIndex: (present?.lockIndex ?? 0) + 1,
      });
    }
    case "unlock":
      return session !== "" && present?.session === session
        ? write(caller, change, present, { session: "", lockDelayMs: 0 })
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

/** The lock delay that is left. None of it has passed while a session holds the key, or since a write of this transaction. */
function delayMsOf(caller: Caller, entry: Entry): number {
  if (entry.session !== "" || entry.modRevision === pending) return entry.lockDelayMs;
  return caller.core.shared(LockDelays).remainingMs(caller, entry);
}

function refusal({ name }: Change, why: string): RollcallError {
  return new RollcallError("precondition_failed", `key "${nameText(name)}" ${why}`);
}

function write(
  caller: Caller,
  { name, value, flags }: Change,
  present: Entry | null,
  changes: Partial<Content & Pick<Entry, "session">> = {},
): { readonly operations: readonly KeyPut[]; readonly after: Entry } {
  const wanted = { ...(present ?? nothing), ...changes, flags, value, name };
  const { session } = wanted;
  if (present?.session === session && packContent(present).equals(packContent(wanted)))
    return { operations: [], after: present };
  // The delay counts from the key's last change, so a write keeps only what is left of it.
  const lockDelayMs = changes.lockDelayMs ?? (present === null ? 0 : delayMsOf(caller, present));
  const after = { ...wanted, lockDelayMs };
  const lease = session === "" ? "" : keyRoots.consul + session;
  const key = keyRoots.consul + name;
  const instance = stillDrained(caller.view, key, instanceToPut("consul", name, value, session !== ""));
  return {
    operations: [{ kind: "put", name: key, value: packContent(after), lease, instance }],
    after: { ...after, createRevision: present?.createRevision ?? pending, modRevision: pending },
  };
}

/** All keys that begin with the prefix. */
function treeOf(prefix: string): { readonly name: string; readonly end: string } {
  return prefixRange(keyRoots.consul + prefix);
}
