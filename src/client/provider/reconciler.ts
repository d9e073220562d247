/**
 * The only writer of one instance. It compares what the program wants with what the cluster has acknowledged, and sends the
 * difference, one request at a time. Everything else changes a field, and wakes it.
 *
 * Two rules keep it correct:
 * - A write whose outcome is unknown is settled before the next one, so that it cannot take effect after a newer one.
 * - Only the first registration takes the id from another process. Every later write has a precondition.
 */

import { randomUUID } from "node:crypto";
import { fullJitter } from "../../base/lib/backoff.ts";
import type { Answer, Call, ClusterClient } from "../cluster/cluster-client.ts";
import { exactInstancePath, queryString, type GivenName } from "../cluster/paths.ts";
import { RegistryError } from "../errors.ts";
import { sleep } from "../lib/clock.ts";
import { deferred, until } from "../lib/waiting.ts";
import { asRegistryError, isRefusal } from "../refusals.ts";
import type { CheckDeclaration, DeclarationChange, Instance, RegisterResponse } from "../types.ts";
import { changeOf, type Proposal, type Wanted } from "./wanted.ts";
import { untilFree } from "./claim.ts";
import type { Polling } from "./drain.ts";
import { clusterWaitMs } from "./stop-timetable.ts";

export interface ReconcilerParts {
  readonly cluster: ClusterClient;
  /** For background work, which must not keep the process alive. */
  readonly background: ClusterClient;
  /** Distinguishes this process from an earlier one with the same id. */
  readonly session: string;
  /** The id contains the session, so no other process can have it. */
  readonly isIdPrivate: boolean;
  readonly checks: readonly CheckDeclaration[] | undefined;
  /** Called with every revision that has been written. */
  readonly wrote: (cluster: string, revision: number) => void;
}

/** The handle of the instance. It keeps the lease, and tells the program. */
export interface Owner {
  hasLease(): boolean;
  /** @param sentAt When the registration was first sent. */
  registered(response: RegisterResponse, sentAt: number): void;
  changed(instance: Instance, sentAt: number): void;
  /** The lease must not be renewed any more. `other_cluster`: the instance may still be listed. */
  unlisted(reason: "not_registered" | "superseded" | "other_cluster"): void;
  /** A request has got its result. */
  succeeded(): void;
  /** A request has failed, and is tried again. */
  failed(error: RegistryError): void;
  /** A change was refused, and no call waits for it. */
  dropped(error: RegistryError): void;
}

interface Listed {
  readonly kind: "listed";
  readonly cluster: string;
  readonly incarnation: number;
  /** The two fields that change without a call of `update`, as acknowledged. Undefined while that is unknown. */
  status: string | undefined;
  host: string | undefined;
  /** The revision at which an operator's drain was seen that the program wants to end. */
  drainedAt?: number | undefined;
}

/** What the cluster has under the id. */
type Known =
  | Listed
  | { readonly kind: "absent" | "unsure" | "taken" }
  /** A registration that is not newer than ours, such as one from a backup. */
  | { readonly kind: "outdated"; readonly instance: Instance };

interface Write {
  readonly call: Omit<Call, "path"> & { readonly idempotencyKey: string };
  readonly firstSentAt: number;
  readonly done: (response: Answer<RegisterResponse>, firstSentAt: number) => void;
  /** Gets an error whose outcome is certain. Throws it to try again after a pause. */
  readonly failed: (error: RegistryError) => void;
  /** The cluster has a result for its key. */
  hasResult?: true;
}

type Step = () => Promise<void>;

const retryBounds = { firstMs: 200, maxMs: 10_000 };
const ttlMsDefault = 30_000;

export class Reconciler {
  readonly #parts: ReconcilerParts;
  readonly #name: GivenName;
  readonly #wanted: Wanted;
  readonly #owner: Owner;
  #cluster: ClusterClient;
  #known: Known = { kind: "absent" };
  /** The last registration that the cluster has acknowledged. */
  #last: Instance | undefined;
  /** The write that is on its way, or whose outcome is unknown. */
  #unsettled: Write | undefined;
  /** Set while a drain is awaited. */
  #drained: ((response: { readonly polling?: Polling } | undefined) => void) | undefined;
  #running: Promise<boolean> | undefined;
  #isAbandoned = false;
  /** Ends a pause. */
  #woken = new AbortController();
  /** Ends the request that is on its way. */
  #interrupted = new AbortController();
  #firstTimeoutMs: number | undefined;

