/** A port that neither accepts nor refuses connections, like a machine without power. */

import { once } from "node:events";
import { connect } from "node:net";
import { Worker } from "node:worker_threads";
import { onTestFinished, type TestContext } from "vitest";
import { needsLinux } from "../needs.ts";

export interface SilentMachine {
  readonly port: number;
  /** Accepts connections again. Resolves with what the first of those that waited sends, until it closes. */
  readonly wake: () => Promise<string>;
}

/** Linux queues one connection more than the backlog. */
const queued = 2;

const listener = `
  const { parentPort, workerData: awake } = require("node:worker_threads");
  let accepted = 0;
  const server = require("node:net").createServer((socket) => {
    if ((accepted += 1) <= ${queued}) return;
    socket.on("data", (data) => parentPort.postMessage(String(data)));
    socket.on("error", () => {}).on("close", () => parentPort.postMessage(""));
  });
  server.listen({ port: 0, host: "127.0.0.1", backlog: 1 }, () => {
    parentPort.postMessage(server.address().port);
    Atomics.wait(awake, 0, 0);
  });`;

/** Its thread is blocked, and its queue of connections is full. */
export async function startSilentMachine(context: TestContext): Promise<SilentMachine> {
  needsLinux(context, "is known to drop connections beyond a backlog");
  const awake = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(listener, { eval: true, workerData: awake });
  const [port] = (await once(worker, "message")) as [number];
  const fillers = Array.from({ length: queued }, () => connect(port, "127.0.0.1").on("error", () => {}));
  onTestFinished(async () => {
    for (const filler of fillers) filler.destroy();
    await worker.terminate();
  });
  await Promise.all(fillers.map((filler) => once(filler, "connect")));
  const wake = async (): Promise<string> => {
    Atomics.store(awake, 0, 1);
    Atomics.notify(awake, 0);
    return ((await once(worker, "message")) as [string])[0];
  };
  return { port, wake };
}
