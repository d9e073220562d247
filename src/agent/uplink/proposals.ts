/** The changes of local callers that wait for the members' consent. They are taken one at a time, in their order. */

import type { Change, Prepare } from "../local/contract.ts";

interface Proposal {
  readonly prepare: Prepare;
  readonly outcome: PromiseWithResolvers<void>;
  readonly timer: NodeJS.Timeout;
}

export class Proposals {
  readonly #waiting: Proposal[] = [];
  readonly #onChange: () => void;

  /** `onChange` is called when another proposal has become the first. */
  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** Resolves when the change is applied: with the members' consent, or after `patienceMs` without it. */
  add(prepare: Prepare, patienceMs: number): Promise<void> {
    const timer = setTimeout(() => {
      while (this.#waiting.includes(proposal)) this.acceptFirst();
    }, patienceMs);
    const proposal = { prepare, outcome: Promise.withResolvers<void>(), timer };
    if (this.#waiting.push(proposal) === 1) this.#onChange();
    return proposal.outcome.promise;
  }

  /** The first change that the present state allows. The ones before it get their errors. */
  first(): { readonly prepare: Prepare; readonly change: Change } | null {
    while (this.#waiting.length > 0) {
      const { prepare } = this.#waiting[0]!;
      try {
        return { prepare, change: prepare() };
      } catch (error) {
        this.refuseFirst(error);
      }
    }
    return null;
  }

  acceptFirst(): void {
    const { prepare, outcome } = this.#takeFirst();
    try {
      prepare().apply();
      outcome.resolve();
    } catch (error) {
      outcome.reject(error);
    }
  }

  refuseFirst(error: unknown): void {
    this.#takeFirst().outcome.reject(error);
  }

  acceptAll(): void {
    while (this.#waiting.length > 0) this.acceptFirst();
  }

  refuseAll(error: unknown): void {
    while (this.#waiting.length > 0) this.refuseFirst(error);
  }

  #takeFirst(): Proposal {
    const first = this.#waiting.shift()!;
    clearTimeout(first.timer);
    this.#onChange();
    return first;
  }
}
