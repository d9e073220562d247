/**
 * Sends the uplink's own requests, and tells a refusal from a failure. `protocols/consul/agents/README.md` lists them.
 */

import { agentHeader } from "../../base/lib/agent-protocol.ts";
import type { Logger } from "../../base/observability/logger.ts";
import { isForbidden, type MemberRequest, type Members } from "../forward/contract.ts";

/** The members have understood the request, and the same request would be refused again. */
export class Refusal extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The members do not have the node as this agent knows it. */
export class Outdated extends Refusal {}

interface Sender {
  readonly members: Members;
  readonly node: { readonly name: string; readonly address: string };
  readonly key: string;
  readonly log: Pick<Logger, "warn">;
  readonly signal: AbortSignal;
}

export class Requests {
  /** The agent's own. */
  token = "";
  /** Why the members refuse `token`, while the key alone keeps the node. Null if they accept it. */
  tokenRefusal: string | null = null;
  /** How often a response came from another cluster than the one before, as it does after a restore. */
  clusterChanges = 0;
  #clusterId: unknown;
  readonly #sender: Sender;

  constructor(sender: Sender) {
    this.#sender = sender;
  }

  /**
   * For the node itself. If the agent's token is refused, the request is sent again with the key alone, so that the end
   * of a token takes no service down. From then on only claims try the token.
   */
  async sendForNode<Result>(route: string, body?: object, signal?: AbortSignal): Promise<Result> {
    const isClaim = route === "claim";
    if (this.tokenRefusal !== null && !isClaim) return this.send(route, "", body, signal);
    try {
      const result = await this.send<Result>(route, this.token, body, signal);
      if (isClaim) this.tokenRefusal = null;
      return result;
    } catch (refusal) {
      if (!(refusal instanceof Refusal && refusal.status === 403)) throw refusal;
      const result = await this.send<Result>(isClaim ? "reclaim" : route, "", body, signal).catch(
        (error: unknown) => Promise.reject(isClaim && error instanceof Refusal ? refusal : (error as Error)),
      );
      if (this.tokenRefusal === null)
        this.#sender.log.warn({ error: refusal.message }, "the agent's token is refused: give it a new one");
      this.tokenRefusal = refusal.message;
      return result;
    }
  }

  send<Result>(route: string, token: string, body?: object, signal = this.#sender.signal): Promise<Result> {
    const { node, key } = this.#sender;
    return this.#ask({
      method: "PUT",
      path: `/v1/rollcall/${route}/${encodeURIComponent(node.name)}`,
      token,
      headers: { [agentHeader]: `${key} ${encodeURIComponent(node.address)}` },
      body: body === undefined ? "" : JSON.stringify(body),
      signal,
    });
  }

  /** Rejects with a `Refusal` if the members do not know the token. */
  show(token: string): Promise<unknown> {
    return this.#ask({ method: "GET", path: "/v1/agent/rights?stale", token, signal: this.#sender.signal });
  }

  async #ask<Result>(request: MemberRequest): Promise<Result> {
    const response = await this.#sender.members.send({ ...request, isRepeatable: true, isBackground: true });
    const [status, text] = [response.status, response.body.toString().trim()];
    if (status === 200) {
      const clusterId = response.headers["rollcall-cluster"];
      if (clusterId !== (this.#clusterId ?? clusterId)) this.clusterChanges += 1;
      this.#clusterId = clusterId;
      return JSON.parse(text) as Result;
    }
    // After many wrong tokens, a member's 429 names only its limit.
    if (isForbidden(response))
      throw new Refusal(403, status === 403 ? text : "The token is unknown, or has ended.");
    if (status === 404) throw new Refusal(status, "This agent needs members of 1.4.0 or later.");
    if (status === 409) throw new Outdated(status, text);
    throw status === 400 || status === 413 ? new Refusal(status, text) : new Error(text);
  }
}
