/**
 * The machines of the manual's guide, on one machine. It runs the guide's commands as they are written, with real members,
 * TLS and the shipped `rollcall.json`. Each machine is a folder, and its addresses are free ports on loopback. Small scripts
 * take the place of `sudo`, `ssh`, `scp`, `systemctl` and the commands that need a user `rollcall`.
 *
 * The words after `sh` or `json` say how a block is run:
 *
 * - none: on the operator's machine. Assignments and `export` hold for later blocks.
 * - `on n1 n2`: on each of these machines. There, `member=n1` names that machine. A `json` block adds options.
 * - `fails`: it must end with the status of a conflict.
 * - `elsewhere`: not here.
 *
 * A `text` block right after a block is its output: each of its lines must be printed, with any numbers.
 */

import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished } from "vitest";
import { memberProgram } from "../clusters/member-process.ts";
import { freePortRun } from "../machine/free-ports.ts";
import { expectOutput } from "./manual-page.ts";
import { ShellProcess } from "../machine/shell-process.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const machines = ["n1", "n2", "n3", "n4"];
/** Machine K has the port at position P of this list at `first + 4 * P + K`. Nacos also takes its port + 1000. */
const ports = [7401, 7501, 8500, 8848];

export interface Block {
  readonly language: string;
  readonly words: readonly string[];
  readonly body: string;
  readonly shown: string;
}

