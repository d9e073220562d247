/**
 * The encoded responses of all protocols, because the consumers of a service all send the same request. An entry is valid
 * for one revision. All share one bound in bytes, and the one that was not used for longest is dropped first.
 */

import { LRUCache } from "lru-cache";
import type { Steps } from "../../base/lib/steps.ts";
import type { Consumed } from "../clients/clients.ts";
import type { Caller, Core } from "../contract.ts";
import { ownWorkInTurns } from "../overload/long-work.ts";
import type { Rights } from "../access/rights.ts";

export const responseCacheBytesMax = 64 * 1024 * 1024;

/** Reads of keys get this share of the cache. Every write outdates all of them, so they must not push out the lists. */
export const keysShare = 1 / 16;

/** An entry that nobody has used between two sweeps is dropped. Otherwise the lists of removed services would stay. */
export const sweepEveryMs = 300_000;

/** The key of an entry that is never read, so all older entries are unused since the last sweep. */
const lastSweep = "last sweep";

/** What an entry costs beside its bytes and its name, roughly: its other fields and the map's own memory. */
const entryOverheadBytes = 512;

interface Entry {
  readonly body: string | Uint8Array | readonly Uint8Array[];
  readonly revision: number;
}

interface KeysResponse extends Entry {
  readonly body: Uint8Array;
  /** Every caller that gets the response is recorded as a consumer of this. */
  readonly consumed: Consumed | null;
}

/** Get it with `core.shared`. */
export class ResponseCache {
  readonly bytesMax: number;
  readonly #entries: LRUCache<string, Entry>;
  readonly #building = new Map<string, Promise<Entry>>();
  /** The entries for reads of keys, which all have one revision. */
  #ofKeys = { revision: -1, keys: [] as string[], bytes: 0 };

  constructor(core: Core | null, bytesMax = responseCacheBytesMax) {
    this.bytesMax = bytesMax;
    this.#entries = new LRUCache({
      maxSize: bytesMax,
      sizeCalculation: ({ body }, key) => costOf(key, body),
    });
    if (core === null) return;
    const timer = setInterval(() => void ownWorkInTurns(this.#sweep()), sweepEveryMs).unref();
    core.onStop(() => clearInterval(timer));
  }

  *#sweep(): Steps<void> {
    while (this.#entries.has(lastSweep)) {
      this.#entries.pop();
      yield;
    }
    this.#entries.set(lastSweep, { body: "", revision: 0 });
  }

  /**
   * `name`: the kind of entry, and everything but the revision and the token that decides it. Tokens that see different
   * things never share an entry.
   */
  get<Known extends Entry>(rights: Rights, name: string, revision: number): Known | null {
    const known = this.#entries.get(keyOf(rights, name));
    return known?.revision === revision ? (known as Known) : null;
  }

  /** An entry of a newer revision stays. */
  set<Known extends Entry>(rights: Rights, name: string, entry: Known): void {
    const key = keyOf(rights, name);
    if ((this.#entries.peek(key)?.revision ?? 0) <= entry.revision) this.#entries.set(key, entry);
  }

  /** `get`, or else `build`, once at a time. All requests that come too late for one build share the next one. */
  async getOrBuild<Known extends Entry>(
    rights: Rights,
    name: string,
    revision: number,
    build: () => Promise<Known>,
  ): Promise<Known> {
    const known = this.get<Known>(rights, name, revision);
    if (known !== null) return known;
    const key = keyOf(rights, name);
    for (let other = this.#building.get(key); other !== undefined; other = this.#building.get(key)) {
      const built = await other;
      if (built.revision >= revision) return built as Known;
    }
    const building = build().finally(() => this.#building.delete(key));
    this.#building.set(key, building);
    return building;
  }

  /** `get` for a read of keys. Building and encoding a list of ten keys is a fifth of what its request costs. */
  find(caller: Caller, request: string): Uint8Array | null {
    const known = this.get<KeysResponse>(caller.rights, request, caller.view.revision);
    if (known?.consumed) caller.discovers(known.consumed);
    return known?.body ?? null;
  }

  /** After `find` has found nothing. `revision`: the one that the response was read at. Returns its bytes. */
  keep(
    caller: Caller,
    request: string,
    revision: number,
    { encoded, consumed }: { readonly encoded: Uint8Array; readonly consumed: Consumed | null },
  ): Uint8Array {
    if (consumed !== null) caller.discovers(consumed, revision);
    if (revision !== caller.view.revision) return encoded;
    if (revision !== this.#ofKeys.revision) {
      for (const key of this.#ofKeys.keys) this.#entries.delete(key);
      this.#ofKeys = { revision, keys: [], bytes: 0 };
    }
    const key = keyOf(caller.rights, request);
    this.#ofKeys.bytes += costOf(key, encoded);
    if (this.#ofKeys.bytes > this.bytesMax * keysShare) return encoded;
    this.#ofKeys.keys.push(key);
    this.set(caller.rights, request, { body: unpooled(encoded), revision, consumed });
    return encoded;
  }
}

/** A copy outside the heap and outside Node's pool: a part of the pool would keep all of it in memory. */
export function unpooled(content: string | Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(Buffer.byteLength(content));
  if (typeof content === "string") copy.write(content);
  else copy.set(content);
  return copy;
}

export function costOf(name: string, body: Entry["body"]): number {
  const bytes = [body].flat().reduce((sum, part) => sum + Buffer.byteLength(part), 0);
  return bytes + 2 * name.length + entryOverheadBytes;
}

function keyOf({ scope }: Rights, name: string): string {
  return `${scope.length} ${scope}${name}`;
}
