/** The `ServingCore` of contract.ts, and the calls by which the member starts and stops it. */

import type { Weakness } from "../api/diagnosis/tolerance.ts";
import type { MemberSetup, ReadinessCheck } from "../api/types.ts";
import { startChecks } from "../api/diagnosis/member.ts";
import type { AccessToken } from "../base/lib/access-token.ts";
import { anonymousName } from "../base/lib/anonymous.ts";
import { RollcallError } from "../base/lib/errors.ts";
import type { ProtocolTraits } from "../base/lib/protocol-traits.ts";
import type { Logger } from "../base/observability/logger.ts";
import { LagMeter } from "../cluster/replica/condition/lag.ts";
import type { RegistryMember } from "../cluster/replica/registry-member.ts";
import { eventLoop } from "../cluster/runtime/event-loop.ts";
import { nodeClock } from "../cluster/runtime/node-runtime.ts";
import { every } from "../cluster/runtime/wake-ups.ts";
import { RecentPause } from "../cluster/runtime/recent-pause.ts";
import { clientGone, noOutput, type IncomingRequest, type ServedRequest } from "./request.ts";
import { AdmittedCaller, type CallerHost } from "./caller.ts";
import { Clients } from "./clients/clients.ts";
import { EndingCredentials } from "./clients/ending-credentials.ts";
import type { Caller, Core, ServingCore } from "./contract.ts";
import {
  defaultPresenceLimits,
  defaultWatchLimits,
  type PresenceLimits,
  type WatchLimits,
} from "./limits.ts";
import type { MemberFacts } from "./member.ts";
import { defaultAdmissionLimits } from "./overload/admission.ts";
import { Overload, type OverloadOptions } from "./overload/overload.ts";
import { policies, type Policy } from "./policy.ts";
import { LoginRenewals } from "./access/login-renewals.ts";
import { RequestCounts } from "./clients/request-counts.ts";
import { RunningMember } from "./running-member.ts";
import { Slot } from "./overload/slot.ts";
import { nobody, originOf, unlimited, type Credentials, type Identity } from "./access/identity.ts";
import type { Rights } from "./access/rights.ts";
import { Tokens, cannotJudge, stillStarting } from "./access/tokens.ts";
import { RefusalLog, notAllowed } from "./access/refusals.ts";
import { Retries } from "./writes/update.ts";
import { WatchedNames } from "./follow/watched-names.ts";

export interface CoreOptions extends OverloadOptions {
  readonly logger: Logger;
  /** Known before the member runs. */
  readonly memberId: string;
  readonly traits: ProtocolTraits;
  /** Null or absent: everybody may do everything. */
  readonly tokens?: readonly AccessToken[] | null;
  /** The protocols whose port takes connections with and without TLS. */
  readonly tlsOptional?: readonly string[];
  readonly random?: () => number;
  /** Whether renewals may wait for each other. Default: true. */
  readonly hasRenewalRounds?: boolean;
  readonly watchLimits?: Partial<WatchLimits>;
  readonly presenceLimits?: Partial<PresenceLimits>;
  /** The checks of the process around the replica, such as for a certificate that expires soon. */
  readonly processChecks?: () => readonly ReadinessCheck[];
  /** The same for checks that `/readyz` must not show, because it needs no token. */
  readonly operatorChecks?: () => readonly ReadinessCheck[];
  readonly confirmWeaknesses?: () => Promise<readonly Weakness[]>;
}

/** For the writes that the member makes itself. */
const ownRequest: IncomingRequest = {
  protocol: "member",
  address: "",
  output: noOutput,
  credentials: () => null,
};

export class MemberCore implements ServingCore {
  readonly memberId: string;
  readonly logger: Logger;
  readonly metrics: CoreOptions["metrics"];
  readonly random: () => number;
  readonly limits: Core["limits"];
  readonly traits: ProtocolTraits;
  readonly overload: Overload;
  readonly clients: Clients;
  readonly endingCredentials: EndingCredentials;
  readonly requests = new RequestCounts();
  setup: MemberSetup | undefined;
  readonly confirmWeaknesses: () => Promise<readonly Weakness[]>;
  readonly #tokens: Tokens;
  readonly lag = new LagMeter(nodeClock);
  readonly #pause = new RecentPause(this.lag);
  readonly own: Caller;
  readonly #host: CallerHost;
  readonly #processChecks: () => readonly ReadinessCheck[];
  readonly #operatorChecks: () => readonly ReadinessCheck[];
  readonly #parts = new Map<unknown, unknown>();
  /** Null once stopped. */
  #atStop: (() => void)[] | null = [];
  #running: RunningMember | null = null;
  /** While no member runs: what it waits for, one line each. */
  #waiting: readonly string[] = [];
  #isStopping = false;
  /** The response to every request but probes, once the state must not be served. */
  #refusal: RollcallError | null = null;

