/**
 * The only writer of one instance. Its loop asks `next-action.ts` what to do, sends that one request, and notes what the
 * response says about the cluster. Everything else changes a field, and wakes the loop.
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
import { until } from "../lib/waiting.ts";
import { asRegistryError, isRefusal } from "../refusals.ts";
import type { CheckDeclaration, Instance, RegisterResponse } from "../types.ts";
import type { Proposal, Wanted } from "./wanted.ts";
import { untilFree } from "./claim.ts";
import { nextAction, type Action, type Known, type Listed, type Patch } from "./next-action.ts";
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

/** A request that changes the instance. It is kept until its outcome is known, which may take several turns of the loop. */
interface Write {
  readonly kind: "register" | "patch" | "deregister";
  readonly call: Omit<Call, "path"> & { readonly idempotencyKey: string };
  readonly firstSentAt: number;
  readonly onSuccess: (response: Answer<RegisterResponse>, firstSentAt: number) => void;
  /** Gets an error whose outcome is certain. Throws it to try again after a pause. */
  readonly onError: (error: RegistryError) => void;
  /** The cluster has a result for the idempotency key, so a repeat only fetches that result. */
  hasResult?: true;
}

interface DrainResponse {
  readonly polling?: Polling;
}

const retryBounds = { firstMs: 200, maxMs: 10_000 };
const ttlMsDefault = 30_000;
/** The history keeps no more. */
const reasonChars = 256;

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
  /** Set while the promise of `drain` is pending. */
  #resolveDrain: ((response: DrainResponse | undefined) => void) | undefined;
  #running: Promise<boolean> | undefined;
  #isAbandoned = false;
  #removalHeaders: Readonly<Record<string, string>> = {};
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
  drain(): Promise<DrainResponse | undefined> {
    if (this.#wanted.phase !== "serving") return Promise.resolve(undefined);
    this.#wanted.phase = "draining";
    if (this.#running === undefined) return Promise.resolve(undefined);
    if (this.#known.kind === "taken") this.#interrupt();
    this.wake();
    return new Promise((resolve) => (this.#resolveDrain = resolve));
  }

  /** Removes the instance. Resolves as `run` does. */
  remove(reason?: string): Promise<boolean> {
    if (reason !== undefined)
      this.#removalHeaders = {
        "rollcall-reason": encodeURIComponent(String(reason).slice(0, reasonChars).toWellFormed()),
      };
    this.#wanted.phase = "gone";
    this.#endDrainWait();
    if (this.#known.kind === "listed" && !this.#isIncarnationSafe) this.#known = { kind: "unsure" };
    // Only the response to a registration says which incarnation to remove.
    if (this.#unsettled?.kind !== "register") this.#interrupt();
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

  #endDrainWait(response?: DrainResponse): void {
    this.#resolveDrain?.(response);
    this.#resolveDrain = undefined;
  }

  async #loop(): Promise<boolean> {
    for (let failures = 0; !this.#isAbandoned;) {
      if (this.#woken.signal.aborted) this.#woken = new AbortController();
      if (this.#interrupted.signal.aborted) this.#interrupted = new AbortController();
      const action = this.#nextAction();
      // A write that need not be settled can do no harm any more.
      if (action.kind !== "settle") this.#unsettled = undefined;
      if (action.kind === "none") {
        if (this.#wanted.phase === "gone") return true;
        this.#endDrainWait();
        const never = Promise.withResolvers().promise;
        await until(this.#woken.signal, never);
        continue;
      }
      try {
        await this.#perform(action);
        failures = 0;
        this.#owner.succeeded();
      } catch (thrown) {
        if (this.#interrupted.signal.aborted) continue;
        const error = asRegistryError(thrown);
        if (isRefusal(error)) this.#endDrainWait();
        this.#owner.failed(error);
        failures += 1;
        await sleep(this.#cluster.clock, this.#pauseMs(failures), this.#woken.signal).catch(() => {});
      }
    }
    return false;
  }

  #nextAction(): Action {
    return nextAction({
      wanted: this.#wanted,
      known: this.#known,
      unsettled: this.#unsettled?.kind,
      hasRegistered: this.#last !== undefined,
      isIdPrivate: this.#parts.isIdPrivate,
      isIncarnationSafe: this.#isIncarnationSafe,
      isDrainAwaited: this.#resolveDrain !== undefined,
    });
  }

  /** Rejects if the loop should pause before its next action. */
  #perform(action: Exclude<Action, { kind: "none" }>): Promise<void> {
    switch (action.kind) {
      case "register":
        return this.#register(action.precondition);
      case "patch":
        return this.#patch(action);
      case "drain":
        return this.#drain(action.listed);
      case "deregister":
        return this.#deregister(action.incarnation);
      case "lookUp":
        return this.#lookUp();
      case "awaitFree":
        return this.#awaitFree();
      case "settle":
        return this.#settle(this.#unsettled!);
    }
  }

  /** Short enough that the instance is listed within one TTL of the cluster's return. */
  #pauseMs(failures: number): number {
    const ttlMs = this.#last?.ttlMs ?? (Number(this.#wanted.declaration().ttlMs) || ttlMsDefault);
    const maxMs = Math.max(retryBounds.firstMs, Math.min(retryBounds.maxMs, ttlMs / 3));
    return fullJitter(failures, { ...retryBounds, maxMs }, this.#cluster.random);
  }

  #register(precondition: Readonly<Record<string, string>>): Promise<void> {
    const proposals = this.#wanted.together();
    const declaration = this.#wanted.declaration(proposals);
    const { checks, session } = this.#parts;
    return this.#write({
      kind: "register",
      call: { method: "PUT", headers: precondition, body: { ...declaration, checks, session } },
      onSuccess: ({ body, source }, sentAt) => {
        const { status = "up", host } = declaration;
        const { incarnation } = body.instance;
        this.#last = body.instance;
        this.#known = { kind: "listed", cluster: source.cluster, incarnation, status, host };
        this.#owner.registered(body, sentAt);
        this.#wanted.accept(proposals);
      },
      onError: (error) => {
        if (error.code === "precondition_failed") this.#known = { kind: "unsure" };
        // The instance is then registered without the changes, which follow one by one.
        else if (refusesChange(error) && proposals.length > 0) sendSeparately(proposals);
        else throw error;
      },
    });
  }

  #patch(patch: Patch): Promise<void> {
    const { listed, change } = patch;
    // Until the response arrives, the cluster may have the old value or the new one.
    const { status, host } = change;
    if (status !== undefined) listed.status = undefined;
    if (host !== undefined) listed.host = undefined;
    return this.#write({
      kind: "patch",
      call: { method: "PATCH", query: queryString({ incarnation: listed.incarnation }), body: change },
      onSuccess: (response, sentAt) => this.#patchSucceeded(patch, response, sentAt),
      onError: (error) => this.#patchFailed(patch, error),
    });
  }

  #patchSucceeded(patch: Patch, { body, source }: Answer<RegisterResponse>, sentAt: number): void {
    const { listed, change, proposals } = patch;
    const { instance } = body;
    // That registration has ended meanwhile.
    if (this.#known !== listed) return;
    if (source.cluster !== listed.cluster) return this.unlisted("other_cluster");
    listed.status = change.status ?? listed.status;
    listed.host = change.host ?? listed.host;
    this.#last = instance;
    this.#owner.changed(instance, sentAt);
    this.#wanted.accept(proposals);
  }

  #patchFailed({ listed, proposals }: Patch, error: RegistryError): void {
    if (this.#noteIfUnlisted(error, listed)) return;
    if (proposals.length === 0 || !refusesChange(error)) throw error;
    if (proposals.length > 1) return sendSeparately(proposals);
    const hasToldCaller = this.#wanted.drop(proposals[0]!, error);
    if (!hasToldCaller) this.#owner.dropped(error);
  }

  async #drain(listed: Listed): Promise<void> {
    try {
      const { body } = await this.#call<DrainResponse>({
        method: "POST",
        path: `${exactInstancePath(this.#name)}/drain`,
        query: queryString({ incarnation: listed.incarnation }),
        body: { reason: "the process is ending", waitMs: clusterWaitMs - 1_000 },
        timeoutMs: clusterWaitMs,
        attemptTimeoutMs: clusterWaitMs,
      });
      listed.status = "draining";
      this.#endDrainWait(body);
    } catch (error) {
      if (!(error instanceof RegistryError) || !this.#noteIfUnlisted(error, listed)) throw error;
    }
  }

  #deregister(incarnation: number): Promise<void> {
    return this.#write({
      kind: "deregister",
      call: { method: "DELETE", headers: this.#removalHeaders, query: queryString({ incarnation }) },
      onSuccess: () => (this.#known = { kind: "absent" }),
      onError: (error) => {
        if (error.code === "superseded") this.#known = { kind: "taken" };
        // A backup may have brought back an earlier incarnation.
        else if (error.code === "not_registered") this.#known = { kind: "unsure" };
        else throw error;
      },
    });
  }

  /** Finds out who has the id. An empty patch is never stale, and needs no right to read. */
  async #lookUp(): Promise<void> {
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

  /** Returns whether the error says that the registration is gone. */
  #noteIfUnlisted({ code }: RegistryError, listed: Listed): boolean {
    if (code !== "not_registered" && code !== "superseded") return false;
    if (this.#known === listed) this.unlisted(code);
    return true;
  }

  #write(
    write: Pick<Write, "kind" | "onSuccess" | "onError"> & { readonly call: Omit<Call, "path"> },
  ): Promise<void> {
    const firstSentAt = this.#cluster.clock.now();
    return this.#send({ ...write, call: { ...write.call, idempotencyKey: randomUUID() }, firstSentAt });
  }

  /** The write stays unsettled unless the response says for certain whether it took effect. */
  async #send(write: Write): Promise<void> {
    this.#unsettled = write;
    let response: Answer<RegisterResponse>;
    try {
      response = await this.#call(write.call);
      // A proxy can respond in place of a member.
      if (write.kind !== "deregister" && typeof response.body.instance?.incarnation !== "number")
        throw new RegistryError("unavailable", `${response.server} is not a Rollcall member`, {
          retryable: true,
        });
    } catch (error) {
      if (this.#interrupted.signal.aborted) throw error;
      const failure = asRegistryError(error);
      if (failure.outcome === "unknown") throw failure;
      // The repeat has failed before it could fetch the result.
      if (write.hasResult && !isResultOfWrite(failure)) throw failure;
      this.#unsettled = undefined;
      return write.onError(failure);
    }
    this.#unsettled = undefined;
    this.#parts.wrote(response.source.cluster, response.body.revision);
    write.onSuccess(response, write.firstSentAt);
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

/** The cluster checks the token before it looks for a stored result. */
function isResultOfWrite(error: RegistryError): boolean {
  return isRefusal(error) && error.status !== 401 && error.status !== 403;
}

/** The cluster has refused these proposals together. One request for each shows which of them is wrong. */
function sendSeparately(proposals: readonly Proposal[]): void {
  for (const proposal of proposals) proposal.isAlone = true;
}
