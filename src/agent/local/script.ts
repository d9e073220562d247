/** Runs the program of a script check once, without a shell. */

import { durationText } from "../../protocols/consul/go-formats/values.ts";
import type { ScriptCheck } from "../files/definitions.ts";
import { later, type Result, type Time } from "./check.ts";

const outputBytesMax = 4_096;
/** How long children may keep the output open after the script has ended. */
const lingerMs = 500;

/** Kills the program with its children at the timeout, and when `signal` aborts. Rejects for some reasons of a failed start. */
export async function runScript(
  { args, timeoutMs }: ScriptCheck,
  time: Time,
  signal: AbortSignal,
): Promise<Result> {
  const [program = "", ...rest] = args;
  // The output goes to all readers of the service, and a script may print its environment.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^(?:ROLLCALL_|NOTIFY_SOCKET$|CONSUL_(?:HTTP_TOKEN|HTTP_AUTH|LOCAL_CONFIG))/.test(name),
    ),
  );
  // `detached` gives it a process group of its own.
  const child = process
    .getBuiltinModule("node:child_process")
    .spawn(program, rest, { env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  const { pid } = child;
  if (pid === undefined) throw await new Promise<Error>((resolve) => child.once("error", resolve));

  let tail = Buffer.alloc(0);
  const streams = [child.stdout, child.stderr];
  for (const stream of streams)
    stream.on(
      "data",
      (part: Buffer) =>
        (tail = Buffer.concat([tail, part.subarray(-outputBytesMax)]).subarray(-outputBytesMax)),
    );
  const kill = (): void => {
    try {
      process.kill(-pid, "SIGKILL");
    } catch {
      // It has ended already, or belongs to another user.
    }
    for (const stream of streams) stream.destroy();
  };
  signal.addEventListener("abort", kill);

  const { promise, resolve } = Promise.withResolvers<Result>();
  const closed = Promise.withResolvers<void>();
  let cancel = later(time, timeoutMs, () => {
    kill();
    const output = `Timed out (${durationText(timeoutMs)}) running check\n\n${tail.toString()}`.trimEnd();
    resolve({ status: "critical", output, killed: closed.promise });
  });
  child.once("exit", () => {
    cancel();
    cancel = time.after(lingerMs, kill);
  });
  child.once("close", (code, endedBy) => {
    cancel();
    signal.removeEventListener("abort", kill);
    const status = code === 0 ? "passing" : code === 1 ? "warning" : "critical";
    resolve({ status, output: tail.toString() + (endedBy === null ? "" : `ended by ${endedBy}`) });
    closed.resolve();
  });
  return promise;
}
