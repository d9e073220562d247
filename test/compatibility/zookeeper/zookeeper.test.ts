import { expect, test } from "vitest";
import type { ShellProcess } from "../../support/machine/shell-process.ts";
import { build, comeAndGo, startAs, startServers, tokensFor } from "../clients.ts";

const tokens = {
  ...tokensFor("keys:services/", "keys:discovery/", "services:compatibility", "keys:election", "keys:lock"),
  // The consumer on kazoo creates the node that it watches.
  consumer: { read: ["services", "keys:discovery/"], write: ["keys:services/"] },
};

test("kazoo 2.11.0", async (context) => {
  const command = build(context, "zookeeper/kazoo");
  const servers = await startServers("zookeeper-listen", { tokens });
  await comeAndGo(servers, { command, registry: servers.addresses.join(","), leaseMs: 4_000 });
});

test("Curator's service discovery 5.9.0", async (context) => {
  const command = build(context, "zookeeper/curator");
  const servers = await startServers("zookeeper-listen", { tokens });
  await comeAndGo(servers, { command, registry: servers.addresses.join(","), leaseMs: 4_000 });
});

test("an election and a lock go to the next when the leader and its member are killed", async (context) => {
  const command = build(context, "zookeeper/kazoo");
  const { addresses, cluster } = await startServers("zookeeper-listen", { tokens });
  const lead = (name: string): ShellProcess =>
    startAs("provider", `${command} lead ${name} ${addresses.join(",")}`);
  const one = lead("one");
  await one.printed("one leads");
  const two = lead("two");
  await cluster.members[0]?.kill();
  expect(two.output).not.toContain("leads");
  one.signal("SIGKILL");
  await two.printed("two leads");
});
