/** Judges the lists that the consumers of one protocol get. Each list should have all living providers. */

export interface Outcome {
  /** Providers that some consumer lost. */
  readonly lost: number;
  readonly emptyLists: number;
  /** The same two counts, for providers that had given up their own lease before. */
  readonly givenUp: number;
  readonly emptyByGivingUp: number;
  /** From the end of the fault until every list was complete. Null if some list is still incomplete. */
  readonly recoveryMs: number | null;
}

export function isGood({ lost, recoveryMs }: Outcome): boolean {
  return lost === 0 && recoveryMs !== null;
}

interface View {
  readonly living: readonly string[];
  listed: ReadonlySet<string>;
  /** A lease that was given up explains one disappearance. */
  readonly excuses: string[];
}

function isComplete({ living, listed }: View): boolean {
  return living.every((address) => listed.has(address));
}

export class Losses {
  readonly #views: View[] = [];
  readonly #lost = new Set<string>();
  readonly #givenUp = new Set<string>();
  #emptyLists = 0;
  #emptyByGivingUp = 0;
  #completeAtMs = 0;

  get isComplete(): boolean {
    return this.#views.every(isComplete);
  }

  /** Adds a consumer. The caller keeps `living` up to date. Returns the function that takes each of its lists. */
  consumer(living: readonly string[]): (list: readonly string[]) => void {
    const view: View = { living, listed: new Set(), excuses: [] };
    this.#views.push(view);
    return (list) => {
      const gone = [...view.listed].filter((address) => living.includes(address) && !list.includes(address));
      for (const address of gone) {
        const excuse = view.excuses.indexOf(address);
        if (excuse >= 0) view.excuses.splice(excuse, 1);
        (excuse >= 0 ? this.#givenUp : this.#lost).add(address);
      }
      if (list.length === 0 && gone.length > 0) {
        if (living.some((address) => this.#lost.has(address))) this.#emptyLists += 1;
        else this.#emptyByGivingUp += 1;
      }
      if (!isComplete(view)) this.#completeAtMs = performance.now();
      view.listed = new Set(list);
    };
  }

  gaveUp(address: string): void {
    for (const { excuses } of this.#views) excuses.push(address);
  }

  /** On a busy machine, clients give up leases before the fault begins. Those excuse nothing later. */
  forgetGivenUp(): void {
    this.#givenUp.clear();
    this.#emptyByGivingUp = 0;
    for (const { excuses } of this.#views) excuses.length = 0;
  }

  /** `faultEndMs`: by `performance.now()`. */
  outcome(faultEndMs: number): Outcome {
    return {
      lost: this.#lost.size,
      emptyLists: this.#emptyLists,
      givenUp: this.#givenUp.size,
      emptyByGivingUp: this.#emptyByGivingUp,
      recoveryMs: this.isComplete ? Math.max(0, this.#completeAtMs - faultEndMs) : null,
    };
  }
}
