// Three real members check eight real servers.

import { Resolver } from "node:dns/promises";
import { expect, test } from "vitest";
import type { HistoryEventJson } from "../../../src/api/types.ts";
import { CheckTargets } from "../../support/targets/check-targets.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun, freePorts } from "../../support/machine/free-ports.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { XdsClient } from "../../support/clients/xds-client.ts";

const count = 8;
const service = "/v1/services/db";

async function counts(cluster: TestCluster): Promise<Record<string, number>> {
  type Services = { services: { instances: Record<string, number> }[] };
  return (await cluster.request<Services>(cluster.running[0]!, "GET", "/v1/services")).body.services[0]!
    .instances;
}

async function register(cluster: TestCluster, targets: CheckTargets, times: object): Promise<void> {
  const checks = [{ kind: "http", ...times }];
  for (const [i, port] of targets.ports.entries()) {
    const body = { host: "127.0.0.1", port, heartbeats: false, checks };
    expect(
      (await cluster.request(cluster.running[0]!, "PUT", `${service}/instances/db-${i}`, body)).status,
    ).toBe(201);
  }
  await expect.poll(() => counts(cluster)).toMatchObject({ up: count });
}

/** The events in which an instance went down. */
async function downs(cluster: TestCluster): Promise<HistoryEventJson[]> {
  type History = { events: HistoryEventJson[] };
  const path = `${service}/history?limit=200&consistency=linearizable`;
  const { body } = await cluster.request<History>(cluster.running[0]!, "GET", path);
  return body.events.filter(({ reason = "" }) => reason.includes("-> down"));
}

/** Resolves when each target has had this many more probes from members that `isWanted`. */
function probed(
  targets: CheckTargets,
  times: number,
  isWanted: (member: string) => boolean,
): Promise<unknown> {
  const { length } = targets.seen;
  const probesOf = (i: number): number =>
    targets.seen.slice(length).filter(({ target, member }) => target === i && isWanted(member)).length;
  return waitFor(() => targets.ports.every((_, i) => probesOf(i) >= times), {
    what: "every target is probed",
  });
}

/** For each protocol: how many instances a client would call. */
async function startWithGateways(): Promise<{
  cluster: TestCluster;
  listed: () => Promise<Record<string, number>>;
}> {
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const [consul = 0, dns = 0, xds = 0] = await freePorts(3);
  const nacos = await freePortRun([0, 1000]);
  const ports = Object.entries({ consul, dns, xds, nacos });
  const [first, ...others] = cluster.members as [MemberProcess, ...MemberProcess[]];
  first.start(Object.fromEntries(ports.map(([name, port]) => [`${name}-listen`, `127.0.0.1:${port}`])));
  for (const member of others) member.start();
  await cluster.ready();

  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dns}`]);
  let byXds = 0;
  const follow = async (client: XdsClient): Promise<never> => {
    client.ask("endpoints", ["db"]);
    for (;;) {
      const pushed = JSON.stringify((await client.take(["db"])).resources);
      byXds = pushed.split("port_value").length - pushed.split("health_status").length;
    }
  };
  // It fails when the test ends.
  follow(new XdsClient(xds)).catch(() => {});
  const read = async <Body>(port: number, path: string): Promise<Body> =>
    (await fetch(`http://127.0.0.1:${port}${path}`)).json() as Body;
  const listed = async (): Promise<Record<string, number>> => ({
    consul: (await read<unknown[]>(consul, "/v1/health/service/db?passing")).length,
    nacos: (
      await read<{ hosts: unknown[] }>(nacos, "/nacos/v1/ns/instance/list?serviceName=db&healthyOnly=true")
    ).hosts.length,
    dns: (await resolver.resolveSrv("db.service.consul")).length,
    xds: byXds,
  });
  return { cluster, listed };
}

test("six of eight instances that respond with 503 leave every protocol after one probe, and return after one", async () => {
  const targets = await CheckTargets.start(count);
  const { cluster, listed } = await startWithGateways();
  await register(cluster, targets, { intervalMs: 2_000, timeoutMs: 300_000 });
  const everywhere = (n: number): object => ({ consul: n, nacos: n, dns: n, xds: n });
  await expect.poll(listed).toEqual(everywhere(count));
  // A probe waits until the test responds to it, so the speed of the machine does not matter.
  const waiting = new Map<number, (status: number) => void>();
  targets.respond = (target) => (target < 6 ? new Promise((resolve) => waiting.set(target, resolve)) : 200);
  for (const [status, remaining] of [
    [503, 2],
    [200, count],
  ] as const) {
    await expect.poll(() => waiting.size).toBe(6);
    for (const respond of waiting.values()) respond(status);
    waiting.clear();
    await expect.poll(listed).toEqual(everywhere(remaining));
  }
});

test("nothing goes down when each member in turn is killed, or reaches no target", async () => {
  const [targets, cluster] = await Promise.all([CheckTargets.start(count), TestCluster.start()]);
  await register(cluster, targets, { intervalMs: 1_000, timeoutMs: 1_000 });
  for (const member of cluster.members) {
    await member.kill();
    await probed(targets, 1, (id) => id !== member.id);
    member.start();
    await cluster.ready();
  }
  await probed(targets, 2, () => true);
  const cutOff = targets.seen.at(-1)!.member;
  targets.respond = (_, member) => (member === cutOff ? null : 200);
  await probed(targets, 3, (id) => id !== cutOff);
  expect(await downs(cluster)).toEqual([]);
  expect(await counts(cluster)).toMatchObject({ up: count, suspect: 0 });
  await cluster.sameState();
});

test("targets that are all silent for longer than the protection lasts all return", async () => {
  const [targets, cluster] = await Promise.all([CheckTargets.start(count), TestCluster.start()]);
  await cluster.request(cluster.members[0]!, "PUT", `${service}/settings`, { protectionHoldMs: 4_000 });
  await register(cluster, targets, { intervalMs: 1_000, timeoutMs: 500 });
  targets.respond = () => null;
  await expect.poll(() => counts(cluster)).toMatchObject({ down: count });
  // A slow test could miss the protection of the second half, but the history shows it.
  const times = (await downs(cluster)).map(({ at }) => Date.parse(at)).sort((left, right) => left - right);
  expect(times.at(-4)! - times.at(-5)!).toBeGreaterThan(3_000);
  targets.respond = () => 200;
  await expect.poll(() => counts(cluster)).toMatchObject({ up: count, suspect: 0 });
});

test("members probe no address outside of --check-networks", async () => {
  const targets = await CheckTargets.start(1);
  const cluster = await TestCluster.start({ size: 1, flags: { "check-networks": "127.0.0.2/32" } });
  const request = (method: string, body?: object) =>
    cluster.request(cluster.members[0]!, method, `${service}/instances/a`, body);
  await request("PUT", { host: "127.0.0.1", port: targets.ports[0], checks: [{ kind: "http" }] });
  await expect
    .poll(async () => (await request("GET")).body["instance"])
    .toMatchObject({ status: "down", statusReason: expect.stringContaining("--check-networks") });
  expect(targets.seen).toEqual([]);
});
