import { backoffMs } from "../../base/lib/backoff.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { Option, type Command } from "commander";
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { Declaration, Registry } from "../../client/registry.ts";
import { onStopSignals } from "../../cluster/runtime/stop-signals.ts";
import { pollingGaps } from "../../api/diagnosis/polling.ts";
import type { Json } from "../../api/types.ts";
import { instancePath, queryString } from "../../client/cluster/paths.ts";
import type { Api } from "../api.ts";
import { duration } from "../arguments.ts";
import { PollWaiter, serviceTitle } from "../polls.ts";
import { contextOf } from "../context.ts";
import { addDeclarationOptions, declarationOf, type DeclarationOptions } from "../declaration.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { openRegistry } from "../keep-registered.ts";
import { note } from "../output.ts";
import { failureInWords } from "../refusals.ts";
import { rollcall } from "../../base/lib/own-command.ts";

interface Options extends DeclarationOptions {
  readonly service: string;
  readonly id?: string;
  readonly restart?: true;
  readonly wait: number;
}

/** Docker kills a container 10 s after SIGTERM, and the program needs time to stop too. */
const waitMsDefault = 5_000;

export function define(command: Command): void {
  addDeclarationOptions(
    command.argument("<program...>").usage("--service NAME --port PORT [options] -- PROGRAM [ARGUMENTS]"),
  )
    .requiredOption("--service <name>", "the service name")
    .option("--id <name>", "the instance id (default: HOST:PORT)")
    .option("--restart", "restarts the program when it exits")
    .addOption(
      new Option("--wait <time>", "how long to wait for consumers before the program is stopped")
        .argParser(duration)
        .default(waitMsDefault, "5s"),
    )
    .addHelpText("after", help)
    .action(async ([program = "", ...args]: readonly string[], options: Options) => {
      const context = contextOf(command);
      const { service, id, port, restart } = options;
      if (port === undefined) command.error("error: --port is missing: the port that the program listens on");
      const { namespace } = context;
      const declaration = {
        ...declarationOf(options),
        namespace,
        service,
        ...(id !== undefined && { id }),
        port,
      };
      const registry = openRegistry(context);
      const supervisor = new Supervisor(context.api, registry, declaration, options.wait);
      const status = await supervisor.run(program, args, restart === true);
      throw new CommandFailure(status, "");
    });
}

const help = `
The program is registered as soon as its port accepts connections, and deregistered when it exits. SIGTERM drains it,
waits for its consumers as drain does, deregisters it and then stops it. A second signal stops it at once. The exit status is the program's.
  ${rollcall} run --service web --port 8080 --restart -- node server.js`;

/** The pause before a restart. It begins at `firstMs` again after a program that ran for longer than `maxMs`. */
const restartBounds = { firstMs: 1_000, maxMs: 30_000 };
const portPollMs = 100;
/** After this time with a closed port a message says so, milliseconds. */
const portPatienceMs = 10_000;
const registerRetryMs = 1_000;
/** Subscribers are notified at once, or something is wrong. */
const subscribersMs = 2_000;

/** Runs one program and keeps it registered. */
class Supervisor {
  readonly #api: Api;
  readonly #waitMs: number;
  /** Ends the wait for consumers. */
  readonly #hurry = new AbortController();
  readonly #registry: Registry;
  readonly #declaration: Declaration;
  readonly #stop = new AbortController();
  #child: ChildProcess | null = null;

