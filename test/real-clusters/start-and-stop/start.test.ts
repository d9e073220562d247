// ./scripts/start.

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { NeverError, waitFor } from "../../support/time/wait-for.ts";

const script = fileURLToPath(new URL("../../../scripts/start", import.meta.url));

interface Started {
  readonly child: ChildProcess;
  output: string;
}

function start(...args: readonly string[]): Started {
  return startWith(script, args);
}

function startWith(program: string, args: readonly string[]): Started {
  const child = spawn(program, args, {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, NO_COLOR: "1" },
  });
  const started: Started = { child, output: "" };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk: Buffer) => {
      started.output += chunk.toString();
    });
  }
  onTestFailed(() => console.log(started.output));
  onTestFinished(async () => {
    child.kill("SIGINT");
    await ended(started);
  });
  return started;
}

async function screenOf(started: Started): Promise<string> {
  const isComplete = (): boolean => {
    if (started.output.includes("Ctrl-C stops all members.")) return true;
    if (started.child.exitCode === null) return false;
    throw new NeverError(`./scripts/start has ended: ${started.output}`);
  };
  await waitFor(isComplete, { what: "the screen is complete" });
  return started.output;
}

const memberLine = /^ {4}n\d {2}http:\/\/127\.0\.0\.1:\d+ {2}(?:leader {2}|follower) {2}pid \d+$/gm;

async function ended({ child }: Started): Promise<number | null> {
  if (child.exitCode === null && child.signalCode === null) await once(child, "close");
  return child.exitCode;
}

async function stopped(started: Started): Promise<void> {
  started.child.kill("SIGINT");
  expect(await ended(started)).toBe(0);
  expect(started.output).toMatch(/at once\)\n {2}All members stopped after \d+\.\d s\.\n$/);
}

test("the printed commands work, Ctrl-C stops all members, and a start that cannot work says why", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-start-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const port = await freePortRun([1, 2, 3, 101, 102, 103]);
  const where = ["--data", folder, "--port", String(port)];
  const first = start(...where);
  expect((await screenOf(first)).match(memberLine)).toHaveLength(3);
  // What was logged while it started is not shown, unless the machine is so slow that the user has to wait.
  expect(first.output.includes("│")).toBe(first.output.includes("Not ready after"));

  const second = start(...where);
  expect(await ended(second)).toBe(1);
  expect(second.output).toMatch(/^rollcall: port \d+ is in use: .*\.\n$/);

  const [, url = "", body = ""] = /curl -X PUT (\S+) -d '(.*)'/.exec(first.output) ?? [];
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const put = await fetch(url, { method: "PUT", headers, body });
  expect(put.status).toBe(201);
  const list = / {4}curl (http\S+)\n/.exec(first.output)?.[1] ?? "";
  const leader = Number(/kill -9 (\d+)/.exec(first.output)?.[1]);
  process.kill(leader, "SIGKILL");
  await waitFor(() => /n\d │ .* became leader/.test(first.output), { what: "another member leads" });
  await waitFor(() => first.output.includes("was ended by SIGKILL"), {
    what: "the output reports the killed member",
  });
  expect(first.output).toMatch(
    /n\d was ended by SIGKILL\. To start it again.*\n {4}\.\/scripts\/rollcall serve --config \S+n\d\.json\n/,
  );
  await waitFor(async () => (await (await fetch(list)).text()).includes('"id":"a1"'), {
    what: "the other member still finds it",
  });

  // With nohup, the closed terminal sends this signal, and nothing ends.
  first.child.kill("SIGHUP");
  const [again = "", killed = ""] =
    /\.\/scripts\/rollcall serve --config \S+(n\d)\.json/.exec(first.output) ?? [];
  const byHand = new ShellProcess(again);
  await byHand.printed("connected to peer");
  expect((await fetch(list)).status).toBe(200);

  first.child.kill("SIGINT");
  expect(await ended(first)).toBe(0);
  const [, goodbye] = first.output.split("(Ctrl-C again ends at once)\n");
  expect(goodbye).toMatch(/^ {2}The members of this terminal stopped after \d+\.\d s\.\n.*\n$/);
  expect(goodbye).toContain(`Still running: ${killed}. Press Ctrl-C where you started it again.`);
  byHand.signal("SIGTERM");
  expect(await byHand.ended()).toBe(0);

  rmSync(join(folder, "n2"), { recursive: true });
  writeFileSync(join(folder, "n2"), "where its folder should be");
  const two = start(...where);
  expect((await screenOf(two)).match(memberLine)).toHaveLength(2);
  // Neither can take over from the other, so the screen does not suggest to kill one.
  expect(two.output).not.toContain("kill -9");
  expect(two.output).toMatch(/n2 {2}\S+ {2}ended: its log is below\n/);
  const why = /n2 │ .*The data folder \S+n2 cannot be used: there is a file with this name/;
  await waitFor(() => why.test(two.output) && two.output.includes("n2 ended with status"), {
    what: "the log of n2 is shown",
  });
  await stopped(two);

  const refused = start(...where, "--members", "1");
  expect(await ended(refused)).toBe(1);
  expect(refused.output).toMatch(
    /holds a cluster of 3 members: give --members 3, or --reset to start over\.\n$/,
  );
  const one = start(...where, "--members", "1", "--reset");
  expect((await screenOf(one)).match(memberLine)).toHaveLength(1);
  const instance = `http://127.0.0.1:${port + 1}/v1/services/web/instances/a1`;
  expect((await fetch(instance)).status).toBe(404);
  await stopped(one);
});

test("under npm start, one Ctrl-C stops the members gracefully, and a second one kills them", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-start-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const args = ["--members", "1", "--data", folder, "--port", String(await freePortRun([1, 101]))];
  const first = startWith("npm", ["start", "--", ...args]);
  await screenOf(first);
  // The same Ctrl-C arrives again. Two signals that are sent together could merge into one.
  first.child.stdout!.once("data", () => first.child.kill("SIGINT"));
  await stopped(first);

  const second = startWith("npm", ["start", "--", ...args]);
  process.kill(Number(/pid (\d+)/.exec(await screenOf(second))![1]), "SIGSTOP");
  const isKilled = (): boolean => {
    second.child.kill("SIGINT");
    return second.output.includes("all members were killed");
  };
  await expect.poll(isKilled).toBe(true);
});

test("a port that an outgoing connection uses counts as in use", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  // The system chose this port. A port that was chosen by the test could still be listened on.
  const connection = connect({ host: "127.0.0.1", port: (server.address() as AddressInfo).port });
  onTestFinished(() => {
    connection.destroy();
    server.close();
  });
  await once(connection, "connect");
  const { localPort = 0 } = connection;
  const folder = mkdtempSync(join(tmpdir(), "rollcall-start-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const refused = start("--data", folder, "--port", String(localPort - 1), "--members", "1");
  expect(await ended(refused)).toBe(1);
  expect(refused.output).toBe(
    `rollcall: port ${localPort} is in use: stop what uses it (another cluster?), or give --port BASE.\n`,
  );
});

test("wrong usage is answered with what is wrong and where the help is", async () => {
  const wrong = start("--members", "many");
  expect(await ended(wrong)).toBe(2);
  expect(wrong.output).toMatch(/--members.* must be a whole number\.\n.*rollcall help dev\n$/);
});
