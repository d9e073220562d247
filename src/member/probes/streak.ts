/** Counts the consecutive results of one check at one member, and decides which of them the cluster must learn. */

import { isFailing, type Check, type ProbeCheck } from "../../state/registry/checks.ts";
import type { CheckReport } from "../../state/registry/commands.ts";

type Finding = Pick<CheckReport, "outcome" | "output">;
type Probed = Check & { readonly definition: ProbeCheck };

export class Streak {
  readonly #member: string;
  #successes = 0;
  #failures = 0;
  #hadResponse = false;

  constructor(member: string) {
    this.#member = member;
  }

  /** What to report after this probe; null if the replicated result stays as it is. */
  add(found: Finding, check: Probed, voters: readonly string[]): Finding | null {
    const isSuccess = found.outcome === "passing" || found.outcome === "warning";
    this.#successes = isSuccess ? this.#successes + 1 : 0;
    this.#failures = isSuccess ? 0 : this.#failures + 1;
    this.#hadResponse ||= found.outcome !== "silent";
    const finding = this.#pastThreshold(found, check, voters);
    return finding !== null && this.#isNews(finding, check, voters) ? finding : null;
  }

  #pastThreshold(found: Finding, { definition, result }: Probed, voters: readonly string[]): Finding | null {
    if (result.member === null) return found;
    if (this.#successes > 0) return this.#successes >= definition.successesBeforePassing ? found : null;
    if (this.#failures >= definition.failuresBeforeCritical) return found;
    // The member that got no response first has waited for the threshold already.
    const confirms =
      !this.#hadResponse && result.silentFor.some((id) => id !== this.#member && voters.includes(id));
    if (confirms) return found;
    const warns = this.#failures >= definition.failuresBeforeWarning && result.status === "passing";
    return warns && result.silentFor.length === 0 ? { outcome: "warning", output: found.output } : null;
  }

  #isNews({ outcome, output }: Finding, check: Probed, voters: readonly string[]): boolean {
    const { result } = check;
    if (outcome === "silent") {
      const waitsForNobody = voters.length === 1 && !isFailing(check) && !result.isHeld;
      return waitsForNobody || !result.silentFor.includes(this.#member);
    }
    return (
      outcome !== result.status ||
      (outcome !== "passing" && output !== result.output) ||
      result.member === null ||
      result.isHeld ||
      result.silentFor.some((id) => id === this.#member || !voters.includes(id))
    );
  }
}
