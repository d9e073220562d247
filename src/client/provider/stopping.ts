/**
 * One orderly stop, under one deadline: the instances drain, their servers finish the open requests, the program does its
 * own step, and the instances deregister. A signal and the program's handler of that signal share one stop.
 */

import { setMaxListeners } from "node:events";
import type { InstanceName } from "../cluster/paths.ts";
import { sleep, type Clock } from "../lib/clock.ts";
import { Deadline, deferred, until } from "../lib/waiting.ts";
import { endKeepAlive, finishRequests, type ListeningServer } from "./listening-server.ts";

export interface ShutDownOptions {
  /** Replaces the option of the registry. */
  readonly drainMs?: number | undefined;
  /** The deadline of the whole stop. Replaces the option of the registry. */
  readonly shutdownMs?: number | undefined;
  /**
   * The program's own step, such as closing a database. It runs when the servers have finished their requests. Its signal
   * is aborted at the deadline.
   */
  readonly stop?: ((signal: AbortSignal) => unknown) | undefined;
  /** Ends the wait for consumers early. The rest of the stop goes on. */
  readonly signal?: AbortSignal | undefined;
}

export type ShutdownTimes = Pick<ShutDownOptions, "drainMs" | "shutdownMs">;

export function shutdownTimes({ drainMs, shutdownMs }: ShutdownTimes): {
  drainMs: number;
  shutdownMs: number;
} {
  shutdownMs ??= (drainMs ?? 5_000) + 20_000;
  return { drainMs: Math.min(drainMs ?? shutdownMs / 5, shutdownMs), shutdownMs };
}

/** Gets the API's `Polling` during the wait for consumers, instead of the warning. The command line has its own words. */
export interface DrainObserver {
  readonly waiting: (name: InstanceName, polling: unknown) => void;
  readonly waited: (name: InstanceName, polling: unknown) => void;
}

/** The time that a drain has. A later call can change it. */
export interface DrainLimits {
  /** Consumers that poll are awaited until this time of the clock. */
  readonly untilMs: number;
  /** Aborted when the drain must end, whatever the cluster does. */
  readonly signal: AbortSignal;
  readonly observer?: DrainObserver | undefined;
}

/** An instance that stops. Its functions never reject. */
export interface Leaver {
  readonly server: ListeningServer | undefined;
  /** Resolves with whether the cluster has taken the drain. */
  drain(limits: DrainLimits): Promise<boolean>;
  /** Stops waiting for the cluster when the signal is aborted. */
  close(signal: AbortSignal): Promise<boolean>;
}

/** A stop waits this long for a cluster that does not respond: once to drain, and once to deregister. */
export const clusterWaitMs = 3_000;
/** For the last look at the consumers that poll. */
const lastLookMs = 250;
/** Requests of callers that picked this instance just before it left may still arrive. */
const lastCallsMs = 500;
/** Deregistering begins this long before the deadline at the latest, even if requests are still open. */
const deregisterMs = 1_000;
/** Open requests leave this share of the time to the program's own step. An event stream would take all of it. */
const shareOfStep = 0.2;

export class Stopping {
  /** Resolves with whether the cluster has confirmed that all instances are gone. Never rejects. */
  readonly done: Promise<boolean>;
  readonly #clock: Clock;
  readonly #observer: DrainObserver | undefined;
  readonly #drainEnd: Deadline;
  readonly #stepBegins: Deadline;
  readonly #deregistering: Deadline;
  readonly #end: Deadline;
  readonly #hurry = new AbortController();
  readonly #served = deferred<void>();
  readonly #steps = new Map<ShutDownOptions["stop"], Promise<unknown>>();
  #pollsUntilMs = 0;
  #lastCallsMs = 0;
  #isAskedFor = false;
  #isOver = false;

