/** Words and logs the refusals for a token or a quota. Anybody can cause these, so the lines are bounded. */

import { anonymousName } from "../../base/lib/anonymous.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type { Origin } from "../../state/common/shared-state.ts";
import type { Identity } from "./identity.ts";

/** A client that repeats its request gets one line in a window, so that it cannot hide the others. */
const limits = { windowMs: 10_000, linesMax: 100 } as const;

export class RefusalLog {
  readonly #logger: Logger;
  readonly #logged = new Set<string>();
  #windowEndsMs = 0;
  #omitted = 0;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** `by`: the name of the token, if it is known. */
  add({ protocol, address, person }: Origin, by: string | null, code: string, detail: string): void {
    const nowMs = performance.now();
    if (nowMs >= this.#windowEndsMs) {
      this.#logged.clear();
      this.#windowEndsMs = nowMs + limits.windowMs;
    }
    const client = `${protocol} ${address} ${by} ${person?.id} ${code}`;
    if (this.#logged.has(client) || this.#logged.size >= limits.linesMax) return void (this.#omitted += 1);
    this.#logged.add(client);
    // The detail may quote the name of a key.
    const fields = { code, reason: detail.slice(0, 512), by, ...(person && { person }), protocol, address };
    this.#logger.info(this.#omitted === 0 ? fields : { ...fields, omitted: this.#omitted }, "audit: refused");
    this.#omitted = 0;
  }
}

/** `lacks`: what was refused, such as `may not write the key "a"`. */
export function notAllowed({ token, rights }: Identity, lacks: string): RollcallError {
  if (rights.isEmpty)
    return new RollcallError(
      "unauthenticated",
      "This needs a token. In HTTP, send `Authorization: Bearer TOKEN`. The manual says how other protocols send it.",
      { subcode: "token_missing" },
    );
  const who = token?.name === anonymousName ? "A request without a token" : `The token "${token?.name}"`;
  return new RollcallError("forbidden", `${who} ${lacks}. It may ${rights.words}.`);
}
