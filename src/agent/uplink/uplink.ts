/**
 * Keeps the machine's node alive at the members, and its services and checks as they are here. Beside its heartbeat an
 * agent has one request under way, so a fleet that returns together advances at the members' pace.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { agentHeader, agentTtlMs, heartbeatPauseMs, type Inventory } from "../../base/lib/agent-protocol.ts";
import { within } from "../../base/lib/within.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type { MemberRequest, MemberResponse, Members } from "../forward/contract.ts";
import { isStale } from "../forward/member.ts";
import type { LocalView } from "../local/contract.ts";
import { Ledger, type Registration } from "./ledger.ts";
import { nodeKeyIn, type NodeKey } from "./node-key.ts";

export interface UplinkOptions {
  readonly members: Members;
  /** Whether the agent has the addresses of several members. The failure of one then holds its node only briefly. */
  readonly failsOver: boolean;
  readonly local: LocalView;
  readonly node: {
    readonly name: string;
    readonly address: string;
    readonly meta: Readonly<Record<string, string>>;
    readonly taggedAddresses?: Readonly<Record<string, string>>;
  };
  /** The agent's own. */
  readonly token: string;
  readonly dataDir: string | null;
  readonly version: string;
  readonly log: Pick<Logger, "info" | "warn">;
}

/** Each pause lasts between half of its time and all of it, so that agents do not act in step. */
const pausesMs = { compare: 60_000, afterReconnect: 8_000, firstRetry: 1_000, longestRetry: 16_000 } as const;

/** After a slow response, the next registration waits a multiple of the delay. That keeps the members' queues short. */
const pace = { quickMs: 100, factor: 20, pauseMsMax: 10_000, lookEveryMs: 500 } as const;

const openHeartbeatsMax = 3;

/** Overloaded members fail many heartbeats, and a comparison after each would add to their load. */
const returnsApartMs = 20_000;

/** How long a local client, or a stop, waits for the members. */
const patienceMs = 1_000;

/** How long reads wait for the node after a cut. DNS gives its last answer sooner. */
const revivalMs = 2_000;

/** The members have understood the request, and the same request would be refused again. */
class Refusal extends Error {}
/** The members do not have the node as this agent knows it. */
class Outdated extends Refusal {}

export class Uplink {
  readonly #options: UplinkOptions;
  readonly #key: NodeKey;
  readonly #ledger = new Ledger();
  readonly #stopping = new AbortController();
  readonly #ready = Promise.withResolvers<void>();
  #maintenance: string | undefined;
  #hasLocalChanges = true;
  /** The body of the last claim; null while the node must be claimed before anything else. */
  #claimed: string | null = null;
  /** As the last claim found the node. A restarted agent sends heartbeats even before that. */
  #isAlive: boolean;
  /** From this time on, the members may count the node as dead. Infinity while reads do not wait for it. */
  #dueAtMs = Infinity;
  #reviving: Promise<void> | null = null;
  #compareAtMs = 0;
  #syncing: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;
  #heartbeatTimer: NodeJS.Timeout | undefined;
  #openHeartbeats = 0;
  #wasAway = false;
  #returnedAtMs = -Infinity;
  #registerAtMs = 0;
  #failures = 0;
  #loggedFailure = "";

  constructor(options: UplinkOptions) {
    this.#options = options;
    this.#key = nodeKeyIn(options.dataDir);
    this.#isAlive = this.#key.isKept;
    options.local.onChange(() => {
      this.#hasLocalChanges = true;
      this.#wake();
    });
    this.#wake();
    this.#sendHeartbeatIn(0);
  }