  constructor(api: Api, registry: Registry, declaration: Declaration, waitMs: number) {
    this.#api = api;
    this.#waitMs = waitMs;
    this.#registry = registry;
    this.#declaration = declaration;
    onStopSignals((signal) => void this.#end(signal));
  }

  /** Returns the exit status of the program. */
  async run(program: string, args: readonly string[], isRestarted: boolean): Promise<number> {
    for (let exits = 1; ; exits += 1) {
      const startedAt = performance.now();
      const status = await this.#runOnce(program, args);
      if (!isRestarted || this.#stop.signal.aborted) return status;
      if (performance.now() - startedAt > restartBounds.maxMs) exits = 1;
      const pauseMs = backoffMs(exits, restartBounds);
      note(`${program} ended with status ${status}; starting it again in ${timeInWords(pauseMs)}.`);
      await sleep(pauseMs, undefined, { signal: this.#stop.signal }).catch(() => {});
      if (this.#stop.signal.aborted) return status;
    }
  }

  async #runOnce(program: string, args: readonly string[]): Promise<number> {
    const child = spawn(program, args, { stdio: "inherit" });
    this.#child = child;
    const ended = new AbortController();
    const registered = this.#register(AbortSignal.any([ended.signal, this.#stop.signal]));
    try {
      const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
      return code ?? 128 + constants.signals[signal ?? "SIGTERM"];
    } catch (error) {
      throw new CommandFailure(
        exitCodes.failed,
        `${program} cannot be started: ${(error as Error).message}.`,
      );
    } finally {
      ended.abort();
      if (this.#stop.signal.aborted) this.#hurry.abort();
      await registered;
      await this.#deregister();
    }
  }

  /**
   * Registers the program once its port accepts connections. Never rejects, because the program also works
   * without a registry.
   */
  async #register(end: AbortSignal): Promise<void> {
    const { service, host = "127.0.0.1", port = 0 } = this.#declaration;
    const startedAt = performance.now();
    let isReported = false;
    while (!end.aborted && !(await accepts(host, port))) {
      if (!isReported && performance.now() - startedAt > portPatienceMs) {
        isReported = true;
        note(
          `${host}:${port} does not accept connections yet. The program is registered as soon as it does.`,
        );
      }
      await sleep(portPollMs);
    }
    while (!end.aborted) {
      try {
        const registration = await this.#registry.register(this.#declaration);
        const { id } = await registration.ready({ signal: end });
        return note(`Registered as ${writeInstance({ service, id })}.`);
      } catch (error) {
        if (end.aborted) return;
        note(`Not registered yet: ${failureInWords(error as Error)}`);
        await sleep(registerRetryMs);
      }
    }
  }

  async #deregister(): Promise<void> {
    await Promise.all(this.#registry.registrations.map((registration) => registration.close()));
  }

  /** Never rejects with a failure of the registry, which must not keep the program from stopping. */
  async #drain(): Promise<void> {
    const [registration] = this.#registry.registrations;
    if (registration?.state !== "registered" || this.#waitMs === 0) return;
    const { namespace, service, id, incarnation } = registration;
    const name = { namespace, service, id };
    const waiter = new PollWaiter(this.#api, this.#waitMs, this.#hurry.signal);
    const body = { reason: "the process is ending", waitMs: Math.min(this.#waitMs, subscribersMs) };
    try {
      const path = `${instancePath(name)}/drain${queryString({ incarnation })}`;
      const { polling } = await this.#api.write<Json<"drained">>("POST", path, body, body.waitMs);
      for (const gap of pollingGaps(polling && (await waiter.wait(name, polling)), serviceTitle(name)))
        note(gap);
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      note(`Not drained: ${error.message}`);
    }
  }

  /**
   * Drains and deregisters the program before it gets the signal, so that no new calls arrive. A second signal is passed
   * on at once.
   */
  async #end(signal: NodeJS.Signals): Promise<void> {
    const isFirst = !this.#stop.signal.aborted;
    this.#stop.abort();
    // The terminal has already sent Ctrl-C to the program too.
    const hasSignal = signal === "SIGINT" && process.stdin.isTTY;
    if (!isFirst) this.#hurry.abort();
    else {
      if (!hasSignal) await this.#drain();
      if (this.#hurry.signal.aborted) return;
      await this.#deregister();
    }
    if (!hasSignal) this.#child?.kill(signal);
  }
}

function accepts(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: 1_000 });
    const end = (isOpen: boolean) => (): void => {
      socket.destroy();
      resolve(isOpen);
    };
    socket.once("connect", end(true)).once("error", end(false)).once("timeout", end(false));
  });
}