/** `heading`: only the section whose heading begins like this. */
export function blocksOf(page: string, heading = ""): readonly Block[] {
  const whole = readFileSync(join(root, "src/manual", page), "utf8");
  const text = heading === "" ? whole : whole.split(/^(?=## )/m).find((part) => part.startsWith(heading))!;
  const pattern = /^( *)```(sh|json) ?([^\n]*)\n(.*?)^\1```$(?:\n\n\1```text\n(.*?)^\1```$)?/gms;
  expect(text.match(/^ *```(?!sh\b|json\b|text$)\S+/gm), `other blocks in ${page}`).toBeNull();
  return Array.from(text.matchAll(pattern), ([, , language = "", words = "", body = "", shown = ""]) => ({
    language,
    words: words.split(" "),
    body,
    shown,
  })).filter(({ words }) => !words.includes("elsewhere"));
}

async function expectConflict(run: Promise<string>): Promise<void> {
  await expect(run).rejects.toMatchObject({ code: 4 });
}

export class GuideSite {
  /** The bodies of the blocks that have run. */
  readonly done = new Set<string>();
  readonly #folder = mkdtempSync(join(tmpdir(), "rollcall-guide-"));
  readonly #members = new Map<string, ShellProcess>();
  readonly #addresses: ReadonlyMap<string, string>;
  readonly #environment: string[] = [];

  private constructor(firstPort: number) {
    this.#addresses = new Map(
      ports.flatMap((port, p) =>
        machines.map((id, k) => [`${id}.example.com:${port}`, `127.0.0.1:${firstPort + 4 * p + k}`] as const),
      ),
    );
    onTestFinished(() => rmSync(this.#folder, { recursive: true, force: true }));
    for (const id of ["own", ...machines])
      for (const place of ["home", "etc/systemd/system", "var/lib/rollcall"])
        mkdirSync(join(this.#folder, id, place), { recursive: true });
  }

  static async create(): Promise<GuideSite> {
    const offsets = Array.from({ length: 4 * ports.length }, (_, i) => i);
    const site = new GuideSite(await freePortRun([...offsets, ...offsets.slice(-4).map((i) => i + 1_000)]));
    const systemd = createServer(({ url = "" }, response) => {
      const [, id = "", verb = ""] = url.split("/");
      void site.#control(id, verb).then(() => response.end());
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void systemd.close());
    await once(systemd, "listening");
    site.#writeCommands((systemd.address() as AddressInfo).port);
    return site;
  }

  /** `only`: the blocks for machines run on this one, and the loops over members name only this one. */
  async follow(blocks: readonly Block[], only?: string): Promise<void> {
    for (const { language, words, body, shown } of blocks) {
      const named = words.filter((word) => machines.includes(word));
      const script = only === undefined ? body : body.replace("in n1 n2 n3", `in ${only}`);
      let printed = "";
      for (const id of named.length === 0 ? ["own"] : only === undefined ? named : [only]) {
        if (language === "json") this.setOptions(id, JSON.parse(`{${body.replace(/,\s*$/, "")}}`) as object);
        else if (words.includes("fails")) await expectConflict(this.run(script, id));
        else printed += await this.run(script.replace("member=n1", `member=${id}`), id);
      }
      if (named.length === 0) this.#environment.push(...(body.match(/^ *(?:export )?\w+=.*/gm) ?? []));
      expectOutput(body, printed, this.#here(shown));
      this.done.add(body);
    }
  }

  /** Returns the standard output. */
  async run(commands: string, id = "own"): Promise<string> {
    const script = [...(id === "own" ? this.#environment : []), this.#withPathsOf(id, commands)].join("\n");
    const env = { ...process.env, MACHINE: id, PATH: `${this.#folder}/bin:${process.env["PATH"]}` };
    const options = { cwd: join(this.#folder, id, "home"), env };
    // With a socket as its input, Bash may read `~/.bashrc`, which could put the real `ssh` or `sudo` first on the path.
    return (await promisify(execFile)("bash", ["--norc", "-e", "-c", script], options)).stdout;
  }

  /** What an operator does with an editor. */
  setOptions(id: string, options: object): void {
    const file = join(this.#folder, id, "etc/rollcall/rollcall.json");
    writeFileSync(
      file,
      JSON.stringify({ ...(JSON.parse(readFileSync(file, "utf8")) as object), ...options }),
    );
  }

  /** Resolves when the running member has logged this text. */
  logged(id: string, text: string): Promise<void> {
    return this.#members.get(id)!.printed(text);
  }

  async #control(id: string, verb: string): Promise<void> {
    if (["stop", "restart", "disable"].includes(verb)) {
      this.#members.get(id)?.signal("SIGTERM");
      await this.#members.get(id)?.ended();
    }
    if (!["start", "restart", "enable"].includes(verb)) return;
    const options = readFileSync(join(this.#folder, id, "etc/rollcall/rollcall.json"), "utf8");
    const file = join(this.#folder, id, "rollcall.json");
    writeFileSync(
      file,
      this.#here(this.#withPathsOf(id, options).replaceAll("0.0.0.0", `${id}.example.com`)),
    );
    this.#members.set(id, new ShellProcess(`${process.execPath} ${memberProgram} serve --config ${file}`));
  }

  #here(text: string): string {
    return text.replaceAll(/n\d\.example\.com:\d+/g, (address) => this.#addresses.get(address)!);
  }

  #withPathsOf(id: string, text: string): string {
    return text
      .replaceAll(/(?<![\w.}/-])\/(?=etc|var)/g, `${join(this.#folder, id)}/`)
      .replaceAll(/\/opt\/(?:rollcall|NEW_FOLDER)\/rollcall /g, `${this.#folder}/bin/rollcall `)
      .replaceAll("/opt/rollcall/", root)
      .replaceAll("/opt/rollcall ", `${join(this.#folder, id, "link")} `);
  }

  #writeCommands(systemdPort: number): void {
    // A loop puts an address together only when it runs.
    const here = [...this.#addresses].map(([from, to]) => `s/${from}/${to}/g`).join(";");
    const withAddresses = (program: string): string => `
      for argument; do arguments+=("$(sed '${here}' <<<"$argument")"); done
      ROLLCALL_SERVER=$(sed '${here}' <<<"$ROLLCALL_SERVER") exec ${program} "\${arguments[@]}"`;
    const real = (program: string): string =>
      execFileSync("sh", ["-c", `command -v ${program}`], { encoding: "utf8" }).trim();
    const commands = {
      rollcall: `for argument; do
          shift
          if [[ $argument == */rollcall.json ]]; then
            sed "s/0\\.0\\.0\\.0/$MACHINE.example.com/g;${here};s,\\"/\\(etc\\|var\\),\\"${this.#folder}/$MACHINE/\\1,g" "$argument" >"$argument.here"
            argument=$argument.here
          fi
          set -- "$@" "$argument"
        done${withAddresses(`${root}scripts/rollcall`)}`,
      curl: withAddresses(real("curl")),
      // As on RHEL, where it does not search /usr/local/bin.
      sudo: '[[ $1 != rollcall ]] && exec "$@"',
      ssh: 'MACHINE=${1%%.*} exec "${@:2}"',
      scp: `to=\${*: -1}; cp "\${@:1:$#-1}" ${this.#folder}/\${to%%.*}/home`,
      systemctl: `[[ "$*" =~ ^(start|stop|restart|(enable|disable)\\ --now)\\ rollcall$ ]] || exit 1
        ${real("curl")} -fsS http://127.0.0.1:${systemdPort}/$MACHINE/$1`,
      install: `all="$*"; exec ${real("install")} \${all/-o rollcall/}`,
      useradd: "",
    };
    mkdirSync(join(this.#folder, "bin"));
    for (const [name, script] of Object.entries(commands))
      writeFileSync(join(this.#folder, "bin", name), `#!/usr/bin/env bash\n${script}\n`, { mode: 0o755 });
  }
}
