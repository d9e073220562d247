/** A running member, with its subscribers. It notices when it has lost the majority, and sends them elsewhere. */

import type { RegistryMember } from "../cluster/replica/registry-member.ts";
import { CatchUp } from "./catch-up.ts";
import { Cursor } from "./follow/cursor.ts";
import type { ServingCore } from "./contract.ts";
import { whenSent } from "./propagation.ts";
import { spreadEveryMs, Spreading } from "./spreading.ts";
import { Subscriptions } from "./subscriptions.ts";
import type { Tokens } from "./tokens.ts";

const checkEveryMs = 250;

export class RunningMember {
  readonly member: RegistryMember;
  readonly subscriptions: Subscriptions;
  readonly cursor: Cursor;
  readonly catchUp: CatchUp;
  readonly #core: ServingCore;
  readonly #tokens: Tokens;
  readonly #timer: NodeJS.Timeout;
  readonly #spreadTimer: NodeJS.Timeout;
  readonly #stopEvents: () => void;
  /** When clients are sent away next, unless a leader is known by then. */
  #sendAwayAtMs: number;
  #turnedAway = { addresses: new Set<string>() as ReadonlySet<string>, untilMs: 0 };

  constructor(core: ServingCore, member: RegistryMember, tokens: Tokens) {
    this.#core = core;
    this.#tokens = tokens;
    this.member = member;
    this.subscriptions = new Subscriptions(core.limits, core.metrics, tokens);
    this.cursor = new Cursor(core, member);
    this.catchUp = new CatchUp(member);
    this.#stopEvents = member.onEvents((events) => {
      this.cursor.wake(events.length);
      // Open connections get a new grant before their next request, but outside the turn of Raft.
      if (events.length === 0) queueMicrotask(() => this.#reviewTokens());
    });
    member.setWatchProgress((revision, budgetMs, done) => whenSent(this, { revision, budgetMs }, done));
    member.setLocalClients((query) => core.clients.report(query, core.hasTokens));
    const startedAtMs = performance.now();
    member.setServingReport(() => ({
      isReady: core.readiness().every(({ ok }) => ok),
      uptimeMs: performance.now() - startedAtMs,
      subscriptions: this.subscriptions.count,
    }));
    const spreading = new Spreading(core, this.subscriptions);
    this.#spreadTimer = setInterval(() => {
      const reports = member.servingReports();
      core.clients.noteMembers([...reports.keys()]);
      spreading.step(reports);
    }, spreadEveryMs).unref();
    const { withoutLeaderMsMax } = core.limits.watch;
    this.#sendAwayAtMs = performance.now() + withoutLeaderMsMax;
    this.#timer = setInterval(() => this.#check(), Math.min(checkEveryMs, withoutLeaderMsMax)).unref();
  }

  turnsAway(address: string): boolean {
    const { addresses, untilMs } = this.#turnedAway;
    return addresses.has(address) && performance.now() < untilMs && this.member.leader() === null;
  }

  stop(): void {
    clearInterval(this.#timer);
    clearInterval(this.#spreadTimer);
    this.#stopEvents();
    this.subscriptions.stop();
  }

  #reviewTokens(): void {
    if (this.#tokens.haveChanged()) this.subscriptions.reviewTokens();
  }

  /**
   * This member cannot know whether the others have a majority. So it sends its clients away, and refuses them for a
   * moment. Clients that find no better member come back, read what this one has, and are sent away again later.
   */
  #check(): void {
    this.cursor.wake();
    this.#reviewTokens();
    const nowMs = performance.now();
    const { withoutLeaderMsMax, turnedAwayMs } = this.#core.limits.watch;
    if (this.member.leader() !== null) this.#sendAwayAtMs = nowMs + withoutLeaderMsMax;
    if (nowMs < this.#sendAwayAtMs) return;
    const addresses = this.subscriptions.sendAway();
    this.#turnedAway = { addresses, untilMs: nowMs + turnedAwayMs };
    this.#sendAwayAtMs = nowMs + turnedAwayMs + withoutLeaderMsMax;
    if (addresses.size > 0)
      this.#core.logger.warn({ addresses: addresses.size }, "no leader: sent clients to other members");
  }
}
