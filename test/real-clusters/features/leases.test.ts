// How a cluster notices that an instance is gone: its lease runs out, or its presence connection breaks.

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../support/clusters/cluster.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { listAt, register } from "../../support/clients/registrations.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const getCluster = TestCluster.forFile();

test("an instance that nobody renews leaves every member's list, but not before its TTL has passed", async () => {
  const cluster = getCluster();
  const ttlMs = 1_000;
  const sentAt = performance.now();
  await register(cluster, { service: "leased", id: "silent", ttlMs });
  for (const { id } of cluster.members)
    await waitFor(async () => (await listAt(cluster, id, "leased")).ids.length === 0, {
      what: `${id} no longer lists it`,
    });
  expect(performance.now() - sentAt).toBeGreaterThanOrEqual(ttlMs);
});

/** The longest that is allowed: in these tests such an instance must not be removed. */
const lingerMsMax = 60_000;

const script = fileURLToPath(new URL("../../support/clients/presence-client.ts", import.meta.url));

/**
 * Registers instances with a TTL that plays no part in the test. Resolves with `service/id/incarnation` of
 * each.
 */
async function registerMany(
  cluster: TestCluster,
  service: string,
  count: number,
): Promise<readonly string[]> {
  const operations = Array.from({ length: count }, (_, i) => ({
    op: "register",
    service,
    id: `i${i}`,
    host: "h",
    port: 1,
    ttlMs: 600_000,
  }));
  type Registered = { results: { instance: { id: string; incarnation: number } }[] };
  const { body } = await waitFor(
    async () => {
      const [member] = cluster.members as [MemberProcess];
      const answer = await cluster.request<Registered>(member, "POST", "/v1/batch", { operations });
      return answer.status === 200 ? answer : null;
    },
    { what: "a leader registers them" },
  );
  return body.results.map(({ instance }) => `${service}/${instance.id}/${instance.incarnation}`);
}

/**
 * Starts a client process that holds one presence connection for each instance. Resolves when all are
 * attached.
 */
async function attach(
  member: MemberProcess,
  instances: readonly string[],
  lingerMs: number,
): Promise<ChildProcess> {
  const args = [script, member.clientUrl, String(lingerMs)];
  const child = spawn(process.execPath, [...args, ...instances], { stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const output = await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
  expect(String(output[0])).toBe(`attached ${instances.length}\n`);
  return child;
}

interface Counts {
  readonly total: number;
  readonly suspect: number;
}

async function countsAt(cluster: TestCluster, member: MemberProcess, service: string): Promise<Counts> {
  type Services = { services: { instances: Counts }[] };
  const { services } = await waitFor(
    async () => {
      const path = `/v1/services?prefix=${service}`;
      const { status, body } = await cluster.request<Services>(member, "GET", path);
      return status === 200 ? body : null;
    },
    { what: `${member.id} answers` },
  );
  const { total = 0, suspect = 0 } = services[0]?.instances ?? {};
  return { total, suspect };
}

test("when a client is killed, every member shows its instance as suspect, and removes it after lingerMs", async () => {
  const cluster = getCluster();
  /** Waits until this is true at every member. */
  const becomes = async (service: string, expected: Counts): Promise<void> => {
    for (const member of cluster.members)
      await expect.poll(() => countsAt(cluster, member, service), { message: member.id }).toEqual(expected);
  };
  const n1 = cluster.member("n1");
  const lasting = await attach(n1, await registerMany(cluster, "lasting", 1), lingerMsMax);
  const short = await attach(n1, await registerMany(cluster, "short", 1), 500);
  lasting.kill("SIGKILL");
  await becomes("lasting", { total: 1, suspect: 1 });
  short.kill("SIGKILL");
  await becomes("short", { total: 0, suspect: 0 });
});

test("an instance whose client has connected to another member stays, whatever becomes of the older connection", async () => {
  const cluster = getCluster();
  const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  const instances = await registerMany(cluster, "moving", 1);
  const older = await attach(n1, instances, lingerMsMax);
  const { length: logged } = n1.log;
  await attach(n2, instances, lingerMsMax);
  older.kill("SIGKILL");
  await waitFor(() => n1.log.includes("presence connection broke", logged), {
    what: "n1 notices the older one",
  });
  expect(n1.log.slice(logged)).toMatch(/address\W+127\.0\.0\.1.*by.*services\W+default\//);
  await cluster.sameState();
  expect(await countsAt(cluster, n3, "moving")).toEqual({ total: 1, suspect: 0 });
});

test("when the member that holds the connections is killed, no instance becomes suspect, and another member takes over", async () => {
  const cluster = getCluster();
  const leader = await cluster.leader();
  const instances = await registerMany(cluster, "held", 200);
  await attach(cluster.member(leader), instances, 500);
  await cluster.member(leader).kill();
  await cluster.ready();
  const [other] = cluster.others(leader) as [MemberProcess];
  expect(await countsAt(cluster, other, "held")).toEqual({ total: 200, suspect: 0 });
  const next = await attach(other, instances, lingerMsMax);
  expect(await countsAt(cluster, other, "held")).toEqual({ total: 200, suspect: 0 });
  next.kill("SIGKILL");
  await waitFor(async () => (await countsAt(cluster, other, "held")).suspect === 200, {
    what: "the newer connections count",
  });
});
