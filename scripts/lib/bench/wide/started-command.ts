// A command of `rollcall` that runs until it is stopped, in a process of its own.

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { compileCache } from "../../../../test/support/clusters/member-process.ts";
import { NeverError, waitFor } from "../../../../test/support/time/wait-for.ts";

const entryPoint = fileURLToPath(new URL("../../../../src/cli/main.ts", import.meta.url));

export class StartedCommand {
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  #log = "";

  constructor(line: string, folder: string) {
    const env = { NODE_COMPILE_CACHE: compileCache };
    this.#child = spawn(process.execPath, [entryPoint, ...line.split(" ")], { cwd: folder, env });
    this.#closed = once(this.#child, "close");
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.on("data", (chunk: Buffer) => (this.#log += chunk.toString()));
  }

  /** Resolves with the first line of its log that matches. Rejects if it ends before. */
  logged(pattern: RegExp): Promise<string> {
    const find = (): string | undefined => {
      if ((this.#child.exitCode ?? this.#child.signalCode) !== null) throw new NeverError("it has ended");
      const lines = this.#log.split("\n").slice(0, -1);
      return lines.find((line) => pattern.test(line));
    };
    return waitFor(find, { what: `it logs ${pattern}`, withinMs: 600_000 }).catch((error: Error) => {
      throw new Error(`${error.message}: ${this.#log.slice(-150)}`);
    });
  }

  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    this.#child.kill(signal);
  }

  async stop(): Promise<void> {
    this.signal("SIGCONT");
    this.#child.kill("SIGTERM");
    await this.#closed;
  }
}
