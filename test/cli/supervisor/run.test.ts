// `rollcall run` as a parent process: its registration, the signals that it passes on, and what it leaves behind.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ChildProgram } from "../../../src/cli/supervisor/child-program.ts";
import { processTable } from "../../../src/cli/supervisor/process-table.ts";
import { defaultId } from "../../../src/client/provider/own-address.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { needs, needsLinux, needsOwnAddress, needsTerminal } from "../../support/needs.ts";
import { startStopwatch } from "../../support/time/running-time.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { rollcall } from "../commands.ts";
import { entryPoint, statusOf } from "../real-process.ts";
import { servedMember } from "../served-member.ts";

/** Responds with its pid, prints its signals and its input, and ends with status 7 at SIGTERM. */
const server = `
  for (const name of ["SIGHUP", "SIGINT", "SIGQUIT", "SIGUSR1", "SIGUSR2"]) process.on(name, () => console.log("got " + name));
  process.on("SIGTERM", () => process.exit(7));
  process.stdin.on("data", (line) => console.log("read " + line)).on("error", () => {});
  require("node:http").createServer((_request, response) => response.end(String(process.pid)))
    .listen(Number(process.env.PORT), process.env.HOST);`;
const node = [process.execPath, "-e", server];
/** The shell stays between `run` and the server, as with `npm start`. */
const behindShell = ["sh", "-c", '"$@"; true', "-", ...node];

interface Setup {
  readonly program?: readonly string[];
  readonly flags?: readonly string[];
  /** Where the program listens. */
  readonly host?: string;
  readonly port?: number;
  readonly atTerminal?: boolean;
  readonly provides?: boolean;
}

const local = ["--host", "127.0.0.1"];

async function startRun(url: string, setup: Setup = {}) {
  const { program = node, flags = local, host = "127.0.0.1", port = await freePortRun([0]) } = setup;
  const instance = setup.provides === false ? [] : ["--service", "web", "--port", String(port)];
  const options = [...instance, "-s", url, ...flags];
  const words = [process.execPath, entryPoint, "run", ...options, "--", ...program];
  const line = `exec ${words.map((word) => `'${word}'`).join(" ")}`;
  const [command = "", ...args] = setup.atTerminal === true ? ["script", "-qfec", line, "/dev/null"] : words;
  const env = { PATH: process.env["PATH"], PORT: String(port), HOST: host };
  const child = spawn(command, args, { env, detached: true });
  onTestFinished(() => kill(-child.pid!));
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += String(chunk)));
  return {
    child,
    port,
    exited: once(child, "exit").then(([status]) => status as number | null),
    output: () => output,
    printed: (text: string) => waitFor(() => output.includes(text), { what: `it prints ${text}` }),
    serverPid: async () => Number(await (await fetch(`http://127.0.0.1:${port}`)).text()),
  };
}

async function startRegistered(setup: Setup = {}) {
  const { url, member } = await servedMember();
  const run = await startRun(url, setup);
  await run.printed("Registered as web/");
  return { ...run, url, member };
}

function kill(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // It has ended.
  }
}

const isAlive = (pid: number): boolean => processTable().some((entry) => entry.pid === pid);

test("run registers a program once it answers, and deregisters it before it ends", async () => {
  const { child, exited, member } = await startRegistered();
  expect(statusOf(member)).toBe("up");
  child.kill("SIGTERM");
  expect([await exited, statusOf(member)]).toEqual([7, undefined]);
});

test("run --version starts the program, and registers that version", async () => {
  const { url } = await startRegistered({ flags: [...local, "--version", "2", "--wait", "0"] });
  expect(await (await fetch(`${url}/v1/services/web/instances`)).json()).toMatchObject({
    instances: [{ version: "2" }],
  });
});

