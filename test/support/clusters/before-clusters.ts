/** Runs once before the test files that start real members. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "../machine/free-ports.ts";
import { MemberProcess } from "./member-process.ts";
import { waitFor } from "../time/wait-for.ts";

export async function setup(): Promise<void> {
  // Two test files that build it at once would empty each other's folder.
  execFileSync(fileURLToPath(new URL("../../../scripts/build-console", import.meta.url)));
  await fillCompileCache();
}

/** Node writes the cache when a process ends by itself, and tests kill their members. */
async function fillCompileCache(): Promise<void> {
  const dataFolder = mkdtempSync(join(tmpdir(), "rollcall-cache-"));
  const [port = 0, peerPort = 0] = await freePorts(2);
  const flags = { members: `n1=http://127.0.0.1:${peerPort}`, "disk-reserve-bytes": "65536" };
  const member = new MemberProcess({
    id: "n1",
    dataFolder,
    clientUrl: `http://127.0.0.1:${port}`,
    peerPort,
    flags,
  });
  member.start();
  try {
    const leads = (): boolean => {
      member.mustNotHaveCrashed();
      return member.log.includes("became leader");
    };
    await waitFor(leads, { what: "a single member leads", withinMs: 300_000 });
  } finally {
    if (member.isRunning) await member.kill("SIGTERM");
    rmSync(dataFolder, { recursive: true, force: true });
  }
}
