/**
 * Runs the commands in README.md, src/manual/getting-started.md and scripts/example/README.md, and compares their output with what the pages
 * show.
 *
 * The word after `sh` on a fenced block says how it is run:
 *
 * - `start`: in the background, with other ports and another data folder.
 * - `try`: line by line against that cluster. The next block is the output. Numbers, times and the leader may
 *   differ.
 * - `checkout`, `job`: the README's first screen. The first runs in the background, like `start`.
 * - `restarted`: after that page's cluster was stopped and started again.
 * - `example`: each line in the background. The next block begins like the output of the last line.
 * - `gateways`: not here, but in gateways-page.test.ts.
 * - `trial`: not here. scripts/docker/try runs the same block of the page on containers.
 * - `install`: not here. installed.test.ts builds and installs the package and the archive.
 * - `develop`: not run, because it would run this test. Everything that it names must exist.
 */

import { execFile, execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { servedBackup } from "../../support/clusters/served-backup.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const readme = readFileSync(join(root, "README.md"), "utf8");
const gettingStarted = readFileSync(join(root, "src/manual/getting-started.md"), "utf8");
const exampleReadme = readFileSync(join(root, "scripts/example/README.md"), "utf8");

interface Block {
  readonly kind: string;
  readonly commands: readonly string[];
  /** The next block, if it is output. */
  readonly output: string;
}

/** All fenced blocks with commands, and the output that they are said to have. */
function blocks(pages = `${gettingStarted}\n${readme}\n${exampleReadme}`): readonly Block[] {
  const fences = [...pages.matchAll(/^```(\w*)(?: (\w+))?\n(.*?)^```$/gms)];
  return fences.flatMap(([, language, kind = "", body = ""], i) => {
    if (language !== "sh") return [];
    const [, next, , shown = ""] = fences[i + 1] ?? [];
    const commands = body
      .trim()
      .replaceAll(/^rollcall /gm, "./scripts/rollcall ")
      .split("\n");
    return [{ kind, commands, output: next === "sh" ? "" : shown }];
  });
}

const ofKind = (kind: string, page?: string): readonly Block[] =>
  blocks(page).filter((block) => block.kind === kind);

/** The output without everything that differs from run to run, or between a terminal and a pipe. */
function shape(output: string): string[] {
  return output
    .replaceAll("./scripts/rollcall", "rollcall")
    .replaceAll(/one more failure stops writes|tolerates \d+ failures?/g, "(so many more)")
    .replaceAll(/\b(?:leader|follower)\b/g, "(role)")
    .replaceAll(/\b(?:ok|down)\b/g, "(state)")
    .replaceAll(/\d+(?:[.:T-]\d+)*Z?/g, "#")
    .split("\n")
    .map((line) => line.replaceAll(/[ \t]+/g, " ").trim())
    .filter((line) => line !== "")
    // Empty cells have dashes on a terminal.
    .map((line) => line.replaceAll(/ -(?= |$)/g, ""))
    // Any member may have led, and so be the killed one, of which nobody knows how far it is behind.
    .map((line) => line.replace(/^(n# \(role\) \(state\)) #(?= )/, "$1"));
}

test("every block of commands says how it is run", () => {
  const kinds = new Set(blocks().map(({ kind }) => kind));
  const runHere = ["checkout", "job", "restarted", "start", "try", "example"];
  expect(kinds).toEqual(new Set([...runHere, "trial", "install", "gateways", "develop"]));
});

test("the README starts the containers with the command that is tried on the page on containers", () => {
  const containers = readFileSync(join(root, "src/manual/containers.md"), "utf8");
  expect(containers).toContain(`\`\`\`sh trial\n${ofKind("trial")[0]!.commands.join("\n")}\n\`\`\``);
});

/** Runs the command that starts a page's cluster, on other ports and with another data folder. */
async function clusterOf({ commands }: Block) {
  const base = await freePortRun([1, 2, 3, 101, 102, 103]);
  const data = mkdtempSync(join(tmpdir(), "rollcall-readme-"));
  onTestFinished(() => rmSync(data, { recursive: true, force: true }));
  const urls = [1, 2, 3].map((i) => `http://127.0.0.1:${base + i}`);
  const start = async (): Promise<ShellProcess> => {
    const started = new ShellProcess(`${commands.join("\n")} --port ${base} --data ${data}`);
    await started.printed("Ctrl-C stops all members");
    return started;
  };
  const terminal = await start();
  const leaderPid = /leader +pid (\d+)/.exec(terminal.output)?.[1] ?? "";
  const run = async (command: string): Promise<string> => {
    const here = command
      .replaceAll(/127\.0\.0\.1:740(\d)/g, (_, i: string) => `127.0.0.1:${base + Number(i)}`)
      .replace(/^kill -9 \w+$/, `kill -9 ${leaderPid}`);
    const env = { ...process.env, ROLLCALL_SERVER: urls.join(",") };
    const { stdout } = await promisify(execFile)("bash", ["-ec", here], { cwd: root, env });
    return `${stdout.trimEnd()}\n`;
  };
  const restart = async (): Promise<void> => {
    terminal.signal("SIGINT");
    await terminal.ended();
    await start();
  };
  return { data, urls, terminal, run, restart };
}

test("the README's first screen registers, renews and discovers, through a dead leader, a restart and a backup", async (context) => {
  needs(context, "curl");
  const { data, run, restart } = await clusterOf(ofKind("checkout")[0]!);
  const [register, renew, discover, kill, renewAgain] = ofKind("job").flatMap(({ commands }) => commands);
  expect(JSON.parse(await run(register!))).toMatchObject({ created: true });
  expect(JSON.parse(await run(renew!))).toMatchObject({ ttlMs: 600_000 });
  // A default read may be a heartbeat behind.
  await expect
    .poll(async () => JSON.parse(await run(discover!)) as unknown)
    .toMatchObject({ instances: [{ id: "a1" }] });
  await run(kill!);
  expect(await run(renewAgain!)).toBe("web/a1 renewed for 10m.\n");
  await restart();
  expect(await run(ofKind("restarted", readme)[0]!.commands[0]!)).toMatch(/^a1\t127\.0\.0\.1:3000\tup\t/m);

  await run(`./scripts/rollcall backup ${data}/readme.backup`);
  const { url, token } = await servedBackup(`${data}/readme.backup`);
  expect(await run(`./scripts/rollcall instances web --server ${url} --token=${token}`)).toMatch(
    /^a1\t127\.0\.0\.1:3000\tup\t/m,
  );
});

test("what Getting started has people try does what it shows (long)", async (context) => {
  needs(context, "curl");
  const start = ofKind("start")[0]!;
  const { urls, terminal, run, restart } = await clusterOf(start);
  const shown = shape(start.output).filter((line) => !line.includes("Data in"));
  expect(shown).toHaveLength(3);
  expect(shape(terminal.output)).toEqual(expect.arrayContaining(shown));

  expect(ofKind("try").length).toBeGreaterThanOrEqual(2);
  for (const { commands, output } of ofKind("try")) {
    let printed = "";
    for (const command of commands.slice(0, -1)) printed += await run(command);
    // The last command may be the status, which for a while also tells of a machine that stalled.
    await expect.poll(async () => shape(printed + (await run(commands.at(-1)!)))).toEqual(shape(output));
  }
  await terminal.printed("became leader term=");
  await restart();
  const restarted = ofKind("restarted", gettingStarted)[0]!;
  expect(await run(restarted.commands[0]!)).toBe(restarted.output);

  const [example] = ofKind("example");
  const programs =
    example?.commands.map((line) => new ShellProcess(`${line} --servers ${urls.join(",")}`)) ?? [];
  const consumer = programs.pop();
  expect(programs).toHaveLength(3);
  await consumer?.printed(" retries 0  errors 0");
  const firstLine = example?.output.split("\n")[0] ?? "";
  expect(consumer?.output.startsWith(firstLine)).toBe(true);
  const [, , line = ""] = shape(example?.output ?? "");
  await waitFor(() => shape(consumer?.output ?? "").includes(line), {
    what: `the consumer prints lines such as "${line}"`,
  });
});

test("what the other commands name is there", () => {
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
    readonly scripts: Readonly<Record<string, string>>;
  };
  const testHelp = execFileSync(join(root, "scripts/test"), ["--help"], { encoding: "utf8" });
  /** What a command names that does not exist. */
  const missing = (command: string): readonly string[] => {
    const [program = "", ...args] = command.split(" ");
    if (program === "npm") return [args[1] ?? ""].filter((name) => !(name in scripts));
    if (!existsSync(join(root, program))) return [program];
    return program === "./scripts/test" ? args.filter((word) => !testHelp.includes(word)) : [];
  };
  const commands = ofKind("develop").flatMap((block) => block.commands);
  expect(commands.length).toBeGreaterThan(1);
  expect(commands.map((command) => ({ command, missing: missing(command) }))).toEqual(
    commands.map((command) => ({ command, missing: [] })),
  );
});

test("the program in the manual is the one that the client's README begins with, which is tried there", () => {
  const program = (text: string): string => /^```ts\n(.*?)^```$/ms.exec(text)?.[1] ?? "";
  const tried = program(readFileSync(join(root, "src/client/README.md"), "utf8"));
  expect(tried).not.toBe("");
  expect(program(readFileSync(join(root, "src/manual/node-client.md"), "utf8"))).toBe(tried);
});
