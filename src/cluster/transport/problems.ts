/** Logs why this member cannot talk to a peer: once when the reason is new, not at each attempt. */

import type { Logger } from "../../base/observability/logger.ts";

/** Beyond this number the oldest problem is forgotten, so that strangers cannot fill the memory. */
const problemsMax = 256;

export class Problems {
  readonly #logger: Logger;
  /** By peer and kind. */
  readonly #current = new Map<string, { readonly peer: string; readonly reason: string }>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** `kind`: what was attempted. The same reason for the same peer is logged once, even for several kinds. */
  report(peer: string, kind: string, reason: string, level: "info" | "warn" = "warn"): void {
    const key = `${peer} ${kind}`;
    if (this.#current.get(key)?.reason === reason) return;
    const isKnown = this.of(peer).includes(reason);
    this.#current.delete(key);
    this.#current.set(key, { peer, reason });
    const oldest = this.#current.keys().next();
    if (this.#current.size > problemsMax && oldest.done !== true) this.#current.delete(oldest.value);
    if (!isKnown) this.#logger[level]({ peer, reason }, "cannot talk to peer");
  }

  /** That attempt succeeded. */
  clear(peer: string, kind: string): void {
    this.#current.delete(`${peer} ${kind}`);
  }

  forget(peer: string): void {
    for (const [key, problem] of this.#current) if (problem.peer === peer) this.#current.delete(key);
  }

  /** The current reasons for a peer. */
  of(peer: string): readonly string[] {
    const reasons = [...this.#current.values()].filter((problem) => problem.peer === peer);
    return [...new Set(reasons.map(({ reason }) => reason))];
  }
}
