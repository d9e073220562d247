/**
 * One start of the program of `run`, with all the processes that it starts.
 *
 * They stay in our process group. Node can give a child its own group only with a new session, which has no terminal: no
 * password prompt, and no Ctrl-Z. A SIGKILL for our group would miss it too. So they are looked up in the process table.
 */

import { spawn, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { hasVariable, processTable } from "./process-table.ts";

/** Marks the processes whose parent has ended. A member would refuse a name that begins with `ROLLCALL_`. */
const markName = "STARTED_BY_ROLLCALL_RUN";
const lookEveryMs = 100;
/** A killed process frees its port a moment later. */
const killedWithinMs = 1_000;

export class ChildProgram {
  /** Its exit status, as a shell reports it. Rejects if it cannot be started. */
  readonly exited: Promise<number>;
  readonly #child: ChildProcess;
  readonly #mark = randomUUID();
  /** The start of each of its processes at the last look, by pid. */
  #known = new Map<number, string>();

  constructor(program: string, args: readonly string[], variables: Readonly<Record<string, string>> = {}) {
    this.#child = spawn(program, args, {
      stdio: "inherit",
      env: { ...process.env, ...variables, [markName]: this.#mark },
    });
    this.exited = once(this.#child, "exit").then(
      ([code, signal]) => (code as number | null) ?? 128 + constants.signals[signal as NodeJS.Signals],
    );
  }

  /** How it has ended. Undefined while it runs. */
  get endInWords(): string | undefined {
    const { exitCode, signalCode } = this.#child;
    if (signalCode !== null) return `the program was killed by ${signalCode}`;
    return exitCode === null ? undefined : `the program exited with status ${exitCode}`;
  }

  /** Only the program gets it, so that it can stop or reload its workers in its own order. */
  signal(signal: NodeJS.Signals): void {
    // The signal may end the program, and make orphans of its children.
    if (signal !== "SIGWINCH") this.look();
    this.#child.kill(signal);
  }

  signalAll(signal: NodeJS.Signals): void {
    const others = this.look().filter((pid) => pid !== this.#child.pid);
    this.#child.kill(signal);
    for (const pid of others) {
      try {
        process.kill(pid, signal);
      } catch {
        // It has just ended, or runs as another user.
      }
    }
  }

  /**
   * After the exit, ends the processes that are left, such as the server behind `npm start`. Resolves with the pids of
   * those that it had to kill after `graceMs`.
   */
  async endLeftovers(graceMs: number): Promise<readonly number[]> {
    this.signalAll("SIGTERM");
    const left = await this.#leftAfter(graceMs);
    if (left.length === 0) return left;
    this.signalAll("SIGKILL");
    await this.#leftAfter(killedWithinMs);
    return left;
  }

  /**
   * Returns the pids of its living processes, and remembers them: a process may lose both its parent and its mark. A
   * daemon that has left the process group is meant to outlive the program, and does not count.
   */
  look(): readonly number[] {
    const table = processTable();
    const { pid: first, exitCode, signalCode } = this.#child;
    const ownGroup = table.find(({ pid }) => pid === process.pid)?.group;
    const near = table.filter(({ group }) => group === ownGroup || group === first);
    const found = new Set(
      near.filter(
        ({ pid, startedAt }) =>
          (pid === first && (exitCode ?? signalCode) === null) ||
          this.#known.get(pid) === startedAt ||
          hasVariable(pid, `${markName}=${this.#mark}`),
      ),
    );
    const children = Map.groupBy(near, ({ parent }) => parent);
    // The loop also visits what it adds.
    for (const { pid } of found) for (const child of children.get(pid) ?? []) found.add(child);
    this.#known = new Map([...found].map(({ pid, startedAt }) => [pid, startedAt]));
    return [...this.#known.keys()];
  }

  async #leftAfter(ms: number): Promise<readonly number[]> {
    const untilMs = performance.now() + ms;
    for (;;) {
      const left = this.look();
      if (left.length === 0 || performance.now() >= untilMs) return left;
      await sleep(lookEveryMs);
    }
  }
}
