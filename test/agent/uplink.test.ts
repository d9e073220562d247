/** Uplinks of agents, and a member. Only the test moves their clock and the cluster time. */

import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import type { MemberResponse } from "../../src/agent/forward/contract.ts";
import { endFailedSessions } from "../../src/protocols/consul/keys/session-data.ts";
import { CatchUp } from "../../src/serving/access/catch-up.ts";
import { keyRoots } from "../../src/state/keyspace/model.ts";
import type { Command } from "../../src/state/machine/commands.ts";
import { declarationDefaults } from "../../src/state/registry/declaration.ts";
import { nodesPlace, statusOf } from "../../src/state/registry/model.ts";
import { aToken } from "../guarantees/world.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import {
  advanceDuring,
  advanceUntil,
  pollWithin,
  restoreClock,
  stopClock,
} from "../support/time/fake-clock.ts";
import { aResult, aService, SimulatedAgent, type Simulated } from "../support/clients/simulated-agent.ts";

const nodes = "rollcall.consul/services:nodes";
const [shopWeb, payWeb] = [aService("shop-web", "shop"), aService("pay-web", "pay")];
const shopKey = { namespace: "default", service: "shop-web", id: "shop-web@Web-1" };
const bothUp = ["pay-web up", "shop-web up"];
const hourMs = 3_600_000;

afterEach(restoreClock);

/** Sooner than the agent's next comparison with the members, which would repair anything. */
function soon<Value>(read: () => Value) {
  return pollWithin(20_000, read);
}

/** Dies between requests. A heartbeat that is still open could count after the test has moved the time. */
class Agent extends SimulatedAgent {
  /** The next heartbeat is its last request. Resolves with the status of the response. */
  async lastHeartbeat(): Promise<unknown> {
    await advanceDuring(Promise.allSettled(this.openRequests));
    await advanceUntil(() => this.openRequests.size > 0);
    this.isCutOff = true;
    const [response] = await advanceDuring(Promise.all(this.openRequests));
    return (response as MemberResponse).status;
  }

  override async kill(): Promise<void> {
    this.isCutOff = true;
    if (vi.isFakeTimers()) await advanceDuring(Promise.allSettled(this.openRequests));
    await super.kill();
  }
}

function heartbeatOf(node: string): Command {
  const check = { ...nodesPlace, id: node, incarnation: null, check: "serfHealth" };
  return { kind: "reportChecks", reports: [{ ...check, outcome: "passing", output: "" }], voters: [] };
}

