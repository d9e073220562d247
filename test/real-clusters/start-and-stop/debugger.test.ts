// Node opens its debugger at SIGUSR1, unless a program prevents it.

import { expect, test } from "vitest";
import { folderWith } from "../../agent/folder.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";

// As npm starts it, without flags for Node.
const rollcall = `${process.execPath} src/cli/main.ts`;

/** `act` rejects if the program has ended. */
async function expectToIgnoreSignal(program: ShellProcess, act: () => Promise<unknown>): Promise<void> {
  program.signal("SIGUSR1");
  await act();
  program.signal("SIGTERM");
  await program.ended();
  expect(program.output).not.toMatch(/debugger|inspector/i);
}

test("SIGUSR1 neither opens a debugger in the agent nor ends it", async () => {
  const [server] = await freePorts(1);
  const flags = `--advertise 127.0.0.1 --http-port -1 --dns-port -1 --server 127.0.0.1:${server}`;
  const agent = new ShellProcess(`${rollcall} agent --config-dir ${folderWith()} ${flags}`);
  await agent.printed("agent started");
  const before = agent.output.length;
  await expectToIgnoreSignal(agent, () => {
    agent.signal("SIGHUP");
    return agent.printed("configuration loaded", before);
  });
});

test("SIGUSR1 neither opens a debugger in a member or a command nor ends them", async () => {
  const cluster = await TestCluster.start({ size: 1 });
  const [member] = cluster.members;
  const register = (id: string) =>
    cluster.request(member!, "PUT", `/v1/services/web/instances/${id}`, { host: "127.0.0.1", port: 1 });
  await register("first");
  const watch = new ShellProcess(`${rollcall} watch web --server ${member!.clientUrl}`);
  await watch.printed("first");
  await expectToIgnoreSignal(watch, async () => {
    process.kill(member!.pid, "SIGUSR1");
    await register("second");
    await watch.printed("second");
  });
  expect(member!.log).not.toMatch(/debugger|inspector/i);
});
