/**
 * Sends the machine's state to the members, the most urgent difference first. One request is under way at a time, so a
 * fleet that returns together advances at the members' pace.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs, equalJitter } from "../../base/lib/backoff.ts";
import { agentTtlMs, type Inventory } from "../../base/lib/agent-protocol.ts";
import { RollcallError, type ErrorCode } from "../../base/lib/errors.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type { Change, LocalView, Problem } from "../local/contract.ts";
import { Differences, type Attempt } from "./differences.ts";
import type { NodeState } from "./node-state.ts";
import { Proposals } from "./proposals.ts";
import { amendmentJson, registrationJson } from "./registrations.ts";
import { Outdated, Refusal, type Requests } from "./requests.ts";
import { TokensInUse } from "./tokens-in-use.ts";

interface SyncOptions {
  readonly name: string;
  /** The fields of a claim that never change. */
  readonly description: object;
  readonly local: LocalView;
  readonly node: NodeState;
  readonly requests: Requests;
  readonly log: Pick<Logger, "info" | "warn">;
  readonly stopped: AbortSignal;
}

const compareEveryMs = 60_000;
const retryBounds = { firstMs: 1_000, maxMs: 16_000 };

/** After a slow response, the next registration waits a multiple of the delay. That keeps the members' queues short. */
const pace = { quickMs: 100, factor: 20, pauseMsMax: 10_000, lookEveryMs: 500 } as const;

/** For this long after the start, a node with this name may be left from this agent's predecessor. */
const predecessorMs = 2 * agentTtlMs;

const codes: Record<number, ErrorCode> = { 400: "invalid_argument", 403: "forbidden", 413: "too_large" };