async function site() {
  stopClock();
  // This member is never behind. Its pause after a wrong token would not end while the clock stands still.
  vi.spyOn(CatchUp.prototype, "attempt").mockResolvedValue(true);
  const teams = ["shop", "pay"].map((team) =>
    aToken(team, { read: ["services"], write: [`services:${team}-`, nodes] }),
  );
  const consul = await serveConsul({
    tokens: [...teams, aToken("admin"), aToken("agent", { write: [nodes] })],
  });
  const { member } = consul;
  endFailedSessions(consul.core);
  const dataDir = mkdtempSync(join(tmpdir(), "rollcall-uplink-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const launch = (given: Partial<Simulated> = {}, servers = 1) => {
    const machine = { name: "Web-1", address: "192.0.2.1", token: "agent", dataDir };
    const local = { services: [shopWeb, payWeb], checks: [aResult("shop-web")] };
    const agent = new Agent(Array(servers).fill(`http://127.0.0.1:${consul.port}`), {
      ...machine,
      ...local,
      ...given,
    });
    onTestFinished(() => agent.kill());
    return agent;
  };
  const ask = (method: string, path: string, body?: object, token = "admin") =>
    consul.ask(method, path, body, { "X-Consul-Token": token, "X-Rollcall-Node": "web-1" });
  return {
    member,
    dataDir,
    launch,
    ask,
    read: async (path: string) => (await ask("GET", path)).json,
    start: async (given?: Partial<Simulated>, servers?: number) => {
      const agent = launch(given, servers);
      await agent.uplink.ready;
      return agent;
    },
    refusalOf: async (given: Partial<Simulated>) => {
      const agent = launch({ dataDir: null, ...given });
      await soon(() => agent.warnings).not.toEqual([]);
      await agent.kill();
      return agent.warnings[0];
    },
    statuses: () =>
      member.registry
        .instancesOn("Web-1")
        .map((one) => `${one.service} ${statusOf(one)}`)
        .sort(),
    sessions: () => member.registry.leases(keyRoots.consul).length,
    drain: () =>
      member.commit({
        kind: "patch",
        ...shopKey,
        changes: { drained: true },
        incarnation: null,
        ifRevision: null,
      }),
  };
}

test("a node keeps its name in the catalog, in health, among the members and in sessions", async () => {
  const { start, read, ask } = await site();
  expect((await ask("PUT", "/session/create")).text).toMatch(/^Missing node registration/);
  await start();
  expect(await read("/health/service/shop-web?passing")).toMatchObject([
    {
      Node: { Node: "Web-1", Address: "192.0.2.1", Meta: { rack: "7" } },
      Service: { ID: "shop-web", Address: "" },
      Checks: [
        { CheckID: "serfHealth", Type: "", Output: "Agent alive and reachable" },
        { CheckID: "service:shop-web", Type: "http", Output: "it is passing" },
      ],
    },
  ]);
  expect((await read("/agent/self")).Member).toMatchObject({ Name: "Web-1", Addr: "192.0.2.1", Status: 1 });
  await ask("PUT", "/session/create");
  expect(await read("/session/node/Web-1")).toHaveLength(1);
});

test("a dead machine takes down all its services and its default sessions after 6 s, and is reaped after 72 hours", async () => {
  const { start, member, statuses, sessions, ask, read } = await site();
  const agent = await start({ checks: [aResult("", "passing", "agent")] });
  await ask("PUT", "/session/create");
  await ask("PUT", "/session/create", { Checks: [] });
  await agent.kill();
  member.advance(5_900);
  expect(statuses()).toEqual(bothUp);
  member.advance(200);
  expect(statuses()).toEqual(["pay-web down", "shop-web down"]);
  expect(await read("/health/state/critical")).toMatchObject([{ Output: "Agent not live or unreachable" }]);
  expect(await read("/agent/members")).toContainEqual(expect.objectContaining({ Name: "Web-1", Status: 4 }));
  await soon(sessions).toBe(1);
  expect((await ask("PUT", "/session/create")).text).toMatch("critical state");
  member.advance(71 * hourMs);
  expect(statuses()).toHaveLength(2);
  member.advance(hourMs);
  expect(member.registry.instanceCount).toBe(0);
});

test("a heartbeat that has waited in a frozen member revives no dead machine", async () => {
  const { start, member, statuses } = await site();
  const agent = await start();
  const submit = member.submit.bind(member);
  vi.spyOn(member, "submit").mockImplementation((command, options) => {
    member.advance(7_000);
    return submit(command, options);
  });
  expect(await agent.lastHeartbeat()).toBe(409);
  expect(statuses()).toEqual(["pay-web down", "shop-web down"]);
});

test("a member that is behind counts a living machine's heartbeat", async () => {
  const { start, member, statuses } = await site();
  const agent = await start();
  member.stale = 4_000;
  member.advance(4_000);
  expect(await agent.lastHeartbeat()).toBe(200);
  member.advance(5_900);
  expect(statuses()).toEqual(bothUp);
});

test.each(["stop", "kill"] as const)(
  "a quick restart after a %s changes no service and ends no session",
  async (end) => {
    const { start, member, sessions, ask } = await site();
    const first = await start();
    await ask("PUT", "/session/create");
    const before = member.registry.instance(shopKey);
    await first[end]();
    member.advance(4_000);
    const second = await start();
    await soon(() => member.registry.nextDeadline()! - member.clusterNow()).toBe(6_000);
    member.advance(4_000);
    expect([member.registry.instance(shopKey), sessions()]).toEqual([before, 1]);
    await second.stop();
    member.advance(6_100);
    expect(member.registry.instanceCount).toBe(0);
    await soon(sessions).toBe(0);
  },
);

test("a session without a TTL outlasts a day while its agent lives", async () => {
  const { start, member, sessions, ask } = await site();
  await start();
  await ask("PUT", "/session/create");
  const beat = { ...nodesPlace, id: "Web-1", incarnation: null, check: "serfHealth", output: "" };
  const live = (hours: number): void => {
    for (let ms = 0; ms < hours * hourMs; ms += 5_000) {
      member.advance(5_000);
      member.commit({ kind: "reportChecks", reports: [{ ...beat, outcome: "passing" }], voters: [] });
    }
  };
  live(2);
  await soon(() => member.registry.leases(keyRoots.consul)[0]!.dueAt - member.clusterNow()).toBe(24 * hourMs);
  live(23);
  expect(sessions()).toBe(1);
});

test("after a reboot, nothing is up because of what the machine had before", async () => {
  const { start, member, statuses } = await site();
  await (await start()).kill();
  member.advance(120_000);
  const seen = new Set<string>();
  member.onEvents(() => statuses().forEach((status) => seen.add(status)));
  await start({
    services: [shopWeb, aService("shop-new", "shop")],
    checks: [aResult("shop-web", "critical")],
  });
  expect([...seen].filter((status) => status.endsWith(" up"))).toEqual(["shop-new up"]);
  expect(statuses()).toEqual(["shop-new up", "shop-web down"]);
});

test("the first read after a long cut has the machine's own services", async () => {
  const { start, member, statuses } = await site();
  const agent = await start();
  member.advance(7_000);
  await soon(statuses).toEqual(bothUp);
  await agent.uplink.settled();

  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 100_000);
  onTestFinished(() => clock.mockRestore());
  member.advance(100_000);
  expect(statuses()).toContain("shop-web down");
  const path = "/v1/health/service/shop-web?passing";
  const { body } = await advanceDuring(agent.uplink.forward({ method: "GET", path, token: "shop" }));
  expect(JSON.parse(body.toString())).toHaveLength(1);
});

