/**
 * Runs the commands of a page of the manual: every line of every `sh` block, in order, in a temporary folder and on
 * free ports. A command must succeed.
 *
 * - `rollcall serve` and `rollcall dev` run in the background until the test ends. `dev` is waited for.
 * - So does `rollcall links run NAME`, which is waited for until it is in sync. `stops NAME-link` stops it.
 * - So does `rollcall agent`, which is waited for until its node is registered.
 * - So do `rollcall proxy` and `rollcall run --service`, until they have a port or are registered. `stops VERSION` stops the runs
 *   of that version. A `python` block whose first line is `# NAME.py` is saved as that file.
 * - Assignments and `export` hold for the lines that follow. A line that ends in a backslash continues.
 * - A `text` block right after a block is its output: each of its lines must be printed, with any numbers.
 *
 * The words after `sh` change this:
 *
 * - `stops n1 n2`: these members are stopped first.
 * - `fails`: the commands must end with a status other than 0. It takes names of members to stop, too.
 * - `install`, `elsewhere`: not run here, because they need a package, another machine, root or a container.
 */

import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, TestRunner } from "vitest";
import { gatewayPortsOf, usualBasePort } from "../../../src/cli/dev/local-gateways.ts";
import { freePortRun } from "../machine/free-ports.ts";
import { needs } from "../needs.ts";
import { ShellProcess } from "../machine/shell-process.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const blockPattern = /^```sh(?: (\w+) ?([^\n]*))?\n(.*?)^```$(?:\n\n```text\n(.*?)^```$)?/gms;
const addressPattern =
  /(?<=127\.0\.0\.1:|localhost:)\d{4}\b|(?<=rollcall (?:proxy|run --service) .*(?:=|--port |\.py ))\d{4}\b/g;

export interface PageRun {
  /** Where the commands ran. */
  readonly folder: string;
  /** The text with the ports of this run instead of those of the page. */
  here(text: string): string;
  /** Runs one more command as the page would, and returns its output. */
  run(command: string): Promise<string>;
}

/** Members that the page has started still run when this returns. `heading`: only this section. */
export async function runPage(name: string, heading = ""): Promise<PageRun> {
  const whole = readFileSync(join(root, "src/manual", name), "utf8");
  const page = heading === "" ? whole : whole.split(/^(?=## )/m).find((part) => part.startsWith(heading))!;
  const { context } = TestRunner.getCurrentTest()!;
  if (page.includes("curl ")) needs(context, "curl");
  if (page.includes("rollcall certificates")) needs(context, "openssl");
  const folder = mkdtempSync(join(tmpdir(), "rollcall-page-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const bin = join(folder, "bin");
  mkdirSync(bin);
  writeFileSync(join(bin, "rollcall"), `#!/bin/sh\nexec "${root}scripts/rollcall" "$@"\n`, { mode: 0o755 });

  const { base, here } = await freePortsFor(page);
  const environment = [
    `cd ${folder}`,
    `export PATH=${bin}:$PATH ROLLCALL_SERVER=http://127.0.0.1:${base + 1}`,
  ];
  const scriptOf = (command: string): string => [...environment, here(command)].join("\n");
  const run = async (command: string): Promise<string> =>
    (await promisify(execFile)("bash", ["-e", "-o", "pipefail", "-c", scriptOf(command)])).stdout;
  const start = (command: string): ShellProcess =>
    new ShellProcess(`bash -c '${scriptOf(`exec ${command}`).replaceAll("'", `'\\''`)}'`);
  const members = new Map<string, ShellProcess>();

  for (const [, code = "", file = ""] of page.matchAll(/^```python\n(# (\w+\.py)\n.*?)^```$/gms)) {
    needs(context, "python3");
    writeFileSync(join(folder, file), code);
  }
  const blocks = [...page.matchAll(blockPattern)];
  expect(blocks, `commands in ${name}`).not.toEqual([]);
  for (const [, kind = "", names = "", body = "", shown = ""] of blocks) {
    if (kind === "install" || kind === "elsewhere") continue;
    for (const member of names.split(" ").filter((one) => one !== "")) {
      members.get(member)?.signal("SIGTERM");
      await members.get(member)?.ended();
    }
    let printed = "";
    for (const command of body.replaceAll("\\\n", " ").trim().split("\n")) {
      if (/^(?:export )?\w+=/.test(command)) {
        environment.push(here(command));
      } else if (command.startsWith("rollcall serve")) {
        members.set(/--id (\w+)/.exec(command)?.[1] ?? "", start(command));
      } else if (command.startsWith("rollcall links run") && !command.includes("--dry-run")) {
        const link = start(command);
        members.set(`${command.split(" ")[3]}-link`, link);
        await link.printed("in sync");
      } else if (command.startsWith("rollcall agent --")) {
        const [http, dns] = [8500, 8600].map((port) => port + base - usualBasePort);
        await start(`${command} --http-port ${http} --dns-port ${dns}`).printed("node registered");
      } else if (command.startsWith("rollcall proxy")) {
        const proxy = start(command);
        await proxy.printed(`${command.split(/[ =]/).at(-2)} http://`);
        printed += proxy.output;
      } else if (command.startsWith("rollcall run --service")) {
        const program = start(command);
        members.set(/--version (\w+)/.exec(command)?.[1] ?? "", program);
        await program.printed("Registered as");
      } else if (command.startsWith("rollcall dev")) {
        const cluster = start(`${command} --port ${base}`);
        await cluster.printed("Ctrl-C stops all members");
        printed += cluster.output;
      } else {
        printed += await run(kind === "fails" ? `if ${command} 2>&1; then exit 1; fi` : command);
      }
    }
    expectOutput(body, printed, shown);
  }
  return { folder, here, run };
}

/** All ports move by the same distance, as with `rollcall dev --port`. Each leaves room for Nacos' port + 1000. */
async function freePortsFor(page: string): Promise<{ base: number; here: (text: string) => string }> {
  const named = (page.match(addressPattern) ?? []).map(Number).flatMap((port) => [port, port + 1_000]);
  const ofDev = [0, 1, 2].flatMap((index) => [
    7401 + index,
    7501 + index,
    ...gatewayPortsOf(usualBasePort, index),
  ]);
  const ports = [...new Set([...named, ...ofDev])];
  const lowest = Math.min(...ports);
  const shift = (await freePortRun(ports.map((port) => port - lowest))) - lowest;
  return {
    base: usualBasePort + shift,
    here: (text) => text.replaceAll(addressPattern, (port) => String(Number(port) + shift)),
  };
}

/** Each line that the page shows must be printed, with any numbers. */
export function expectOutput(commands: string, printed: string, shown: string): void {
  expect(shapeOf(printed), `the output of ${commands}`).toEqual(expect.arrayContaining(shapeOf(shown)));
}

/** The lines without what differs from run to run, or between a terminal and a pipe. */
function shapeOf(output: string): string[] {
  return output
    .replaceAll("./scripts/rollcall", "rollcall")
    .replaceAll(/\b(?:leader|follower)\b/g, "(role)")
    .replaceAll(/\d+(?:[.:T-]\d+)*Z?/g, "#")
    .split("\n")
    .map((line) =>
      line
        .replaceAll(/\s+/g, " ")
        .replaceAll(/ -(?= |$)/g, "")
        .trim(),
    )
    .filter((line) => line !== "");
}
