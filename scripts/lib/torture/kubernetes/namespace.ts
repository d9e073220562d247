/** The namespace of one run. Every call of kubectl and helm is made here, and names the context and the namespace. */

import { execFile, spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

export const execute = promisify(execFile);

export class Namespace {
  readonly name = `rollcall-month-${randomBytes(3).toString("hex")}`;
  readonly #context: string;
  readonly #flags: readonly string[];
  readonly #ended = new AbortController();
  readonly #options = { signal: this.#ended.signal };

  constructor(context: string) {
    this.#context = context;
    this.#flags = [`--context=${context}`, `--namespace=${this.name}`];
    setMaxListeners(0, this.#ended.signal);
  }

  async kubectl(...words: readonly string[]): Promise<string> {
    return (await execute("kubectl", [...this.#flags, ...words], this.#options)).stdout;
  }

  async helm(...words: readonly string[]): Promise<void> {
    await execute(
      "helm",
      [`--kube-context=${this.#context}`, `--namespace=${this.name}`, ...words],
      this.#options,
    );
  }

  /** Runs `kubectl rollcall`, with the plugin and the command line of this checkout. */
  async plugin(token: string, ...words: readonly string[]): Promise<string> {
    const scripts = join(import.meta.dirname, "../../..");
    const env = {
      ...process.env,
      ROLLCALL_TOKEN: token,
      PATH: `${scripts}/deploy:${scripts}:${process.env["PATH"]}`,
    };
    return (await execute("kubectl", ["rollcall", ...this.#flags, ...words], { ...this.#options, env }))
      .stdout;
  }

  /** Runs kubectl with standard input. */
  async send(input: string, ...words: readonly string[]): Promise<string> {
    const running = execute("kubectl", [...this.#flags, ...words], this.#options);
    running.child.stdin!.on("error", () => {}).end(input);
    return (await running).stdout;
  }

  /** Starts a kubectl that ends with the namespace at the latest. */
  stream(...words: readonly string[]): ChildProcessWithoutNullStreams {
    return spawn("kubectl", [...this.#flags, ...words], this.#options).on("error", () => {});
  }

  /** Kubernetes deletes a log with its pod. So this follows each container from its start, into one file per pod name. */
  keepLogs(folder: string): void {
    const followed = new Set<string>();
    const fields = String.raw`{.metadata.name} {.status.containerStatuses[0].containerID}{"\n"}`;
    const { stdout } = this.stream(
      "get",
      "pods",
      "--watch",
      "--selector=app=rollcall",
      `--output=jsonpath=${fields}`,
    );
    createInterface({ input: stdout }).on("line", (line) => {
      const [pod = "", container = ""] = line.split(" ");
      if (container === "" || followed.has(container)) return;
      followed.add(container);
      this.stream("logs", "--follow", "--container=rollcall", pod).stdout.on("data", (chunk: Buffer) =>
        appendFileSync(join(folder, `${pod}.log`), chunk),
      );
    });
  }

  async remove(): Promise<void> {
    this.#ended.abort();
    await execute("kubectl", [...this.#flags, "delete", "namespace", this.name, "--timeout=5m"]);
  }
}