test("an agent registers what a restored cluster lacks, even if none of its heartbeats has failed", async () => {
  const { start, member, statuses } = await site();
  const agent = await start();
  await soon(statuses).toEqual(bothUp);
  await agent.uplink.settled();
  member.commit({ kind: "deregister", ...shopKey, incarnation: null });
  member.clusterId = "c-restored";
  expect(statuses()).toEqual(["pay-web up"]);
  await soon(statuses).toEqual(bothUp);
});

test("only changes travel, and only the agent's own services are removed", async () => {
  const { start, statuses, ask } = await site();
  const agent = await start();
  await ask("PUT", "/catalog/register", { Node: "web-1", Address: "192.0.2.9", Service: { Service: "db" } });
  agent.sent.length = 0;
  agent.change({ checks: [aResult("shop-web", "critical")] });
  await soon(statuses).toContain("shop-web down");
  agent.change({ services: [shopWeb] });
  await soon(statuses).toEqual(["db up", "shop-web down"]);
  expect(agent.sent).toEqual(["changes", "changes"]);
  await agent.stop();
  await start({ services: [], checks: [] });
  expect(statuses()).toEqual(["db up"]);
});

test("the agent puts back a service and a node that the members have lost", async () => {
  const { start, statuses, ask } = await site();
  const agent = await start();
  await ask("PUT", "/catalog/deregister", { Node: "Web-1", ServiceID: "shop-web" });
  agent.sent.length = 0;
  agent.change({ checks: [aResult("shop-web", "warning")] });
  await soon(statuses).toEqual(bothUp);
  expect(agent.sent).toEqual(["changes", "claim", "service"]);
  expect((await ask("PUT", "/catalog/deregister", { Node: "Web-1" })).status).toBe(200);
  await soon(statuses).toEqual(bothUp);
});

test("an operator's drain outlasts the agent's maintenance mode, a new definition and a long stop", async () => {
  const { start, statuses, drain, member, read } = await site();
  const agent = await start();
  drain();
  const maintenance = { reason: "repair" };
  agent.change({ services: [shopWeb, payWeb].map((one) => ({ ...one, maintenance })) });
  await soon(() => read("/health/checks/pay-web")).toMatchObject([{ Type: "maintenance", Notes: "repair" }]);
  agent.change({ services: [aService("shop-web", "shop", { Port: 81 }), payWeb] });
  await soon(statuses).toEqual(["pay-web up", "shop-web draining"]);
  agent.change({ maintenance });
  await soon(statuses).toEqual(["pay-web draining", "shop-web draining"]);
  await agent.stop();
  member.advance(5 * hourMs);
  await start();
  expect(statuses()).toEqual(["pay-web up", "shop-web draining"]);
});

