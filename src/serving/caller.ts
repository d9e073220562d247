/** The `Caller` of contract.ts: every read and write of a protocol passes its checks. */

import { setImmediate as nextTurn } from "node:timers/promises";
import type { AccessRight, AccessToken } from "../base/lib/access-token.ts";
import { RollcallError } from "../base/lib/errors.ts";
import type { AddLogin } from "../state/administration/commands.ts";
import type { Command, CommandResult } from "../state/machine/commands.ts";
import type { MachineView } from "../state/machine/view.ts";
import type { Register } from "../state/registry/commands.ts";
import type { Consumed } from "./clients/clients.ts";
import { clusterOperations } from "./cluster-operations.ts";
import { clientGone, isClientGone, signalOf, type IncomingRequest } from "./request.ts";
import { needsOf, type Need } from "./access/command-rights.ts";
import {
  registerAgain,
  renewalError,
  unknownStaleMs,
  type ClusterOperations,
  type MemberFacts,
  type ReadOptions,
  type Renewal,
  type RenewalResult,
  type Renewed,
} from "./member.ts";
import type { RecentPause } from "../cluster/runtime/recent-pause.ts";
import type {
  Caller,
  Core,
  NewInstance,
  Subscription,
  SubscriptionOptions,
  SuccessOf,
  WriteLimits,
} from "./contract.ts";
import type { Following, Selection, Sink } from "./follow/selection.ts";
import { mayUseLease, withWriterLimits } from "./access/lease-owners.ts";
import type { Admission } from "./overload/admission.ts";
import type { Policy } from "./policy.ts";
import { withoutLookalikes } from "./access/provider-keys.ts";
import { resourceInWords, Rights, serviceResource, type Resource } from "./access/rights.ts";
import type { RunningMember } from "./running-member.ts";
import type { Slot } from "./overload/slot.ts";
import type { Turns } from "./overload/turns.ts";
import { timeouts } from "./limits.ts";
import { originOf, type Identity, type CallerIdentity } from "./access/identity.ts";
import { accessTokenOf, type Tokens } from "./access/tokens.ts";
import { errorOfFailure, withConditions, type Retries } from "./writes/update.ts";
import { hasTimeToSpare, RenewalRounds, roundMs } from "./writes/renewal-rounds.ts";
import type { Deadline } from "../state/registry/view.ts";
import { View } from "./reads/view.ts";
import { notAllowed, type RefusalLog } from "./access/refusals.ts";

/** What a caller shares with the core that admitted it. */
export interface CallerHost {
  readonly core: Core;
  readonly pause: RecentPause;
  readonly tokens: Tokens;
  /** Throws `unavailable` until the member runs. */
  running(): RunningMember;
  /** Checks the token and the rate limits. Only an unknown token, or a request beyond its rate limit, waits. */
  callerOf(
    request: IncomingRequest,
    policy: Policy,
    slot: Slot | null,
    token?: string,
  ): AdmittedCaller | Promise<AdmittedCaller>;
  readonly admission: Admission;
  readonly turns: Turns;
  readonly retries: Retries;
  /** Whether renewals may wait for each other. */
  readonly hasRounds: boolean;
  readonly refusals: RefusalLog;
  /** Records the refusal, and returns the error. */
  refused(request: IncomingRequest, token: AccessToken | null, error: RollcallError): RollcallError;
}

export class AdmittedCaller implements Caller {
  hasWaitedForRound = false;
  readonly request: IncomingRequest;
  readonly identity: CallerIdentity;
  readonly #host: CallerHost;
  readonly #policy: Policy;
  /** Null for a connection, and for the member itself. */
  readonly #slot: Slot | null;
  #view: MachineView | null = null;

  constructor(
    host: CallerHost,
    request: IncomingRequest,
    identity: Identity,
    policy: Policy,
    slot: Slot | null,
  ) {
    this.#host = host;
    this.request = request;
    this.identity = { token: identity.token, rights: identity.rights, shown: identity.shown };
    this.#policy = policy;
    this.#slot = slot;
  }

  async admit(policy: Policy, token?: string | null): Promise<Caller> {
    await this.#slot?.take(policy.priority);
    const found = this.#host.callerOf(this.request, policy, this.#slot, token ?? undefined);
    const caller = found instanceof Promise ? await found : found;
    if (caller.mustWaitForStart) await caller.read();
    return caller;
  }

  /** A member that has just started gets a few seconds to catch up. */
  get mustWaitForStart(): boolean {
    return this.#policy.scope !== "nothing" && this.member.staleMs() === unknownStaleMs;
  }

  get signal(): AbortSignal {
    return signalOf(this.request.output);
  }

  get core(): Core {
    return this.#host.core;
  }

  get member(): MemberFacts {
    return this.#host.running().member;
  }

  // ------------------------------------------------------------------ rights

  get token(): AccessToken | null {
    return this.identity.token;
  }

  get rights(): Rights {
    return this.identity.rights;
  }

  get name(): string | null {
    return this.token?.name ?? null;
  }

  get ownNames(): readonly string[] {
    return this.token === null ? [] : this.#host.tokens.namesOf(this.token.name);
  }

