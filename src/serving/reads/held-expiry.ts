/** The holds that keep something now, for the API, the metrics and the log. It names no service and no token. */

import { totalOf } from "../../api/diagnosis/holds.ts";
import type { Json } from "../../api/types.ts";
import type { HoldInEffect } from "../../state/registry/data/holds.ts";
import type { Caller, Core } from "../contract.ts";

/** A search looks at every lease, so all callers within this time share one. */
function searchEveryMs(instances: number): number {
  return Math.max(1_000, instances / 20);
}

/** After `holds end`, the marks stay until the leader has expired their instances. */
const endingMs = 1_000;

export class HeldExpiry {
  readonly #core: Core;
  #found: readonly HoldInEffect[] = [];
  /** Cluster time. */
  #searchedAt = -Infinity;

  constructor(core: Core) {
    this.#core = core;
  }

  /** With a caller, it names only the namespaces that the caller may see. */
  report(caller?: Caller): Json<"holds"> {
    const { view, member } = this.#core.own;
    const { expiry } = view;
    const now = Math.floor(member.clusterNow());
    // An operator's change shows at once.
    if (!expiry.mayHold) [this.#found, this.#searchedAt] = [[], -Infinity];
    else if (Math.abs(now - this.#searchedAt) >= searchEveryMs(view.instanceCount))
      [this.#found, this.#searchedAt] = [expiry.holdsInEffect(now), now];
    const isJustEnded = this.#searchedAt < expiry.endedAt + endingMs;
    const found = this.#found.filter(({ since }) => !isJustEnded || since > expiry.endedAt);
    const seen =
      found.length > 0 && caller?.rights.isLimited === true
        ? new Set(caller.view.namespaces().map(({ name }) => name))
        : null;
    const figuresOf = ({ instances, since, until, latestEnd }: HoldInEffect) => ({
      instances,
      ageMs: Math.max(0, now - since),
      endsInMs: Math.max(0, until - now),
      endsInMsMax: Math.max(0, latestEnd - now),
    });
    // A cause has one entry for all namespaces.
    const byCause = Map.groupBy(found, (hold) => `${hold.cause} ${hold.member}`);
    return {
      mode: expiry.mayHold ? "on" : "off",
      holds: Array.from(byCause.values(), (same) => {
        const { cause, member: failed, namespace } = same[0]!;
        const namespaces = same.flatMap((hold) => {
          const { endsInMsMax: _, ...figures } = figuresOf(hold);
          const name = hold.namespace;
          return name === null || seen?.has(name) === false ? [] : { name, ...figures };
        });
        return {
          cause,
          member: failed,
          ...totalOf(same.map(figuresOf)),
          namespaces: namespace === null ? undefined : namespaces,
        };
      }),
    };
  }
}
