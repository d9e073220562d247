/** The time left on the leases that are on the screen. Lists and watches do not have it, because it always changes. */

import type { Json } from "../../api/types.ts";
import { ask } from "../api.ts";
import { servicesPath } from "../../client/cluster/paths.ts";

const askEveryMs = 2_000;
/** Scrolling brings new instances into view all the time. */
const askOthersAfterMs = 200;
/** The most ids in one request. */
const idsMax = 100;

export class Leases {
  readonly #path: string;
  readonly #onChange: () => void;
  /** The instances that were drawn since the last request. */
  #wanted = new Set<string>();
  /** An instance without a lease is among these, but not in `#ends`. */
  #asked: ReadonlySet<string> = new Set();
  /** By id: when the lease ends, by this browser's clock. */
  #ends: ReadonlyMap<string, number> = new Map();
  #isAsking = false;

  constructor(namespace: string, service: string, onChange: () => void) {
    this.#path = `${servicesPath(namespace)}/${encodeURIComponent(service)}/leases`;
    this.#onChange = onChange;
  }

  /** Milliseconds; null while unknown. To be asked whenever the instance is drawn. */
  leftMs(id: string): number | null {
    this.#wanted.add(id);
    const end = this.#ends.get(id);
    if (!this.#isAsking) {
      this.#isAsking = true;
      setTimeout(() => void this.#ask(), this.#asked.has(id) ? askEveryMs : askOthersAfterMs);
    }
    return end === undefined ? null : Math.max(0, end - Date.now());
  }

  async #ask(): Promise<void> {
    const ids = [...this.#wanted].slice(0, idsMax);
    [this.#asked, this.#wanted] = [this.#wanted, new Set()];
    const query = new URLSearchParams(ids.map((id) => ["id", id]));
    try {
      const { leases } = await ask<Json<"leases">>(`${this.#path}?${query}`);
      this.#ends = new Map(Object.entries(leases).map(([id, leftMs]) => [id, Date.now() + leftMs]));
    } catch {
      // Old times would run out, although the instances renew.
      this.#ends = new Map();
    }
    this.#isAsking = false;
    this.#onChange();
  }
}
