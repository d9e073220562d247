/**
 * The holds of 1.1.0, whose command version is 9. Before the rule `leaderDecides` a hold marks no instance. It is a note
 * of trouble, which keeps the providers of all namespaces.
 */

import { isOfNamespace, type HeldCause, type HoldCause } from "../../../base/lib/hold-causes.ts";
import type { Silence, TroubleSpan, Wait } from "../../../state/registry/data/holds.ts";
import type { Census } from "./census.ts";

/** A provider that today's rule would hold. */
export interface HeldCase {
  readonly cause: HeldCause;
  readonly wait: Wait;
  readonly silence: Silence;
}

export class HoldsOfVersion9 {
  /** Only before the rule `leaderDecides` are these causes noted as trouble. */
  readonly #notes: readonly TroubleSpan[];
  readonly #census: Census;

  constructor(troubles: readonly TroubleSpan[], census: Census) {
    this.#notes = troubles.filter(({ cause }) => cause === "silence" || cause === "connections");
    this.#census = census;
  }

  /**
   * A note stands for the marks of the providers that fell silent by its beginning, or within their TTL of it. A member
   * needs that long to notice a silent connection. This still matters after the upgrade, until those providers are back.
   */
  haveHeld({ heardAt, dueAt, ttlMs }: Wait): boolean {
    return this.#notes.some(({ since, lastAt }) => heardAt <= since + ttlMs && dueAt <= lastAt);
  }

  /** The causes that the leader must note while a member of 1.1.0 is left. */
  causesOfCluster(held: readonly HeldCase[]): ReadonlySet<HoldCause> {
    const causes = new Set<HoldCause>();
    for (const { cause, wait, silence } of held)
      if (isOfNamespace(cause) && !causes.has(cause) && this.#isClusterSilent(wait, silence))
        causes.add(cause);
    return causes;
  }

  /**
   * As in 1.1.0, a hold begins and goes on only while 40 % of the whole cluster are silent. Otherwise one small
   * namespace, or one provider that never returns, would keep all dead providers for five minutes.
   */
  #isClusterSilent(wait: Wait, silence: Silence): boolean {
    // The voters have judged the cluster's probes already.
    if (wait.kind === "probe") return true;
    const { all, connected } = this.#census.ofCluster(silence, !this.haveHeld(wait));
    return all.haveFallenSilent || (wait.kind === "connection" && connected.haveFallenSilent);
  }
}
