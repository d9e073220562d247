/** One real member: its process, its data folder and its log. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { NeverError } from "../time/wait-for.ts";

const sources = fileURLToPath(new URL("../../../src/cli/main.ts", import.meta.url));

/** The build of before-clusters.ts. Unit tests and benchmarks have none, and run the sources. */
export const memberProgram = process.env["BUILT_PROGRAM"] ?? sources;

/** Compiled sources. With them members and commands start several times faster. */
export const compileCache = fileURLToPath(
  new URL("../../../node_modules/.cache/node-compile-cache", import.meta.url),
);

/** The same options as in src/cli/startup/member-process.ts, so that it does not start twice. */
const nodeFlags = [
  "--disable-proto=delete",
  "--disallow-code-generation-from-strings",
  "--disable-sigusr1",
  "--max-semi-space-size=16",
];

const nodeEnvironment = { MALLOC_ARENA_MAX: "2", MALLOC_TRIM_THRESHOLD_: "131072", UV_THREADPOOL_SIZE: "32" };

export interface MemberSettings {
  readonly id: string;
  readonly dataFolder: string;
  readonly clientUrl: string;
  /** Where it listens for peers; a proxy may stand before it. */
  readonly peerPort: number;
  /** More options of `serve`, without the leading dashes. */
  readonly flags: Readonly<Record<string, string>>;
  /** Replaces today's program. */
  readonly program?: string;
  /** Replaces the Node that runs the tests. */
  readonly node?: string;
  /** More environment variables. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** How a process ended. */
export interface Ending {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export class MemberProcess {
  settings: MemberSettings;
  #child: ChildProcess | null = null;
  /** Resolves when the process has ended and all its output was read. */
  #closed: Promise<unknown> = Promise.resolve();
  #log = "";
  /** Whether the test has ended the process. */
  #mayEnd = false;

  constructor(settings: MemberSettings) {
    this.settings = settings;
  }

  get id(): string {
    return this.settings.id;
  }

  get clientUrl(): string {
    return this.settings.clientUrl;
  }

  get isRunning(): boolean {
    const child = this.#child;
    return child !== null && child.exitCode === null && child.signalCode === null;
  }

  get pid(): number {
    return this.#running().pid ?? 0;
  }

  /** The output of all its processes. */
  get log(): string {
    return this.#log;
  }

  /** `flags`: more options, or other values. */
  start(flags: Readonly<Record<string, string>> = {}): void {
    this.settings = { ...this.settings, flags: { ...this.settings.flags, ...flags } };
    this.#start();
  }

  #start(): void {
    if (this.isRunning) throw new Error(`${this.id} runs already`);
    const { id, dataFolder, clientUrl, peerPort, flags, program, node, environment = {} } = this.settings;
    const given = {
      id,
      data: dataFolder,
      listen: new URL(clientUrl).host,
      "peer-listen": `127.0.0.1:${peerPort}`,
      "log-format": "json",
      ...flags,
    };
    const args = Object.entries(given).flatMap(([flag, value]) => [`--${flag}`, value]);
    // A module that plants a bug changes the sources as they load.
    const today = environment["NODE_OPTIONS"]?.includes("--import") === true ? sources : memberProgram;
    const child = spawn(node ?? process.execPath, [...nodeFlags, program ?? today, "serve", ...args], {
      stdio: ["ignore", "pipe", "pipe"],
      // The member does not inherit the environment of the tests.
      env: {
        PATH: process.env["PATH"] ?? "",
        NODE_COMPILE_CACHE: compileCache,
        ...nodeEnvironment,
        ...environment,
      },
    });
    const take = (chunk: Buffer): void => {
      this.#log += chunk.toString();
    };
    child.stdout.on("data", take);
    child.stderr.on("data", take);
    this.#child = child;
    this.#closed = once(child, "close");
    this.#mayEnd = false;
  }

  /** Throws with the end of the log if the process has ended by itself. */
  mustNotHaveCrashed(): void {
    if (this.#child === null || this.#mayEnd || this.isRunning) return;
    throw new NeverError(`${this.id} ended by itself:\n${this.#log.slice(-2_000)}`);
  }

  /** Resolves when the process has ended. */
  async kill(signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<Ending> {
    const child = this.#running();
    this.#mayEnd = true;
    const ended = this.ended();
    child.kill("SIGCONT");
    child.kill(signal);
    return ended;
  }

  async ended(): Promise<Ending> {
    const child = this.#child;
    if (child === null) throw new Error(`${this.id} was never started`);
    await this.#closed;
    return { code: child.exitCode, signal: child.signalCode };
  }

  /** Pauses the process until `resume`. */
  pause(): void {
    this.#running().kill("SIGSTOP");
  }

  resume(): void {
    this.#running().kill("SIGCONT");
  }

  /** Deletes the data folder of a member that is down. */
  wipe(): void {
    if (this.isRunning) throw new Error(`${this.id} still runs`);
    rmSync(this.settings.dataFolder, { recursive: true, force: true });
  }

  #running(): ChildProcess {
    if (this.#child === null || !this.isRunning)
      throw new Error(`${this.id} does not run:\n${this.#log.slice(-2000)}`);
    return this.#child;
  }
}
