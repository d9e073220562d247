/**
 * Free ports on 127.0.0.1 for servers that end and start again. They are below the ports that systems use for
 * outgoing connections (from 32,768 on Linux, from 49,152 elsewhere), because such a connection blocks its
 * port for a server.
 *
 * A server uses its port only later, and not while it is down. So that no other test gets the port meanwhile,
 * a file claims it as long as this process runs.
 */

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isPortFree } from "../../../src/cli/dev/is-port-free.ts";

/** Browsers and `fetch` refuse some ports. The highest of them is 10,080. */
const lowest = 10_081;
const highest = 32_000;

const attempts = 100;

/** Not below TMPDIR, because processes with different values of it still share the ports. */
const claims = join("/tmp", `rollcall-ports-${process.getuid?.() ?? "all"}`);
const claimed = new Set<number>();
process.once("exit", () => claimed.forEach(release));

function release(port: number): void {
  rmSync(join(claims, String(port)), { force: true });
  claimed.delete(port);
}

/** Returns this many different ports that are free now. */
export async function freePorts(number: number): Promise<readonly number[]> {
  const found: number[] = [];
  while (found.length < number) found.push(await freePortRun([0]));
  return found;
}

/** Returns a port such that the ports at these distances from it are free as well. */
export async function freePortRun(distances: readonly number[]): Promise<number> {
  for (let attempt = 1; attempt <= attempts; attempt += 1) {
    const first = lowest + Math.floor(Math.random() * (highest - lowest - Math.max(...distances)));
    const ports = [...new Set(distances)].map((distance) => first + distance);
    const mine = ports.filter(claim);
    if (mine.length === ports.length && (await Promise.all(ports.map(isPortFree))).every(Boolean))
      return first;
    for (const port of mine) release(port);
  }
  throw new Error(`no free ports at the distances ${distances.join(", ")} in ${attempts} attempts`);
}

/** Returns false if this process, or another one that still runs, has claimed the port. */
function claim(port: number): boolean {
  mkdirSync(claims, { recursive: true });
  const file = join(claims, String(port));
  try {
    writeFileSync(file, String(process.pid), { flag: "wx" });
    claimed.add(port);
    return true;
  } catch {
    if (!existsSync(file) || isRunning(readClaim(file))) return false;
    // Workers of the test runner are killed, and leave their claims behind.
    rmSync(file, { force: true });
    return claim(port);
  }
}

/** NaN while the file is being written. */
function readClaim(file: string): number {
  try {
    return Number.parseInt(readFileSync(file, "utf8"), 10);
  } catch {
    return Number.NaN;
  }
}

function isRunning(pid: number): boolean {
  try {
    return Number.isNaN(pid) || process.kill(pid, 0);
  } catch {
    return false;
  }
}
