/** The changes of local callers that wait for the members' consent. They are taken one at a time, in their order. */

import type { Change, Prepare } from "../local/contract.ts";

/** The longest wait in line, however quickly the members respond to each proposal. */
const inLineMsMax = 30_000;

interface Proposal {
  readonly prepare: Prepare;
  readonly patienceMs: number;
  readonly outcome: PromiseWithResolvers<void>;
  readonly timer: NodeJS.Timeout;
}

export class Proposals {
  readonly #waiting: Proposal[] = [];
  readonly #onChange: () => void;
  /** Runs while the first proposal has no answer. */
  #patience: NodeJS.Timeout | undefined;

  /** `onChange` is called when another proposal has become the first. */
  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** Resolves when the change is applied: with the members' consent, or when they have not answered for `patienceMs`. */
  add(prepare: Prepare, patienceMs: number): Promise<void> {
    const timer = setTimeout(() => {
      while (this.#waiting.includes(proposal)) this.acceptFirst();
    }, inLineMsMax);
    const proposal = { prepare, patienceMs, outcome: Promise.withResolvers<void>(), timer };
    if (this.#waiting.push(proposal) === 1) this.#beginNext();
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
    this.#beginNext();
    return first;
  }

  #beginNext(): void {
    clearTimeout(this.#patience);
    const [first] = this.#waiting;
    if (first !== undefined) this.#patience = setTimeout(() => this.acceptAll(), first.patienceMs);
    this.#onChange();
  }
}