  constructor(options: CoreOptions) {
    this.memberId = options.memberId;
    this.logger = options.logger;
    this.metrics = options.metrics;
    this.random = options.random ?? Math.random;
    this.limits = {
      requestsMax: (options.admissionLimits ?? defaultAdmissionLimits).requestsMax,
      watch: { ...defaultWatchLimits, ...options.watchLimits },
      presence: { ...defaultPresenceLimits, ...options.presenceLimits },
    };
    this.traits = options.traits;
    this.#tokens = new Tokens(() => this.#running?.member ?? null, this.traits);
    // Before the other listeners, which read its figures.
    this.onStop(eventLoop.onLag(0, (lag) => this.lag.probed(lag)));
    this.overload = new Overload(
      options,
      this.lag,
      () => this.#running?.member.writeWaitMs() ?? 0,
      this.random,
    );
    this.clients = new Clients(this.traits, options.tlsOptional ?? []);
    this.endingCredentials = new EndingCredentials(this.clients, this.#tokens);
    this.#tokens.set(options.tokens ?? null);
    this.#processChecks = options.processChecks ?? (() => []);
    this.#operatorChecks = options.operatorChecks ?? (() => []);
    this.confirmWeaknesses = options.confirmWeaknesses ?? (() => Promise.resolve([]));
    this.#host = {
      core: this,
      pause: this.#pause,
      tokens: this.#tokens,
      refusals: new RefusalLog(this.logger),
      admission: this.overload.admission,
      turns: this.overload.turns,
      retries: new Retries(),
      hasRounds: options.hasRenewalRounds ?? true,
      running: () => this.#mustRun(),
      callerOf: (...admitted) => this.#callerOf(...admitted),
      refused: (...refusal) => this.#refused(...refusal),
    };
    this.own = new AdmittedCaller(this.#host, ownRequest, unlimited, policies.operateCluster, null);
  }

  // ------------------------------------------------------------------ requests

  async serve(
    request: ServedRequest,
    policy: Policy,
    handle: (caller: Caller) => Promise<void> | void,
  ): Promise<void> {
    this.requests.add(request.address, null);
    const slot = new Slot(this.overload, request, this.traits.of(request.protocol).waitsWhenBusy);
    const end = (): void => slot.end(this.metrics);
    if (request.endsWithHandler !== true) request.output.on("close", end);
    try {
      await slot.take(policy.priority);
      const found = this.#callerOf(request, request.hasLateToken === true ? policies.probe : policy, slot);
      const caller = found instanceof Promise ? await found : found;
      if (request.choosesFreshness !== true && caller.mustWaitForStart) await caller.read();
      await handle(caller);
    } catch (thrown) {
      request.fail(thrown);
    } finally {
      if (request.endsWithHandler === true) end();
    }
  }

  identify(request: IncomingRequest, policy: Policy): Caller {
    return this.#admit(request, policy, null, this.#judge(request, policy));
  }

  /** `token`: from the message of the request. It wins over what the transport has. A known token never waits. */
  #callerOf(
    request: IncomingRequest,
    policy: Policy,
    slot: Slot | null,
    token?: string,
  ): AdmittedCaller | Promise<AdmittedCaller> {
    const identity = this.#identityOf(request, policy, token);
    if (identity !== null && !isRefusedCertificate(identity, policy))
      return this.#admitOrWait(request, policy, slot, identity, token);
    return this.#callerAfterCatchUp(request, policy, slot, token);
  }

