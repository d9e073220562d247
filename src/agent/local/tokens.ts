/** Asks the members what a token may do, and remembers it for the time when they are away. */

import type { Grant } from "../../base/lib/access-token.ts";
import { nodeHeader } from "../../base/lib/agent-protocol.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { Rights } from "../../serving/access/rights.ts";
import { isForbidden, type Members } from "../forward/contract.ts";
import type { Time } from "./check.ts";

/** The response of `GET /v1/agent/rights`. */
export interface RightsResponse {
  /** The members ask for no tokens, so this response applies to all. */
  readonly isOpen: boolean;
  readonly grants: readonly Grant[];
  readonly defaultNamespace: string;
  readonly datacenter: string;
  /** Whether the token owns the node of this agent. */
  readonly ownsNode: boolean;
}

interface Remembered {
  readonly response: RightsResponse;
  readonly rights: Rights;
  /** When the members gave it. */
  at: number;
}

/** As Consul's `token_ttl`: a removed token works here for this long. */
const freshMs = 30_000;
/** How long a caller with remembered rights waits for new ones. Its heartbeat may be due. */
const patienceMs = 300;
const timeoutMs = 5_000;
const tokensMax = 2_000;

export class Tokens {
  /** Consul's `down_policy = "deny"`. */
  deniesWhileAway = false;
  /** The most recent last. Refused tokens are not kept, so they cannot push out others. */
  readonly #remembered = new Map<string, Remembered>();
  readonly #asking = new Map<string, Promise<Rights | RollcallError>>();
  readonly #members: Pick<Members, "send">;
  readonly #node: string;
  readonly #time: Time;

  constructor(members: Pick<Members, "send">, node: string, time: Time) {
    this.#node = node;
    this.#members = members;
    this.#time = time;
  }

  /** Throws `forbidden` for an unknown token, and `unavailable` if nobody can tell. */
  async rightsOf(token: string): Promise<Rights> {
    const known = this.known(token);
    if (known !== undefined && this.#time.now() - known.at < freshMs) return known.rights;
    if (!this.#asking.has(token))
      this.#asking.set(
        token,
        this.#ask(token).finally(() => this.#asking.delete(token)),
      );
    const fallback = this.deniesWhileAway ? undefined : known?.rights;
    const impatient = Promise.withResolvers<Rights>();
    const cancel = fallback && this.#time.after(patienceMs, () => impatient.resolve(fallback));
    const answer = await Promise.race([this.#asking.get(token)!, impatient.promise]);
    cancel?.();
    if (answer instanceof Rights) return answer;
    if (answer.code === "forbidden" || fallback === undefined) throw answer;
    return fallback;
  }

  known(token: string): Remembered | undefined {
    const anybody = this.#remembered.get("");
    return anybody?.response.isOpen ? anybody : this.#remembered.get(token);
  }

  /** After a refusal the operator may add a grant, which should count at the next request. */
  doubt(token: string): void {
    const known = this.known(token);
    if (known !== undefined) known.at = -Infinity;
  }

  remember(token: string, response: RightsResponse, at = -Infinity): Rights {
    const rights = new Rights(response.grants, response.defaultNamespace);
    this.#forget(token);
    this.#remembered.set(response.isOpen ? "" : token, { response, rights, at });
    if (this.#remembered.size > tokensMax) this.#remembered.delete(this.#remembered.keys().next().value!);
    return rights;
  }

  #forget(token: string): void {
    if (this.known("")?.response.isOpen) this.#remembered.clear();
    this.#remembered.delete(token);
  }

  async #ask(token: string): Promise<Rights | RollcallError> {
    try {
      const signal = AbortSignal.timeout(timeoutMs);
      const response = await this.#members.send({
        method: "GET",
        path: "/v1/agent/rights?stale",
        token,
        headers: { [nodeHeader]: encodeURIComponent(this.#node) },
        signal,
      });
      const { status, body } = response;
      if (status === 200)
        return this.remember(token, JSON.parse(body.toString()) as RightsResponse, this.#time.now());
      if (!isForbidden(response)) throw new Error(`the member responded with ${status}`);
      this.#forget(token);
      return new RollcallError("forbidden", body.toString());
    } catch (error) {
      return new RollcallError(
        "unavailable",
        `The agent cannot find out what this caller may do: ${(error as Error).message}`,
      );
    }
  }
}
