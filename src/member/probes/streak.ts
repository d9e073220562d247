/** Counts the consecutive results of one check at one member, and decides which of them the cluster must learn. */

import { isConfirmed, isFailing, type Check, type ProbeCheck } from "../../state/registry/checks.ts";
import type { CheckReport } from "../../state/registry/commands.ts";

export type Finding = Pick<CheckReport, "outcome" | "output">;
type Probed = Check & { readonly definition: ProbeCheck };

export interface Circumstances {
  /** The voters that run probes at present. */
  readonly voters: readonly string[];
  /** Another voter has waited for the threshold already, and needs a confirmation. */
  readonly isAsked: boolean;
  /** Protection held the check when the probe began, although few instances of the service were down. */
  readonly isHeldNeedlessly: boolean;
}

export class Streak {
  readonly #member: string;
  #successes = 0;
  #failures = 0;
  #needlessHolds = 0;

  constructor(member: string) {
    this.#member = member;
  }

  get isSucceeding(): boolean {
    return this.#successes > 0;
  }

  /** What to report after this probe; null if the replicated result stays as it is. */
  add(found: Finding, check: Probed, circumstances: Circumstances): Finding | null {
    // This hands the check on, and says nothing about the target.
    if (found.outcome === "skipped") return check.result.silentFor.includes(this.#member) ? null : found;
    const isSuccess = found.outcome === "passing" || found.outcome === "warning";
    this.#successes = isSuccess ? this.#successes + 1 : 0;
    this.#failures = isSuccess ? 0 : this.#failures + 1;
    this.#needlessHolds = circumstances.isHeldNeedlessly ? this.#needlessHolds + 1 : 0;
    const finding = this.#pastThreshold(found, check, circumstances.isAsked);
    return finding !== null && this.#isNews(finding, check, circumstances.voters) ? finding : null;
  }

  #pastThreshold(found: Finding, check: Probed, isAsked: boolean): Finding | null {
    const { definition, result } = check;
    if (result.member === null) return found;
    const isSilent = result.silentFor.includes(this.#member);
    if (this.#successes > 0) {
      // An old report of silence would confirm a later one of another member.
      const withdraws = isSilent && !isFailing(check);
      return withdraws || this.#successes >= definition.successesBeforePassing ? found : null;
    }
    const isPastThreshold = isAsked || isSilent || isFailing(check);
    if (isPastThreshold || this.#failures >= definition.failuresBeforeCritical) return found;
    if (definition.kind === "tcp" && definition.failsAtRefusal && found.outcome !== "silent") return found;
    const warns = this.#failures >= definition.failuresBeforeWarning && result.status === "passing";
    return warns && result.silentFor.length === 0 ? { outcome: "warning", output: found.output } : null;
  }

  #isNews({ outcome, output }: Finding, check: Probed, voters: readonly string[]): boolean {
    const { result } = check;
    if (outcome !== "silent" && outcome !== "refused")
      return (
        outcome !== result.status ||
        // A voter that has just returned may be the only one to reach a held check.
        ((outcome !== "passing" || result.silentFor.length > 0) && output !== result.output) ||
        result.member === null ||
        result.isHeld ||
        result.silentFor.some((id) => id === this.#member || !voters.includes(id))
      );
    if (!result.silentFor.includes(this.#member)) return true;
    if (!isConfirmed(result.silentFor, voters)) return false;
    // One member keeps the reason up to date, because the members may have different ones.
    if (isFailing(check)) return result.member === this.#member && output !== result.output;
    // After an outage, the other voters get one interval to find that the target is back.
    return !result.isHeld || outcome === "refused" || this.#needlessHolds > 1;
  }
}
