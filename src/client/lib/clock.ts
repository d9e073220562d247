/** The client's clock: milliseconds and timers. Tests have a clock of their own. */

import { uptime } from "node:os";
import * as timers from "./timers.ts";

export type Cancel = () => void;

export interface Clock {
  /** Milliseconds from an arbitrary start. Never decreases. */
  now(): number;
  /** Runs it once, after at least `ms` milliseconds. */
  after(ms: number, run: () => void): Cancel;
}

export interface MachineTime extends Pick<typeof timers, "setTimeout" | "clearTimeout"> {
  /** Milliseconds. Stands still while the machine is suspended. */
  now(): number;
  /** Milliseconds. Keeps counting while the machine is suspended. */
  uptime(): number;
}

const machineTime: MachineTime = { ...timers, uptime: () => uptime() * 1000 };
/** `os.uptime()` may count in whole seconds. */
const uptimeErrorMs = 2_000;
/** Timers wake up this often, to notice that the machine was suspended. */
const lookEveryMs = 1_000;

/**
 * The machine's clock. Node's own time stands still while a laptop sleeps or a VM is paused, but leases run
 * out, so that time is added. The wall clock would count it too, but it jumps.
 */
export function machineClock(keepsProcessAlive: boolean, time: MachineTime = machineTime): Clock {
  const aheadMs = (): number => time.uptime() - time.now();
  const aheadAtStartMs = aheadMs();
  let suspendedMs = 0;
  const now = (): number => time.now() + suspendedMs;
  return {
    now,
    after(ms, run) {
      const due = now() + ms;
      let timer: NodeJS.Timeout;
      const arm = (restMs: number): void => {
        timer = time.setTimeout(look, Math.ceil(Math.min(Math.max(0, restMs), lookEveryMs)));
        if (!keepsProcessAlive) timer.unref();
      };
      const look = (): void => {
        if (due > now()) {
          const sleptMs = aheadMs() - aheadAtStartMs;
          if (sleptMs > suspendedMs + uptimeErrorMs) suspendedMs = sleptMs;
        }
        // Node's timers may also fire a little early, and a lease that ends must have ended.
        if (due > now()) arm(due - now());
        else run();
      };
      arm(ms);
      return () => time.clearTimeout(timer);
    },
  };
}

export const clock = machineClock(true);
/** For background work: its timers do not keep the process alive. */
export const backgroundClock = machineClock(false);

/** A new connection needs three turns of the event loop: to connect, for TLS, and for the response. */
const listeningSteps = 4;

/**
 * A timeout for a member's response. It runs in steps, so that a busy process reads what has arrived before it gives up.
 * Otherwise that process would drop sound connections, and their handshakes would make it busier still.
 */
export function responseTimeout(clock: Clock, ms: number, run: () => void): Cancel {
  let cancel: Cancel;
  const wait = (steps: number): void => {
    cancel = clock.after(ms / listeningSteps, steps > 1 ? () => wait(steps - 1) : run);
  };
  wait(listeningSteps);
  return () => cancel();
}

/** Rejects with `signal.reason` when that comes first. */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) {
      reject(signal.reason as Error);
      return;
    }
    const onAbort = (): void => {
      cancel();
      reject(signal?.reason as Error);
    };
    const cancel = clock.after(ms, () => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    });
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}

/** Waits for `work`, but for at most `ms`. False if it takes longer. Rejects if `work` does so in time. */
export async function endsWithin(clock: Clock, ms: number, work: Promise<unknown>): Promise<boolean> {
  const stop = new AbortController();
  const timeout = sleep(clock, ms, stop.signal).then(() => false);
  try {
    return await Promise.race([timeout, work.then(() => true)]);
  } finally {
    stop.abort();
  }
}
