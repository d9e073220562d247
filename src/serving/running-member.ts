/** A running member, with its subscribers. */

import { isIn } from "../api/diagnosis/condition.ts";
import type { RegistryMember } from "../cluster/replica/registry-member.ts";
import { every } from "../cluster/runtime/wake-ups.ts";
import { CatchUp } from "./access/catch-up.ts";
import { ConfigurationListeners } from "./clients/configuration-listeners.ts";
import { handOver } from "./clients/hand-over.ts";
import { Cursor } from "./follow/cursor.ts";
import type { ServingCore } from "./contract.ts";
import { whenSent } from "./follow/propagation.ts";
import { SendingAway } from "./clients/sending-away.ts";
import { spreadEveryMs, Spreading } from "./clients/spreading.ts";
import { Subscriptions } from "./follow/subscriptions.ts";
import type { Tokens } from "./access/tokens.ts";

const checkEveryMs = 250;

export class RunningMember {
  readonly member: RegistryMember;
  readonly subscriptions: Subscriptions;
  readonly cursor: Cursor;
  readonly catchUp: CatchUp;
  readonly sendingAway: SendingAway;
  readonly #tokens: Tokens;
  readonly #stops: readonly (() => void)[];
  #arePortsClosed = false;

  constructor(core: ServingCore, member: RegistryMember, tokens: Tokens) {
    this.#tokens = tokens;
    this.member = member;
    this.subscriptions = new Subscriptions(core.limits, core.metrics, tokens);
    this.cursor = new Cursor(core, member);
    this.catchUp = new CatchUp(member);
    this.sendingAway = new SendingAway(core, member, this.subscriptions);
    const stopEvents = member.onEvents((events) => {
      this.cursor.wake(events.length);
      // Open connections get a new grant before their next request, but outside the turn of Raft.
      if (events.length === 0) queueMicrotask(() => this.#reviewTokens());
    });
    member.setWatchProgress((revision, budgetMs, done) => whenSent(this, { revision, budgetMs }, done));
    member.setLocalClients((query) => ({
      ...core.clients.report(query, core.hasTokens),
      ...(query === null && { credentials: core.endingCredentials.report() }),
    }));
    member.setLocalListeners((query) => core.shared(ConfigurationListeners).report(query));
    member.setLocalFindings((probes, done) => {
      const confirmed = probes ? core.confirmWeaknesses() : Promise.resolve([]);
      void confirmed.then((weaknesses) => done({ weaknesses, checks: core.checks(), setup: core.setup }));
    });
    const startedAtMs = performance.now();
    member.setServingReport(() => ({
      isReady: core.readiness().every(({ ok }) => ok),
      uptimeMs: performance.now() - startedAtMs,
      subscriptions: this.subscriptions.count,
      // A provider that knows no other member cannot renew through a closed port either.
      hasBacklog: this.#arePortsClosed || isIn("backlog", core.overload.acceptQueues),
      requestWaitMs: core.overload.requestWaitMs,
    }));
    const spreading = new Spreading(core, this.subscriptions);
    const stopSpreading = every(spreadEveryMs, () => {
      const reports = member.servingReports();
      core.clients.noteMembers([...reports.keys()]);
      spreading.step(reports);
    });
    this.#stops = [stopEvents, stopSpreading, every(checkEveryMs, () => this.#check())];
  }

  handOver(withinMs: number): Promise<void> {
    this.#arePortsClosed = true;
    return handOver(this.member, this.subscriptions, withinMs);
  }

  stop(): void {
    for (const stop of this.#stops) stop();
    this.subscriptions.stop();
  }

  #reviewTokens(): void {
    if (this.#tokens.haveChanged()) this.subscriptions.reviewTokens();
  }

  #check(): void {
    this.cursor.wake();
    this.#reviewTokens();
    this.sendingAway.check();
  }
}
