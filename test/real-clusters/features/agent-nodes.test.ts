/** The nodes of agents at real members, on the members' bad days. */

import { Resolver } from "node:dns/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { aService, SimulatedAgent } from "../../support/clients/simulated-agent.ts";

function soon<Value>(read: () => Value) {
  return expect.poll(read, { timeout: 60_000, interval: 100 });
}

/** Four machines, each with a session and two services. */
async function fleet(size: number) {
  const cluster = await TestCluster.prepare({ size });
  const addresses = (await freePorts(2 * size)).map((port) => `127.0.0.1:${port}`);
  for (const [i, member] of cluster.members.entries()) {
    const listen = { "consul-listen": addresses[i]!, "dns-listen": addresses[size + i]! };
    member.settings = { ...member.settings, flags: { ...member.settings.flags, ...listen } };
    member.start();
  }
  await cluster.ready();
  const urls = addresses.slice(0, size).map((address) => `http://${address}`);
  const services = [aService("web"), aService("db")];
  const agents = [0, 1, 2, 3].map((i) => {
    const preferred = urls.map((_, n) => urls[(i + n) % size]!);
    return new SimulatedAgent(preferred, { name: `m${i}`, address: `127.0.1.${i}`, services });
  });
  for (const agent of agents) onTestFinished(() => agent.kill());
  for (const [i, { uplink }] of agents.entries()) {
    await uplink.ready;
    await fetch(`${urls[0]}/v1/session/create`, { method: "PUT", headers: { "x-rollcall-node": `m${i}` } });
  }
  const resolver = new Resolver();
  resolver.setServers([addresses[size]!]);
  return {
    cluster,
    agents,
    resolve: async (name: string) => (await resolver.resolve4(name)).sort(),
    sessions: async () => {
      const listed = (await (await fetch(`${urls[0]}/v1/session/list`)).json()) as { Node: string }[];
      return listed.map(({ Node }) => Node).sort();
    },
  };
}

test("when a member freezes, only the dead machine leaves, and a cut of all others is held", async () => {
  const { cluster, agents, resolve, sessions } = await fleet(3);
  expect(await resolve("M2.node.consul")).toEqual(["127.0.1.2"]);
  cluster.member("n2").pause();
  await agents[1]!.kill();
  const holds = async () => (await cluster.request(cluster.member("n1"), "GET", "/v1/holds")).body["holds"];
  const isOverdue = async () => ((await holds()) as unknown[]).length > 0 || (await sessions()).length < 4;
  await soon(isOverdue).toBe(true);
  cluster.member("n2").resume();
  await soon(sessions).toEqual(["m0", "m2", "m3"]);

  for (const agent of agents) agent.isCutOff = true;
  await soon(holds).toContainEqual(expect.objectContaining({ instances: 6 }));
  expect(await resolve("web.service.consul")).toEqual(["127.0.1.0", "127.0.1.2", "127.0.1.3"]);
  expect(await sessions()).toEqual(["m0", "m2", "m3"]);
  await cluster.sameState();
});

test("after a restore, agents put back what the backup lacks, and remove what they no longer have", async () => {
  const { cluster, agents, resolve, sessions } = await fleet(1);
  const member = cluster.member("n1");
  const file = join(cluster.folder, "backup");
  await rollcall(["--server", member.clientUrl, "backup", file]);
  agents[0]!.change({ services: [aService("db"), aService("new")] });
  await soon(() => resolve("new.service.consul")).toEqual(["127.0.1.0"]);
  await member.kill();
  member.wipe();
  const { dataFolder, peerPort } = member.settings;
  const urls = ["--peer-url", `http://127.0.0.1:${peerPort}`, "--client-url", member.clientUrl];
  expect((await rollcall(["restore", file, "--data", dataFolder, "--id", "n1", ...urls])).status).toBe(0);
  member.start();
  await soon(() => resolve("new.service.consul")).toEqual(["127.0.1.0"]);
  expect(await resolve("web.service.consul")).toEqual(["127.0.1.1", "127.0.1.2", "127.0.1.3"]);
  expect(await sessions(), "a restore ends all sessions").toEqual([]);
});
