/** The operations on Consul's keys: https://developer.hashicorp.com/consul/api-docs/txn#kv-operations */

import { keyResource } from "../../../serving/access/key-resources.ts";
import type { Caller } from "../../../serving/contract.ts";
import { keyRoots } from "../../../state/keyspace/model.ts";
import { fromIndex } from "../blocking.ts";

interface Traits {
  /** The right that the token needs. */
  readonly needs: "read" | "write";
  /** Whether the name is that of one key, or the prefix of many. */
  readonly target: "key" | "tree";
  /**
   * What must not change between the decision and the commit.
   * - `nothing`: a deletion is right whatever the key has, and trees are not compared.
   * - `head`: the key's flags and lock, but not its value.
   * - `revision`: the whole key.
   */
  readonly dependsOn: "nothing" | "head" | "revision";
  /** `local`: the first attempt may decide by this member's state, without asking the leader whether that is current. */
  readonly firstRead: "local" | "linearizable";
  /** The verb's part of the response. `metadata` is the key without its value. */
  readonly returns: "nothing" | "metadata" | "value";
}

// prettier-ignore
export const traits = {
  "set":              { needs: "write", target: "key",  dependsOn: "head",     firstRead: "local",        returns: "metadata" },
  "cas":              { needs: "write", target: "key",  dependsOn: "revision", firstRead: "local",        returns: "metadata" },
  "lock":             { needs: "write", target: "key",  dependsOn: "head",     firstRead: "linearizable", returns: "metadata" },
  "unlock":           { needs: "write", target: "key",  dependsOn: "head",     firstRead: "linearizable", returns: "metadata" },
  "delete":           { needs: "write", target: "key",  dependsOn: "nothing",  firstRead: "local",        returns: "nothing" },
  "delete-cas":       { needs: "write", target: "key",  dependsOn: "revision", firstRead: "local",        returns: "nothing" },
  "delete-tree":      { needs: "write", target: "tree", dependsOn: "nothing",  firstRead: "linearizable", returns: "nothing" },
  "get":              { needs: "read",  target: "key",  dependsOn: "revision", firstRead: "linearizable", returns: "value" },
  "get-or-empty":     { needs: "read",  target: "key",  dependsOn: "revision", firstRead: "linearizable", returns: "value" },
  "get-tree":         { needs: "read",  target: "tree", dependsOn: "nothing",  firstRead: "linearizable", returns: "value" },
  "check-index":      { needs: "read",  target: "key",  dependsOn: "revision", firstRead: "linearizable", returns: "metadata" },
  "check-session":    { needs: "read",  target: "key",  dependsOn: "revision", firstRead: "linearizable", returns: "metadata" },
  "check-not-exists": { needs: "read",  target: "key",  dependsOn: "revision", firstRead: "linearizable", returns: "metadata" },
} as const satisfies Record<string, Traits>;

type Verb = keyof typeof traits;

export const verbs = Object.keys(traits) as readonly Verb[];

/** One operation of a request. */
export interface Change {
  readonly verb: Verb;
  /** The bytes of the key, without the root. */
  readonly name: string;
  /** For a path with a doubled slash: the spelling that was not chosen. See `spelling.ts`. */
  readonly otherSpelling?: string;
  readonly value: Uint8Array;
  readonly flags: bigint;
  /** From `revisionOf`. For the verbs that compare it. */
  readonly revision: number;
  /** For `lock`, `unlock` and `check-session`. */
  readonly session: string;
}

/** The revision to compare with for this index. 0: the key must not exist. The index 1 belongs to no key. */
export function revisionOf(index: number): number {
  return index === 1 ? -2 : fromIndex(index);
}

/** Throws unless the token allows the change, even if the change would turn out to write nothing. */
export function checkRight(caller: Caller, { verb, name }: Change): void {
  const { rights } = caller;
  const resource = keyResource(keyRoots.consul + name)!;
  if (traits[verb].needs === "write") return caller.must("write", resource);
  // `get-tree` leaves out the keys that the token does not cover, so a right on any keys is enough.
  if (verb === "get-tree" && (rights.has("read", "keys") || rights.has("write", "keys"))) return;
  if (!rights.may("write", resource)) caller.must("read", resource);
}