  /** Resolves when the members first have everything. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Waits briefly until the local changes so far have been sent, unless the members are away. */
  async settled(): Promise<void> {
    if (this.#syncing !== null && this.#failures === 0) await within(patienceMs, this.#syncing);
  }

  /** Sends a local program's request. The first reads after a cut are repeated, or they would lack this machine's services. */
  async forward(request: MemberRequest): Promise<MemberResponse> {
    const { members } = this.#options;
    const wasOverdue = this.#isOverdue;
    const response = await members.send(request);
    const isCurrentRead = request.method === "GET" && response.status === 200 && !isStale(response.headers);
    if (!isCurrentRead || !(wasOverdue || this.#isOverdue)) return response;
    if (this.#isOverdue) await (this.#reviving ??= this.#revive());
    return members.send({ ...request, waitMs: Math.min(request.waitMs ?? 0, 1) });
  }

  get #isOverdue(): boolean {
    return performance.now() >= this.#dueAtMs;
  }

  async #revive(): Promise<void> {
    // A dead node refuses the heartbeat, and that starts a sync.
    const synced = this.#sendHeartbeat().then(() => this.#syncing);
    await within(revivalMs, synced);
    // Only once, so that members that take no writes do not delay every read.
    if (this.#isOverdue) this.#dueAtMs = Infinity;
    this.#reviving = null;
  }

  /** The node leaves, unless the agent is back within its TTL. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    clearTimeout(this.#heartbeatTimer);
    clearTimeout(this.#timer);
    await this.#send("leave", { signal: AbortSignal.timeout(patienceMs) }).catch(() => {});
  }

  /** A heartbeat without a response does not hold up the next: its connection may be dead, or paused by the member. */
  #sendHeartbeatIn(ms: number): void {
    clearTimeout(this.#heartbeatTimer);
    if (this.#stopping.signal.aborted) return;
    this.#heartbeatTimer = setTimeout(() => {
      this.#sendHeartbeatIn(heartbeatPauseMs);
      if (this.#isAlive && this.#openHeartbeats < openHeartbeatsMax) void this.#sendHeartbeat();
    }, ms);
  }

  async #sendHeartbeat(): Promise<void> {
    this.#openHeartbeats += 1;
    const timer = this.#heartbeatTimer;
    try {
      await this.#sendSignOfLife("alive");
      // The cluster may have been restored from a backup meanwhile.
      if (this.#wasAway && performance.now() - this.#returnedAtMs > returnsApartMs) {
        [this.#wasAway, this.#returnedAtMs] = [false, performance.now()];
        this.#compareWithin(pausesMs.afterReconnect);
      }
      if (timer === this.#heartbeatTimer) this.#sendHeartbeatIn(heartbeatPauseMs);
    } catch (error) {
      if (!(error instanceof Refusal)) this.#wasAway = true;
      else if (this.#claimed !== null) this.#compareWithin(0);
    } finally {
      this.#openHeartbeats -= 1;
    }
  }

  #compareWithin(ms: number): void {
    this.#compareAtMs = Math.min(this.#compareAtMs, performance.now() + spread(ms));
    this.#wake();
  }

  #wake(): void {
    if (!this.#stopping.signal.aborted) this.#syncing ??= this.#sync();
  }

  async #sync(): Promise<void> {
    clearTimeout(this.#timer);
    const { log, node } = this.#options;
    let pauseMs: number;
    try {
      // Lets the caller finish a change of several parts.
      await Promise.resolve();
      for (let request = this.#sendNext(); request !== null; request = this.#sendNext()) await request;
      if (this.#failures > 0) log.info({ node: node.name }, "node is in sync again");
      [this.#failures, this.#loggedFailure] = [0, ""];
      this.#ready.resolve();
      pauseMs = this.#compareAtMs - performance.now();
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      if (error instanceof Outdated) this.#claimed = null;
      const { message } = error as Error;
      if (message !== this.#loggedFailure) log.warn({ node: node.name, error: message }, "cannot sync node");
      this.#loggedFailure = message;
      pauseMs = spread(Math.min(pausesMs.firstRetry * 2 ** this.#failures, pausesMs.longestRetry));
      this.#failures += 1;
    }
    this.#syncing = null;
    this.#timer = setTimeout(() => this.#wake(), Math.max(1, pauseMs)).unref();
  }

  /** The most urgent request; null if the members have everything. */
  #sendNext(): Promise<unknown> | null {
    const ledger = this.#ledger;
    if (this.#hasLocalChanges) {
      const snapshot = this.#options.local.snapshot();
      ledger.want(snapshot);
      [this.#maintenance, this.#hasLocalChanges] = [snapshot.maintenance?.reason, false];
    }
    if (this.#claimed === null) return this.#claim();
    const changes = ledger.nextResults() ?? ledger.nextRemovals();
    if (changes !== null) return this.#send("changes", { body: changes.body }).then(() => changes.done());
    if (performance.now() >= this.#compareAtMs) return this.#claim();
    const registration = ledger.nextRegistration();
    if (registration !== null) return this.#register(registration);
    if (this.#claimed !== JSON.stringify(this.#claimBody())) return this.#claim();
    // Last, so that no result from before a reboot counts as passing.
    if (this.#isAlive) return null;
    return this.#sendSignOfLife("changes", { body: { IsAlive: true } }).then(() => (this.#isAlive = true));
  }

  async #sendSignOfLife(route: string, given?: { readonly body: object }): Promise<void> {
    const sentAtMs = performance.now();
    await this.#send(route, given);
    this.#dueAtMs = sentAtMs + agentTtlMs;
  }

  #claimBody(): object {
    const { node, version } = this.#options;
    return {
      Address: node.address,
      Meta: node.meta,
      TaggedAddresses: node.taggedAddresses,
      Maintenance: this.#maintenance,
      Version: version,
      KeepsKey: this.#key.isKept,
      FailsOver: this.#options.failsOver,
      Refused: this.#ledger.refusedCount,
    };
  }

  async #claim(): Promise<void> {
    const body = this.#claimBody();
    this.#compareAtMs = 0;
    try {
      const inventory = await this.#send<Inventory>("claim", { body });
      this.#ledger.compareWith(inventory);
      [this.#claimed, this.#isAlive] = [JSON.stringify(body), inventory.IsAlive];
      this.#compareAtMs = performance.now() + spread(pausesMs.compare);
    } catch (error) {
      // Heartbeats would vouch for results that this agent cannot update.
      if (error instanceof Refusal) [this.#claimed, this.#isAlive, this.#dueAtMs] = [null, false, Infinity];
      throw error;
    }
  }

  async #register(registration: Registration): Promise<void> {
    const pauseMs = this.#registerAtMs - performance.now();
    // Results go first, also during the pause.
    if (pauseMs > 0)
      return sleep(Math.min(pauseMs, pace.lookEveryMs), undefined, { signal: this.#stopping.signal });
    const { kind, id, body, token } = registration;
    try {
      const { Incarnation } = await this.#send<{ Incarnation: number }>(kind, { body, token });
      this.#ledger.registered(registration, Incarnation);
    } catch (error) {
      if (!(error instanceof Refusal) || error instanceof Outdated) throw error;
      if (this.#ledger.refused(registration))
        this.#options.log.warn({ [kind]: id, error: error.message }, "registration refused");
    }
  }

  async #send<Result>(
    route: string,
    given: { readonly body?: object; readonly token?: string; readonly signal?: AbortSignal } = {},
  ): Promise<Result> {
    const { members, node } = this.#options;
    const sentAtMs = performance.now();
    const { status, body } = await members.send({
      method: "PUT",
      path: `/v1/rollcall/${route}/${encodeURIComponent(node.name)}`,
      token: given.token ?? this.#options.token,
      headers: { [agentHeader]: `${this.#key.key} ${encodeURIComponent(node.address)}` },
      body: given.body === undefined ? "" : JSON.stringify(given.body),
      isRepeatable: true,
      isBackground: true,
      signal: given.signal ?? this.#stopping.signal,
    });
    const delayMs = performance.now() - sentAtMs - pace.quickMs;
    if (route !== "alive")
      this.#registerAtMs =
        performance.now() + Math.random() * Math.min(pace.factor * delayMs, pace.pauseMsMax);
    if (status === 200) return JSON.parse(body.toString()) as Result;
    const why = status === 404 ? "The member does not know agents. Upgrade it." : body.toString().trim();
    if (status === 409) throw new Outdated(why);
    throw [400, 403, 413].includes(status) ? new Refusal(why) : new Error(why);
  }
}

function spread(ms: number): number {
  return (ms * (1 + Math.random())) / 2;
}
