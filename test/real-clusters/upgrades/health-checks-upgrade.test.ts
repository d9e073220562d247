// Checks that the second release stored, while its members are upgraded one by one, and afterwards.

import { expect, test } from "vitest";
import { releases, unpackRelease } from "../../release/releases.ts";
import { CheckTargets } from "../../support/targets/check-targets.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { needsCommits } from "../../support/needs.ts";
import { waitFor } from "../../support/time/wait-for.ts";

test("checks of Consul and Nacos clients keep running through a rolling upgrade, and become typed", async (context) => {
  needsCommits(context, releases.second);
  const earlier = await unpackRelease(releases.second);
  const targets = await CheckTargets.start(3);
  const cluster = await TestCluster.prepare();
  const ports = new Map<MemberProcess, number>();
  for (const member of cluster.members) {
    const port = await freePortRun([0, 1, 1001]);
    ports.set(member, port);
    member.settings = { ...member.settings, program: earlier.program };
    member.start({ "consul-listen": `127.0.0.1:${port}`, "nacos-listen": `127.0.0.1:${port + 1}` });
  }
  await cluster.ready();
  const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];

  const send = async (method: string, url: string, body?: object): Promise<void> => {
    const response = await fetch(url, { method, ...(body && { body: JSON.stringify(body) }) });
    expect(response.status, await response.text()).toBe(200);
  };
  const agent = (member: MemberProcess, path: string, body?: object): Promise<void> =>
    send("PUT", `http://127.0.0.1:${ports.get(member)}/v1/agent/${path}`, body);
  const registerProbed = (member: MemberProcess, ID: string, target: number): Promise<void> => {
    const Check = { HTTP: `http://127.0.0.1:${targets.ports[target]}/`, Interval: "1s", Timeout: "5s" };
    return agent(member, "service/register", { ID, Name: "db", Port: target + 1, Check });
  };
  type Listed = { id: string; status: string; heartbeats?: false; checks?: { kind: string }[] };
  const listed = async (): Promise<Listed[]> =>
    (await cluster.request<{ instances: Listed[] }>(n1, "GET", "/v1/services/db/instances?status=any")).body
      .instances;
  const statuses = async (): Promise<string> => (await listed()).map(({ status }) => status).join(" ");
  const upgrade = async (member: MemberProcess): Promise<void> => {
    await member.kill("SIGTERM");
    const { program: _, ...settings } = member.settings;
    member.settings = settings;
    member.start();
    await cluster.ready();
  };
  const probedAgain = (): Promise<unknown> => {
    const { length } = targets.seen;
    return waitFor(() => new Set(targets.seen.slice(length).map(({ target }) => target)).size === 2, {
      what: "both HTTP checks run",
    });
  };

  await send(
    "POST",
    `http://127.0.0.1:${ports.get(n1)! + 1}/nacos/v1/ns/instance?serviceName=db&ephemeral=false&ip=127.0.0.1&port=${targets.ports[2]}`,
  );
  await registerProbed(n1, "a-old", 0);
  await agent(n1, "service/register", { ID: "c-beats", Name: "db", Port: 9, Check: { TTL: "1h" } });
  await upgrade(n1);
  await registerProbed(n1, "b-meanwhile", 1);
  await agent(n1, "check/pass/service:c-beats");
  await expect.poll(statuses).toBe("up up up up");
  await cluster.request(n1, "POST", "/v1/cluster/leader", { to: n1.id });
  await probedAgain();
  await upgrade(n2);
  await agent(n3, "check/pass/service:c-beats");
  await probedAgain();
  await upgrade(n3);

  const kinds = async (): Promise<unknown> =>
    (await listed()).map(({ heartbeats, checks }) => [heartbeats, checks?.[0]?.kind]);
  await expect.poll(kinds).toEqual(["tcp", "http", "http", "ttl"].map((kind) => [false, kind]));
  expect(await statuses()).toBe("up up up up");
  targets.respond = () => 503;
  await agent(n2, "check/fail/service:c-beats");
  await expect.poll(statuses).toBe("up down down down");
  await cluster.sameState();
});
