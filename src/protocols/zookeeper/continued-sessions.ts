/**
 * Clients that continue their sessions at this member. When another member dies, all its clients come at once. What is
 * written for them together is one event, and not one for each: members keep 100,000 events, from which all watches
 * continue.
 */

import type { Caller, Core } from "../../serving/contract.ts";
import { resumedName } from "../../state/keyspace/node-names.ts";

/** The most sessions of one write. */
const togetherMax = 1_000;

/**
 * Resolves with how often the session has been continued, which is another number for each connection. Rejects with a
 * RollcallError.
 */
export function continueSession(core: Core, session: string): Promise<number> {
  return core.shared(ContinuedSessions).add(session);
}

type Continued = readonly [session: string, number: PromiseWithResolvers<number>];

class ContinuedSessions {
  readonly #own: Caller;
  /** For the next write. One is under way. */
  readonly #waiting = new Map<string, PromiseWithResolvers<number>>();
  #isWriting = false;

  constructor(core: Core) {
    this.#own = core.own;
  }

  async add(session: string): Promise<number> {
    // Another connection of the session, which must get another number.
    while (this.#waiting.has(session)) await Promise.allSettled([this.#waiting.get(session)!.promise]);
    const number = Promise.withResolvers<number>();
    this.#waiting.set(session, number);
    if (!this.#isWriting) void this.#writeAll();
    return number.promise;
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.size > 0) {
      const together = [...this.#waiting].slice(0, togetherMax);
      for (const [session] of together) this.#waiting.delete(session);
      await this.#write(together);
    }
    this.#isWriting = false;
  }

  /** Never rejects. */
  async #write(together: readonly Continued[]): Promise<void> {
    const success = together.map(
      ([lease]) => ({ kind: "put", name: resumedName(lease), value: new Uint8Array(), lease }) as const,
    );
    const command = { kind: "transaction", compare: [], success, failure: [] } as const;
    try {
      const { results } = await this.#own.write(command);
      for (const [i, result] of results.entries())
        together[i]?.[1].resolve(result.kind === "put" ? result.key.version : 0);
    } catch (error) {
      // One session may have ended meanwhile, and the others must not suffer from it.
      if (together.length > 1) await Promise.all(together.map((one) => this.#write([one])));
      else together[0]?.[1].reject(error);
    }
  }
}