  async #callerAfterCatchUp(
    request: IncomingRequest,
    policy: Policy,
    slot: Slot | null,
    token?: string,
  ): Promise<AdmittedCaller> {
    if (!(await this.#mustRun().catchUp.attempt())) throw this.#refused(request, null, cannotJudge());
    const identity = this.#judge(request, policy, token);
    if (request.output.destroyed) throw clientGone();
    return this.#admitOrWait(request, policy, slot, identity, token);
  }

  /** A request that has waited for its rate limit starts again, because its token may have ended meanwhile. */
  #admitOrWait(
    request: IncomingRequest,
    policy: Policy,
    slot: Slot | null,
    identity: Identity,
    token?: string,
  ): AdmittedCaller | Promise<AdmittedCaller> {
    try {
      return this.#admit(request, policy, slot, identity);
    } catch (thrown) {
      if (slot === null || request.holdsUpRenewals === true) throw thrown;
      return slot.pauseAfter(thrown, identity.token?.name ?? null).then(async () => {
        await slot.take(policy.priority);
        return this.#callerOf(request, policy, slot, token);
      });
    }
  }

  #admit(request: IncomingRequest, policy: Policy, slot: Slot | null, identity: Identity): AdmittedCaller {
    const caller = new AdmittedCaller(this.#host, request, identity, policy, slot);
    if (isPublic(caller, policy)) this.clients.probed(request);
    else this.clients.requested(caller);
    if (slot?.isTokenCounted === false && caller.name !== null) {
      slot.isTokenCounted = true;
      this.requests.addToken(caller.name);
    }
    const login = identity.token?.login;
    if (login?.renewalMs !== undefined) this.shared(LoginRenewals).noteUse(login);
    this.#mustHaveRight(caller, policy);
    this.#running?.sendingAway.refuseStaleRead(request.protocol, policy);
    const rateLimits = this.overload[request.isDatagram === true ? "datagramRateLimits" : "rateLimits"];
    // Clients without a token share a name, but not a rate limit.
    rateLimits.count(request, policy, caller.name === anonymousName ? null : caller.name);
    return caller;
  }

  withoutSecret(request: IncomingRequest): Identity {
    if (this.#tokens.isOpen) return unlimited;
    const shown = request.credentials();
    return shown === null ? nobody : this.#tokens.withoutSecret({ ...shown, token: null }, request.address);
  }

  temporarySecret(secret: string, lifetimeMs: number): string {
    return this.#tokens.temporarySecret(secret, lifetimeMs);
  }

  turnsAway(address: string): boolean {
    return this.#running?.sendingAway.turnsAway(address) ?? false;
  }

  /** Null for a token that this member does not know. */
  #identityOf(request: IncomingRequest, { right }: Policy, token?: string): Identity | null {
    if (this.#refusal !== null && right !== "open") throw this.#refusal;
    if (request.identity !== undefined) return request.identity;
    if (this.#tokens.isOpen) return unlimited;
    if (right === "open") return nobody;
    const shown = shownBy(request, token);
    return shown === null ? nobody : this.#tokens.identify(shown, request);
  }

  /** Refuses a token that this member does not know. */
  #judge(request: IncomingRequest, policy: Policy, token?: string): Identity {
    const identity = this.#identityOf(request, policy, token);
    if (identity !== null) return identity;
    const refusal = this.#tokens.refusalOf(shownBy(request, token)?.token ?? "", request.address);
    throw this.#refused(request, null, refusal);
  }

  #mustHaveRight(caller: Caller, policy: Policy): void {
    const { right, scope, priority, tokenless } = policy;
    const { rights, request, token } = caller;
    const kind = scope === "nothing" ? null : scope;
    if (right === "open" || (right === "any" ? !rights.isEmpty : rights.has(right, kind))) return;
    if (caller.name === anonymousName) {
      if (tokenless !== undefined) return;
      // Operators must be asked for their token even by a member that cannot start.
      const isForOperators = scope === "cluster" || (scope === "nothing" && priority === "high");
      if (!isForOperators && this.#tokens.areUnknown) throw stillStarting();
    }
    const lacks = `lacks the \`${right}\` right${kind === null ? "" : ` on ${kind}`}`;
    throw this.#refused(request, token, notAllowed(caller, lacks));
  }

  #refused(request: IncomingRequest, token: AccessToken | null, error: RollcallError): RollcallError {
    this.#host.refusals.add(originOf({ request, token }), token?.name ?? null, error.code, error.message);
    return error;
  }

  shared<Part>(Part: new (core: Core) => Part): Part {
    if (!this.#parts.has(Part)) this.#parts.set(Part, new Part(this));
    return this.#parts.get(Part) as Part;
  }

  // ------------------------------------------------------------------ jobs

  every(name: string, everyMs: number, job: (own: Caller) => void | Promise<void>): void {
    let isRunning = false;
    const run = async (): Promise<void> => {
      if (isRunning || this.#running === null) return;
      isRunning = true;
      try {
        await job(this.own);
      } catch (error) {
        if (!(error instanceof RollcallError)) this.reportBug(`the job "${name}" failed`, error);
      }
      isRunning = false;
    };
    this.onStop(every(everyMs, () => void run()));
  }

  whileLeader(name: string, everyMs: number, job: (own: Caller) => void | Promise<void>): void {
    this.every(name, everyMs, (own) => (own.member.leader() === own.member.id ? job(own) : undefined));
  }

  reportBug(what: string, error: unknown): void {
    this.logger.error({ err: error }, `${what}: this is a bug in Rollcall`);
  }

  // ------------------------------------------------------------------ the life of the member

  get member(): MemberFacts | null {
    return this.#running?.member ?? null;
  }

  get hasTokens(): boolean {
    return !this.#tokens.isOpen;
  }

  allRights(): Iterable<Rights> {
    return this.#tokens.allRights();
  }

  get fileTokens(): readonly AccessToken[] {
    return this.#tokens.inFile;
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  get recentPauseMs(): number {
    return this.#pause.lengthMs;
  }

  get presences(): number {
    return this.#running?.subscriptions.presences ?? 0;
  }

  checks(): readonly ReadinessCheck[] {
    if (this.#running === null) return [];
    const { subscriptions } = this.#running;
    const ofNames = this.shared(WatchedNames).shares.checks(this.memberId, "watched names");
    return [
      ...this.#publicChecks(this.#running),
      ...subscriptions.checks(this.memberId),
      ...ofNames,
      ...this.#operatorChecks(),
    ];
  }

  /** Anybody can read these, so they name no token. */
  #publicChecks({ member }: RunningMember): readonly ReadinessCheck[] {
    return [...member.readiness(), ...this.#processChecks()];
  }

  readiness(): readonly ReadinessCheck[] {
    if (this.#running === null) return startChecks(this.#waiting);
    const detail = this.#isStopping ? "the server is stopping" : "";
    return [...this.#publicChecks(this.#running), { name: "server", ok: !this.#isStopping, detail }];
  }

  /** What the member waits for before it can serve, one line each. */
  setWaiting(lines: readonly string[]): void {
    this.#waiting = lines;
  }

  /** From now on this member serves requests. */
  setMember(member: RegistryMember): void {
    this.#running?.stop();
    this.#running = new RunningMember(this, member, this.#tokens);
  }

  /** They are valid from the next request on. Whatever a removed token has open ends now. */
  setTokens(tokens: readonly AccessToken[] | null): void {
    this.#tokens.set(tokens);
    this.#running?.subscriptions.reviewTokens();
  }

  /** The member is not ready from now on, but still serves everything. */
  setStopping(): void {
    this.#isStopping = true;
  }

  /** Ends the subscriptions at a pace that the other members can take. Close the ports first. */
  async handOver(withinMs: number): Promise<void> {
    await this.#running?.handOver(withinMs);
  }

  /** Ends the subscriptions, and refuses every request but probes from now on. */
  refuseAll(refusal: RollcallError): void {
    this.#refusal = refusal;
    this.#running?.stop();
  }

  onStop(end: () => void): void {
    if (this.#atStop === null) end();
    else this.#atStop.push(end);
  }

  /** Ends subscriptions and jobs. Requests that are under way still finish. */
  stop(): void {
    this.#isStopping = true;
    this.#running?.stop();
    for (const end of this.#atStop ?? []) end();
    this.#atStop = null;
    this.overload.pressure.stop();
    this.overload.waiting.stop();
    this.#pause.stop();
    this.lag.stop();
  }

  mustBeRunning(): void {
    if (this.#refusal !== null) throw this.#refusal;
    this.#mustRun();
  }

  #mustRun(): RunningMember {
    if (this.#running !== null) return this.#running;
    const reason = this.#waiting.length === 0 ? "it is starting" : this.#waiting.join("; ");
    throw new RollcallError("unavailable", `This member does not serve requests yet: ${reason}.`);
  }
}

function shownBy(request: IncomingRequest, given?: string): Credentials | null {
  const token = given?.trim();
  return token ? { token, certificateName: null } : request.credentials();
}

/** A certificate whose name is no known token, where the request cannot go on without one. */
function isRefusedCertificate({ shown, rights }: Identity, { tokenless }: Policy): boolean {
  return typeof shown?.certificateName === "string" && rights.isEmpty && tokenless === undefined;
}

/** Whether the request would work after the anonymous grants were closed. */
function isPublic({ name }: Caller, { right, tokenless }: Policy): boolean {
  return right === "open" || (tokenless === "unrecorded" && name === anonymousName);
}
