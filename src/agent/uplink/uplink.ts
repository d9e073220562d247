/** The agent's link to the members. `heartbeat.ts` keeps the node alive, and `sync.ts` sends the machine's state. */

import { within } from "../../cluster/runtime/node-runtime.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type { MemberRequest, MemberResponse, Members } from "../forward/contract.ts";
import { isStale } from "../forward/member.ts";
import type { LocalView, Prepare, Problem } from "../local/contract.ts";
import { Heartbeat } from "./heartbeat.ts";
import { nodeKeyIn } from "./node-key.ts";
import { NodeState } from "./node-state.ts";
import { Requests } from "./requests.ts";
import { Sync } from "./sync.ts";

export interface UplinkOptions {
  readonly members: Members;
  /** Whether the agent has the addresses of several members. The failure of one then holds its node only briefly. */
  readonly failsOver: boolean;
  readonly local: LocalView;
  readonly node: {
    readonly name: string;
    readonly address: string;
    readonly meta: Readonly<Record<string, string>>;
  };
  readonly dataDir: string | null;
  readonly version: string;
  readonly log: Pick<Logger, "info" | "warn">;
}

/** How long a caller waits for the members' consent. That is enough for an election. */
const consentMs = 5_000;

/** How long a caller waits for anything else, or for members that have just failed. */
const patienceMs = 1_000;

/** How long reads wait for the node after a cut. DNS gives its last answer sooner. */
const revivalMs = 2_000;

export class Uplink {
  readonly #options: UplinkOptions;
  readonly #stopping = new AbortController();
  readonly #node: NodeState;
  readonly #requests: Requests;
  readonly #sync: Sync;
  readonly #heartbeat: Heartbeat;
  #reviving: Promise<void> | null = null;

  constructor(options: UplinkOptions) {
    const { members, local, node, log } = options;
    const { key, isKept } = nodeKeyIn(options.dataDir);
    const stopped = this.#stopping.signal;
    const description = {
      Address: node.address,
      Meta: node.meta,
      Version: options.version,
      KeepsKey: isKept,
      FailsOver: options.failsOver,
    };
    this.#options = options;
    this.#node = new NodeState(isKept);
    this.#requests = new Requests({ members, node, key, log, signal: stopped });
    const parts = { node: this.#node, requests: this.#requests };
    this.#sync = new Sync({ ...parts, name: node.name, description, local, log, stopped });
    this.#heartbeat = new Heartbeat(this.#node, this.#requests, this.#sync);
  }

  /** Resolves when the members first have everything. */
  get ready(): Promise<void> {
    return this.#sync.ready;
  }

  /** Applies the change if the members accept it, or cannot be asked. Otherwise it rejects, and nothing has changed. */
  propose(prepare: Prepare): Promise<void> {
    return this.#sync.proposals.add(prepare, this.#consentMs);
  }

  /** Waits briefly until the local changes so far have been sent, unless the members are away. */
  async settled(): Promise<void> {
    const { running, failure } = this.#sync;
    if (running !== null && failure === null) await within(patienceMs, running);
  }

  /** Tries again everything that the members have refused, and waits for their answers. */
  async recheck(): Promise<void> {
    this.#sync.recheck();
    await within(this.#consentMs, Promise.resolve(this.#sync.running));
  }

  /** Why consumers may not see what this agent reports. */
  problems(): readonly Problem[] {
    const [problems, reason] = [this.#sync.problems(), this.#heartbeat.failure];
    if (reason === null || this.#sync.failure !== null || !this.#node.getsHeartbeats) return problems;
    return [{ kind: "node", id: this.#options.node.name, reason, isRefusal: false }, ...problems];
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

  /** The node leaves, unless the agent is back within its TTL. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#heartbeat.stop();
    await this.#requests.sendForNode("leave", undefined, AbortSignal.timeout(patienceMs)).catch(() => {});
  }

  get #consentMs(): number {
    return this.#sync.isAway ? patienceMs : consentMs;
  }

  get #isOverdue(): boolean {
    return performance.now() >= this.#node.dueAtMs;
  }

  async #revive(): Promise<void> {
    const synced = this.#heartbeat.send().then(() => this.#sync.running);
    await within(revivalMs, synced);
    // Only once, so that members that take no writes do not delay every read.
    if (this.#isOverdue) this.#node.dueAtMs = Infinity;
    this.#reviving = null;
  }
}