test("tags from the catalog stay only with EnableTagOverride", async () => {
  const { start, ask, read } = await site();
  const services = [aService("shop-web", "shop", { EnableTagOverride: true }), payWeb];
  const agent = await start({ services });
  for (const team of ["shop", "pay"]) {
    const body = {
      Node: "Web-1",
      Address: "192.0.2.1",
      Service: { Service: `${team}-web`, Tags: ["primary"] },
    };
    expect((await ask("PUT", "/catalog/register", body, team)).status).toBe(200);
  }
  await agent.stop();
  await start({ services });
  expect(await read("/catalog/services")).toMatchObject({ "shop-web": ["primary"], "pay-web": [] });
});

test("a registration has only the rights of its own token, and its refusal holds up no other", async () => {
  const { start, statuses, member } = await site();
  const refused = [aService("pay-a", "shop"), aService("pay-b", ""), aService("pay-c", "wrong")];
  const agent = await start({ token: "admin", services: [...refused, shopWeb] });
  member.commit({ kind: "setQuota", scope: "token", name: "shop", instances: 1, bytes: null });
  agent.change({ services: [...refused, shopWeb, aService("shop-big", "shop"), payWeb] });
  await soon(statuses).toEqual(bothUp);
  await soon(
    () => member.registry.instance({ ...nodesPlace, id: "Web-1" })!.declared.metadata,
  ).toContainEqual(["rollcall.agent.refused", "4"]);
  expect(agent.warnings).toHaveLength(4);
});

test("a check of the node applies to all its services only with the agent's token", async () => {
  const { start, statuses } = await site();
  const agent = await start({ checks: [aResult("", "critical", "shop")] });
  expect(statuses()).toEqual(["pay-web up", "shop-web down"]);
  agent.change({ checks: [aResult("", "critical", "agent")] });
  await soon(statuses).toEqual(["pay-web down", "shop-web down"]);
  agent.change({ checks: [] });
  await soon(statuses).toEqual(bothUp);
});

test("no token takes over or changes another team's node, alive or dead", async () => {
  const { start, refusalOf, ask, member, statuses } = await site();
  const agent = await start({ token: "shop", services: [] });
  const Node = "WEB-1";
  for (const [path, body] of [
    ["/catalog/register", { Node, Address: "192.0.2.66" }],
    ["/catalog/register", { Node, SkipNodeUpdate: true, Check: { Name: "serfHealth" } }],
    ["/catalog/register", { Node, SkipNodeUpdate: true, Service: { Service: "pay-web", ID: "shop-web" } }],
    ["/agent/service/register?ns=rollcall.consul", { Name: "nodes", ID: Node, Address: "192.0.2.66" }],
    ["/catalog/deregister", { Node }],
    ["/catalog/deregister", { Node, CheckID: "serfHealth" }],
    ["/agent/check/fail/serfHealth@Web-1", undefined],
    ["/agent/check/deregister/serfHealth@Web-1", undefined],
  ] as const)
    for (const token of ["pay", "agent"])
      expect([path, body, (await ask("PUT", path, body, token)).status]).toEqual([path, body, 403]);
  await ask("PUT", "/agent/service/register", { Name: "pay-web" }, "pay");
  expect(statuses()).toEqual([]);
  expect(await refusalOf({ name: Node, token: "pay" })).toMatch("another token");
  await agent.kill();
  member.advance(hourMs);
  expect(await refusalOf({ token: "pay" })).toMatch("another token");

  await ask("PUT", "/catalog/register", { Node: "db", Address: "192.0.2.9" }, "shop");
  expect(await refusalOf({ name: "db", token: "pay" })).toMatch("may not write");
  expect(await refusalOf({ name: "192.0.2.7", token: "pay" })).toMatch("may not write");
});

test("a machine may change its token, and another machine gets its name only when it is dead", async () => {
  const { start, refusalOf, member, read } = await site();
  await (await start()).kill();
  const agent = await start({ token: "shop" });
  const other = { token: "shop", address: "192.0.2.2", dataDir: null };
  expect(await refusalOf(other)).toMatch("has a running agent at 192.0.2.1");
  await agent.kill();
  member.advance(7_000);
  await start(other);
  expect(await read("/health/service/pay-web?passing")).toMatchObject([{ Node: { Address: "192.0.2.2" } }]);
  expect(member.registry.instance(shopKey)!.declared.host).toBe("192.0.2.2");
});

test("only the agent's user can read the key of the machine, and a data folder that the agent makes", async () => {
  const { start, dataDir } = await site();
  const made = join(dataDir, "new");
  await start({ dataDir: made });
  const modes = [made, join(made, "rollcall-node-key")].map((path) => statSync(path).mode & 0o777);
  expect(modes).toEqual([0o700, 0o600]);
});

