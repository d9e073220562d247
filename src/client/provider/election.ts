/**
 * Leader election: exactly one of several processes holds the instance `leader` of the service `NAME:leader`. When it
 * goes away, the next one takes over.
 *
 * A process that was paused may believe for a moment that it still leads. So whatever the leader changes elsewhere
 * should carry its token, and be refused when a higher one has been seen ("fencing").
 * https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html
 */

import { randomUUID } from "node:crypto";
import { fullJitter } from "../../base/lib/backoff.ts";
import { untilFree } from "./claim.ts";
import { sleep } from "../lib/clock.ts";
import type { Answer, ClusterClient } from "../cluster/cluster-client.ts";
import { RegistryError } from "../errors.ts";
import { Lease } from "./lease.ts";
import { exactInstancePath, exactInstancesPath, queryString, type GivenName } from "../cluster/paths.ts";
import type { Renewable, Renewer } from "./renewer.ts";
import { isRefusal, Trouble, warnOfRefusal } from "../refusals.ts";
import type { RegisterResponse } from "../types.ts";

export interface ElectionOptions {
  readonly namespace?: string | undefined;
  /**
   * After a crash of the leader the next one takes over within this time. 1,000-86,400,000; default 10,000.
   * While the cluster is in trouble, it may take twice as long.
   */
  readonly ttlMs?: number | undefined;
  /** The version of this program. The history shows it for each leader. */
  readonly version?: string | undefined;
  /** Stops waiting. */
  readonly signal?: AbortSignal | undefined;
}

export interface ElectionParts {
  readonly cluster: ClusterClient;
  readonly renewer: Renewer;
  readonly host: string;
  /** Called once, when the leadership is over. */
  readonly ended: (leadership: Leadership) => void;
}

/** The leader stops this much before its lease ends, because another process may lead from then on. */
export const safetyShareOfTtl = 0.1;
export const electionTtlMsDefault = 10_000;
const retryBounds = { firstMs: 100, maxMs: 5_000 };

export class Leadership {
  /** Higher than that of every leader before, unless the cluster was created again without a backup. */
  readonly token: number;
  readonly #parts: ElectionParts;
  readonly #name: GivenName;
  readonly #renewable: Renewable;
  readonly #lease: Lease;
  /** The cluster that has counted the token. */
  readonly #cluster: string;
  readonly #renewals = new Trouble();
  readonly #over = new AbortController();
  /** False once the claim is lost or given back. During a stop it outlasts `signal`. */
  #hasClaim = true;

  /** Not for users: `Registry.elect` makes it. */
  constructor(parts: ElectionParts, name: GivenName, claim: Answer<RegisterResponse>) {
    const { instance, renewAfterMs } = claim.body;
    const sentAt = claim.firstSentAt;
    const ttlMs = instance.ttlMs * (1 - safetyShareOfTtl);
    this.token = instance.incarnation;
    this.#parts = parts;
    this.#name = name;
    this.#cluster = claim.source.cluster;
    this.#lease = new Lease(parts.cluster.clock, () => this.#end("its lease expired"));
    this.#renewable = {
      name,
      incarnation: () => this.token,
      ttlMs: () => instance.ttlMs,
      renewed: (renewalSentAt, cluster) => {
        // In another cluster, the same incarnation can be the claim of another process.
        if (cluster !== this.#cluster) return this.#end("the cluster was replaced");
        this.#renewals.succeeded();
        this.#lease.granted(renewalSentAt, ttlMs);
      },
      failed: (error) => {
        if (this.#renewals.failed(error)) warnOfRefusal(`the leadership of ${name.service}`, error);
      },
      refused: (code) => this.#end(code),
    };
    this.#lease.granted(sentAt, ttlMs);
    parts.renewer.add(this.#renewable, sentAt, renewAfterMs);
  }

  /**
   * Aborted as soon as this process may not be the leader any more. Pass it to everything that only the
   * leader may do.
   */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  /** Lets the next process lead. Never rejects. */
  async close(): Promise<void> {
    if (!this.#hasClaim) return;
    this.#end("it was closed");
    await this.#resign().catch(() => {});
  }

  /** Not for users: the process stops. Its work is told to end, and nobody else is elected while that goes on. */
  windDown(): void {
    this.#abort("this process stops");
    this.#parts.renewer.add(this.#renewable, this.#parts.cluster.clock.now(), 0);
  }

  /** Not for users: the work may still run. So the next leader waits for `close`, or for the end of the lease. */
  stopRenewing(): void {
    this.#parts.renewer.remove(this.#renewable);
    this.#lease.dropped();
  }

  /** Not for users: the work goes on. So the next leader waits for the end of the lease. */
  abandon(why = "the stop has reached its deadline"): void {
    this.#end(why);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #resign(): Promise<void> {
    const { cluster } = this.#parts;
    const { namespace, service } = this.#name;
    // A new cluster may have given the same token to the next leader, whose claim must stay.
    const { source } = await cluster.call({ method: "GET", path: exactInstancesPath(namespace, service) });
    if (source.cluster !== this.#cluster) return;
    await cluster.call({
      method: "DELETE",
      path: exactInstancePath(this.#name),
      query: queryString({ incarnation: this.token }),
      idempotencyKey: randomUUID(),
    });
  }

  #end(why: string): void {
    if (!this.#hasClaim) return;
    this.#hasClaim = false;
    this.stopRenewing();
    this.#abort(why);
    this.#parts.ended(this);
  }

  #abort(why: string): void {
    const cause = this.#renewals.error ?? undefined;
    const refusal = isRefusal(cause) ? `, after ${cause.message}` : "";
    const message = `the leadership of ${this.#name.service} is over: ${why}${refusal}`;
    this.#over.abort(new RegistryError("closed", message, { cause }));
  }
}

/**
 * Resolves when this process is the leader. Rejects when the registry refuses, or with the signal's reason.
 */
export async function elect(
  parts: ElectionParts,
  election: string,
  options: ElectionOptions,
  signal: AbortSignal,
): Promise<Leadership> {
  const { cluster, host } = parts;
  const { namespace, version, ttlMs = electionTtlMsDefault } = options;
  const name = { namespace, service: `${election}:leader`, id: "leader" };
  for (let failures = 1; ; failures += 1) {
    try {
      await untilFree(cluster, name, signal);
      signal.throwIfAborted();
      // Without the signal: a claim whose response is not awaited would block the next leader for its whole TTL.
      const response = await cluster.call<RegisterResponse>({
        method: "PUT",
        path: exactInstancePath(name),
        headers: { "if-none-match": "*" },
        body: { host, port: 0, version, ttlMs, session: randomUUID() },
        idempotencyKey: randomUUID(),
      });
      const leadership = new Leadership(parts, name, response);
      // A slow response can come after the lease has ended.
      const isLate = cluster.clock.now() >= response.firstSentAt + ttlMs * (1 - safetyShareOfTtl);
      if (!isLate && !signal.aborted) return leadership;
      await leadership.close();
    } catch (error) {
      signal.throwIfAborted();
      const isTaken = error instanceof RegistryError && error.code === "precondition_failed";
      if (error instanceof RegistryError && !error.retryable && !isTaken) throw error;
      if (!isTaken) await sleep(cluster.clock, fullJitter(failures, retryBounds, cluster.random), signal);
    }
  }
}
