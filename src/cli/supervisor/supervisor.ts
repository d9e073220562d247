/** The work of `run`: starts a program, keeps it registered, and passes signals on. The client library does the drain. */

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "../../base/lib/backoff.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { electionTtlMsDefault, safetyShareOfTtl } from "../../client/provider/election.ts";
import { defaultId } from "../../client/provider/own-address.ts";
import {
  RegistryError,
  type Declaration,
  type ElectionOptions,
  type Leadership,
  type Registry,
} from "../../client/registry.ts";
import { onStopSignals } from "../../cluster/runtime/stop-signals.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";
import { failureInWords } from "../requests/refusals.ts";
import { ChildProgram } from "./child-program.ts";
import { awaitOpenPort } from "./open-port.ts";
import { guardAgainstOrphans } from "./orphan-guard.ts";
import { processTable } from "./process-table.ts";

type Listing = Declaration & { readonly port: number };

export interface Singleton {
  /** Not that of the instance, whose stop would end the leadership before the program has exited. */
  readonly registry: Registry;
  readonly election: string;
  readonly options: ElectionOptions;
}

export interface Supervised {
  readonly program: string;
  readonly args: readonly string[];
  /** The program gets these environment variables beside ours. */
  readonly variables?: Readonly<Record<string, string>> | undefined;
  /** Undefined: the program provides nothing. */
  readonly declaration?: Listing | undefined;
  /** The program runs only while this process leads. */
  readonly singleton?: Singleton | undefined;
  readonly isRestarted: boolean;
  /** How long a stop waits for consumers. */
  readonly waitMs: number;
}

/** The pause before a restart. It begins at `firstMs` again after a program that ran for longer than `maxMs`. */
const restartBounds = { firstMs: 1_000, maxMs: 30_000 };
const registerRetryMs = 1_000;
/** A stop waits this much longer than for consumers, if the cluster does not respond. Docker kills after 10 s. */
const clusterWaitMs = 4_000;
/** A process that the program leaves behind may be its server, which is finishing its requests. */
const leftoverGraceMs = 25_000;
/** They do not stop `run`. Programs take them to reload, to reopen logs, or to stop in their own way. */
const passedSignals = ["SIGQUIT", "SIGUSR1", "SIGUSR2", "SIGWINCH"] as const;

export class Supervisor {
  readonly #registry: Registry;
  readonly #servers: readonly string[];
  readonly #supervised: Supervised;
  readonly #stop = new AbortController();
  /** Ends the wait for consumers. */
  readonly #hurry = new AbortController();
  #child: ChildProgram | null = null;

