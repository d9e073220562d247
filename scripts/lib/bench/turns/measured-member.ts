// Runs a member, and tells at a port of its own the longest turn of its event loop since the last question. A turn is
// measured in processor time of the main thread, so a busy machine matters little. It includes garbage collection.

import { createServer } from "node:http";

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

let turnBeganMs = cpuMs();
let askedAtMs = turnBeganMs;
let longestMs = 0;

function endTurn(): void {
  const nowMs = cpuMs();
  longestMs = Math.max(longestMs, nowMs - turnBeganMs);
  turnBeganMs = nowMs;
}

setInterval(endTurn, 1).unref();
createServer((_, response) => {
  endTurn();
  response.end(JSON.stringify({ longestMs, totalMs: turnBeganMs - askedAtMs }));
  [longestMs, askedAtMs] = [0, turnBeganMs];
})
  .listen(Number(process.env["TURNS_PORT"]), "127.0.0.1")
  .unref();

await import("../../../../src/cli/main.ts");