test("an agent does not decide about an instance that only has its name as a host", async () => {
  const { start, member, statuses } = await site();
  const declared = { ...declarationDefaults, host: "Web-1", port: 1 };
  member.commit({ kind: "register", ...shopKey, declared, session: null, ifAbsent: false, ifRevision: null });
  await (await start({ token: "pay", services: [], maintenance: { reason: "" } })).kill();
  member.advance(7_000);
  expect(statuses()).toEqual(["shop-web up"]);
});

test.each([
  ["kill", 2, true],
  ["kill", 1, false],
  ["stop", 6, false],
] as const)("after a %s of all %i agents, that the fleet is cut off is %s", async (end, length, isCutOff) => {
  const { start, member } = await site();
  const agents = await Promise.all(
    Array.from({ length }, (_, i) => start({ name: `m${i}`, address: `192.0.2.${i}`, services: [shopWeb] })),
  );
  await Promise.all(agents.map((agent) => agent[end]()));
  for (let i = 0; i < length; i += 1) member.commit(heartbeatOf(`m${i}`));
  member.advance(6_100);
  const held = member.registry.expiry.holdsInEffect(member.clusterNow());
  expect(held).toMatchObject(isCutOff ? [{ cause: "silence", namespace: "default", instances: length }] : []);
  expect(member.registry.instanceCount).toBe(end === "stop" ? 0 : 2 * length);
});

test("the services of a held agent are marked, and its sessions end within twice its TTL while another is heard", async () => {
  const { start, member, sessions, ask } = await site();
  const others = ["m1", "m2"].map((name, i) => start({ name, address: `192.0.2.${10 + i}`, dataDir: null }));
  const [agent, second, third] = await Promise.all([start(), ...others]);
  await ask("PUT", "/session/create");
  await Promise.all([agent, second!, third!].map((one) => one.kill()));
  for (const node of ["web-1", "m1", "m2"]) member.commit(heartbeatOf(node));
  member.advance(20_000);
  expect([member.registry.instance(shopKey)?.held?.isOfNode, sessions()]).toEqual([true, 1]);
  await start({ name: "m3", address: "192.0.2.20", dataDir: null });
  for (let second = 0; second < 6; second += 1) {
    member.advance(1_000);
    member.commit(heartbeatOf("m3"));
  }
  await soon(sessions).toBe(0);
  expect(statusOf(member.registry.instance(shopKey)!)).toBe("up");
});

test("a held agent's services go down when another program registers the address of one of them", async () => {
  const { start, member } = await site();
  const agents = await Promise.all([start(), start({ name: "m1", address: "192.0.2.10", dataDir: null })]);
  await Promise.all(agents.map((one) => one.kill()));
  for (const node of ["web-1", "m1"]) member.commit(heartbeatOf(node));
  member.advance(20_000);
  const { declared } = member.registry.instance(shopKey)!;
  const ledger = { namespace: "other", service: "ledger", id: "a", declared: { ...declared, metadata: [] } };
  member.commit({ kind: "register", ...ledger, session: null, ifAbsent: false, ifRevision: null });
  member.advance(200);
  expect(statusOf(member.registry.instance(shopKey)!)).toBe("down");
});

test.each([
  [3, "n2", 7],
  [3, "n1", 12],
  [1, "n1", 12],
])(
  "a silent agent at n1 with %i servers, while %s has trouble, is dead in second %i",
  async (servers, troubled, expected) => {
    const { start, member, statuses } = await site();
    await (await start({}, servers)).kill();
    let seconds = 0;
    for (; statuses().includes("pay-web up") && seconds < 400; seconds += 1) {
      const span = { since: member.clusterNow(), lastAt: member.clusterNow() + 1_000, namespace: null };
      member.commit({ kind: "noteTrouble", cause: "member", member: troubled, span });
      member.advance(1_000);
    }
    expect(seconds).toBe(expected);
  },
);

test("a heartbeat that hangs does not hold up the next", async () => {
  const { launch, member } = await site();
  const agent = launch();
  agent.heartbeatsToLose = 1;
  await agent.uplink.ready;
  member.advance(3_000);
  await soon(() => member.registry.nextDeadline()! - member.clusterNow()).toBe(6_000);
  expect(agent.warnings).toEqual([]);
});
