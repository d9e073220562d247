/**
 * Counts recent requests by address and by token, to name the client that loads a member. The two are counted apart,
 * because an overloaded member refuses a request before it reads the token. Counting takes 20 to 60 ns a request.
 */

import type { Json } from "../../api/types.ts";

/** The counts cover the present window and the one before. */
const windowMs = 5_000;

/** Further names in a window are not counted. A client that sends most requests is among the first. */
export const countedNamesMax = 10_000;

type Counts = Map<string, { count: number }>;

class Window {
  readonly sinceMs = performance.now();
  readonly addresses: Counts = new Map();
  readonly tokens: Counts = new Map();
  total = 0;
}

export class RequestCounts {
  #before = new Window();
  #present = new Window();

  /** A request, or a message on a stream. `token`: its name, if that is known already. */
  add(address: string, token: string | null): void {
    this.#present.total += 1;
    increase(this.#present.addresses, address);
    if (token !== null) this.addToken(token);
  }

  /** For a request that was added without its token. */
  addToken(token: string): void {
    increase(this.#present.tokens, token);
  }

  /** Call it regularly, so that requests need not read the clock. */
  age(): void {
    if (performance.now() - this.#present.sinceMs >= windowMs)
      [this.#before, this.#present] = [this.#present, new Window()];
  }

  report(): Json<"recentRequests"> {
    const [before, present] = [this.#before, this.#present];
    const total = before.total + present.total;
    const busiest = (left: Counts, right: Counts) => {
      let most = { name: "", count: 0 };
      for (const name of [...left.keys(), ...right.keys()]) {
        const count = (left.get(name)?.count ?? 0) + (right.get(name)?.count ?? 0);
        if (count > most.count) most = { name, count };
      }
      const percent = Math.min(100, Math.round((100 * most.count) / total));
      return most.count === 0 ? null : { name: most.name, percent };
    };
    return {
      perSecond: Math.round((1_000 * total) / Math.max(1_000, performance.now() - before.sinceMs)),
      token: busiest(before.tokens, present.tokens),
      address: busiest(before.addresses, present.addresses),
    };
  }
}

function increase(counts: Counts, name: string): void {
  const known = counts.get(name);
  if (known !== undefined) known.count += 1;
  else if (counts.size < countedNamesMax) counts.set(name, { count: 1 });
}
