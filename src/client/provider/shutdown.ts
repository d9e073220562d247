/**
 * Lets the registrations of this process leave when it is asked to stop (SIGTERM, SIGINT), and then ends it as
 * Node would have done without this client.
 *
 * Node ends a process on these signals only while nobody listens to them. So when the application listens
 * too, ending is its business. Otherwise the signal is sent again after everybody has left, unless the
 * process has ended by itself by then.
 *
 * A framework such as NestJS cleans up, removes its listener, and raises the signal again. That signal must end the
 * process too, so this listener stays after the first signal: one that is on its way would get lost with the listener.
 */

import { constants } from "node:os";
import { backgroundClock, type Clock } from "../lib/clock.ts";

/** The part of `process` that is used here. */
export interface SignalSource {
  readonly pid: number;
  prependListener(signal: NodeJS.Signals, listener: () => void): unknown;
  off(signal: NodeJS.Signals, listener: () => void): unknown;
  listenerCount(signal: NodeJS.Signals): number;
  kill(pid: number, signal: NodeJS.Signals): unknown;
  exit(code: number): unknown;
}

const signals = ["SIGTERM", "SIGINT"] as const;
/** Ctrl-C often arrives twice: from the terminal, and from npm, which passes it on. */
const echoMs = 1_000;
/** A process that has nothing left to do ends by itself within this time, with status 0. */
const endsByItselfMs = 100;

type Leave = () => Promise<unknown>;

export class Shutdown {
  readonly #source: SignalSource;
  readonly #clock: Clock;
  readonly #leavers = new Set<Leave>();
  readonly #listeners = new Map<NodeJS.Signals, () => void>();
  #isSignalled = false;
  #isLeaving = false;
  /** The first signal that nobody else has handled. */
  #fatal: { readonly signal: NodeJS.Signals; readonly at: number } | undefined;

  /** @param clock Its timers must not keep the process alive. */
  constructor(source: SignalSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /** @param leave Called at most once, on the first signal. Must not reject, and must end by itself. */
  add(leave: Leave): void {
    this.#leavers.add(leave);
    if (this.#listeners.size > 0) return;
    for (const signal of signals) {
      const listener = (): void => void this.#leave(signal);
      this.#listeners.set(signal, listener);
      // First of all listeners: one that was added with `once` is gone as soon as it runs, and could not be
      // counted any more.
      this.#source.prependListener(signal, listener);
    }
  }

  remove(leave: Leave): void {
    this.#leavers.delete(leave);
    if (this.#leavers.size === 0 && !this.#isSignalled) this.#stopListening();
  }

  async #leave(signal: NodeJS.Signals): Promise<void> {
    const isOurs = this.#source.listenerCount(signal) - signalExitListeners() === 1;
    const now = this.#clock.now();
    this.#isSignalled = true;
    if (isOurs) {
      // Somebody presses Ctrl-C again because it takes too long.
      if (this.#fatal !== undefined && now - this.#fatal.at > echoMs) return this.#end(signal);
      this.#fatal ??= { signal, at: now };
    }
    if (this.#isLeaving) return;
    this.#isLeaving = true;
    const leavers = [...this.#leavers];
    this.#leavers.clear();
    await Promise.all(leavers.map((leave) => leave()));
    this.#isLeaving = false;
    const fatal = this.#fatal;
    if (fatal === undefined) return;
    // In two halves, so that one stall of the machine does not use up the time.
    const halfMs = endsByItselfMs / 2;
    this.#clock.after(halfMs, () => this.#clock.after(halfMs, () => this.#end(fatal.signal)));
  }

  #end(signal: NodeJS.Signals): void {
    this.#stopListening();
    // The kernel spares process 1 of a container a signal that nobody handles.
    if (this.#source.pid === 1) this.#source.exit(128 + constants.signals[signal]);
    else this.#source.kill(this.#source.pid, signal);
  }

  #stopListening(): void {
    for (const [signal, listener] of this.#listeners) this.#source.off(signal, listener);
    this.#listeners.clear();
  }
}

/**
 * `signal-exit`, which many packages bring along, listens to signals without handling them. When nobody else listens
 * it ends the process, so it does not count as the application's own handler. Versions 3 and 4 say how many of their
 * listeners there are.
 */
function signalExitListeners(): number {
  const version4 = (globalThis as Record<symbol, unknown>)[Symbol.for("signal-exit emitter")];
  const version3 = (process as unknown as Record<string, unknown>)["__signal_exit_emitter__"];
  const counts = [version3, version4].map(
    (emitter) => (emitter as { count?: number } | undefined)?.count ?? 0,
  );
  return counts.reduce((sum, count) => sum + count, 0);
}

const key = Symbol.for("@rollcall/client shutdown 1");

/**
 * One for the whole process, also when several copies of this package are installed: two of them would wait
 * for each other.
 */
export function processShutdown(): Shutdown {
  const shared = globalThis as { [key]?: Shutdown };
  shared[key] ??= new Shutdown(process, backgroundClock);
  return shared[key];
}