  constructor(registry: Registry, servers: readonly string[], supervised: Supervised) {
    this.#registry = registry;
    this.#servers = servers;
    this.#supervised = supervised;
    onStopSignals(
      (signal) => this.#end(signal),
      () => this.#child?.signal("SIGHUP"),
    );
    for (const signal of passedSignals) process.on(signal, () => this.#child?.signal(signal));
  }

  /** Returns the exit status of the program. */
  async run(): Promise<number> {
    const { program, isRestarted, singleton } = this.#supervised;
    for (let exits = 1; ; exits += 1) {
      const startedAt = performance.now();
      const status = await (singleton === undefined ? this.#runOnce() : this.#runAsLeader(singleton));
      if (!isRestarted || this.#stop.signal.aborted) return status;
      if (performance.now() - startedAt > restartBounds.maxMs) exits = 1;
      const pauseMs = backoffMs(exits, restartBounds);
      note(`${program} ended with status ${status}; starting it again in ${timeInWords(pauseMs)}.`);
      await sleep(pauseMs, undefined, { signal: this.#stop.signal }).catch(() => {});
      if (this.#stop.signal.aborted) return status;
    }
  }

  /** Returns when the program has ended by itself or by a stop. The status is 0 if the stop comes while it waits to lead. */
  async #runAsLeader({ registry, election, options }: Singleton): Promise<number> {
    const { signal } = this.#stop;
    const { program } = this.#supervised;
    let status = 0;
    const job = async (leadership: Leadership): Promise<void> => {
      note(`Leading ${election}; starting ${program}.`);
      const ownStatus = await this.#runOnce(leadership);
      if (!leadership.signal.aborted || signal.aborted) status = ownStatus;
      else note(`Waiting to lead ${election} again.`);
    };
    note(`Waiting to lead ${election}.`);
    await registry.lead(election, job, { ...options, signal }).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    return status;
  }

  /** Ends the program's processes before another process can lead. Returns the function to call when they have ended. */
  #bindTo({ signal }: Leadership, child: ChildProgram): () => void {
    const { program, singleton } = this.#supervised;
    // The other half of the leader's margin is for late timers, and for the kill itself.
    const graceMs = ((singleton?.options.ttlMs ?? electionTtlMsDefault) * safetyShareOfTtl) / 2;
    const endGuard = guardAgainstOrphans(child);
    let kill: NodeJS.Timeout | undefined;
    const stop = (): void => {
      kill = setTimeout(() => child.signalAll("SIGKILL"), graceMs);
      child.signalAll("SIGTERM");
      note(`Stopping ${program}, because ${(signal.reason as RegistryError).detail}.`);
    };
    signal.addEventListener("abort", stop);
    return () => {
      signal.removeEventListener("abort", stop);
      clearTimeout(kill);
      endGuard();
    };
  }

  async #runOnce(leadership?: Leadership): Promise<number> {
    const { program, args, variables, declaration } = this.#supervised;
    const fencing = leadership && { FENCING_TOKEN: String(leadership.token) };
    const child = new ChildProgram(program, args, { ...variables, ...fencing });
    this.#child = child;
    const unbind = leadership && this.#bindTo(leadership, child);
    const ended = new AbortController();
    if (declaration !== undefined)
      void this.#register(declaration, child, AbortSignal.any([ended.signal, this.#stop.signal]));
    try {
      return await child.exited;
    } catch (error) {
      const { message } = error as Error;
      throw new CommandFailure(exitCodes.failed, `${program} cannot be started: ${message}.`);
    } finally {
      ended.abort();
      if (this.#stop.signal.aborted) this.#hurry.abort();
      const [killed] = await Promise.all([
        child.endLeftovers(leftoverGraceMs),
        this.#deregister(child.endInWords),
      ]);
      unbind?.();
      if (killed.length > 0)
        note(
          `Killed what ${program} left running, ${timeInWords(leftoverGraceMs)} after SIGTERM: pid ${killed.join(", ")}.`,
        );
    }
  }

  /** Never rejects, because the program also works without a registry. */
  async #register(declaration: Listing, child: ChildProgram, end: AbortSignal): Promise<void> {
    const causes = new Set<string>();
    while (!end.aborted) {
      try {
        const host = await awaitOpenPort(declaration, this.#servers, end);
        // Its server is among its processes now.
        child.look();
        end.throwIfAborted();
        // The same after a restart, so that an override stays.
        const id = declaration.id ?? defaultId(host, declaration.port);
        const registration = await this.#registry.register({ ...declaration, id }, { signal: end });
        // From here on the client tries again by itself, also after a refusal.
        if (registration.state !== "registered") await once(registration, "registered", { signal: end });
        return note(`Registered as ${writeInstance({ service: declaration.service, id })}.`);
      } catch (error) {
        if (end.aborted) return;
        // Not by the message of a refusal, which names the member that was asked.
        const cause = error instanceof RegistryError ? error.code : String(error);
        if (!causes.has(cause)) note(`Not registered yet: ${failureInWords(error as Error)}`);
        causes.add(cause);
        await sleep(registerRetryMs);
      }
    }
  }

  /** Without a drain, because the program takes no more calls. */
  async #deregister(reason?: string): Promise<void> {
    // The stop waits for these removals, within its deadline.
    for (const registration of this.#registry.registrations)
      void registration.close({ reason, timeoutMs: clusterWaitMs });
    await this.#registry.shutDown({ signal: AbortSignal.abort() });
  }

  /** Drains the program before it gets the signal, so that no new calls arrive. */
  #end(signal: NodeJS.Signals): void {
    if (this.#stop.signal.aborted) {
      this.#hurry.abort();
      return this.#child?.signalAll(signal);
    }
    this.#stop.abort();
    // The terminal has already sent Ctrl-C to the program too.
    if (signal === "SIGINT" && isInForeground()) return void this.#deregister();
    const { waitMs } = this.#supervised;
    void this.#registry.shutDown({
      drainMs: waitMs,
      shutdownMs: waitMs + clusterWaitMs,
      signal: this.#hurry.signal,
      stop: () => {
        if (!this.#hurry.signal.aborted) this.#child?.signal(signal);
      },
    });
  }
}

function isInForeground(): boolean {
  return processTable().find(({ pid }) => pid === process.pid)?.isInForeground ?? process.stdin.isTTY;
}
