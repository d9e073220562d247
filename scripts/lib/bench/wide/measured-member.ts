// Runs a member, and reports at a port of its own the longest turn of its event loop since the last question. A turn is
// measured in processor time of the main thread, so a busy machine matters little.

import { createServer, type ServerResponse } from "node:http";
import { PerformanceObserver, type PerformanceEntry } from "node:perf_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";

interface Moment {
  readonly cpuMs: number;
  readonly wallMs: number;
}

function now(): Moment {
  const { user, system } = process.threadCpuUsage();
  return { cpuMs: (user + system) / 1_000, wallMs: performance.now() };
}

let turnBegan = now();
let asked = turnBegan;
const turns: (readonly [Moment, Moment])[] = [];
const collections: PerformanceEntry[] = [];

function endTurn(): void {
  const ended = now();
  if (ended.cpuMs - turnBegan.cpuMs >= 1) turns.push([turnBegan, ended]);
  turnBegan = ended;
}

/** V8 reports only the wall time of its pauses. They get the same share of the turn's processor time. */
function ownMsOf([began, ended]: readonly [Moment, Moment]): number {
  const within = collections.filter(({ startTime }) => startTime >= began.wallMs && startTime < ended.wallMs);
  const share = within.reduce((sum, { duration }) => sum + duration, 0) / (ended.wallMs - began.wallMs);
  return (ended.cpuMs - began.cpuMs) * (1 - share);
}

new PerformanceObserver((list) => collections.push(...list.getEntries())).observe({ type: "gc" });
setInterval(endTurn, 2).unref();
async function respond(response: ServerResponse): Promise<void> {
  endTurn();
  const ended = turns.splice(0);
  // Observers are notified later.
  await nextTurn();
  await nextTurn();
  const longestMs = Math.max(0, ...ended.map(ownMsOf));
  response.end(JSON.stringify({ longestMs, totalMs: turnBegan.cpuMs - asked.cpuMs }));
  collections.length = 0;
  turns.length = 0;
  asked = turnBegan = now();
}

createServer((_, response) => void respond(response))
  .listen(Number(process.env["TURNS_PORT"]), "127.0.0.1")
  .unref();

await import("../../../../src/cli/main.ts");
