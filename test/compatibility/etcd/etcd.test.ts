import { expect, test } from "vitest";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { build, comeAndGo, startAs, startServers, tokensFor } from "../clients.ts";

const tokens = tokensFor("keys:compatibility/", "services:go", "keys:greet", "keys:election/", "keys:lock/");

test("npm `etcd3` 1.1.2", async (context) => {
  const command = build(context, "etcd/node");
  const servers = await startServers("etcd-listen", { tokens });
  await comeAndGo(servers, { command, registry: servers.addresses.join(","), leaseMs: 3_000 });
});

test("gRPC's name resolver with etcd's client for Go 3.7.5", async (context) => {
  const command = build(context, "etcd/go");
  const servers = await startServers("etcd-listen", { tokens });
  await comeAndGo(servers, { command, registry: servers.addresses.join(","), leaseMs: 3_000 });
});

test("`etcdctl` finds every member healthy, and shows its state", async (context) => {
  needs(context, "etcdctl");
  const { addresses, cluster } = await startServers("etcd-listen", { tokens });
  const etcdctl = async (command: string): Promise<string> => {
    const program = new ShellProcess(
      `etcdctl --user any:provider --endpoints ${addresses.join(",")} ${command}`,
    );
    expect(await program.ended(), program.output).toBe(0);
    return program.output;
  };
  for (const address of addresses)
    expect(await etcdctl("endpoint health")).toContain(`${address} is healthy: successfully committed`);
  expect((await etcdctl("endpoint status")).split("\n")).toHaveLength(addresses.length + 1);
  for (const { id } of cluster.members) expect(await etcdctl("member list")).toContain(`started, ${id}, `);
  await etcdctl("put greeting hello");
  expect(await etcdctl("get --prefix greet")).toBe("greeting\nhello\n");
});

test("an election and a lock go to the next when the leader and its member are killed", async (context) => {
  const command = build(context, "etcd/go");
  const { addresses, cluster } = await startServers("etcd-listen", { tokens });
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

test("OpenStack's tooz 9.2.0 takes a lock and joins a group", async (context) => {
  const command = build(context, "etcd/tooz");
  const { balancer } = await startServers("etcd-listen", { withoutTokens: "tooz cannot log in to etcd" });
  const program = new ShellProcess(`${command} ${balancer}`);
  expect(await program.ended(), program.output).toBe(0);
  expect(program.output).toContain("locked: True False\nhanded over: True True\nmembers: one two\n");
});
