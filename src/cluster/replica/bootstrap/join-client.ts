/** Asks a running cluster to add this member (`--join`), through the client API of any of its members. */

import { connectionFailure } from "../../../base/lib/connection-failure.ts";
import type { JoinTarget } from "./bootstrap.ts";
import type { BootstrapPeer } from "./bootstrap-port.ts";

const responseTimeoutMs = 5_000;

export class JoinClient implements JoinTarget {
  readonly #url: string;
  readonly #token: string | null;

  /** `url`: the client URL of any member. `token`: null if the cluster needs none. */
  constructor(url: string, token: string | null = null) {
    this.#url = url;
    this.#token = token;
  }

  /** The cluster's members and their peer URLs. Rejects with a sentence for the operator. */
  async members(): Promise<readonly BootstrapPeer[]> {
    const body = await this.#ask("GET", "/v1/cluster", null);
    const { members } = body as { readonly members?: readonly BootstrapPeer[] };
    return (members ?? []).map(({ id, peerUrl }) => ({ id, peerUrl }));
  }

  /** Asks to be added as a learner. Rejects with a sentence for the operator. */
  async add(self: {
    readonly id: string;
    readonly peerUrl: string;
    readonly clientUrl: string;
  }): Promise<void> {
    await this.#ask("POST", "/v1/cluster/members", self);
  }

  async #ask(method: string, path: string, body: unknown): Promise<unknown> {
    let response: Response;
    try {
      response = await fetch(new URL(path, this.#url), {
        method,
        headers: {
          "content-type": "application/json",
          ...(this.#token !== null && { authorization: `Bearer ${this.#token}` }),
        },
        signal: AbortSignal.timeout(responseTimeoutMs),
        ...(body === null ? {} : { body: JSON.stringify(body) }),
      });
    } catch (error) {
      // `fetch` only says that it failed, and has the reason as the cause.
      const why = connectionFailure((error as Error).cause ?? error);
      throw new Error(`the cluster to join cannot be reached at ${this.#url}: ${why}`, { cause: error });
    }
    const json = (await response.json().catch(() => ({}))) as { readonly detail?: string };
    if (!response.ok) throw new Error(`${this.#url} refused: ${json.detail ?? `status ${response.status}`}`);
    return json;
  }
}

/**
 * The cluster of a member that waits for an operator to replace it. `known`: where the other members were, the latest
 * address last. `join` is asked first, but its member or its token may be long gone.
 */
export function formerCluster(known: readonly BootstrapPeer[], join: JoinTarget | null): JoinTarget {
  const peers = [...new Map(known.map((peer) => [peer.id, peer])).values()];
  return {
    members: () => join?.members().catch(() => peers) ?? Promise.resolve(peers),
    add: () => Promise.resolve(),
  };
}
