// Takes CPU time from processes by pausing them ten times a second. Unlike a cgroup, this needs no privileges.

import { once } from "node:events";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";

const periodMs = 100;

/** The processes run for `share` of the time, from 0 to 1. Resolves with the function that ends this. */
export async function throttle(pids: readonly number[], share: number): Promise<() => Promise<void>> {
  // A thread keeps time even while the caller's event loop is busy.
  const worker = new Worker(new URL(import.meta.url), { workerData: { pids, share } });
  await once(worker, "message");
  return async () => {
    await worker.terminate();
    for (const pid of pids) process.kill(pid, "SIGCONT");
  };
}

if (!isMainThread) {
  const { pids, share } = workerData as { readonly pids: readonly number[]; readonly share: number };
  const unchanging = new Int32Array(new SharedArrayBuffer(4));
  parentPort?.postMessage("started", []);
  for (;;) {
    for (const pid of pids) process.kill(pid, "SIGSTOP");
    Atomics.wait(unchanging, 0, 0, periodMs * (1 - share));
    for (const pid of pids) process.kill(pid, "SIGCONT");
    Atomics.wait(unchanging, 0, 0, periodMs * share);
  }
}
