/** Drives one program of this folder, which hosts all clients of a protocol. README.md describes its lines. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Writable } from "node:stream";
import { addressOf, type Deliver, type Protocol, type Target } from "../protocol.ts";

interface Running {
  readonly input: Writable;
  /** Rejects when the program ends. */
  readonly failure: Promise<never>;
}

/** The program starts with its first client. `port` is the one at which its clients connect. */
export function clientsIn(
  command: string,
  port: keyof Target["ports"],
): Pick<Protocol, "provide" | "consume"> {
  /** A client's id is its index. It takes the words after the id in each of its lines. */
  const listeners: Deliver[] = [];
  let running: Running | undefined;

  function add(
    role: string,
    target: Target,
    words: string,
    listener: Deliver,
    signal?: AbortSignal,
  ): Promise<never> {
    if (target.hasTls) throw new Error("The real clients have no TLS. Use the imitations.");
    const { input, failure } = (running ??= start(command, listeners));
    if (signal?.aborted === true) return failure;
    const id = listeners.push(listener) - 1;
    input.write(`${role} ${id} ${target.host}:${target.ports[port]} ${target.token} ${words}\n`);
    signal?.addEventListener("abort", () => {
      listeners[id] = () => {};
      input.write(`stop ${id}\n`);
    });
    return failure;
  }

  return {
    provide: (target, provider) =>
      add("provide", target, `${provider.service} ${addressOf(provider)}`, provider.gaveUp, provider.signal),
    consume: (target, { service }, deliver) => add("consume", target, service, deliver),
  };
}

function start(command: string, listeners: readonly Deliver[]): Running {
  // Nacos' client writes its log and its cache there.
  const folder = mkdtempSync(join(tmpdir(), "rollcall-real-client-"));
  const child = spawn("bash", ["-c", `exec ${command}`], { cwd: folder });
  process.once("exit", () => {
    child.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  });
  // `failure` reports a program that has ended.
  child.stdin.on("error", () => {});
  createInterface(child.stdout).on("line", (line) => {
    const [kind, id, ...words] = line.trim().split(" ");
    if (kind === "list" || kind === "gave-up") listeners[Number(id)]!(words);
    else console.error(line);
  });
  createInterface(child.stderr).on("line", (line) => {
    // Curator warns that it has no logger.
    if (!line.startsWith("SLF4J:")) console.error(line);
  });
  const failure = once(child, "close").then(() => {
    throw new Error(
      `A real client ended early with ${child.signalCode ?? `status ${child.exitCode}`}: ${command}`,
    );
  });
  return { input: child.stdin, failure };
}
