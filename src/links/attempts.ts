/** The recent writes of a flow, so that it does not repeat one before the target has listed its result. No I/O. */

import type { Entry, Refusal } from "./side.ts";

/** A write is not repeated for this long, unless its entry changes. */
const retryMs = { unlisted: 10_000, refused: 60_000 };

export interface Write<Value> {
  /** The entry that it replaces or removes. */
  readonly present: Entry<Value> | undefined;
  /** Null for a removal. */
  readonly digest: string | null;
}

export class Attempts<Value> {
  readonly #byId = new Map<string, Write<Value> & { readonly refusal: Refusal; readonly until: number }>();

  add(id: string, write: Write<Value>, refusal: Refusal, now: number): void {
    const until = now + (refusal === null ? retryMs.unlisted : retryMs.refused);
    this.#byId.set(id, { ...write, refusal, until });
  }

  /** Undefined if this write is due. */
  resultOf(id: string, { present, digest }: Write<Value>): Refusal | undefined {
    const last = this.#byId.get(id);
    return last?.digest === digest && last.present === present ? last.refusal : undefined;
  }

  forget(id: string): void {
    this.#byId.delete(id);
  }

  expire(now: number): void {
    for (const [id, { until }] of this.#byId) if (now >= until) this.#byId.delete(id);
  }
}
