// What surrounds a member must not stop it: its log, and the terminal in which it was started.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needsTerminal } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";

/** `run` gives the command line that starts the command of the member. */
async function serve(
  run: (command: string) => string,
): Promise<{ readonly member: ShellProcess; readonly url: string }> {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-surroundings-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const [port, peerPort] = await freePorts(2);
  const command = `./scripts/rollcall serve --id n1 --data ${folder}/n1 --listen 127.0.0.1:${port} --peer-listen 127.0.0.1:${peerPort} --members n1=http://127.0.0.1:${peerPort}`;
  const member = new ShellProcess(run(command));
  const url = `http://127.0.0.1:${port}`;
  await waitFor(() => isReady(url), { what: "the member is ready" });
  return { member, url };
}

async function isReady(url: string): Promise<boolean> {
  return fetch(`${url}/readyz`).then(
    ({ ok }) => ok,
    () => false,
  );
}

test("a member whose log is on a full disk serves, and ends when it is told to", async () => {
  const { member, url } = await serve((command) => `${command} >/dev/full`);
  expect(await isReady(url)).toBe(true);
  member.signal("SIGTERM");
  expect(await member.ended()).toBe(0);
});

test("a member without certificates and tokens goes on after SIGHUP", async () => {
  const { member, url } = await serve((command) => command);
  member.signal("SIGHUP");
  // Only a second signal would end it at once, so the order shows that the first one was no reason to stop.
  expect(await isReady(url)).toBe(true);
  member.signal("SIGTERM");
  expect(await member.ended()).toBe(0);
  expect(member.output).not.toContain("second signal");
  expect(member.output).toContain('"signal":"SIGTERM"');
});

test("a member ends when the terminal closes in which it runs", async (context) => {
  needsTerminal(context);
  // `script` is the terminal here.
  const { member, url } = await serve((command) => `script -qfec "exec ${command}" /dev/null`);
  member.signal("SIGKILL");
  await expect.poll(() => isReady(url)).toBe(false);
});
