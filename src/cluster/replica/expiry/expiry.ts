/**
 * On the leader: applies the rule for holds when the cluster clock has passed a deadline, and proposes its decisions as
 * `expire` entries. Any trouble that it has seen goes into the log too, for the next leader.
 *
 * A decision names the deadline that the leader saw. So an entry that is proposed late, twice, or by a deposed leader
 * removes nothing that was renewed.
 */

import { versionToWrite } from "../../../state/common/versions.ts";
import type { Command, End, Mark } from "../../../state/machine/commands.ts";
import { freshMs } from "../../../state/machine/expiry-view.ts";
import { isSameTrouble, withSpan, type TroubleSpan } from "../../../state/registry/data/holds.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { CheckMigration } from "../migration/check-migration.ts";
import type { ReplicaOptions } from "../settings.ts";
import { LeaderProposal } from "../writes/leader-proposal.ts";
import type { Proposals } from "../writes/proposals.ts";
import { evaluate, type Evaluation } from "./evaluation.ts";
import type { OwnTrouble } from "./own-trouble.ts";
import { RecentBreaks } from "./recent-breaks.ts";

/** How often lasting trouble is written to the log. */
const noteEveryMs = 1_000;

/** The pause between two evaluations while something is held. It grows with their work, so that requests get most of the core. */
const pause = { msMin: 100, msMax: 2_000, workPerMs: 200 };

/** The extra pause for one pass over a large hold that does not change. A dead provider may leave this much later. */
const extraMsMax = 900;

export class Expiry {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #ownTrouble: OwnTrouble;
  readonly #migration: CheckMigration;
  readonly #proposal: LeaderProposal;
  readonly #breaks = new RecentBreaks();
  /** Trouble that the applied state does not have yet. */
  #unnoted: readonly TroubleSpan[] = [];
  /** The decisions of the last evaluation that have not been proposed yet. */
  #ends: End[] = [];
  #marks: Mark[] = [];
  #evaluations = 0;
  /** How many evaluations in a row have ended nothing, and had this number of parts. */
  #unchanged = { evaluations: 0, parts: 1 };
  #nextTickMs = 0;
  #nextEvaluationMs = 0;
  #nextNoteMs = 0;

