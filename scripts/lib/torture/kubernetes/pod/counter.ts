/** Counts requests and their failures. */

import { timeOfDay, type Requests } from "../report.ts";

export class Counter {
  #requests: Requests = { count: 0, failures: [] };
  readonly #failing = new Set<string>();

  /** The clients whose last request failed. */
  get unsettled(): readonly string[] {
    return [...this.#failing].map((client) => `${client} still fails`);
  }

  async count(client: string, request: () => Promise<unknown>): Promise<void> {
    const [at, startMs] = [timeOfDay(), performance.now()];
    try {
      await request();
      this.#failing.delete(client);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const reason = code === "ABORT_ERR" ? "timeout" : (code ?? message);
      this.#requests.failures.push({ at, client, reason, tookMs: Math.round(performance.now() - startMs) });
      this.#failing.add(client);
    }
    this.#requests.count += 1;
  }

  endStep(): Requests {
    const requests = this.#requests;
    this.#requests = { count: 0, failures: [] };
    return requests;
  }
}
