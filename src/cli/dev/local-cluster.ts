/**
 * Runs a whole cluster on this machine, for `rollcall dev`: one process for each member, all logs in one
 * terminal. Ctrl-C stops all of them. A member that dies is not restarted, so that you can see what the
 * others do. The command to start it again is printed.
 */

import type { Cluster } from "../../api/types.ts";
import { counted } from "../../base/lib/in-words.ts";
import { isCheckout, rollcall } from "../../base/lib/own-command.ts";
import { spawn, type ChildProcess } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { isAbsolute, join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { styleText } from "node:util";
import { packageRoot } from "../../base/config/package.ts";
import { onStopSignals } from "../../cluster/runtime/stop-signals.ts";
import { parseJsonFile } from "../../base/config/json-file.ts";
import { readConfigFile } from "../../base/config/read-file.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { HttpTransport, TransportError, type MemberResponse } from "../../client/cluster/transport.ts";
import { isPortFree } from "./is-port-free.ts";
import { gatewayLines, gatewayOptionsOf, gatewayPortsOf, usualBasePort } from "./local-gateways.ts";

export interface LocalClusterOptions {
  /** 1 to 9. */
  readonly size: number;
  readonly folder: string;
  /**
   * The members listen for clients on the ports after this one. Their ports for each other are 100 higher.
   */
  readonly port: number;
  /** Whether to remove an earlier cluster from the folder. */
  readonly isReset: boolean;
  /** Whether to run example services (demo.ts). */
  readonly isDemo: boolean;
  /** Whether to open every gateway that has a port of its own. */
  readonly hasGateways: boolean;
}

interface Member {
  readonly id: string;
  readonly clientUrl: string;
  readonly configFile: string;
  readonly process: ChildProcess;
}

const entryPoint = fileURLToPath(new URL(isCheckout ? "src/cli/main.ts" : "dist/cli/main.js", packageRoot));
const colours = ["cyan", "magenta", "yellow", "blue", "green", "red", "cyan", "magenta", "yellow"] as const;
const bold = (text: string): string => styleText("bold", text);
const dim = (text: string): string => styleText("dim", text);

/** Under `npm start`, one Ctrl-C arrives twice: from the terminal, and from npm. */
const sameSignalMs = 500;

export class LocalCluster {
  readonly #options: LocalClusterOptions;
  readonly #startedAt = performance.now();
  readonly #transport = new HttpTransport({ clientName: "rollcall command", keepsProcessAlive: true });
  #members: readonly Member[] = [];
  /**
   * Log lines that are not printed yet: while the cluster starts, and while it stops. Null in between, because lines
   * are then printed at once.
   */
  #keptBack: string[] | null = [];
  readonly #end = Promise.withResolvers<void>();
  #isStopping = false;
  #demo: ChildProcess | null = null;

  constructor(options: LocalClusterOptions) {
    this.#options = options;
  }

  /**
   * Resolves when all members have stopped after a signal. Rejects with a CommandFailure if the cluster
   * cannot start, or if no member runs any more.
   */
  async run(): Promise<void> {
    this.#prepareFolder();
    const { size, port, hasGateways } = this.#options;
    const ports = Array.from({ length: size }, (_, index) => [
      port + 1 + index,
      port + 101 + index,
      ...(hasGateways ? gatewayPortsOf(port, index) : []),
    ]);
    await mustBeFree(ports.flat());
    this.#members = Array.from({ length: size }, (_, index) => this.#start(index));
    let signalledAt = -Infinity;
    onStopSignals(() => {
      if (performance.now() - signalledAt < sameSignalMs) return;
      signalledAt = performance.now();
      void this.#stop();
    });
    // Also when this process ends in another way, for example because nobody reads its output any more.
    process.once("exit", () => this.#killAll("SIGTERM"));
    await Promise.race([this.#introduceWhenReady(), this.#end.promise]);
    if (this.#options.isDemo && !this.#isStopping) this.#startDemo();
    await this.#end.promise.finally(() => this.#demo?.kill("SIGKILL"));
  }

  /** Throws a CommandFailure if the folder has a cluster of another size or on other ports. */
  #prepareFolder(): void {
    const { folder, size, port, isReset } = this.#options;
    const ours = existsSync(folder)
      ? readdirSync(folder).filter((name) => /^n\d(?:\.json)?$/.test(name))
      : [];
    if (isReset) for (const name of ours) rmSync(join(folder, name), { recursive: true, force: true });
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const sizeBefore = isReset ? 0 : ours.filter((name) => name.endsWith(".json")).length;
    if (sizeBefore === 0) return;
    if (sizeBefore !== size) {
      throw new CommandFailure(
        exitCodes.failed,
        `${shown(folder)} holds a cluster of ${counted(sizeBefore, "member")}: give --members ${sizeBefore}, or --reset to start over.`,
      );
    }
    const { listen } = parseJsonFile(readConfigFile(join(folder, "n1.json")).text).value as {
      readonly listen?: unknown;
    };
    if (typeof listen !== "string" || !listen.startsWith("127.0.0.1:"))
      throw new CommandFailure(
        exitCodes.conflict,
        `${shown(folder)} has an n1.json that dev has not written. Name another folder with --data.`,
      );
    const portBefore = Number(listen.split(":").at(-1)) - 1;
    if (portBefore !== port) {
      throw new CommandFailure(
        exitCodes.failed,
        `${shown(folder)} holds a cluster on port ${portBefore} and up: give --port ${portBefore}, or --reset to start over.`,
      );
    }
  }

  #start(index: number): Member {
    const { folder, size, port, hasGateways } = this.#options;
    const id = `n${index + 1}`;
    const peerUrls = Array.from({ length: size }, (_, i) => [
      `n${i + 1}`,
      `http://127.0.0.1:${port + 101 + i}`,
    ]);
    const config = {
      id,
      data: join(folder, id),
      listen: `127.0.0.1:${port + 1 + index}`,
      peerListen: `127.0.0.1:${port + 101 + index}`,
      members: Object.fromEntries(peerUrls) as Readonly<Record<string, string>>,
      ...(hasGateways && gatewayOptionsOf(port, index)),
    };
    const configFile = join(folder, `${id}.json`);
    writeFileSync(configFile, `${JSON.stringify(config, null, 2)}\n`, { mode: 0o600 });
    const args = [...process.execArgv, entryPoint, "serve", "--config", configFile, "--log-format", "pretty"];
    // In a process group of its own, so that Ctrl-C reaches only this process. It then stops the members
    // properly.
    const child = spawn(process.execPath, args, { detached: true, stdio: ["ignore", "pipe", "pipe"] });
    const member = { id, clientUrl: `http://${config.listen}`, configFile, process: child };
    this.#printLog(id, child, colours[index] ?? "cyan");
    child.once("exit", (code, signal) => this.#memberEnded(member, signal ?? `status ${code}`));
    return member;
  }

  #startDemo(): void {
    const program = entryPoint.replace(/main\.([jt]s)$/, "demo.$1");
    const env = {
      ...process.env,
      ROLLCALL_SERVER: this.#members.map(({ clientUrl }) => clientUrl).join(","),
    };
    this.#demo = spawn(process.execPath, [program], {
      detached: true,
      env,
      stdio: ["ignore", "pipe", "pipe"],
    });
    this.#printLog("demo", this.#demo, "white");
  }

  #printLog(name: string, child: ChildProcess, colour: (typeof colours)[number] | "white"): void {
    const prefix = styleText(colour, `${name} │`);
    for (const stream of [child.stdout, child.stderr]) {
      let rest = "";
      stream?.on("data", (chunk: Buffer) => {
        const lines = (rest + chunk.toString()).split("\n");
        rest = lines.pop() ?? "";
        for (const line of lines) this.#print(`${prefix} ${line}`);
      });
    }
  }

  #print(line: string): void {
    if (this.#keptBack === null) console.log(line);
    else this.#keptBack.push(line);
  }

  #printKeptBack(): void {
    const lines = this.#keptBack ?? [];
    this.#keptBack = null;
    for (const line of lines) console.log(line);
  }

  #memberEnded({ id, configFile }: Member, how: string): void {
    if (this.#isStopping) return;
    const ended = how.startsWith("status") ? `ended with ${how}` : `was ended by ${how}`;
    this.#print(`
  ${bold(`${id} ${ended}.`)} To start it again, in another terminal:
    ${rollcall} serve --config ${shown(configFile)}
`);
    if (this.#members.some(isRunning)) return;
    this.#printKeptBack();
    this.#end.reject(new CommandFailure(exitCodes.failed, "no member runs any more."));
  }

  async #introduceWhenReady(): Promise<void> {
    /** A new cluster needs all its members. An existing one can start without some of them. */
    const patienceMs = (): number => (this.#members.every(isRunning) ? 30_000 : 5_000);
    for (;;) {
      await sleep(50);
      if (this.#isStopping) return;
      const leader = await this.#findLeader();
      if (leader !== null) return this.#introduce(leader);
      if (this.#keptBack !== null && performance.now() - this.#startedAt > patienceMs()) {
        console.log(
          `\n  Not ready after ${secondsSince(this.#startedAt)} s. Still waiting. The members say:\n`,
        );
        this.#printKeptBack();
      }
    }
  }

  /** The leader; null until every running member is ready. */
  async #findLeader(): Promise<string | null> {
    const get = (server: string, path: string): Promise<MemberResponse> =>
      this.#transport.request({ server, method: "GET", path, headers: {}, timeoutMs: 2_000 });
    const running = this.#members.filter(isRunning);
    const [first] = running;
    if (first === undefined) return null;
    try {
      const ready = await Promise.all(running.map(({ clientUrl }) => get(clientUrl, "/readyz")));
      if (ready.some(({ status }) => status !== 200)) return null;
      const { status, body } = await get(first.clientUrl, "/v1/cluster");
      return status === 200 ? (JSON.parse(body) as Cluster).leader : null;
    } catch (error) {
      if (error instanceof TransportError) return null;
      throw error;
    }
  }

  #introduce(leader: string): void {
    const members = this.#members;
    const rows = members.map((member) => {
      const { id, clientUrl, process: child } = member;
      if (!isRunning(member)) return `    ${id}  ${clientUrl}  ended: its log is below`;
      return `    ${id}  ${clientUrl}  ${id === leader ? bold("leader  ") : "follower"}  pid ${child.pid}`;
    });
    const running = members.filter(isRunning);
    // The examples use members that survive when the leader is killed.
    const others = running.length === 1 ? running : running.filter(({ id }) => id !== leader);
    const leaderPid = members.find(({ id }) => id === leader)?.process.pid;
    const canLoseOne = (running.length - 1) * 2 > members.length;
    const killing = `
    ${dim("kill the leader, see below how another one takes over, and find it again")}
    kill -9 ${leaderPid}
`;
    const { port, hasGateways } = this.#options;
    const gateways = hasGateways
      ? `:\n\n    ${gatewayLines(port, members.length).join("\n    ")}`
      : ": start with --gateways";
    const asking = `
    ${dim("have the rollcall command ask this cluster")}
    export ROLLCALL_SERVER=${members.map(({ clientUrl }) => clientUrl).join(",")}
`;
    // If all members have started, the log of their start is of no use.
    if (running.length === members.length) this.#keptBack = [];
    console.log(`
  ${bold("Rollcall")}: ${counted(members.length, "member")}, ready after ${secondsSince(this.#startedAt)} s. Data in ${shown(this.#options.folder)}.

${rows.join("\n")}

  ${bold("The console")}: ${others[0]?.clientUrl}

  ${bold("For clients of other registries")}${gateways}

  Try, in another terminal:

    ${dim("register an instance at one member")}
    curl -X PUT ${others[0]?.clientUrl}/v1/services/web/instances/a1 -d '{"host": "127.0.0.1", "port": 3000, "ttlMs": 600000}'

    ${dim("find it at another")}
    curl ${others.at(-1)?.clientUrl}/v1/services/web/instances
${canLoseOne ? killing : ""}${port === usualBasePort ? "" : asking}
  Ctrl-C stops all members.
`);
    this.#printKeptBack();
  }

  async #stop(): Promise<void> {
    if (this.#isStopping) {
      this.#killAll("SIGKILL");
      return this.#end.reject(new CommandFailure(exitCodes.failed, "all members were killed."));
    }
    this.#isStopping = true;
    // First, or else it would report that its calls fail.
    this.#demo?.kill("SIGKILL");
    this.#printKeptBack();
    const startedAt = performance.now();
    console.log("\n  Stopping ... (Ctrl-C again ends at once)");
    // What members log while they stop one after the other reads like a failure.
    this.#keptBack = [];
    const running = this.#members.filter(isRunning);
    await Promise.all(running.map(stopMember));
    if (running.some(({ process: { exitCode } }) => exitCode === 1)) this.#printKeptBack();
    const byHand = await this.#startedByHand();
    const which = byHand.length === 0 ? "All members" : "The members of this terminal";
    console.log(`  ${which} stopped after ${secondsSince(startedAt)} s.`);
    const them = byHand.length === 1 ? "it" : "them";
    if (byHand.length > 0)
      console.log(`  Still running: ${byHand.join(", ")}. Press Ctrl-C where you started ${them} again.`);
    this.#end.resolve();
  }

  #killAll(signal: "SIGTERM" | "SIGKILL"): void {
    for (const { process: child } of this.#members) child.kill(signal);
  }

  /** The members that ended here, and were started again in another terminal. */
  async #startedByHand(): Promise<readonly string[]> {
    const ports = await Promise.all(
      this.#members.map(({ clientUrl }) => isPortFree(Number(new URL(clientUrl).port))),
    );
    return this.#members.filter((_, index) => ports[index] === false).map(({ id }) => id);
  }
}

function isRunning({ process: { exitCode, signalCode } }: Member): boolean {
  return exitCode === null && signalCode === null;
}

/** Resolves when the member has ended and all its output has been read. */
function stopMember(member: Member): Promise<void> {
  return new Promise((resolve) => {
    member.process.once("close", () => resolve());
    member.process.kill("SIGTERM");
  });
}

async function mustBeFree(ports: readonly number[]): Promise<void> {
  const impossible = ports.find((port) => port < 1 || port > 65_535);
  if (impossible !== undefined)
    throw new CommandFailure(exitCodes.usage, `a gateway would get port ${impossible}: give another --port.`);
  const free = await Promise.all(ports.map(isPortFree));
  const port = ports.find((_, index) => !free[index]);
  if (port === undefined) return;
  throw new CommandFailure(
    exitCodes.failed,
    `port ${port} is in use: stop what uses it (another cluster?), or give --port BASE.`,
  );
}

/** The path as a person would type it: relative where that is shorter. */
function shown(path: string): string {
  const near = relative(process.cwd(), path);
  return near.startsWith("..") || isAbsolute(near) ? path : near;
}

function secondsSince(startedAt: number): string {
  return ((performance.now() - startedAt) / 1_000).toFixed(1);
}
