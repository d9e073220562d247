/** The command as a process of its own, and what it has registered. */

import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { fileURLToPath } from "node:url";
import { onTestFinished } from "vitest";
import type { LocalMember } from "../support/clusters/local-member.ts";

export const entryPoint = fileURLToPath(new URL("../../src/cli/main.ts", import.meta.url));

export function start(...args: readonly string[]): ChildProcessWithoutNullStreams {
  const child = spawn(process.execPath, [entryPoint, ...args], { env: { PATH: process.env["PATH"] } });
  onTestFinished(() => void child.kill("SIGKILL"));
  return child;
}

/** The status of the only instance of `web`; undefined when there is none. */
export function statusOf(member: LocalMember): string | undefined {
  const filter = { statuses: null, tags: [], version: null, zone: null, metadata: [] };
  return member.registry.instances("default", "web", filter)[0]?.declared.status;
}
