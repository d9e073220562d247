/**
 * On the leader: proposes an `expire` entry when the cluster clock has passed a deadline. Any trouble that it has seen
 * goes into the log first, and holds what it explains.
 *
 * The registry decides what has expired when it applies the entry. So an entry that is proposed too early,
 * twice, or by a deposed leader removes nothing before its deadline.
 */

import { isInForce } from "../../../state/common/versions.ts";
import type { Command } from "../../../state/machine/commands.ts";
import type { Trouble } from "../../../state/registry/commands.ts";
import { holdLimits, latestEndOf } from "../../../state/registry/data/holds.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ReplicaOptions } from "../settings.ts";
import { LeaderProposal } from "../writes/leader-proposal.ts";
import type { Proposals } from "../writes/proposals.ts";
import { Census, censusSize, lastingBreakMs } from "./census.ts";
import type { OwnTrouble } from "./own-trouble.ts";
import { hasBreak, withPendingBreaks } from "./pending-breaks.ts";

/** How often lasting trouble is written to the log. */
const noteEveryMs = 1_000;

const countBreaksEveryMs = 500;

export class Expiry {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #proposals: Proposals;
  readonly #ownTrouble: OwnTrouble;
  readonly #proposal: LeaderProposal;
  /** Trouble that the applied state may not know yet, and the cluster time at which it was last seen. */
  readonly #seen = new Map<string, Trouble & { readonly at: number }>();
  #nextLookMs = 0;
  #nextSearchMs = 0;
  #nextCountMs = 0;
  #lastBreakMs = -Infinity;

  constructor(
    options: ReplicaOptions,
    driver: RaftDriver,
    applier: Applier,
    proposals: Proposals,
    ownTrouble: OwnTrouble,
  ) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#proposals = proposals;
    this.#ownTrouble = ownTrouble;
    this.#proposal = new LeaderProposal(options.ports.clock, driver, proposals);
    proposals.onWrites = (batch) => {
      if (hasBreak(batch)) this.#lastBreakMs = options.ports.clock.monotonicMs();
    };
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
    if (base.last.term !== core.term) return;
    if (nowMs >= this.#nextLookMs) {
      this.#nextLookMs = nowMs + settings.raft.tickMs;
      for (const trouble of this.#ownTrouble.look(nowMs)) this.#see(trouble, core.clusterTime(nowMs));
      if (!isLeader || !this.#mayHold) this.#seen.clear();
      else this.#countBreaks(core.clusterTime(nowMs), nowMs);
    }
    if (!this.#proposal.isPossible) return;
    const now = core.clusterTime(nowMs);
    const mustExpire = this.#mustExpire(now, nowMs);
    const commands = this.#troubleToNote(now, mustExpire);
    if (mustExpire) commands.push({ kind: "expire" });
    if (commands.length === 0) return;
    const by = { member: self.id, at: ports.clock.wallMs(), idempotencyKey: null, by: null };
    const envelopes = commands.map((command) => ({ command, ...by }));
    // One entry removes a bounded number of instances, and more may have expired.
    this.#proposal.propose({ version: registry.commandVersion, envelopes }, () => this.#driver.wake());
  }

  get #mayHold(): boolean {
    const { registry } = this.#applier;
    return isInForce("holds", registry) && registry.hasLeases && registry.expiry.mayHold;
  }

  /** Counts broken connections early. At their deadline most providers may be back, and the rest would look dead. */
  #countBreaks(now: number, nowMs: number): void {
    if (nowMs < this.#nextCountMs || nowMs - this.#lastBreakMs > 2 * lastingBreakMs) return;
    this.#nextCountMs = nowMs + countBreaksEveryMs;
    const census = new Census(this.#applier.registry.expiry.providers(censusSize), now);
    if (census.haveConnectionsStayedBroken) this.#see({ cause: "connections", member: null }, now);
  }

  #mustExpire(now: number, nowMs: number): boolean {
    const { registry } = this.#applier;
    if ((registry.nextDeadline() ?? Infinity) > now || nowMs < this.#nextSearchMs) return false;
    if (!this.#mayHold) return true;
    const { expiry, instanceCount } = registry;
    const next = expiry.next(now);
    const wait = next?.wait ?? null;
    const providers = withPendingBreaks(expiry.providers(censusSize), this.#proposals.commands(), now);
    const census = new Census(providers, now);
    if (census.haveConnectionsBroken) this.#see({ cause: "connections", member: null }, now);
    if (census.isFleetSilent(wait)) this.#see({ cause: "silence", member: null }, now);

    if (wait?.kind === "connection" && now - wait.heardAt < census.breaksAwaitedMs(instanceCount)) {
      this.#nextSearchMs = nowMs + this.#options.settings.raft.tickMs / 2;
      return false;
    }
    if (next !== null || expiry.hasBacklog) return true;
    // The search takes time for each held instance.
    this.#nextSearchMs = nowMs + Math.min(Math.max(100, instanceCount / 50), 2_000);
    return false;
  }

  #see(trouble: Trouble, at: number): void {
    this.#seen.set(`${trouble.cause} ${trouble.member}`, { ...trouble, at });
  }

  #troubleToNote(now: number, isUrgent: boolean): Command[] {
    const commands: Command[] = [];
    let isDue = isUrgent;
    for (const [key, { at, ...trouble }] of this.#seen) {
      const hold = this.#applier.registry.expiry.holdFor(trouble);
      if (hold !== undefined && hold.lastAt >= at) {
        this.#seen.delete(key);
        continue;
      }
      commands.push({ kind: "noteTrouble", ...trouble });
      // A hold that is over is only kept from beginning again.
      isDue ||=
        hold === undefined ||
        now - hold.lastAt >= (now < latestEndOf(hold) ? noteEveryMs : holdLimits.calmMs / 4);
    }
    return isDue ? commands : [];
  }
}
