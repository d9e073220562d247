/**
 * A service's token is needed only to register it, which may not happen again before the next reboot. So the agent shows
 * each token to the members now and then. They can then name this machine before a secret ends, and the agent learns when
 * it has ended.
 */

import { equalJitter } from "../../base/lib/backoff.ts";
import type { Registration } from "./registrations.ts";
import { Refusal, type Requests } from "./requests.ts";

const showEveryMs = 300_000;

export class TokensInUse {
  #tokens = new Map<string, { showAtMs: number; refusal: string | null }>();

  use(registrations: Iterable<Registration>): void {
    const before = this.#tokens;
    this.#tokens = new Map();
    for (const { token } of registrations)
      if (token !== "") this.#tokens.set(token, before.get(token) ?? { showAtMs: nextTime(), refusal: null });
  }

  /** Null unless the members have said that they do not know the token. */
  refusalOf(token: string): string | null {
    return this.#tokens.get(token)?.refusal ?? null;
  }

  /** Null if none is due. */
  showNext(requests: Requests): Promise<void> | null {
    const now = performance.now();
    for (const [token, use] of this.#tokens)
      if (now >= use.showAtMs)
        return requests.show(token).then(
          () => void Object.assign(use, { showAtMs: nextTime(), refusal: null }),
          (error: unknown) => {
            use.showAtMs = nextTime();
            if (error instanceof Refusal) use.refusal = error.message;
          },
        );
    return null;
  }

  showAllSoon(): void {
    for (const use of this.#tokens.values()) use.showAtMs = 0;
  }
}

function nextTime(): number {
  return performance.now() + equalJitter(showEveryMs, Math.random);
}
