/** Writes that cannot be repeated safely, at the followers' ports, while the leader dies. */

import { request } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { flags, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

interface Ports {
  readonly etcd: number;
  readonly consul: number;
  readonly zookeeper: number;
}

/** Each write must find the state that the writes before it have left. Its number counts from 0. */
type Writer = (number: number) => Promise<void>;

async function send(port: number, method: string, path: string, body: unknown): Promise<unknown> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, body: JSON.stringify(body) });
  const text = await response.text();
  return response.ok ? JSON.parse(text) : text;
}

async function writersAt(id: string, { etcd, consul, zookeeper }: Ports): Promise<readonly Writer[]> {
  const session = await new ZooKeeperClient(zookeeper).start(30_000);
  onTestFinished(() => session.disconnect());
  await session.create(`/${id}`);
  const key = btoa(id);
  return [
    async (version) => {
      const transaction = {
        compare: [{ key, target: "VERSION", version }],
        success: [{ request_put: { key } }],
      };
      expect(await send(etcd, "POST", "/v3/kv/txn", transaction)).toMatchObject({ succeeded: true });
    },
    async (number) => {
      expect(await send(consul, "PUT", `/v1/kv/${id}/${number}?cas=0`, 1)).toBe(true);
    },
    async (number) => {
      const numbers = [0, 1, 2].map((place) => 3 * number + place);
      const paths = await Promise.all(numbers.map(() => session.create(`/${id}/n-`, "", flags.sequential)));
      expect(paths.map((path) => Number(path.slice(-10)))).toEqual(numbers);
    },
  ];
}

test.for([
  { dies: "is killed", die: (leader: MemberProcess) => void leader.kill() },
  { dies: "falls silent", die: (leader: MemberProcess) => leader.pause() },
])(
  "transactions, compare-and-sets and sequential znodes take effect once when the leader $dies",
  async ({ die }) => {
    const cluster = await TestCluster.prepare();
    const ports = new Map<string, Ports>();
    for (const member of cluster.members) {
      const [etcd = 0, consul = 0, zookeeper = 0] = await freePorts(3);
      const own = { etcd, consul, zookeeper };
      ports.set(member.id, own);
      member.start(
        Object.fromEntries(
          Object.entries(own).map(([name, port]) => [`${name}-listen`, `127.0.0.1:${port}`]),
        ),
      );
    }
    const leader = cluster.member(await cluster.ready());
    const writers = await Promise.all(
      cluster.others(leader.id).map(({ id }) => writersAt(id, ports.get(id)!)),
    );
    let written = 0;
    await Promise.all(
      writers.flat().map(async (write) => {
        for (let number = 0; number < 40; number += 1) {
          await expect(write(number)).resolves.toBeUndefined();
          written += 1;
          if (written === 30) die(leader);
        }
      }),
    );
  },
);

test("a write that the leader has lost is sent again only if its client still waits", async () => {
  const cluster = await TestCluster.start({ flags: steadyLeader });
  const leader = cluster.member(await cluster.leader());
  const [follower, other] = cluster.others(leader.id) as [MemberProcess, MemberProcess];
  const path = (id: string): string => `/v1/services/web/instances/${id}?timeoutMs=30000`;
  const instance = { host: "127.0.0.1", port: 80, ttlMs: 600_000 };
  await cluster.request(follower, "PUT", path("old"), instance);
  leader.pause();
  other.pause();
  const begin = (method: string, id: string, body: object) =>
    request(follower.clientUrl + path(id), { method })
      .on("error", () => {})
      .end(JSON.stringify(body));
  const abandoned = [begin("PUT", "abandoned", instance), begin("POST", "old/renew", { status: "down" })];
  const wanted = cluster.request(follower, "PUT", path("wanted"), instance);
  await expect
    .poll(async () => (await cluster.request<string>(follower, "GET", "/metrics")).body)
    .toMatch(/^rollcall_queue_length\S*"writes"\S* 3$/m);
  for (const one of abandoned) one.destroy();
  other.resume();
  expect((await wanted).status).toBe(201);
  const listed = await cluster.request(
    follower,
    "GET",
    "/v1/services/web/instances?consistency=linearizable",
  );
  expect(listed.body).toMatchObject({ instances: [{ id: "old", status: "up" }, { id: "wanted" }] });
});
