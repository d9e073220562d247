/** Real scripts and probes. */

import { readFileSync } from "node:fs";
import { assert, expect, test, vi } from "vitest";
import { readCheck } from "../../src/agent/files/definitions.ts";
import { parseJsonTree } from "../../src/agent/files/json.ts";
import { realRunner } from "../../src/agent/local/runner.ts";
import { runScript } from "../../src/agent/local/script.ts";
import { CheckTargets } from "../support/targets/check-targets.ts";
import { HandClock } from "../support/time/hand-clock.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { folderWith } from "./folder.ts";

function define(check: object) {
  const { definition } = readCheck(
    [parseJsonTree(JSON.stringify({ name: "a", interval: "1s", ...check }))],
    "check",
    "file",
  );
  assert(definition.kind !== "ttl");
  return definition;
}

const run = (check: object, signal = new AbortController().signal) =>
  realRunner("n1").run(define(check), "file", signal);
const shell = (command: string) => ({ args: ["sh", "-c", command] });

/** A zombie has ended too. */
function isRunning(pid: string): boolean {
  try {
    if (process.platform === "linux") return !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z");
    return process.kill(Number(pid), 0);
  } catch {
    return false;
  }
}

test.for([
  ["cat; echo fine", "passing", "fine\n"],
  ["echo slow >&2; exit 1", "warning", "slow\n"],
  ["exit 2", "critical", ""],
  ["kill -9 $$", "critical", "ended by SIGKILL"],
  ["yes | head -n 1000000; echo z", "passing", `${"y\n".repeat(2_047)}z\n`],
] as const)("the script `%s` is %s", async ([command, status, output]) => {
  expect(await run(shell(command))).toEqual({ status, output });
});

test.for(["/no/such/program", "/", "", "a\0b"])(
  "the program %j cannot start, which is critical",
  async (program) => {
    expect(await run({ args: [program] })).toEqual({
      status: "critical",
      output: expect.stringContaining("cannot start"),
    });
  },
);

test("a script gets no shell and no token", async () => {
  vi.stubEnv("ROLLCALL_TOKEN", "secret").stubEnv("CONSUL_HTTP_TOKEN", "secret").stubEnv("OTHER", "kept");
  expect(await run({ args: ["echo", "$OTHER;", "*"] })).toMatchObject({ output: "$OTHER; *\n" });
  expect(await run(shell("echo $ROLLCALL_TOKEN$CONSUL_HTTP_TOKEN$OTHER"))).toMatchObject({
    output: "kept\n",
  });
});

test.for(["timeout", "stop"])("a %s kills a script with its children", async (end) => {
  const [file, clock, stopping] = [`${folderWith()}/pid`, new HandClock(), new AbortController()];
  const definition = define(shell(`trap '' TERM; sleep 100 & echo $! > ${file}; wait`));
  assert(definition.kind === "script");
  const result = runScript(definition, clock, stopping.signal);
  const pid = await waitFor(() => readFileSync(file, "utf8").trim() || null, { what: "the child runs" });
  await clock.advance(29_999);
  expect(isRunning(pid)).toBe(true);
  if (end === "stop") stopping.abort();
  else await clock.advance(1);
  expect(await result).toMatchObject({
    status: "critical",
    output: end === "stop" ? "ended by SIGKILL" : "Timed out (30s) running check",
  });
  await expect.poll(() => isRunning(pid)).toBe(false);
});

test("a child that keeps the output open neither fails the check nor lives on", async () => {
  const result = await run(shell("sleep 100 & echo $!"));
  expect(result?.status).toBe("passing");
  await expect.poll(() => isRunning(result!.output.trim())).toBe(false);
});

test("probes reach this machine by each of its names, and end when the check is removed", async () => {
  const targets = await CheckTargets.start(1);
  const [port] = targets.ports;
  for (const check of [{ http: `http://localhost:${port}` }, { tcp: `:${port}` }, { tcp: `0.0.0.0:${port}` }])
    expect(await run(check)).toMatchObject({ status: "passing" });
  targets.respond = () => null;
  expect(
    await run({ http: `http://localhost:${port}`, timeout: "5m" }, AbortSignal.timeout(1)),
  ).toMatchObject({ status: "critical" });
});