  constructor(parts: ReconcilerParts, name: GivenName, wanted: Wanted, owner: Owner) {
    this.#parts = parts;
    this.#name = name;
    this.#wanted = wanted;
    this.#owner = owner;
    this.#cluster = parts.cluster;
  }

  /**
   * Starts the loop, unless it runs. Resolves with true when the instance is certainly gone, or with false after `abandon`.
   *
   * @param timeoutMs For the first request.
   */
  run(timeoutMs?: number): Promise<boolean> {
    if (this.#running === undefined) this.#firstTimeoutMs = timeoutMs;
    return (this.#running ??= this.#loop());
  }

  get isListed(): boolean {
    return this.#known.kind === "listed";
  }

  /** Something that is wanted has changed. */
  wake(): void {
    this.#woken.abort();
  }

  /** A renewal was acknowledged. Returns false if another cluster did that, where the incarnation means nothing. */
  renewed(cluster: string): boolean {
    const known = this.#known;
    if (known.kind === "listed" && known.cluster !== cluster) this.unlisted("other_cluster");
    this.wake();
    return this.isListed;
  }

  unlisted(reason: Parameters<Owner["unlisted"]>[0]): void {
    this.#known = { kind: reason === "superseded" ? "taken" : "unsure" };
    this.#owner.unlisted(reason);
    this.wake();
  }

  /** From now on the instance is draining. Resolves with undefined if there is nothing to drain, or that is refused. */
  drain(): Promise<{ readonly polling?: Polling } | undefined> {
    if (this.#wanted.phase !== "serving") return Promise.resolve(undefined);
    this.#wanted.phase = "draining";
    if (this.#running === undefined) return Promise.resolve(undefined);
    if (this.#known.kind === "taken") this.#interrupt();
    this.wake();
    return new Promise((resolve) => (this.#drained = resolve));
  }

  /** Removes the instance. Resolves as `run` does. */
  remove(): Promise<boolean> {
    this.#wanted.phase = "gone";
    this.#endDrain();
    if (this.#known.kind === "listed" && !this.#isIncarnationSafe) this.#known = { kind: "unsure" };
    // Only the response to a registration says which incarnation to remove.
    if (this.#unsettled?.call.method !== "PUT") this.#interrupt();
    this.wake();
    return this.run();
  }

  /** The loop does not keep the process alive any more. */
  detach(): void {
    this.#cluster = this.#parts.background;
    this.#interrupt();
  }

  abandon(): void {
    this.#isAbandoned = true;
    this.#interrupt();
  }

  /** After a long silence the cluster may be a new one, in which another process has our id and our incarnation. */
  get #isIncarnationSafe(): boolean {
    return this.#parts.isIdPrivate || this.#owner.hasLease();
  }

  #interrupt(): void {
    this.#interrupted.abort();
    this.wake();
  }

  #endDrain(response?: { readonly polling?: Polling }): void {
    this.#drained?.(response);
    this.#drained = undefined;
  }

  async #loop(): Promise<boolean> {
    for (let failures = 0; !this.#isAbandoned;) {
      if (this.#woken.signal.aborted) this.#woken = new AbortController();
      if (this.#interrupted.signal.aborted) this.#interrupted = new AbortController();
      const step = this.#nextStep();
      if (step === undefined) {
        if (this.#wanted.phase === "gone") return true;
        this.#endDrain();
        await until(this.#woken.signal, deferred().promise);
        continue;
      }
      try {
        await step();
        failures = 0;
        this.#owner.succeeded();
      } catch (thrown) {
        if (this.#interrupted.signal.aborted) continue;
        const error = asRegistryError(thrown);
        if (isRefusal(error)) this.#endDrain();
        this.#owner.failed(error);
        failures += 1;
        await sleep(this.#cluster.clock, this.#pauseMs(failures), this.#woken.signal).catch(() => {});
      }
    }
    return false;
  }

  /** Short enough that the instance is listed within one TTL of the cluster's return. */
  #pauseMs(failures: number): number {
    const ttlMs = this.#last?.ttlMs ?? (Number(this.#wanted.declaration().ttlMs) || ttlMsDefault);
    const maxMs = Math.max(retryBounds.firstMs, Math.min(retryBounds.maxMs, ttlMs / 3));
    return fullJitter(failures, { ...retryBounds, maxMs }, this.#cluster.random);
  }

  /** Undefined if there is nothing to do now. */
  #nextStep(): Step | undefined {
    const known = this.#known;
    const { phase } = this.#wanted;
    const write = this.#unsettled;
    // A late change of an incarnation does no harm once that incarnation is removed or replaced.
    if (write !== undefined && (write.call.method === "PUT" || (known.kind === "listed" && phase !== "gone")))
      return () => this.#settle(write);
    this.#unsettled = undefined;
    switch (known.kind) {
      case "unsure":
        return this.#parts.isIdPrivate && phase === "serving" ? () => this.#register({}) : () => this.#look();
      case "absent": {
        const mayTake = this.#last === undefined || this.#parts.isIdPrivate;
        return phase === "serving"
          ? () => this.#register(mayTake ? {} : { "if-none-match": "*" })
          : undefined;
      }
      case "outdated":
        if (phase === "gone") return () => this.#deregister(known.instance.incarnation);
        return () => this.#register({ "if-match": `"${known.instance.revision}"` });
      case "taken":
        return phase === "serving" ? () => this.#awaitFree() : undefined;
      case "listed":
        if (phase === "gone") return () => this.#deregister(known.incarnation);
        // Otherwise the next renewal shows which cluster this is.
        return this.#isIncarnationSafe ? this.#nextChange(known) : undefined;
    }
  }

  /** One field at a time, so that a refused host does not hold back the status. */
  #nextChange(listed: Listed): Step | undefined {
    if (this.#drained !== undefined) return () => this.#drain(listed);
    const proposals = this.#wanted.next();
    if (proposals.length > 0) return () => this.#change(listed, changeOf(proposals), proposals);
    const { status = "up", host } = this.#wanted.declaration();
    if (status !== listed.status) return () => this.#change(listed, { status }, []);
    return host === listed.host ? undefined : () => this.#change(listed, { host }, []);
  }

  #register(headers: Readonly<Record<string, string>>): Promise<void> {
    const proposals = this.#wanted.together();
    const declaration = this.#wanted.declaration(proposals);
    const { checks, session } = this.#parts;
    return this.#write(
      { method: "PUT", headers, body: { ...declaration, checks, session } },
      ({ body, source }, sentAt) => {
        const { status = "up", host } = declaration;
        const { incarnation } = (this.#last = body.instance);
        this.#known = { kind: "listed", cluster: source.cluster, incarnation, status, host };
        this.#owner.registered(body, sentAt);
        this.#wanted.accept(proposals);
      },
      (error) => {
        if (error.code === "precondition_failed") this.#known = { kind: "unsure" };
        // The instance is registered without the changes, which then follow one by one.
        else if (refusesChange(error) && proposals.length > 0)
          for (const one of proposals) one.isAlone = true;
        else throw error;
      },
    );
  }

  #change(listed: Listed, change: DeclarationChange, proposals: readonly Proposal[]): Promise<void> {
    const wanted = this.#wanted.declaration(proposals);
    const status = change.status === undefined ? undefined : (wanted.status ?? "up");
    // A patch that names no incarnation ends an operator's drain. Its precondition is the revision of the response before.
    const mayEndDrain = proposals.length > 0 && status !== undefined && status !== "draining";
    const ifRevision = mayEndDrain ? listed.drainedAt : undefined;
    const condition =
      ifRevision === undefined
        ? { query: queryString({ incarnation: listed.incarnation }) }
        : { headers: { "if-match": `"${ifRevision}"` } };
    listed.drainedAt = undefined;
    if (status !== undefined) listed.status = undefined;
    if (change.host !== undefined) listed.host = undefined;
    return this.#write(
      { method: "PATCH", ...condition, body: { ...change, status } },
      ({ body: { instance }, source }, sentAt) => {
        if (this.#known !== listed) return;
        if (source.cluster !== listed.cluster) return this.unlisted("other_cluster");
        listed.status = status ?? listed.status;
        listed.host = change.host ?? listed.host;
        this.#last = instance;
        this.#owner.changed(instance, sentAt);
        // An override hides a drain.
        const mayBeDrained = instance.status === "draining" || "override" in instance;
        if (mayEndDrain && ifRevision === undefined && mayBeDrained) listed.drainedAt = instance.revision;
        else this.#wanted.accept(proposals);
      },
      (error) => {
        if (this.#isUnlistedBy(error, listed) || error.code === "precondition_failed") return;
        const [first] = proposals;
        if (first === undefined || !refusesChange(error)) throw error;
        if (proposals.length > 1) for (const one of proposals) one.isAlone = true;
        else if (!this.#wanted.drop(first, error)) this.#owner.dropped(error);
      },
    );
  }

  async #drain(listed: Listed): Promise<void> {
    try {
      const { body } = await this.#call<{ readonly polling?: Polling }>({
        method: "POST",
        path: `${exactInstancePath(this.#name)}/drain`,
        query: queryString({ incarnation: listed.incarnation }),
        body: { reason: "the process is ending", waitMs: clusterWaitMs - 1_000 },
        timeoutMs: clusterWaitMs,
        attemptTimeoutMs: clusterWaitMs,
      });
      listed.status = "draining";
      this.#endDrain(body);
    } catch (error) {
      if (!(error instanceof RegistryError) || !this.#isUnlistedBy(error, listed)) throw error;
    }
  }

  #deregister(incarnation: number): Promise<void> {
    return this.#write(
      { method: "DELETE", query: queryString({ incarnation }) },
      () => (this.#known = { kind: "absent" }),
      (error) => {
        if (error.code === "superseded") this.#known = { kind: "taken" };
        // A backup may have brought back an earlier incarnation.
        else if (error.code === "not_registered") this.#known = { kind: "unsure" };
        else throw error;
      },
    );
  }

  /** Finds out who has the id. An empty patch is never stale, and needs no right to read. */
  async #look(): Promise<void> {
    try {
      const { instance } = (await this.#call<RegisterResponse>({ method: "PATCH", body: {} })).body;
      const last = this.#last;
      // A new cluster counts from 1 again, so the incarnation alone does not say which registration is newer.
      const isOlder =
        last !== undefined &&
        instance.incarnation <= last.incarnation &&
        instance.registeredAt <= last.registeredAt;
      if (isOlder || this.#parts.isIdPrivate) this.#known = { kind: "outdated", instance };
      else this.unlisted("superseded");
    } catch (error) {
      if (!(error instanceof RegistryError) || error.code !== "not_registered") throw error;
      this.#known = { kind: "absent" };
    }
  }

  async #awaitFree(): Promise<void> {
    await untilFree(this.#parts.background, this.#name, this.#interrupted.signal);
    this.#known = { kind: "absent" };
  }

  #isUnlistedBy({ code }: RegistryError, listed: Listed): boolean {
    if (code !== "not_registered" && code !== "superseded") return false;
    if (this.#known === listed) this.unlisted(code);
    return true;
  }

  #write(call: Omit<Call, "path">, done: Write["done"], failed: Write["failed"]): Promise<void> {
    const firstSentAt = this.#cluster.clock.now();
    return this.#send({ call: { ...call, idempotencyKey: randomUUID() }, firstSentAt, done, failed });
  }

  async #send(write: Write): Promise<void> {
    this.#unsettled = write;
    let response: Answer<RegisterResponse>;
    try {
      response = await this.#call(write.call);
      // A proxy can respond in place of a member.
      if (write.call.method !== "DELETE" && typeof response.body.instance?.incarnation !== "number")
        throw new RegistryError("unavailable", `${response.server} is not a Rollcall member`, {
          retryable: true,
        });
    } catch (error) {
      if (this.#interrupted.signal.aborted) throw error;
      const failure = asRegistryError(error);
      const isResult = isRefusal(failure) && failure.status !== 401 && failure.status !== 403;
      if (failure.outcome === "unknown" || (write.hasResult && !isResult)) throw failure;
      this.#unsettled = undefined;
      return write.failed(failure);
    }
    this.#unsettled = undefined;
    this.#parts.wrote(response.source.cluster, response.body.revision);
    write.done(response, write.firstSentAt);
  }

  /**
   * Uses the write's idempotency key for a request that cannot succeed. If the key was unused, the write can never take
   * effect any more, and the loop sends what is wanted now. Otherwise a repeat of the write only fetches its result.
   */
  async #settle(write: Write): Promise<void> {
    if (write.hasResult) return this.#send(write);
    const { idempotencyKey } = write.call;
    try {
      await this.#call({ method: "PATCH", query: queryString({ incarnation: 0 }), body: {}, idempotencyKey });
      // A registry in memory returns the first result, whatever the request is.
      write.hasResult = true;
    } catch (error) {
      const { code } = asRegistryError(error);
      if (code === "conflict") write.hasResult = true;
      else if (code === "not_registered" || code === "superseded") this.#unsettled = undefined;
      else throw error;
    }
  }

  #call<Body>(call: Omit<Call, "path"> & { readonly path?: string }): Promise<Answer<Body>> {
    const timeoutMs = this.#firstTimeoutMs;
    this.#firstTimeoutMs = undefined;
    return this.#cluster.call({
      path: exactInstancePath(this.#name),
      timeoutMs,
      ...call,
      signal: this.#interrupted.signal,
    });
  }
}

/** A token that is not accepted says nothing about the change. */
function refusesChange(error: RegistryError): boolean {
  return isRefusal(error) && error.code !== "unauthenticated";
}
