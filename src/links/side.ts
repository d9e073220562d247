/**
 * What a link needs from a registry. A side is one collection in one registry: the instances of a Consul datacenter, or
 * the keys of an etcd cluster. The adapters are in `sides/`.
 */

import { hash } from "node:crypto";

export type Owner = "original" | "this link" | "another link";

/** One instance or key, as a side lists it. */
export interface Entry<Value> {
  /** Unique within the side. */
  readonly id: string;
  readonly value: Value;
  readonly owner: Owner;
  /** For a copy of another link: its mark, where the side can tell. */
  readonly mark?: string | undefined;
  /** For a copy: the `digest` of the `Copy` that was written. */
  readonly digest: string;
  /** Why it would not work like its original, although its content is equal. Reported only for a copy. */
  readonly warning?: string | undefined;
  /** Changes whenever anything else in the entry does. Conditional writes name it. */
  readonly version: string;
}

/** What a side should hold for an original of another side. */
export interface Copy<Value> {
  readonly id: string;
  readonly value: Value;
  /** Covers exactly what the side stores, so a change that the side cannot show causes no write. */
  readonly digest: string;
  /** What the side cannot hold and the copy lacks, in words. */
  readonly omitted?: string | undefined;
}

/** Why an original cannot be copied. */
export interface Unsupported {
  readonly unsupported: string;
}

export interface Put<Value> {
  readonly copy: Copy<Value>;
  /** The entry that it replaces. */
  readonly present: Entry<Value> | undefined;
}

/**
 * The result of one write: why the side refused it, or null. A write that lost a race is not refused: the side then
 * reports the entry that won.
 */
export type Refusal = string | null;

export interface Listener<Value> {
  /**
   * A complete list. It says what exists, but not why something is missing. `isContinued`: the side knows that it has lost
   * no data since its last list, even if it has failed in between.
   */
  listed(entries: readonly Entry<Value>[], isContinued?: boolean): void;
  /** Changes that the side vouches for. Without any, it confirms that the list is current. */
  changed(entries: readonly Entry<Value>[], removedIds: readonly string[]): void;
  /** The list may be out of date from now on. */
  failed(reason: string): void;
}

/**
 * How far a list proves that a missing entry has gone.
 * - `volatile`: after each restart, the registry lists only the providers that have come back.
 * - `durable`: it keeps its data, unless it is set up anew.
 * - `authoritative`: it runs the providers itself, so its list is always right.
 */
export type Durability = "volatile" | "durable" | "authoritative";

export interface Source<Value> {
  /** For logs and reports, such as `consul` or `consul keys`. */
  readonly name: string;
  /** True for the link's own cluster, whose list is never partial after a restart. */
  readonly isHome?: boolean;
  /** Default: `durable`. */
  readonly durability?: Durability;
  /**
   * Reports a list, then changes, until the signal aborts. Rejects when the side fails or stops responding. The next
   * call with the same listener may then report the missed changes instead of a list.
   */
  follow(listener: Listener<Value>, signal: AbortSignal): Promise<void>;
  /**
   * The rights that the link lacks at this side, each as a sentence that names the right. For what would otherwise go
   * unnoticed: a list that is filtered, or a write that is needed only later. It changes nothing.
   */
  missingRights?(signal: AbortSignal): Promise<readonly string[]>;
  close(): void;
}

/** Writes reject when the side fails. They never touch an entry other than the one that they name as present. */
export interface Target<Value> extends Source<Value> {
  /** No I/O. */
  fit(original: Value): Copy<Value> | Unsupported;
  put(puts: readonly Put<Value>[], signal: AbortSignal): Promise<readonly Refusal[]>;
  remove(copies: readonly Entry<Value>[], signal: AbortSignal): Promise<readonly Refusal[]>;
  /** Called every `keepAliveMs`, for sides whose copies expire. */
  keepAlive?(copies: readonly Entry<Value>[], signal: AbortSignal): Promise<void>;
  /** For a side that must be called more often than that. */
  readonly keepAliveMs?: number;
  /** For a side with a cached list: these originals keep a copy out, so their removal must be noticed early. */
  watchClosely?(ids: readonly string[]): void;
  /** For a side with a cached list: all copies of this link, also the newest. It may take as long as the cache lasts. */
  allCopies?(signal: AbortSignal): Promise<readonly Entry<Value>[]>;
  /** After the last copy is gone for good: removes whatever held the copies. */
  cleanUp?(signal: AbortSignal): Promise<void>;
}

/** Copies outlive a stopped link by this long, where the side has leases. */
export const copyTtlMs = 600_000;
export const keepAliveMs = 60_000;

/** 66 bits of SHA-256 over the JSON of `parts`, in 11 characters. */
export function digestOf(...parts: readonly unknown[]): string {
  return hash("sha256", JSON.stringify(parts), "base64url").slice(0, 11);
}