test("run reports a refused registration once, however often it tries", async () => {
  let requests = 0;
  const member = createHttpServer((_request, response) => {
    requests += 1;
    response.writeHead(403).end(JSON.stringify({ code: "forbidden", detail: "It may not write." }));
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void member.close());
  await once(member, "listening");
  const { output, printed } = await startRun(`http://127.0.0.1:${(member.address() as AddressInfo).port}`);
  await printed("It may not write.");
  await waitFor(() => requests >= 3, { what: "it has tried three times" });
  expect(output().match(/Not registered yet/g)).toHaveLength(1);
});

test("a program that a signal has killed has the exit status that a shell would report", async () => {
  expect(await new ChildProgram("sh", ["-c", "kill -KILL $$"]).exited).toBe(137);
});

test("a program that does not exist is reported", async () => {
  const { exited, printed } = await startRun((await servedMember()).url, { program: ["/no/program"] });
  await printed("/no/program cannot be started");
  expect(await exited).toBe(1);
});

/** `run` has got SIGTERM, and waits for a consumer that has polled once. */
async function startDraining(wait: string, setup: Setup = {}) {
  const run = await startRegistered({ ...setup, flags: [...local, "--wait", wait] });
  const poll = async (): Promise<string> => (await fetch(`${run.url}/v1/services/web/instances`)).text();
  await poll();
  const pid = await run.serverPid();
  run.child.kill("SIGTERM");
  await run.printed("for 1 consumer to poll web again");
  return { ...run, poll, pid };
}

test("run stops its program only when a consumer that polls has read the drain", async () => {
  const { member, serverPid, pid, poll, exited, output } = await startDraining("5m");
  expect([statusOf(member), await serverPid()]).toEqual(["draining", pid]);
  await poll();
  expect(await exited).toBe(7);
  expect(output()).not.toContain("has not read");
});

test("run names a consumer that has not read the drain in time", async () => {
  const { printed, exited, output } = await startDraining("2s");
  await printed("1 consumer has not read web again");
  expect(await exited).toBe(7);
  expect(output()).not.toContain("drainMs");
});

test("a second signal ends the wait, and reaches the server behind a shell that ignores it", async () => {
  const program = ["sh", "-c", 'trap : TERM; "$@"', "-", ...node];
  const { child, exited, member } = await startDraining("5m", { program });
  child.kill("SIGTERM");
  expect([await exited, statusOf(member)]).toEqual([7, undefined]);
});

test("the program gets SIGTERM, and run ends, before Docker would kill them, though the members hang", async () => {
  const { url } = await servedMember();
  const sockets: Socket[] = [];
  let isHanging = false;
  const proxy = createServer((socket) => {
    const onward = connect(Number(new URL(url).port), "127.0.0.1");
    sockets.push(socket, onward);
    socket.on("error", () => {}).on("data", (data) => isHanging || onward.write(data));
    onward.on("error", () => {}).pipe(socket);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  await once(proxy, "listening");
  const run = await startRun(`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  await run.printed("Registered as");
  const pid = await run.serverPid();
  isHanging = true;
  const elapsedMs = startStopwatch();
  run.child.kill("SIGTERM");
  await waitFor(() => !isAlive(pid), { what: "the program ends" });
  expect(elapsedMs()).toBeLessThan(6_500);
  expect(await run.exited).toBe(7);
  expect(elapsedMs()).toBeLessThan(10_000);
});

test("other signals reach the program, which stays registered", async () => {
  const { child, printed, member } = await startRegistered();
  for (const signal of ["SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const) {
    child.kill(signal);
    await printed(`got ${signal}`);
  }
  expect([child.exitCode, statusOf(member)]).toEqual([null, "up"]);
});

test("run ends only after the server behind a shell has ended", async () => {
  const { child, exited, serverPid } = await startRegistered({ program: behindShell });
  const pid = await serverPid();
  child.kill("SIGTERM");
  await exited;
  expect(isAlive(pid)).toBe(false);
});

test("run --restart ends the orphan of a program that was killed, and registers the program again", async () => {
  // Without the variable that marks it.
  const program = ["sh", "-c", 'env -i PORT=$PORT HOST=$HOST "$@"; true', "-", ...node];
  const { child, member, serverPid } = await startRegistered({ program, flags: [...local, "--restart"] });
  const [pid, revision] = [await serverPid(), member.registry.revision];
  kill(processTable().find((entry) => entry.pid === pid)!.parent);
  await waitFor(() => member.registry.revision > revision && statusOf(member) === "up", {
    what: "it is registered again",
  });
  expect([isAlive(pid), child.exitCode]).toEqual([false, null]);
  expect(await serverPid()).not.toBe(pid);
});

test("an early orphan that ignores SIGTERM is killed, and neither a daemon nor a stranger is", async (context) => {
  needsLinux(context, "shows the variables of other processes");
  needs(context, "setsid");
  const stranger = spawn("sleep", ["600"]);
  const script = `trap "" TERM; sleep 600 & sleep 600 &
    setsid sleep 601 & until [ "$(cut -d " " -f 5 /proc/$!/stat)" = $! ]; do :; done; echo $! >"$1"`;
  const folder = mkdtempSync(join(tmpdir(), "rollcall-run-"));
  const program = new ChildProgram("sh", ["-c", script, "-", join(folder, "daemon")]);
  expect(await program.exited).toBe(0);
  const daemon = Number(readFileSync(join(folder, "daemon"), "utf8"));
  onTestFinished(() => {
    for (const pid of [daemon, stranger.pid!]) kill(pid);
    rmSync(folder, { recursive: true });
  });
  const killed = await program.endLeftovers(200);
  expect(killed.map(isAlive)).toEqual([false, false]);
  expect([daemon, stranger.pid!].map(isAlive)).toEqual([true, true]);
});

test("ps tells the same of a process as /proc", (context) => {
  needs(context, "ps");
  const own = (platform: NodeJS.Platform) => processTable(platform).find(({ pid }) => pid === process.pid);
  expect(own(process.platform)).toMatchObject({ parent: process.ppid });
  expect(own("darwin")).toEqual({ ...own(process.platform), startedAt: expect.stringMatching(/\d:\d/) });
});

test("at a terminal the program reads input and /dev/tty, and gets Ctrl-C once", async (context) => {
  needsTerminal(context);
  const program = ["sh", "-c", 'echo password: >/dev/tty && exec "$@"', "-", ...node];
  const { child, member, printed, output, exited, serverPid } = await startRegistered({
    program,
    atTerminal: true,
  });
  const pid = await serverPid();
  onTestFinished(() => kill(pid));
  child.stdin.write("hello\n");
  await printed("read hello");
  child.stdin.write("\u0003");
  await waitFor(() => statusOf(member) === undefined, { what: "it is deregistered" });
  child.stdin.write("more\n");
  await printed("read more");
  expect(output().match(/got SIGINT/g)).toHaveLength(1);
  process.kill(pid, "SIGTERM");
  expect(await exited).toBe(7);
});

test("without a terminal, SIGINT is passed on", async () => {
  const { child, output } = await startRegistered();
  child.kill("SIGINT");
  await expect.poll(output).toContain("got SIGINT");
});

test("a program on loopback is not listed at the machine's address, and run says why", async (context) => {
  await needsOwnAddress(context);
  const { url, member } = await servedMember();
  const { printed } = await startRun(url, { flags: [] });
  await printed("or add --host 127.0.0.1");
  expect(statusOf(member)).toBeUndefined();
});

test.for(["all addresses", "the machine's address"])(
  "a program on %s is listed without a warning",
  async (on, context) => {
    const host = await needsOwnAddress(context);
    const { output, port } = await startRegistered({ flags: [], host: on === "all addresses" ? "" : host });
    expect(output()).toBe(`Registered as web/${defaultId(host, port)}.\n`);
  },
);

test("an override outlasts a restart of run", async () => {
  const { url, child, exited, port } = await startRegistered();
  const name = `web/127.0.0.1:${port}`;
  const override = await rollcall("override", name, "--status", "down", "--reason", "bad disk", "-s", url);
  expect(override.status).toBe(0);
  child.kill("SIGTERM");
  await exited;
  await (await startRun(url, { port })).printed(`Registered as ${name}.`);
  expect(await (await fetch(`${url}/v1/services/web/instances?status=any`)).json()).toMatchObject({
    instances: [{ status: "down" }],
  });
});

/** Prints its pid and token. It finishes its batch when it reads a line, and ignores SIGTERM until then. */
const job = `
  process.on("SIGTERM", () => console.log("got SIGTERM"));
  process.stdin.on("data", () => process.exit(3));
  setInterval(() => {}, 1000);
  console.log("pid " + process.pid + " token " + process.env.FENCING_TOKEN + " works");`;

async function startSingleton(url: string, ttl = "10m") {
  const flags = ["--singleton", "job", "--ttl", ttl];
  const run = await startRun(url, { program: [process.execPath, "-e", job], flags, provides: false });
  await run.printed("Waiting to lead job");
  const works = async () => {
    await run.printed(" works");
    const [, pid, token] = /pid (\d+) token (\d+)/.exec(run.output()) ?? [];
    return { pid: Number(pid), token: Number(token) };
  };
  return { ...run, works };
}

test("the next singleton starts only when the first has ended, and has a higher token (long)", async () => {
  const { url } = await servedMember();
  const first = await startSingleton(url);
  const { token } = await first.works();
  const second = await startSingleton(url);
  first.child.kill("SIGTERM");
  await first.printed("got SIGTERM");
  const third = await startSingleton(url);
  third.child.kill("SIGTERM");
  expect([await third.exited, second.output().includes("Leading")]).toEqual([0, false]);
  first.child.stdin.write("\n");
  expect(await first.exited).toBe(3);
  expect((await second.works()).token).toBeGreaterThan(token);
});

test("a singleton that loses the leadership is killed, and run campaigns again (long)", async () => {
  const { url } = await servedMember();
  const run = await startSingleton(url, "6s");
  const { pid } = await run.works();
  await fetch(`${url}/v1/services/job:leader/instances/leader`, { method: "DELETE" });
  await run.printed("Waiting to lead job again");
  expect(isAlive(pid)).toBe(false);
  expect(run.output()).toContain("because the leadership of job:leader is over");
});

test("a singleton does not outlive a run that is killed", async () => {
  const run = await startSingleton((await servedMember()).url);
  const { pid } = await run.works();
  run.child.kill("SIGKILL");
  await waitFor(() => !isAlive(pid), { what: "the program has ended" });
  expect(run.output()).not.toContain("got SIGTERM");
});

test("without a service, run registers nothing, and refuses the options of an instance", async () => {
  const { url } = await servedMember();
  const program = ["sh", "-c", "exit 5"];
  expect(await (await startRun(url, { program, flags: [], provides: false })).exited).toBe(5);
  const run = await startRun(url, { program, flags: ["--port", "80"], provides: false });
  await run.printed("--service is missing");
});

test("the history says how the program has ended", async () => {
  const { url, serverPid, exited } = await startRegistered();
  kill(await serverPid());
  expect(await exited).toBe(137);
  expect((await rollcall("history", "web", "-s", url)).printed).toContain(
    "the program was killed by SIGKILL",
  );
});
