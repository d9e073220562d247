/**
 * One orderly stop. A signal and the program's handler of that signal share one stop. Its phases are:
 *
 * 1. The instances drain, and wait for their consumers.
 * 2. Their servers finish the open requests, and the jobs of `lead` end.
 * 3. The program does its own step.
 * 4. The instances deregister, and the leaderships are given back.
 *
 * `stop-timetable.ts` gives each phase its deadline.
 */

import { setMaxListeners } from "node:events";
import type { InstanceName } from "../cluster/paths.ts";
import { sleep, type Clock } from "../lib/clock.ts";
import { Deadline, until } from "../lib/waiting.ts";
import type { Leadership } from "./election.ts";
import { endKeepAlive, finishRequests, type ListeningServer } from "./listening-server.ts";
import { clusterWaitMs, Timetable, type ShutdownTimes } from "./stop-timetable.ts";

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

/** The part that a process has in elections. */
export interface Elections {
  /** Resolves when no campaign has a request on its way. */
  readonly idle: Promise<unknown>;
  readonly leaderships: () => readonly Leadership[];
  /** Resolves when the jobs that `lead` runs now have ended. Never rejects. */
  readonly jobsEnded: () => Promise<unknown>;
  /** The leaderships of those jobs. For any other, only a program that joins the stop shows when its work has ended. */
  readonly ofJobs: ReadonlySet<Leadership>;
}

export const noElections: Elections = {
  idle: Promise.resolve(),
  leaderships: () => [],
  jobsEnded: () => Promise.resolve(),
  ofJobs: new Set(),
};

export class Stopping {
  /** Resolves with whether the cluster has confirmed that all instances are gone. Never rejects. */
  readonly done: Promise<boolean>;
  readonly #clock: Clock;
  readonly #observer: DrainObserver | undefined;
  readonly #timetable: Timetable;
  /** Aborted when the program no longer wants to wait for consumers. */
  readonly #skipWait = new AbortController();
  /** Resolving it starts the program's steps. */
  readonly #requestsFinished = Promise.withResolvers<void>();
  /** The result of each `stop` function, so that a function runs once however many calls pass it. */
  readonly #steps = new Map<ShutDownOptions["stop"], Promise<unknown>>();
  #hasProgramJoined = false;
  #isOver = false;

  /**
   * Begins the stop.
   *
   * @param leavers The instances that are registered now.
   */
  constructor(
    clock: Clock,
    times: ShutdownTimes,
    leavers: () => readonly Leaver[],
    elections: Elections,
    observer?: DrainObserver,
  ) {
    this.#observer = observer;
    this.#clock = clock;
    this.#timetable = new Timetable(clock);
    this.#timetable.set(times);
    for (const leadership of elections.leaderships()) leadership.windDown();
    this.done = this.#run(leavers, elections);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** The program asks for this stop. Its times count from now. Rejects if its step does, but only after the stop. */
  async join(options: ShutDownOptions, defaults: ShutdownTimes): Promise<boolean> {
    const { drainMs, shutdownMs, stop, signal } = options;
    this.#hasProgramJoined = true;
    if ((drainMs ?? shutdownMs) !== undefined)
      this.#timetable.set({
        drainMs: drainMs ?? defaults.drainMs,
        shutdownMs: shutdownMs ?? defaults.shutdownMs,
      });

