// Part of the build: restarts a member of the built program, which writes the files of src/cli/startup/code-cache.ts.
// The package works without them, so a failure is only a warning.
// The argument is the package's folder, by default the checkout.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { gatewaysWithPort } from "../src/base/config/gateways.ts";
import { cacheSuffix } from "../src/cli/startup/code-cache.ts";

const built = join(process.argv[2] ?? join(import.meta.dirname, ".."), "dist/cli");
const data = mkdtempSync(join(tmpdir(), "rollcall-build-"));
const signal = AbortSignal.timeout(120_000);

const cacheFiles = (): string[] =>
  readdirSync(join(built, "parts")).filter((name) => name.endsWith(cacheSuffix));

/** Starts a member, registers and discovers an instance, and stops the member when `isDone`. */
async function runMember(isDone: () => boolean): Promise<void> {
  const listeners = ["listen", "peer-listen", ...gatewaysWithPort.map(({ name }) => `${name}-listen`)];
  const flags = {
    id: "n1",
    members: "n1=http://127.0.0.1:1",
    data,
    "log-format": "json",
    "disk-reserve-bytes": "0",
    "disk-soft-bytes": "0",
    ...Object.fromEntries(listeners.map((name) => [name, "127.0.0.1:0"])),
  };
  const args = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
  // Without the builder's own ROLLCALL_ and NODE_OPTIONS variables.
  const options = { env: {}, signal };
  const member = spawn(process.execPath, [join(built, "main.js"), "serve", ...args], options);
  member.stderr.pipe(process.stderr);
  const ended = once(member, "exit").catch(() => {});
  try {
    let url = "";
    for await (const line of createInterface({ input: member.stdout })) {
      url ||= /"clientUrl":"([^"]+)"/.exec(line)?.[1] ?? "";
      if (line.includes("became leader")) break;
    }
    if (url === "") throw new Error("the member did not start");
    const body = JSON.stringify({ host: "127.0.0.1", port: 80, ttlMs: 60_000 });
    await fetch(`${url}/v1/services/web/instances/a`, { method: "PUT", body, signal });
    await fetch(`${url}/v1/services/web/instances`, { signal });
    while (!isDone()) await sleep(50, null, { signal });
  } finally {
    member.kill();
    await ended;
  }
}

try {
  await runMember(() => true);
  for (const name of cacheFiles()) rmSync(join(built, "parts", name));
  await runMember(() => cacheFiles().length > 0);
} catch (error) {
  console.error(`The package has no code cache, so members start more slowly: ${(error as Error).message}`);
} finally {
  rmSync(data, { recursive: true, force: true });
}