export class Sync {
  readonly proposals = new Proposals(() => this.#onLocalChange());
  /** Resolves when the members have everything, or a request has failed. Null while there is nothing to send. */
  running: Promise<void> | null = null;
  readonly #options: SyncOptions;
  readonly #differences = new Differences();
  readonly #tokens = new TokensInUse();
  readonly #ready = Promise.withResolvers<void>();
  readonly #startedAtMs = performance.now();
  #hasLocalChanges = true;
  #maintenance: string | undefined;
  /** The first proposal. What the members should have includes its change. */
  #proposed: ReturnType<Proposals["first"]> = null;
  /** The body of the last claim, and why the members have kept the node as it was before. */
  #claimed: { readonly body: string; readonly refusal: Refusal | undefined } | null = null;
  #compareAtMs = 0;
  #registerAtMs = 0;
  /** Of the last run. */
  #failure: Error | null = null;
  #failures = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: SyncOptions) {
    this.#options = options;
    options.local.onChange(() => this.#onLocalChange());
    options.stopped.addEventListener("abort", () => {
      clearTimeout(this.#timer);
      this.proposals.refuseAll(new RollcallError("unavailable", "The agent is stopping"));
    });
    this.#wake();
  }

  /** Resolves when the members first have everything. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Why the last run has failed. Null if it has not. */
  get failure(): string | null {
    return this.#failure?.message ?? null;
  }

  /** Whether the last run has failed because no member could serve it. */
  get isAway(): boolean {
    return this.#failure !== null && !(this.#failure instanceof Refusal);
  }

  /** Asks the members what they have, and tries again what they have refused. */
  compareWithin(ms: number): void {
    this.#compareAtMs = Math.min(this.#compareAtMs, performance.now() + equalJitter(ms, Math.random));
    this.#wake();
  }

  /** Compares at once, and shows the members every token. */
  recheck(): void {
    this.#tokens.showAllSoon();
    this.compareWithin(0);
  }

  problems(): Problem[] {
    const { name, requests } = this.#options;
    const { tokenRefusal } = requests;
    const ofNode = (reason: string | null | undefined, isRefusal = true): Problem[] =>
      reason ? [{ kind: "node", id: name, reason, isRefusal }] : [];
    return [
      ...ofNode(this.failure, !this.isAway),
      ...ofNode(this.#claimed?.refusal?.message),
      ...ofNode(tokenRefusal && `The agent's token is refused: ${tokenRefusal}`),
      ...this.#problemsOfRegistrations(),
    ];
  }

  #problemsOfRegistrations(): Problem[] {
    const problems: Problem[] = [];
    for (const registration of this.#differences.wanted) {
      const reason =
        this.#differences.refusalOf(registration)?.message ?? this.#tokens.refusalOf(registration.token);
      const { kind, id } = registration;
      if (reason !== null) problems.push({ kind, id, reason, isRefusal: true });
    }
    return problems;
  }

  #onLocalChange(): void {
    this.#hasLocalChanges = true;
    this.#wake();
  }

  #wake(): void {
    if (!this.#options.stopped.aborted) this.running ??= this.#run();
  }

  async #run(): Promise<void> {
    clearTimeout(this.#timer);
    const { name, node, log, stopped } = this.#options;
    let pauseMs: number;
    try {
      // Lets the caller finish a change of several parts.
      await Promise.resolve();
      for (let step = this.#nextStep(); step !== null; step = this.#nextStep()) await step;
      if (this.failure !== null) log.info({ node: name }, "node is in sync again");
      [this.#failures, this.#failure] = [0, null];
      this.#ready.resolve();
      pauseMs = this.#compareAtMs - performance.now();
    } catch (error) {
      if (stopped.aborted) return;
      if (error instanceof Outdated) node.doubt();
      // Programs must be able to register during an outage.
      if (!(error instanceof Refusal)) this.proposals.acceptAll();
      const { message } = error as Error;
      if (message !== this.failure) log.warn({ node: name, error: message }, "cannot sync node");
      this.#failure = error as Error;
      this.#failures += 1;
      pauseMs = equalJitter(backoffMs(this.#failures, retryBounds), Math.random);
    }
    this.running = null;
    this.#timer = setTimeout(() => this.#wake(), Math.max(1, pauseMs)).unref();
  }

  /** The most urgent request; null if the members have everything. */
  #nextStep(): Promise<unknown> | null {
    const { node, requests } = this.#options;
    const differences = this.#differences;
    if (this.#hasLocalChanges) this.#readLocalState();
    if (!node.isClaimed) return this.#claim();
    const changes = differences.nextResults() ?? differences.nextRemovals();
    if (changes !== null)
      return this.#paced(requests.sendForNode("changes", changes.body)).then(() => changes.done());
    if (performance.now() >= this.#compareAtMs) return this.#claim();
    if (this.#proposed !== null) return this.#advance(this.#proposed.change);
    const subject = differences.nextSubject();
    if (subject !== null) return this.#pause() ?? this.#register(differences.beginAttempt(subject)!);
    if (this.#claimed?.body !== JSON.stringify(this.#claimBody())) return this.#claim();
    // After all changes, so that no result from before a reboot counts as passing.
    return node.getsHeartbeats ? this.#tokens.showNext(requests) : this.#revive();
  }

  #readLocalState(): void {
    const { local, requests } = this.#options;
    const before = this.#proposed?.prepare;
    this.#proposed = this.proposals.first();
    const change = this.#proposed?.change;
    const applied = local.snapshot();
    const snapshot = change?.preview(applied) ?? applied;
    this.#hasLocalChanges = false;
    this.#maintenance = snapshot.maintenance?.reason;
    this.#differences.want(snapshot, applied);
    this.#tokens.use(this.#differences.wanted);
    if (snapshot.token !== requests.token) [requests.token, this.#compareAtMs] = [snapshot.token, 0];
    // A new proposal is sent to the members, even if they have refused the same before.
    if (change === undefined || this.#proposed?.prepare === before) return;
    if (change.subject.kind === "node") this.#compareAtMs = 0;
    else this.#differences.forgetRefusal(change.subject);
  }

  /** Sends what the first proposal needs, or gives its caller the members' answer. */
  #advance({ subject, isAmendment }: Change): Promise<unknown> {
    const differences = this.#differences;
    // Otherwise the caller's service would be up on a failing node.
    const nodeCheck = subject.kind === "service" ? differences.nextNodeCheck() : null;
    if (nodeCheck !== null) return this.#register(differences.beginAttempt(nodeCheck)!);
    let refusal = subject.kind === "node" ? this.#claimed?.refusal : differences.refusalOf(subject);
    if (refusal === undefined || isAmendment) {
      const attempt = differences.beginAttempt(subject);
      if (attempt !== null) return this.#register(attempt);
      if (differences.isAmended(subject)) refusal = undefined;
    }
    if (refusal === undefined) this.proposals.acceptFirst();
    else {
      const code = codes[refusal.status] ?? "unavailable";
      this.proposals.refuseFirst(new RollcallError(code, `The members refuse this: ${refusal.message}`));
    }
    return Promise.resolve();
  }

  #claimBody(): object {
    const Refused = this.#problemsOfRegistrations().length;
    return { ...this.#options.description, Maintenance: this.#maintenance, Refused };
  }

  async #claim(): Promise<void> {
    const { node, requests } = this.#options;
    const body = this.#claimBody();
    // So that a `compareWithin` during the request is not overwritten afterwards.
    this.#compareAtMs = Infinity;
    try {
      const inventory = await this.#paced(requests.sendForNode<Inventory>("claim", body));
      this.#differences.compareWith(inventory);
      node.confirm(inventory.IsAlive);
      const refusal = inventory.Refusal === undefined ? undefined : new Refusal(403, inventory.Refusal);
      this.#claimed = { body: JSON.stringify(body), refusal };
      this.#compareAtMs = Math.min(
        this.#compareAtMs,
        performance.now() + equalJitter(compareEveryMs, Math.random),
      );
    } catch (error) {
      this.#compareAtMs = 0;
      if (!(error instanceof Refusal)) throw error;
      node.lose();
      // Programs register once, at their start. A machine with a new address or data folder must not turn them away.
      if (error instanceof Outdated && performance.now() - this.#startedAtMs < predecessorMs)
        this.proposals.acceptAll();
      else
        this.proposals.refuseAll(
          new RollcallError("unavailable", `The members refuse the node of this agent: ${error.message}`),
        );
      throw error;
    }
  }

  async #revive(): Promise<void> {
    const { node, requests } = this.#options;
    const sentAtMs = performance.now();
    await this.#paced(requests.sendForNode("changes", { IsAlive: true }));
    node.confirm(true);
    node.dueAtMs = sentAtMs + agentTtlMs;
  }

  async #register(attempt: Attempt): Promise<void> {
    const { requests, log } = this.#options;
    const { registration } = attempt;
    const { kind, id, token } = registration;
    try {
      const { Incarnation } = await this.#paced<{ Incarnation: number }>(
        attempt.isAmendment
          ? requests.sendForNode("amend", amendmentJson(registration))
          : requests.send(kind, token, registrationJson(registration)),
      );
      attempt.done(Incarnation);
    } catch (error) {
      if (!(error instanceof Refusal) || error instanceof Outdated) throw error;
      if (attempt.refused(error)) log.warn({ [kind]: id, error: error.message }, "registration refused");
    }
  }

  /** Null if a registration may be sent now. The pause is taken in parts, so that results and proposals go first. */
  #pause(): Promise<void> | null {
    const pauseMs = Math.min(this.#registerAtMs - performance.now(), pace.lookEveryMs);
    return pauseMs > 0 ? sleep(pauseMs, undefined, { signal: this.#options.stopped }) : null;
  }

  async #paced<Result>(request: Promise<Result>): Promise<Result> {
    const sentAtMs = performance.now();
    try {
      return await request;
    } finally {
      const delayMs = performance.now() - sentAtMs - pace.quickMs;
      this.#registerAtMs =
        performance.now() + Math.random() * Math.min(pace.factor * delayMs, pace.pauseMsMax);
    }
  }
}