  get namespace(): string {
    return this.rights.defaultNamespace;
  }

  must(right: Need[0], resource: Resource): void {
    const { rights } = this;
    if (right === "see" ? rights.sees(resource) : rights.may(right, resource)) return;
    const verb = { see: "read", check: "declare checks of" }[right as string] ?? right;
    const error = notAllowed(this, `may not ${verb} ${resourceInWords(resource)}`);
    throw this.#host.refused(this.request, this.token, error);
  }

  get unrestricted(): Caller {
    return new AdmittedCaller(
      this.#host,
      this.request,
      { token: this.token, rights: Rights.all },
      this.#policy,
      this.#slot,
    );
  }

  get lasting(): Caller {
    const identity = { token: this.token, rights: Rights.all };
    return new AdmittedCaller(this.#host, this.core.own.request, identity, this.#policy, null);
  }

  onBehalfOf(name: string | null): Caller {
    const token = name === null ? null : accessTokenOf({ name, grants: [] }, { digest: "", expiresAt: null });
    return new AdmittedCaller(
      this.#host,
      this.request,
      { token, rights: this.rights },
      this.#policy,
      this.#slot,
    );
  }

  addLogin(command: AddLogin, limits?: WriteLimits): Promise<SuccessOf<"addLogin">> {
    const token = accessTokenOf({ name: command.token, grants: [] }, { ...command, expiresAt: 0 });
    const person = new AdmittedCaller(
      this.#host,
      this.request,
      { token, rights: Rights.all },
      this.#policy,
      this.#slot,
    );
    return person.write(command, limits);
  }

  get cluster(): ClusterOperations {
    return clusterOperations(this, this.#host.running().member, this.#slot);
  }

  // ------------------------------------------------------------------ reads

  get view(): MachineView {
    const { member } = this.#host.running();
    if (!this.rights.isLimited && this.#policy.shows === "nothing") return member.registry;
    return (this.#view ??= new View(member, this, this.#policy));
  }

  discovers(consumed: Consumed, revision = this.#host.running().member.registry.revision): void {
    this.core.clients.reads(this, consumed, revision);
  }

  read({
    consistency = "local",
    minRevision = null,
    waitMs = timeouts.waitMsDefault,
    maxStaleMs = null,
  }: Partial<ReadOptions> = {}): Promise<void> {
    const { member } = this.#host.running();
    const options = { consistency, minRevision, waitMs, maxStaleMs };
    if (minRevision === null || minRevision <= member.registry.revision)
      return consistency === "local" ? member.read(options) : member.read(options).then(() => this.resume());
    // The wait may be long, so the request counts among the subscriptions.
    const subscription = this.subscribe({ staysWithoutLeader: true });
    return new Promise<void>((resolve, reject) => {
      subscription.onEnd((end) => (end.cause === "revoked" || end.cause === "cutOff") && reject(end.error));
      member.read(options).then(resolve, reject);
    }).then(() => this.resume());
  }

  requireCaughtUp(): void {
    if (this.member.staleMs() < unknownStaleMs) return;
    const message =
      "This member has not heard from a leader since it started, so it cannot tell whether this exists. Ask another member.";
    throw new RollcallError("unavailable", message, { outcome: "none" });
  }

  // ------------------------------------------------------------------ writes

  async write<Kind extends Command["kind"]>(
    command: Extract<Command, { readonly kind: Kind }>,
    limits?: WriteLimits,
  ): Promise<SuccessOf<Kind>> {
    const result = await this.attempt(command, limits);
    if (!result.ok) throw errorOfFailure(result);
    if (result.kind !== command.kind) throw new Error(`a ${command.kind} got the result of a ${result.kind}`);
    return result as SuccessOf<Kind>;
  }

  async attempt(
    command: Command,
    { timeoutMs = timeouts.writeMsDefault, idempotencyKey = null, conditions }: WriteLimits = {},
  ): Promise<CommandResult> {
    const limited = withConditions(
      this.rights === Rights.all ? command : this.#permitted(command),
      conditions,
    );
    // A renewal that followed its deregistration would fail, and its client would register again.
    this.core.shared(RenewalRounds).hurry(this.request.address);
    if (this.#host.pause.isRecent) await this.#mustStillWait();
    const isAbandoned = (): boolean => isClientGone(this.request);
    const options = { timeoutMs, idempotencyKey, by: this.name, origin: originOf(this), isAbandoned };
    const { member } = this.#host.running();
    const result = await member.submit(limited, options);
    const hasParts = result.ok && (result.kind === "batch" || result.kind === "nodeWrites");
    for (const one of hasParts ? result.results : [result])
      if (!one.ok && (one.code === "forbidden" || one.code === "storage_full"))
        this.#host.refusals.add(originOf(this), this.name, one.code, one.detail);
    return result;
  }

  /** The command as this token may submit it. Throws `forbidden`. */
  #permitted(given: Command): Command {
    const command = given.kind === "transaction" ? withoutLookalikes(this, given) : given;
    for (const [right, resource] of needsOf(command, this.#onServices, this)) this.must(right, resource);
    return withWriterLimits(command, this);
  }

  update<Result>(subject: string, attempt: () => Promise<Result>, limits: WriteLimits = {}): Promise<Result> {
    return this.#host.retries.run(this, subject, attempt, limits.timeoutMs ?? timeouts.writeMsDefault);
  }

  async register(instance: NewInstance, limits?: WriteLimits): Promise<SuccessOf<"register">> {
    const command: Register = {
      kind: "register",
      session: null,
      ifAbsent: false,
      ifRevision: null,
      ...instance,
    };
    return this.write(command, limits);
  }

  async renew(renewal: Renewal, timeoutMs?: number): Promise<Renewed> {
    const [result] = await this.renewAll([renewal], timeoutMs);
    if (result === undefined) throw new Error("a renewal got no result");
    if (!result.ok) throw renewalError(result);
    return result;
  }

  async renewAll(
    renewals: readonly Renewal[],
    timeoutMs: number = timeouts.writeMsDefault,
  ): Promise<RenewalResult[]> {
    if (this.rights !== Rights.all)
      for (const { key } of renewals) this.must(this.#onServices, serviceResource(key));
    const { member } = this.#host.running();
    const isOwn = this.request === this.core.own.request;
    const areOutdated = renewals.map(({ key }) => !isOwn && member.registry.isUnheardSinceRestore(key));
    const deadlines = renewals.map(({ key, status }, i) =>
      status === null && !areOutdated[i] ? member.registry.plainDeadline(key) : null,
    );
    const results = await this.inRound(deadlines, timeoutMs, async () => {
      if (this.#host.pause.isRecent) await this.#mustStillWait();
      return member.renew(renewals, timeoutMs, () => isClientGone(this.request));
    });
    return results.map((result, i) => (result.ok && areOutdated[i] ? registerAgain : result));
  }

  renewLease(id: string, timeoutMs: number = timeouts.writeMsDefault): Promise<RenewalResult> {
    const { member } = this.#host.running();
    const lease = member.registry.lease(id);
    if (this.rights === Rights.all || mayUseLease(this, lease?.owner ?? null))
      return this.inRound([lease], timeoutMs, () => member.renewLease(id, timeoutMs));
    const error = new RollcallError(
      "forbidden",
      `The token "${this.name}" may not renew the lease of another token.`,
    );
    return Promise.reject(this.#host.refused(this.request, this.token, error));
  }

  inRound<Result>(
    deadlines: readonly (Deadline | null)[],
    timeoutMs: number,
    renew: () => Promise<Result>,
  ): Promise<Result> {
    // The member times its own renewals.
    if (this.request === this.core.own.request || !this.#host.hasRounds) return renew();
    const now = this.member.clusterNow();
    const mayWait =
      this.#host.admission.hasPlacesToSpare &&
      timeoutMs >= 10 * roundMs &&
      deadlines.every((deadline) => hasTimeToSpare(deadline, now));
    return this.core.shared(RenewalRounds).join(this.request, mayWait, (waitedMs) => {
      this.#slot?.waited(waitedMs);
      this.hasWaitedForRound = waitedMs > 0;
      return renew();
    });
  }

  get #onServices(): AccessRight {
    return this.#policy.right === "operate" ? "operate" : "write";
  }

  /**
   * A client that gave up during a pause of this process may have written elsewhere meanwhile, and its old request must
   * not undo that. Node reads the end of a connection one turn of the event loop after the request.
   */
  async #mustStillWait(): Promise<void> {
    await nextTurn();
    await nextTurn();
    if (isClientGone(this.request)) throw clientGone();
  }

  // ------------------------------------------------------------------ streams and waits

  subscribe(options: SubscriptionOptions = {}): Subscription {
    const subscription = this.#host.running().subscriptions.open(this, options);
    this.#slot?.release();
    return subscription;
  }

  async nextTurn(): Promise<void> {
    await this.#host.turns.enter(this.#policy.priority, performance.now());
  }

  resume(): Promise<void> | undefined {
    return this.#host.turns.resume(this.#policy.priority);
  }

  async pauseAfter(thrown: unknown, sinceMs = performance.now()): Promise<void> {
    if (this.#slot === null) throw thrown;
    await this.#slot.pauseAfter(thrown, this.name, sinceMs);
    if (this.rights === Rights.none) return;
    // The request must not go on with rights that its token has lost meanwhile.
    if (this.#host.tokens.current(this.identity, this.request.address)?.rights.includes(this.rights) !== true)
      throw thrown;
  }

  follow<Change>(selection: Selection<Change>, sink: Sink<Change>, from?: number): Following {
    const { cursor, member } = this.#host.running();
    const consumed = this === this.core.own ? [] : selection.consumed;
    for (const one of consumed) if ("service" in one) this.must("see", serviceResource(one));
    const uses = consumed.map((one) => this.core.clients.subscribes(this, one));
    const start = { selection, sink, reader: this.identity, from: from ?? member.registry.revision + 1 };
    return cursor.follow(start, uses);
  }

  keysDelivered(): Promise<void> {
    return this.#host.running().cursor.whenRead();
  }
}
