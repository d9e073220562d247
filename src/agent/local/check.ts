/** One check on this machine: when it runs or expires, and which results change its status. */

import { isDeepStrictEqual } from "node:util";
import type { CheckStatus, ProbeCheck } from "../../state/registry/checks.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import type { DefinedCheck, ScriptCheck } from "../files/definitions.ts";
import type { Source } from "../files/readers.ts";

/** Milliseconds. `after` returns how to cancel. */
export interface Time {
  now(): number;
  after(ms: number, task: () => void): () => void;
}

export interface Result {
  readonly status: CheckStatus;
  readonly output: string;
  /** Set for a script that has timed out. It resolves when the process is gone, which a hanging disk can delay. */
  readonly killed?: Promise<void>;
}

export interface Runner {
  readonly time: Time;
  /** The time since the cluster was last away. */
  readonly sinceOutageMs?: () => number;
  /** Null if the agent could not try, which says nothing about the service. Never rejects. */
  run(definition: ProbeCheck | ScriptCheck, source: Source, signal: AbortSignal): Promise<Result | null>;
}

export interface CheckOwner {
  changed(check: Check, before: CheckStatus): void;
  /** It has been critical for its `deregister_critical_service_after`. */
  gaveUp(check: Check): void;
}

/** Consul's `check_update_interval`. An output with a time in it must not cost a write for each run. */
const outputEveryMs = 300_000;
/** Consul spreads first runs over the interval, so a new service may be critical for minutes. */
const firstRunWithinMs = 1_000;
/** After an outage of the cluster, a critical service has this long to pass before it is deregistered. */
const recoveryMs = 120_000;
const timerMsMax = 2 ** 31 - 1;

/** `time.after` for any length. Node runs a timer of more than 24 days at once. */
export function later(time: Time, ms: number, task: () => void): () => void {
  let cancel = time.after(Math.min(ms, timerMsMax), () => {
    if (ms > timerMsMax) cancel = later(time, ms - timerMsMax, task);
    else task();
  });
  return () => cancel();
}

export class Check {
  defined: DefinedCheck;
  source: Source;
  status: CheckStatus;
  output = "";
  /** The output that the members get. */
  sharedOutput = "";
  readonly #runner: Runner;
  readonly #owner: CheckOwner;
  #sharedAt = -Infinity;
  #expiresAt = 0;
  /** Consecutive results. As in Consul, the first one counts at once. */
  #successes = Infinity;
  #failures = Infinity;
  #running = new AbortController();
  #cancelNext = (): void => {};
  #cancelGivingUp = (): void => {};

  constructor(defined: DefinedCheck, source: Source, runner: Runner, owner: CheckOwner) {
    this.defined = defined;
    this.source = source;
    this.status = defined.fields.Status || "critical";
    this.#runner = runner;
    this.#owner = owner;
    this.#start();
  }

  get id(): string {
    return this.defined.fields.ID;
  }

  /** Empty for a check of the node. */
  get serviceId(): string {
    return this.defined.fields.ServiceID;
  }

  get token(): string {
    return this.defined.fields.Token;
  }

  /** Until a TTL check expires. */
  get remainingMs(): number {
    return this.#expiresAt - this.#runner.time.now();
  }

  /** Keeps the result until there is a new one. An unchanged check also keeps its schedule and its counts. */
  redefine(defined: DefinedCheck, source: Source): void {
    const isSame = isDeepStrictEqual(defined.definition, this.defined.definition);
    this.defined = defined;
    this.source = source;
    // A program that registers again is alive, so its TTL begins anew.
    if (isSame && !(source === "request" && defined.definition.kind === "ttl")) return;
    this.stop();
    this.#running = new AbortController();
    this.#start();
  }

  /** Takes over the result from before a restart. */
  restore({ status, output }: Result, remainingMs: number): void {
    [this.status, this.output, this.sharedOutput] = [status, output, output];
    [this.#successes, this.#failures] = [0, 0];
    this.#planGivingUp();
    const { definition } = this.defined;
    if (definition.kind === "ttl") this.#expireIn(Math.min(remainingMs, definition.ttlMs));
  }

  heartbeat(result: Result, ttlMs: number): void {
    this.#expireIn(ttlMs);
    this.#set(result);
  }

  stop(): void {
    this.#running.abort();
    this.#cancelNext();
    this.#cancelGivingUp();
  }

  #start(): void {
    const { definition } = this.defined;
    if (definition.kind === "ttl") this.#expireIn(definition.ttlMs);
    else this.#runIn(Math.random() * firstRunWithinMs, definition);
    this.#planGivingUp();
  }

  #expireIn(ms: number): void {
    this.#cancelNext();
    this.#expiresAt = this.#runner.time.now() + ms;
    this.#cancelNext = later(this.#runner.time, ms, () => {
      if (this.status === "critical" && this.output.startsWith("TTL expired")) return;
      const last = this.output === "" ? "" : ` (last output before timeout follows): ${this.output}`;
      this.#sharedAt = -Infinity;
      this.#set({ status: "critical", output: `TTL expired${last}` });
    });
  }

  #runIn(ms: number, definition: ProbeCheck | ScriptCheck): void {
    this.#cancelNext = later(this.#runner.time, ms, () => void this.#run(definition));
  }

  async #run(definition: ProbeCheck | ScriptCheck): Promise<void> {
    const { signal } = this.#running;
    const result = await this.#runner.run(definition, this.source, signal);
    if (result !== null && !signal.aborted) this.#count(result, definition);
    await result?.killed;
    if (!signal.aborted) this.#runIn(definition.intervalMs, definition);
  }

  #count(result: Result, thresholds: ProbeCheck | ScriptCheck): void {
    const isSuccess = result.status !== "critical";
    this.#successes = isSuccess ? this.#successes + 1 : 0;
    this.#failures = isSuccess ? 0 : this.#failures + 1;
    const isPastThreshold =
      this.#successes >= thresholds.successesBeforePassing ||
      this.#failures >= thresholds.failuresBeforeCritical;
    if (isPastThreshold || result.killed !== undefined) this.#set(result);
    else if (this.#failures >= thresholds.failuresBeforeWarning && this.status !== "critical")
      this.#set({ ...result, status: "warning" });
  }

  #set({ status, output }: Result): void {
    const [before, now] = [this.status, this.#runner.time.now()];
    const charsMax = Math.min(this.defined.fields.OutputMaxSize || Infinity, registryLimits.checkOutputChars);
    this.status = status;
    // A copy, because a slice would keep all of a long text in memory.
    this.output = Buffer.from(output.slice(0, charsMax)).toString();
    if (status !== before) this.#planGivingUp();
    else if (this.output === this.sharedOutput || now - this.#sharedAt < outputEveryMs) return;
    [this.sharedOutput, this.#sharedAt] = [this.output, now];
    this.#owner.changed(this, before);
  }

  #planGivingUp(): void {
    this.#cancelGivingUp();
    const { deregisterAfterMs } = this.defined.definition;
    if (this.status === "critical" && deregisterAfterMs !== null && this.serviceId !== "")
      this.#giveUpAfter(deregisterAfterMs);
  }

  /** Programs such as Spring's report themselves as down while the cluster is away, and register only once. */
  #giveUpAfter(ms: number): void {
    this.#cancelGivingUp = later(this.#runner.time, ms, () => {
      const leftMs = recoveryMs - (this.#runner.sinceOutageMs?.() ?? recoveryMs);
      if (leftMs > 0) this.#giveUpAfter(leftMs);
      else this.#owner.gaveUp(this);
    });
  }
}
