import { expect, test } from "vitest";
import { grpcPortOffset } from "../../../src/protocols/nacos/grpc/server.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { waitFor } from "../../support/time/wait-for.ts";

interface List {
  readonly hosts: readonly unknown[];
  readonly lastRefTime: number;
}

test("a list from after an election is newer for Nacos clients than the last list of the dead leader", async () => {
  const cluster = await TestCluster.prepare();
  const ports = new Map<string, number>();
  for (const member of cluster.members) {
    ports.set(member.id, await freePortRun([0, grpcPortOffset]));
    member.start({ "nacos-listen": `127.0.0.1:${ports.get(member.id)}` });
  }
  const leader = cluster.member(await cluster.ready());
  const listAt = async (id: string): Promise<List> => {
    const response = await fetch(
      `http://127.0.0.1:${ports.get(id)}/nacos/v1/ns/instance/list?serviceName=web`,
    );
    return (await response.json()) as List;
  };
  const instance = { host: "127.0.0.1", port: 1, ttlMs: 60_000 };
  await cluster.request(leader, "PUT", "/v1/services/web/instances/one", instance);
  const isAhead = async (): Promise<boolean> => (await listAt(leader.id)).lastRefTime > Date.now() + 1_000;
  await waitFor(isAhead, { what: "lists have the replicated time" });
  // The next leader continues from the last entry, and does not know of the time since.
  const { lastRefTime: atLastEntry } = await listAt(leader.id);
  await waitFor(async () => (await listAt(leader.id)).lastRefTime > atLastEntry + 300, {
    what: "time passes",
  });
  const last = await listAt(leader.id);

  await leader.kill();
  const next = cluster.member(await cluster.leader());
  await cluster.request(next, "PUT", "/v1/services/web/instances/two", { ...instance, port: 2 });
  const list = await listAt(next.id);
  expect(list.hosts).toHaveLength(2);
  expect(list.lastRefTime).toBeGreaterThan(last.lastRefTime);
});