    const skipWait = (): void => this.#skipWait.abort();
    if (signal?.aborted === true) skipWait();
    signal?.addEventListener("abort", skipWait);
    const [isGone, step] = await Promise.allSettled([this.done, this.#addStep(stop)]);
    signal?.removeEventListener("abort", skipWait);

    if (step.status === "rejected") throw step.reason;
    return isGone.status === "fulfilled" && isGone.value;
  }

  async #run(leavers: () => readonly Leaver[], elections: Elections): Promise<boolean> {
    // After a signal, the program's own handler runs first, and may join.
    await Promise.resolve();
    // Without a server or a call of the program, nothing would finish the requests that a drain lets in.
    // Such an instance deregisters at once.
    const canDrain = ({ server }: Leaver): boolean => server !== undefined || this.#hasProgramJoined;
    const cannotDrain = leavers().filter((leaver) => !canDrain(leaver));
    const goneAtOnce = this.#deregister(cannotDrain, elections.idle);

    const workFinished = this.#finishWork(leavers().filter(canDrain), elections);
    // If phases 1 to 3 are late, they go on beside phase 4.
    await until(this.#timetable.deregisteringBegins.signal, workFinished);
    const restGone = this.#deregister(leavers());
    const [areFirstGone, isRestGone] = await Promise.all([goneAtOnce, restGone, workFinished]);

    // The program may have joined with a step after phase 3.
    await this.#awaitSteps();
    await until(this.#timetable.stopEnds.signal, elections.jobsEnded());
    await this.#endLeaderships(elections);
    this.#isOver = true;
    this.#timetable.cancel();
    return areFirstGone && isRestGone;
  }

  /** A leadership is given back only if its work has certainly ended. */
  async #endLeaderships({ leaderships, ofJobs }: Elections): Promise<void> {
    const resignations: Promise<void>[] = [];
    for (const one of leaderships()) {
      if (this.#timetable.stopEnds.signal.aborted) one.abandon();
      else if (this.#hasProgramJoined || ofJobs.has(one)) resignations.push(one.close());
      else one.stopRenewing();
    }
    if (resignations.length === 0) return;
    await this.#deregister([], Promise.all(resignations));
    await this.#awaitSteps();
  }

  /** Phases 1 to 3. */
  async #finishWork(leavers: readonly Leaver[], { jobsEnded }: Elections): Promise<void> {
    const timetable = this.#timetable;
    const servers = [...new Set(leavers.flatMap(({ server }) => server ?? []))];

    // 1. Drain.
    for (const server of servers) endKeepAlive(server);
    const limits = this.#drainLimits();
    const drained = await Promise.all(leavers.map((leaver) => leaver.drain(limits)));
    const mayGetLastCalls = servers.length > 0 || drained.includes(true);
    if (mayGetLastCalls)
      await sleep(this.#clock, timetable.lastCallsMs, this.#skipWait.signal).catch(() => {});

    // 2. Finish the open requests and the jobs.
    const hasStep = [...this.#steps.keys()].some((stop) => stop !== undefined);
    const cutOff = hasStep ? timetable.stepBegins : timetable.stopEnds;
    await Promise.all(servers.map((server) => finishRequests(server, cutOff.signal)));
    await until(cutOff.signal, jobsEnded());

    // 3. Run the program's steps.
    this.#requestsFinished.resolve();
    await this.#awaitSteps();
  }

  /**
   * Phase 4. Resolves with whether the cluster has confirmed in time that these instances are gone.
   *
   * @param alsoAwaited Other requests to the cluster, which get the same time.
   */
  async #deregister(leavers: readonly Leaver[], alsoAwaited?: Promise<unknown>): Promise<boolean> {
    const timeout = new Deadline(this.#clock);
    timeout.set(clusterWaitMs);
    const limit = AbortSignal.any([timeout.signal, this.#timetable.stopEnds.signal]);
    setMaxListeners(0, limit);
    const closed = Promise.all(leavers.map((leaver) => leaver.close(limit)));
    const [confirmed] = await Promise.all([until(limit, closed), alsoAwaited && until(limit, alsoAwaited)]);
    timeout.cancel();
    return confirmed?.every(Boolean) ?? false;
  }

  #drainLimits(): DrainLimits {
    const timetable = this.#timetable;
    const signal = AbortSignal.any([timetable.drainEnds.signal, this.#skipWait.signal]);
    setMaxListeners(0, signal);
    return {
      observer: this.#observer,
      signal,
      // A getter, because `join` can move this time during the drain.
      get untilMs() {
        return timetable.pollsUntilMs;
      },
    };
  }

  /** Runs `stop` in phase 3, or at once if that has begun. Settles as `stop` does, or resolves at the end of the stop. */
  #addStep(stop: ShutDownOptions["stop"]): Promise<unknown> {
    const { signal } = this.#timetable.stopEnds;
    const step = this.#steps.getOrInsertComputed(stop, () =>
      this.#requestsFinished.promise.then(() => stop?.(signal)),
    );
    return until(signal, step);
  }

  /** Also waits for the steps that are added meanwhile. Their errors go to the callers of `join`. */
  async #awaitSteps(): Promise<void> {
    const { signal } = this.#timetable.stopEnds;
    for (const step of this.#steps.values()) await until(signal, step).catch(() => {});
  }
}
