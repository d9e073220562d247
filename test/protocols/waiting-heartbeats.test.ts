/** Heartbeats that wait for their round. The clock stands still, so a round begins only when something begins it. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { eurekaRoutes } from "../../src/protocols/eureka/gateway.ts";
import { zooKeeperServer } from "../../src/protocols/zookeeper/server.ts";
import { RenewalRounds, roundMs } from "../../src/serving/writes/renewal-rounds.ts";
import { serve, type Served } from "./native/harness.ts";
import { ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { listen, serveHttp } from "./nacos/serve-nacos.ts";

type Member = Pick<Served, "core" | "member">;

/** Sends the heartbeat after a pause, right behind that of another machine. Resolves when it waits. */
async function waiting<Response>({ core }: Member, beat: () => Promise<Response>) {
  const afterPauseMs = performance.now() + 3_000;
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  vi.advanceTimersByTime(afterPauseMs);
  const rounds = core.shared(RenewalRounds);
  await rounds.join({ address: "10.0.0.2" }, false, () => Promise.resolve());
  const join = vi.spyOn(rounds, "join");
  const response = beat();
  while (join.mock.calls.length === 0) {
    vi.advanceTimersByTime(0);
    await nextTurn();
  }
  await nextTurn();
  expect(join.mock.settledResults).toMatchObject([{ type: "incomplete" }]);
  return { response };
}

/** The response to a heartbeat whose instance is deregistered at another member meanwhile. */
async function overtaken<Response>(served: Member, beat: () => Promise<Response>): Promise<Response> {
  const { member } = served;
  const [registered] = member.submitted.flatMap(({ command }) =>
    command.kind === "register" ? command : [],
  );
  const { namespace, service, id } = registered!;
  const { response } = await waiting(served, beat);
  member.commit({ kind: "deregister", namespace, service, id, incarnation: null });
  vi.advanceTimersByTime(roundMs);
  vi.useRealTimers();
  return response;
}

test.each([{}, { beat: '{"ip":"10.0.0.1","port":80}' }])(
  "a Nacos heartbeat with %j that a deregistration overtakes does not bring the instance back",
  async (more) => {
    const served = await serveHttp();
    const instance = { serviceName: "web", ip: "10.0.0.1", port: "80" };
    await served.ask("POST", "ns/instance", instance);
    const beat = (fields = {}) => served.ask("PUT", "ns/instance/beat", { ...instance, ...fields });
    expect((await overtaken(served, () => beat(more))).json).toMatchObject({ code: 10200 });
    expect((await beat()).json).toMatchObject({ code: 20404 });
  },
);

test("a Eureka heartbeat that a deregistration overtakes does not ask for a registration, but the next does", async () => {
  const served = await serve({ gateways: eurekaRoutes });
  const body = JSON.stringify({
    instance: { instanceId: "a", hostName: "a.test", vipAddress: "web", port: 80 },
  });
  const app = `${served.url}/eureka/apps/web`;
  await fetch(app, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  const beat = () => fetch(`${app}/a`, { method: "PUT" });
  expect((await overtaken(served, beat)).status).toBe(200);
  expect((await beat()).status).toBe(404);
});

test.each(["read", "write", "closeSession"] as const)(
  "a ZooKeeper %s behind a ping ends the ping's wait, and the responses keep their order",
  async (kind) => {
    const served = await serve();
    const port = await served.server.openProtocol(listen, zooKeeperServer);
    const client = await new ZooKeeperClient(port).start(30_000);
    await client.create("/a", "value");
    const { response } = await waiting(served, () => client.ask("ping"));
    const requests = {
      read: () => client.data("/a"),
      write: () => client.create("/b"),
      closeSession: () => client.ask("closeSession"),
    };
    // The client rejects a response that has the number of another request.
    await expect(Promise.all([response, requests[kind]()])).resolves.toHaveLength(2);
  },
);