  constructor(
    options: ReplicaOptions,
    driver: RaftDriver,
    applier: Applier,
    proposals: Proposals,
    ownTrouble: OwnTrouble,
    migration: CheckMigration,
  ) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#ownTrouble = ownTrouble;
    this.#migration = migration;
    this.#proposal = new LeaderProposal(options.ports.clock, driver, proposals);
    const now = (): number => driver.core.clusterTime(options.ports.clock.monotonicMs());
    proposals.onWrites = (batch) => this.#breaks.note(batch, applier.registry, now);
  }

  /**
   * Once a turn. An entry that was refused is proposed again in a later turn, but does not ask for that
   * turn, or it would never end.
   */
  tick(): void {
    const { self, ports, settings } = this.#options;
    const { core, isLeader } = this.#driver;
    const { registry, base } = this.#applier;
    const nowMs = ports.clock.monotonicMs();
    // A new leader knows the deadlines only when it has applied the whole log.
    const isCaughtUp = base.last.term === core.term;
    if (nowMs >= this.#nextTickMs) {
      this.#nextTickMs = isCaughtUp ? nowMs + settings.raft.tickMs : nowMs;
      const seen = this.#ownTrouble.check(nowMs);
      this.#unnoted =
        isLeader && this.#mayHold ? this.#withoutNoted(seen.reduce(withSpan, this.#unnoted)) : [];
      this.#breaks.forgetOld(isLeader ? core.clusterTime(nowMs) : Infinity);
      if (!isLeader) [this.#ends, this.#marks] = [[], []];
    }
    if (!isCaughtUp || !this.#proposal.isPossible || this.#migration.isPending) return;
    const now = core.clusterTime(nowMs);
    const expire = this.#decide(now, nowMs);
    const commands = [...this.#notes(nowMs, expire !== null), ...(expire === null ? [] : [expire])];
    if (commands.length === 0) return;
    const by = { member: self.id, at: ports.clock.wallMs(), idempotencyKey: null, by: null };
    const envelopes = commands.map((command) => ({ command, ...by }));
    // One entry removes a bounded number of instances, and more may have expired.
    this.#proposal.propose({ version: versionToWrite(registry), envelopes }, () => this.#driver.wake());
  }

  get #mayHold(): boolean {
    const { registry } = this.#applier;
    return registry.hasLeases && registry.expiry.mayHold;
  }

  #decide(now: number, nowMs: number): Command | null {
    if (this.#ends.length + this.#marks.length === 0) {
      const found = this.#evaluate(now, nowMs);
      if (found !== null) {
        [this.#ends, this.#marks] = [[...found.ends], [...found.marks]];
        const [usualMs, { tickMs }] = [this.#nextEvaluationMs - nowMs, this.#options.settings.raft];
        if (this.#isSettledAfter(found)) this.#nextEvaluationMs += extraPauseMs(usualMs, found.parts, tickMs);
      }
    }
    const ends = this.#ends.splice(0, registryLimits.expiriesPerEntry);
    const marks = this.#marks.splice(0, registryLimits.expiriesPerEntry - ends.length);
    const hasWork = ends.length + marks.length > 0 || this.#applier.registry.expiry.hasUnfinishedWork;
    return hasWork ? { kind: "expire", decisions: { ends, marks } } : null;
  }

  /** Null if nothing is due, or the last evaluation was too recent. */
  #evaluate(now: number, nowMs: number): Evaluation | null {
    const { registry } = this.#applier;
    const { expiry } = registry;
    if (
      nowMs < this.#nextEvaluationMs ||
      ((registry.nextDeadline() ?? Infinity) > now && expiry.markCount === 0)
    )
      return null;
    const troubles = this.#unnoted.reduce(withSpan, expiry.troubles);
    const found = evaluate(expiry, now, {
      troubles,
      breaks: this.#breaks,
      wallMs: this.#options.ports.clock.wallMs(),
      number: this.#evaluations++,
    });
    const leastMs = found.keepsAny || found.ends.length === 0 ? pause.msMin : 0;
    this.#nextEvaluationMs = nowMs + Math.min(Math.max(leastMs, found.work / pause.workPerMs), pause.msMax);
    return found;
  }

  /**
   * Counts the evaluation, and says whether every part has now been evaluated without a change. One end may lead to the
   * next, and a new number of parts moves deadlines between them. Extra pauses at such times would add up.
   */
  #isSettledAfter({ ends, parts }: Evaluation): boolean {
    const isSame = ends.length === 0 && parts === this.#unchanged.parts;
    this.#unchanged = { evaluations: isSame ? this.#unchanged.evaluations + 1 : 0, parts };
    return this.#unchanged.evaluations >= parts;
  }

  #withoutNoted(spans: readonly TroubleSpan[]): readonly TroubleSpan[] {
    const { troubles } = this.#applier.registry.expiry;
    return spans.filter(
      (span) => !troubles.some((one) => isSameTrouble(one, span) && one.lastAt >= span.lastAt),
    );
  }

  #notes(nowMs: number, hasEntry: boolean): readonly Command[] {
    if (this.#unnoted.length === 0 || (nowMs < this.#nextNoteMs && !hasEntry)) return [];
    this.#nextNoteMs = nowMs + noteEveryMs;
    return this.#unnoted.map(({ cause, member, ...span }) => ({ kind: "noteTrouble", cause, member, span }));
  }
}

/** What a hold that does not change adds to the usual pause after each of its parts. */
function extraPauseMs(usualMs: number, parts: number, tickMs: number): number {
  const extraMs = Math.min(
    extraMsMax / parts,
    // A small hold has the shortest usual pause, and so gets nothing.
    10 * (usualMs - pause.msMin),
    // After `freshMs`, a new deadline would have to wait for its part.
    freshMs - tickMs - usualMs,
  );
  // Whole ticks, because an idle leader would round each pause up.
  return Math.max(Math.floor(extraMs / tickMs), 0) * tickMs;
}