  /**
   * @param leavers The instances that are registered now.
   * @param resigned Resolves when leaderships and campaigns have ended.
   */
  constructor(
    clock: Clock,
    times: ShutdownTimes,
    leavers: () => readonly Leaver[],
    resigned: Promise<unknown>,
    observer?: DrainObserver,
  ) {
    this.#observer = observer;
    this.#clock = clock;
    this.#drainEnd = new Deadline(clock);
    this.#stepBegins = new Deadline(clock);
    this.#deregistering = new Deadline(clock);
    this.#end = new Deadline(clock);
    this.#schedule(times);
    this.done = this.#run(leavers, resigned);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** The program asks for this stop. Its times count from now. Rejects if its step does, but only after the stop. */
  async join({ stop, signal, ...times }: ShutDownOptions, defaults: ShutdownTimes): Promise<boolean> {
    this.#isAskedFor = true;
    if ((times.drainMs ?? times.shutdownMs) !== undefined)
      this.#schedule({
        drainMs: times.drainMs ?? defaults.drainMs,
        shutdownMs: times.shutdownMs ?? defaults.shutdownMs,
      });
    const hurry = (): void => this.#hurry.abort();
    if (signal?.aborted === true) hurry();
    signal?.addEventListener("abort", hurry);
    const step = this.#steps.get(stop) ?? this.#served.promise.then(() => stop?.(this.#end.signal));
    this.#steps.set(stop, step);
    const [isGone, own] = await Promise.allSettled([this.done, until(this.#end.signal, step)]);
    signal?.removeEventListener("abort", hurry);
    if (own.status === "rejected") throw own.reason;
    return isGone.status === "fulfilled" && isGone.value;
  }

  #schedule(times: ShutdownTimes): void {
    const { drainMs, shutdownMs } = shutdownTimes(times);
    const deregisterAfterMs = shutdownMs - Math.min(deregisterMs, shutdownMs / 5);
    const drainEndMs = Math.max(drainMs + lastLookMs, Math.min(clusterWaitMs, shutdownMs / 2));
    this.#pollsUntilMs = this.#clock.now() + drainMs;
    this.#lastCallsMs = Math.min(lastCallsMs, shutdownMs / 10);
    this.#drainEnd.set(Math.min(drainEndMs, deregisterAfterMs));
    this.#stepBegins.set(shutdownMs * (1 - shareOfStep));
    this.#deregistering.set(deregisterAfterMs);
    this.#end.set(shutdownMs);
  }

  async #run(leavers: () => readonly Leaver[], resigned: Promise<unknown>): Promise<boolean> {
    // After a signal, the program's own handler runs first, and may join.
    await Promise.resolve();
    // Without a server or a call of the program, nothing would finish the requests that a drain lets in.
    const drains = ({ server }: Leaver): boolean => server !== undefined || this.#isAskedFor;
    const early = this.#deregister(
      leavers().filter((leaver) => !drains(leaver)),
      resigned,
    );
    const served = this.#finishServing(leavers().filter(drains));
    await until(this.#deregistering.signal, served);
    const [isGone, isRestGone] = await Promise.all([early, this.#deregister(leavers()), served]);
    await this.#stepsDone();
    this.#isOver = true;
    for (const deadline of [this.#drainEnd, this.#stepBegins, this.#deregistering, this.#end])
      deadline.cancel();
    return isGone && isRestGone;
  }

  /** @param also Other requests that get the same time. */
  async #deregister(leavers: readonly Leaver[], also?: Promise<unknown>): Promise<boolean> {
    const patience = new Deadline(this.#clock);
    patience.set(clusterWaitMs);
    const limit = AbortSignal.any([patience.signal, this.#end.signal]);
    setMaxListeners(0, limit);
    const left = Promise.all(leavers.map((leaver) => leaver.close(limit)));
    const [confirmed] = await Promise.all([until(limit, left), also && until(limit, also)]);
    patience.cancel();
    return confirmed?.every(Boolean) ?? false;
  }

  async #finishServing(leavers: readonly Leaver[]): Promise<void> {
    const servers = [...new Set(leavers.flatMap(({ server }) => server ?? []))];
    for (const server of servers) endKeepAlive(server);
    const signal = AbortSignal.any([this.#drainEnd.signal, this.#hurry.signal]);
    setMaxListeners(0, signal);
    const untilMs = (): number => this.#pollsUntilMs;
    const limits = {
      observer: this.#observer,
      signal,
      get untilMs() {
        return untilMs();
      },
    };
    const drained = await Promise.all(leavers.map((leaver) => leaver.drain(limits)));
    if (servers.length > 0 || drained.includes(true))
      await sleep(this.#clock, this.#lastCallsMs, this.#hurry.signal).catch(() => {});
    const hasStep = [...this.#steps.keys()].some((step) => step !== undefined);
    const { signal: cutOff } = hasStep ? this.#stepBegins : this.#end;
    await Promise.all(servers.map((server) => finishRequests(server, cutOff)));
    this.#served.resolve();
    await this.#stepsDone();
  }

  /** Also waits for the steps that are added meanwhile. */
  async #stepsDone(): Promise<void> {
    for (const step of this.#steps.values()) await until(this.#end.signal, step).catch(() => {});
  }
}
