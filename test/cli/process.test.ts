// What only a real process shows: its output in a pipe, and its end.

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { earlyOptimization } from "../../src/cli/startup/member-process.ts";
import { watchEvent } from "../../src/api/schemas.ts";
import { register } from "../support/values/commands.ts";
import { needs, needsTerminal } from "../support/needs.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { entryPoint, start, statusOf } from "./real-process.ts";
import { servedMember } from "./served-member.ts";

/** Several times what a pipe holds. */
async function longList(): Promise<string> {
  const { url, member } = await servedMember();
  for (let i = 0; i < 2_000; i += 1) member.commit(register(`i${i}`, {}, "big"));
  return url;
}

test("a reader that is slow gets all of a long output", async () => {
  const child = start("instances", "big", "-o", "json", "-s", await longList());
  await once(child.stdout, "readable");
  const { instances } = JSON.parse(await text(child.stdout)) as { readonly instances: readonly unknown[] };
  expect(instances).toHaveLength(2_000);
});

test("a reader that has seen enough ends the command without a complaint", async () => {
  const child = start("instances", "big", "-o", "json", "-s", await longList());
  const complaints = text(child.stderr);
  await once(child.stdout, "readable");
  child.stdout.destroy();
  expect(await once(child, "exit")).toEqual([141, null]);
  expect(await complaints).toBe("");
});

test.for(["version", "help serve"])(
  "%s exits with 1 if a file takes only a part of its output",
  (line, context) => {
    needs(context, "prlimit");
    const folder = mkdtempSync(join(tmpdir(), "rollcall-output-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "output");
    const withLimit = (bytes: number) =>
      spawnSync(
        "sh",
        ["-c", `prlimit --fsize=${bytes} "$@" ${line} >"$0"`, file, process.execPath, entryPoint],
        { encoding: "utf8" },
      );
    expect(withLimit(3)).toMatchObject({ status: 1, stderr: expect.stringContaining("cannot be written") });
    expect(withLimit(1e6).status).toBe(0);
    expect(readFileSync(file, "utf8")).toMatch(/.\n$/);
  },
);

test("a command whose reader has left before the first byte does not exit with 0", async () => {
  const child = start("version");
  child.stdout.destroy();
  expect(await once(child, "exit")).toEqual([141, null]);
});

test("watch prints each change as a line of JSON", async () => {
  const { url, member } = await servedMember();
  const child = start("watch", "web", "-o", "json", "-s", url);
  let printed = "";
  child.stdout.on("data", (chunk: Buffer) => (printed += chunk.toString()));
  await waitFor(() => printed.includes("snapshot"), { what: "the snapshot is printed" });
  member.commit(register("a1"));
  await waitFor(() => printed.split("\n").length > 2, { what: "two lines are printed" });
  const lines = printed.trim().split("\n");
  const events = lines.map((line) => watchEvent.parse(JSON.parse(line)));
  expect(events.map(({ type }) => type)).toEqual(["snapshot", "put"]);
});

test("-w prints a list, and then only what has changed", async () => {
  const { url, member } = await servedMember();
  for (const id of ["a1", "a2"]) member.commit(register(id));
  const child = start("instances", "web", "-w", "--no-headings", "-s", url);
  let printed = "";
  child.stdout.on("data", (chunk: Buffer) => (printed += chunk.toString()));
  await waitFor(() => printed.split("\n").length > 2, { what: "two lines are printed" });
  member.commit(register("a2", { weight: 7 }));
  await waitFor(() => printed.split("\n").length > 3, { what: "three lines are printed" });
  const shown = printed.split("\n").map((line) => line.split("\t", 4).join(" "));
  expect(shown).toEqual(["a1 10.0.0.1:8080 up 1", "a2 10.0.0.1:8080 up 1", "a2 10.0.0.1:8080 up 7", ""]);
});

test("Ctrl-C at a question is a no", async (context) => {
  needsTerminal(context);
  const { url, member } = await servedMember();
  member.commit(register("a1", { host: "h1" }));
  const command = `exec '${process.execPath}' '${entryPoint}' drain --host h1 -s ${url}`;
  const child = spawn("script", ["-qfec", command, "/dev/null"]);
  onTestFinished(() => void child.kill("SIGKILL"));
  let printed = "";
  child.stdout.on("data", (chunk: Buffer) => (printed += chunk.toString()));
  await waitFor(() => printed.includes("(y/N)"), { what: "it asks" });
  child.stdin.write("\u0003");
  expect(await once(child, "close")).toEqual([1, null]);
  expect(printed.split("(y/N)")[1]).toMatch(/^\s\S*\s+rollcall: Nothing was changed\.\s+$/);
  expect(statusOf(member)).toBe("up");
});

test("register --keep deregisters when it is told to end", async () => {
  const { url, member } = await servedMember();
  const child = start("register", "web", "a1", "--host", "h", "--port", "1", "--keep", "-s", url);
  await waitFor(() => statusOf(member) === "up", { what: "it is registered" });
  await once(child.stdout, "readable");
  child.kill("SIGTERM");
  expect(await once(child, "exit")).toEqual([0, null]);
  expect(statusOf(member)).toBeUndefined();
});

test("V8 knows the option that lets members reach their full speed early", () => {
  // Node ends with an error where it does not know an option.
  expect(execFileSync(process.execPath, [earlyOptimization, "--print", "'ok'"], { encoding: "utf8" })).toBe(
    "ok\n",
  );
});

test("a member cannot run text as code, from its first moment", () => {
  const settings = JSON.stringify(new URL("../../src/cli/startup/member-process.ts", import.meta.url).href);
  const program = `(await import(${settings})).useMemberSettings();
    for (const run of [eval, Function]) try { run("1"); } catch (error) { console.log(error.name); }`;
  const printed = execFileSync(process.execPath, ["--input-type=module", "--eval", program]);
  expect(printed.toString()).toBe("EvalError\nEvalError\n");
});
