/**
 * Divides a pool of this member among tokens, without a setting. Until the pool is full, any token may take any part of
 * it. Then a reserve is left for the tokens that hold less than the largest holder. As the reserve fills, the limit for
 * each of these tokens falls, so a second program that leaks cannot use it up.
 */

import type { ReadinessCheck } from "../../api/types.ts";

/** The reserve comes on top of the pool. `member/open-files.ts` leaves file descriptors for it. */
const reservedShare = 1 / 8;

/** The name of a token. Null if the member asks for none, and for a connection that has not shown its token yet. */
export type Holder = string | null;

export function holderOf({ ownNames }: { readonly ownNames: readonly string[] }): Holder {
  return ownNames[0] ?? null;
}

/** From this share of a pool on, `doctor` names its largest holders. */
const warnedShare = 0.8;

export class Shares {
  readonly #max: number;
  readonly #reserve: number;
  readonly #amounts = new Map<Holder, number>();
  #total = 0;
  /** What the largest holder has; null if it must be looked up again. */
  #most: number | null = 0;

  constructor(max: number) {
    this.#max = max;
    this.#reserve = Math.ceil(max * reservedShare);
  }

  get total(): number {
    return this.#total;
  }

  /** Returns false, and takes nothing, if the holder has had its share. A negative amount is given back. */
  take(holder: Holder, amount: number): boolean {
    const [after, over] = [(this.#amounts.get(holder) ?? 0) + amount, this.#total + amount - this.#max];
    if (amount > 0 && over > 0) {
      this.#most ??= this.#amounts.values().reduce((most, one) => Math.max(most, one), 0);
      const freeShare = 1 - (this.#total - this.#max) / this.#reserve;
      if (over > this.#reserve || after >= this.#most * Math.min(1, freeShare)) return false;
    }
    this.#add(holder, amount);
    return true;
  }

  #add(holder: Holder, amount: number): void {
    const before = this.#amounts.get(holder) ?? 0;
    const after = before + amount;
    this.#total += amount;
    if (after === 0) this.#amounts.delete(holder);
    else this.#amounts.set(holder, after);
    if (this.#most !== null)
      this.#most = amount < 0 && before === this.#most ? null : Math.max(this.#most, after);
  }

  giveBack(holder: Holder, amount: number): void {
    this.#add(holder, -amount);
  }

  /** Moves one unit to a holder that could have taken it. Returns false, and changes nothing, otherwise. */
  move(from: Holder, to: Holder): boolean {
    this.giveBack(from, 1);
    if (this.take(to, 1)) return true;
    this.#add(from, 1);
    return false;
  }

  /** For a refusal, such as ` The token "shop" holds 95 % of them.` Empty without a token. */
  shareInWords(holder: Holder): string {
    return holder === null ? "" : ` The token "${holder}" holds ${this.#percentOf(holder)} % of them.`;
  }

  /** A warning if the pool is nearly full. `what`: such as "presence connections". */
  checks(member: string, what: string): readonly ReadinessCheck[] {
    if (this.#total < this.#max * warnedShare) return [];
    const named = [...this.#amounts].filter(([holder]) => holder !== null);
    const largest = named.sort(([, left], [, right]) => right - left).slice(0, 3);
    const holders = largest.map(([holder]) => `${holder} holds ${this.#percentOf(holder)} %`).join(", ");
    const used = `${member} is at ${Math.round((100 * this.#total) / this.#max)} % of its limit for ${what}`;
    const detail = holders === "" ? used : `${used}: the token ${holders}`;
    return [{ name: "watches", ok: true, detail, code: "watches_low", member }];
  }

  #percentOf(holder: Holder): number {
    return Math.round((100 * (this.#amounts.get(holder) ?? 0)) / Math.max(1, this.#total));
  }
}
