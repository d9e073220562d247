/** A real member for a test, in a process of its own. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { HttpTransport } from "./cluster/transport.ts";
import { clock, sleep } from "./lib/clock.ts";
import { Deadline, until } from "./lib/waiting.ts";

export interface TestMemberOptions {
  /** The path of the `rollcall` command. Default: that in `node_modules/.bin`, or else in `PATH`. */
  readonly command?: string | undefined;
  /** More options of `rollcall serve`. */
  readonly args?: readonly string[] | undefined;
}

export interface TestMember extends AsyncDisposable {
  /** The value for the option `servers` of a `Registry`. */
  readonly url: string;
  /** Kills the member, and removes its data. */
  stop(): Promise<void>;
}

const startMsMax = 60_000;
const pollMs = 25;
const keptOutputChars = 2_000;

/** Starts an empty cluster of one at a free port of 127.0.0.1, and resolves when it is ready. */
export async function startMember({
  command = "rollcall",
  args = [],
}: TestMemberOptions = {}): Promise<TestMember> {
  const data = mkdtempSync(join(tmpdir(), "rollcall-member-"));
  // The shell's settings are meant for another cluster.
  const variables = Object.entries(process.env).filter(([name]) => !name.startsWith("ROLLCALL_"));
  const path = [resolve("node_modules/.bin"), process.env["PATH"]].join(delimiter);
  const options = [
    ["--id", "n1", "--data", data, "--disk-reserve-bytes", "0"],
    // A member that is alone never dials its peer URL.
    ["--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0", "--members", "n1=http://127.0.0.1:1"],
  ].flat();
  const child = spawn(command, ["serve", ...options, ...args], {
    env: { ...Object.fromEntries(variables), PATH: path },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  const url = Promise.withResolvers<string>();
  for (const input of [child.stdout, child.stderr])
    createInterface({ input }).on("line", (line) => {
      output = `${output}\n${line}`.slice(-keptOutputChars);
      const [, found] = /"clientUrl":"([^"]+)"/.exec(line) ?? [];
      if (found !== undefined) url.resolve(found);
    });
  const ended = once(child, "close").then(
    () => "it has exited",
    ({ message }: Error) =>
      `${message}. Install the package rollcall, or give its path in the option command`,
  );
  const removeData = (): void => rmSync(data, { recursive: true, force: true, maxRetries: 3 });
  const atExit = (): void => {
    child.kill("SIGKILL");
    removeData();
  };
  process.on("exit", atExit);
  const stop = async (): Promise<void> => {
    process.off("exit", atExit);
    child.kill("SIGKILL");
    await ended;
    removeData();
  };

  const deadline = new Deadline(clock);
  deadline.set(startMsMax);
  const over = new AbortController();
  const ready = url.promise.then((server) => untilReady(server, over.signal));
  const failure = await until(deadline.signal, Promise.race([ready.then(() => null), ended]));
  deadline.cancel();
  over.abort();
  if (failure === null) return { url: await url.promise, stop, [Symbol.asyncDispose]: stop };
  await stop();
  throw new Error(
    `${command} serve did not start: ${failure ?? `not ready after ${startMsMax} ms`}.${output}`,
  );
}

async function untilReady(server: string, signal: AbortSignal): Promise<void> {
  // Not `fetch`, which the test may have replaced.
  const transport = new HttpTransport({ clientName: "startMember", keepsProcessAlive: true });
  const request = { server, method: "GET", path: "/readyz", headers: {}, timeoutMs: 2_000 } as const;
  try {
    while ((await transport.request(request).catch(() => null))?.status !== 200)
      await sleep(clock, pollMs, signal);
  } finally {
    transport.close();
  }
}
