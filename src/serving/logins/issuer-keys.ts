/**
 * The public keys of one issuer. Instead of `jose`'s remote key set, which refuses a new key for some seconds after each
 * fetch, and misses a new key that has the id of the old one.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { createLocalJWKSet, type JSONWebKeySet } from "jose";
import { RollcallError } from "../../base/lib/errors.ts";

export type KeySet = ReturnType<typeof createLocalJWKSet>;

/** The shortest time between two loads that JWTs with unknown keys can cause. */
const reloadMs = 1_000;

/** JWTs with an unknown key may fill only this share of the queue, so that those with a known key still find room. */
const shareForNewKeys = 0.75;

export class IssuerKeys {
  readonly #read: () => Promise<string>;
  readonly #keptMs: number;
  readonly #waitingMax: number;
  /** `at`: when its load began, by the wall clock. */
  #kept: { readonly keys: KeySet; readonly at: number } | null = null;
  #loading: Promise<KeySet> | null = null;
  #lastLoadMs = -Infinity;
  /** The load that has not begun yet. */
  #next: { readonly keys: Promise<KeySet>; waiting: number } | null = null;

  /** `read` resolves with a JWK set as JSON. */
  constructor(read: () => Promise<string>, keptMs: number, loginsMax: number) {
    this.#read = read;
    this.#keptMs = keptMs;
    this.#waitingMax = Math.floor(loginsMax * shareForNewKeys);
  }

  async current(): Promise<KeySet> {
    const kept = this.#kept;
    // The clock may have been set back.
    if (kept !== null && Math.abs(Date.now() - kept.at) < this.#keptMs) return kept.keys;
    return this.#loading ?? this.#load();
  }

  /** From a load that begins after this call. So it has every key that was published before a JWT arrived. */
  async newest(): Promise<KeySet> {
    this.#next ??= { keys: this.#loadAfterPause(), waiting: 0 };
    this.#next.waiting += 1;
    if (this.#next.waiting <= this.#waitingMax) return this.#next.keys;
    throw new RollcallError(
      "overloaded",
      `${this.#waitingMax} logins wait for new keys already. Try again later.`,
    );
  }

  async #loadAfterPause(): Promise<KeySet> {
    await sleep(Math.max(0, this.#lastLoadMs + reloadMs - performance.now()));
    this.#next = null;
    return this.#load();
  }

  async #load(): Promise<KeySet> {
    const at = Date.now();
    this.#lastLoadMs = performance.now();
    const loading = this.#read().then((text) => createLocalJWKSet(JSON.parse(text) as JSONWebKeySet));
    this.#loading = loading;
    try {
      const keys = await loading;
      // A slow response must not replace a newer one.
      if (this.#loading === loading) this.#kept = { keys, at };
      return keys;
    } finally {
      if (this.#loading === loading) this.#loading = null;
    }
  }
}
