/** The agent's local API with its real uplink and a member: what a 200 means, and what the end of a token does. */

import { hash } from "node:crypto";
import * as fc from "fast-check";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { readConfiguration } from "../../src/agent/files/folder.ts";
import { NoResponse, type MemberRequest } from "../../src/agent/forward/contract.ts";
import { Failover } from "../../src/agent/forward/failover.ts";
import { Machine } from "../../src/agent/local/machine.ts";
import { Proposals } from "../../src/agent/uplink/proposals.ts";
import { Uplink } from "../../src/agent/uplink/uplink.ts";
import { agentMarks } from "../../src/base/lib/agent-protocol.ts";
import { silentLogger as log } from "../../src/base/observability/logger.ts";
import { CatchUp } from "../../src/serving/access/catch-up.ts";
import { isStoppedAgent } from "../../src/state/registry/agents.ts";
import { nodesPlace, statusOf } from "../../src/state/registry/model.ts";
import { aToken } from "../guarantees/world.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { pollWithin, restoreClock, stopClock } from "../support/time/fake-clock.ts";
import { HandClock } from "../support/time/hand-clock.ts";
import { checkProperty } from "../support/property.ts";
import { folderWith, writeFiles } from "./folder.ts";

const nodes = "rollcall.consul/services:nodes";
const grants = {
  machines: { write: [nodes, "services:file"] },
  others: { write: [nodes, "services:file"] },
  shop: { write: ["services:shop"] },
};
type Team = keyof typeof grants;
const web = { Name: "shop-web", Port: 80, Check: { TTL: "1h", Status: "passing" } };

interface Shown {
  readonly Service: { readonly ID: string; readonly Port: number };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: string }[];
}

/** A service with the checks of its node, as the agent or the catalog shows it. */
function summaryOf({ Service, Checks }: Shown) {
  const checks = Checks.filter(({ CheckID }) => CheckID !== "serfHealth");
  return { port: Service.Port, checks: checks.map((one) => `${one.CheckID} ${one.Status}`).sort() };
}

afterEach(restoreClock);

async function site(settings: object = {}) {
  // An agent that waits too long for the members' consent goes on without it.
  stopClock();
  // This member is never behind. Its pause after a wrong token would not end while the clock stands still.
  vi.spyOn(CatchUp.prototype, "attempt").mockResolvedValue(true);
  // The uplink's pauses are random.
  const random = vi.spyOn(Math, "random").mockReturnValue(0);
  onTestFinished(() => random.mockRestore());
  const consul = await serveConsul({ tokens: [aToken("admin")] });
  const { member } = consul;
  const secrets = { machines: "machines-0", others: "others-0", shop: "shop-0" };
  for (const name of Object.keys(grants) as Team[]) {
    const token = { name, digest: hash("sha256", secrets[name]), grants: aToken(name, grants[name]).grants! };
    member.commit({ kind: "addToken", ...token, lifetimeMs: null });
  }
  const [folder, dataDir] = [folderWith(), folderWith()];
  const configure = (port = 1, agent = secrets.machines, checks: object[] = []): void =>
    writeFiles(folder, {
      "a.json": {
        service: { name: "file", port, token: agent },
        checks,
        acl: { tokens: { agent, ...settings } },
      },
    });
  const wire = new Failover([`http://127.0.0.1:${consul.port}`], log);
  const world = { isAway: false };
  const sent: string[] = [];
  const send = (request: MemberRequest) => {
    sent.push(request.path);
    if (world.isAway) return Promise.reject(new NoResponse("No member responds."));
    return wire.send(request);
  };
  const open = async (address = "192.0.2.1") => {
    const common = { dataDir, members: { send }, log };
    const configuration = readConfiguration({ paths: [folder], allowsScripts: false });
    const machine = await Machine.start(
      {
        ...common,
        configuration,
        node: "m1",
        identity: { address: "10.0.0.1", meta: {}, dns: [] },
        flagToken: undefined,
      },
      { time: new HandClock(), run: () => Promise.resolve(null) },
    );
    const node = { name: "m1", address, meta: { rack: "7" } };
    const uplink = new Uplink({ ...common, local: machine.state, node, version: "1.2.3", failsOver: false });
    await uplink.recheck();
    return { machine, uplink };
  };
  const close = () => Promise.all([agent.uplink.stop(), agent.machine.stop()]);
  configure();
  let agent = await open();
  onTestFinished(() => close().then(() => wire.close()));

  const ask = async (method: string, path: string, token: string, body = {}, hasShownToken = true) => {
    const { pathname, searchParams: query } = new URL(`http://localhost/v1/agent/${path}`);
    const request = { method, path: pathname, query, headers: {}, token, hasShownToken };
    const rest = { body: Buffer.from(JSON.stringify(body)), signal: new AbortController().signal };
    return (await agent.machine.handle({ ...request, ...rest }, agent.uplink))!;
  };
  const read = async (path: string) => JSON.parse((await ask("GET", path, "admin")).body) as unknown;
  // So that the agent knows this token during an outage.
  await read("services");
  const node = () => member.registry.instance({ ...nodesPlace, id: "m1" })!;
  return {
    member,
    world,
    sent,
    secrets,
    configure,
    ask,
    node,
    put: async (path: string, token = "admin", body = {}) => (await ask("PUT", path, token, body)).status,
    problems: () => read("problems") as Promise<{ Kind: string; ID: string; Reason: string }[]>,
    marks: () => Object.fromEntries(node().declared.metadata),
    statuses: () =>
      member.registry
        .instancesOn("m1")
        .map((one) => `${one.service} ${statusOf(one)}`)
        .sort(),
    snapshot: () => agent.machine.state.snapshot(),
    /** What the agent does by itself within five minutes. */
    recheck: () => agent.uplink.recheck(),
    reported: async (id: string) => summaryOf((await read(`health/service/id/${id}`)) as Shown),
    listed: async (name: string) => {
      const { json } = await consul.ask("GET", `/health/service/${name}`, undefined, {
        "X-Consul-Token": "admin",
      });
      return (json as Shown[]).map(summaryOf)[0];
    },
    /** The old secret ends at once. */
    rotate: (name: Team): void => {
      secrets[name] += "+";
      member.commit({ kind: "rotateToken", name, digest: hash("sha256", secrets[name]), overlapMs: 0 });
    },
    limit: (token: Team, limits: { instances?: number; bytes?: number }): void =>
      void member.commit({
        kind: "setQuota",
        scope: "token",
        name: token,
        instances: null,
        bytes: null,
        ...limits,
      }),
    restart: async (address?: string) => {
      await close();
      agent = await open(address);
    },
  };
}

test("a reload takes the agent's new token, also after the old one has ended", async () => {
  const { rotate, configure, put, secrets, problems, marks, recheck, statuses } = await site();
  rotate("machines");
  await recheck();
  expect(marks()).toMatchObject({ [agentMarks.tokenRefused]: "true", [agentMarks.refused]: "1", rack: "7" });
  expect((await problems()).map(({ Kind, ID }) => `${Kind} ${ID}`)).toEqual(["node m1", "service file"]);
  configure();
  expect(await put("reload", secrets.machines)).toBe(200);
  expect([await problems(), statuses()]).toEqual([[], ["file up"]]);
  expect(marks()).not.toHaveProperty([agentMarks.tokenRefused]);
});

test("without its token an agent keeps its node alive and its results true, also through a restart", async () => {
  const { member, put, secrets, statuses, restart, node } = await site();
  await put("service/register", secrets.shop, web);
  member.commit({ kind: "removeToken", name: "machines" });
  member.commit({ kind: "removeToken", name: "shop" });
  member.advance(5_000);
  await pollWithin(20_000, () => member.registry.nextDeadline()! - member.clusterNow()).toBe(6_000);
  await restart();
  expect(statuses()).toEqual(["file up", "shop-web up"]);
  await put("check/fail/service:shop-web");
  expect(statuses()).toEqual(["file up", "shop-web down"]);
  await put("service/deregister/shop-web");
  expect([statuses(), member.registry.ownerOf(node())]).toEqual([["file up"], "machines"]);
});

test("without its token an agent adds no service, and cannot return once its node is removed", async () => {
  const { member, configure, ask, put, secrets, listed, recheck, node, statuses } = await site();
  member.commit({ kind: "removeToken", name: "machines" });
  configure(2);
  expect(await ask("PUT", "reload", "admin")).toMatchObject({
    status: 500,
    body: expect.stringMatching(/files are loaded, but the members refuse:\nnode m1: .*\nservice file: /),
  });
  expect(await listed("file")).toMatchObject({ port: 1 });
  member.commit({ kind: "deregister", ...nodesPlace, id: "m1", incarnation: node().incarnation });
  await recheck();
  expect(await put("service/register", secrets.shop, web)).toBe(500);
  expect([node(), statuses().includes("shop-web up")]).toEqual([null, false]);
});

test("maintenance and checks reach a service whose token has ended, and it stays in that token's quota", async () => {
  const { put, secrets, rotate, statuses, member, problems } = await site();
  await put("service/register", secrets.shop, web);
  rotate("shop");
  const steps: [path: string, status: string, body?: object][] = [
    ["service/maintenance/shop-web?enable=true", "draining"],
    ["service/maintenance/shop-web?enable=false", "up"],
    ["check/register", "down", { Name: "more", ServiceID: "shop-web", TTL: "1h" }],
    ["check/deregister/more", "up"],
  ];
  for (const [path, status, body] of steps)
    expect([await put(path, secrets.shop, body), statuses()[1]], path).toEqual([200, `shop-web ${status}`]);
  expect(member.registry.ownerOf({ namespace: "default", service: "shop-web", id: "shop-web@m1" })).toBe(
    "shop",
  );
  expect(await problems()).toMatchObject([{ Kind: "service", ID: "shop-web" }]);
});

test("what the members refuse gets their reason, and changes nothing", async () => {
  const { ask, put, secrets, limit, snapshot, problems, statuses, recheck, member } = await site();
  await put("service/register", secrets.shop, web);
  limit("shop", { bytes: 1 });
  limit("machines", { bytes: 1 });
  const before = snapshot();
  const attempts: [string, object?][] = [
    ["service/register", { Name: "shop-api" }],
    ["service/register", { ...web, Meta: { more: "x".repeat(500) } }],
    ["check/register", { Name: "more", ServiceID: "shop-web", TTL: "1h" }],
    [
      "service/register",
      { ...web, Meta: { more: "x".repeat(500) }, Check: { TCP: "localhost:1", Interval: "1h" } },
    ],
  ];
  const seen = new Set<string>();
  member.onEvents(() => statuses().forEach((status) => seen.add(status)));
  const refused = { status: 403, body: expect.stringMatching(/^The members refuse this: .*quota/) };
  for (const [path, body] of attempts)
    expect(await ask("PUT", path, secrets.shop, body), path).toMatchObject(refused);
  expect(await ask("PUT", "maintenance?enable=true", secrets.machines)).toMatchObject(refused);
  await recheck();
  expect([snapshot(), await problems(), statuses()]).toEqual([before, [], ["file up", "shop-web up"]]);
  expect(seen).not.toContain("shop-web down");
});

test("a check whose new type the members refuse still takes its service down", async () => {
  const { put, secrets, limit, world, recheck, statuses } = await site();
  await put("service/register", secrets.shop, web);
  limit("shop", { bytes: 1 });
  world.isAway = true;
  const Check = { TCP: "localhost:1", Interval: "1h", Notes: "x".repeat(500) };
  expect(await put("service/register", secrets.shop, { ...web, Check })).toBe(200);
  world.isAway = false;
  await recheck();
  expect(statuses()).toEqual(["file up", "shop-web down"]);
});

test.for([
  ["keep", web.Check],
  ["replace", { TCP: "localhost:1", Interval: "1h" }],
] as const)("a failed check does not wait behind a line of refused changes that %s it", async ([, Check]) => {
  const { put, secrets, limit, statuses, member, sent } = await site();
  await put("service/register", secrets.shop, web);
  limit("shop", { bytes: 1 });
  sent.length = 0;
  let triesUntilDown: number | undefined;
  member.onEvents(() => {
    if (statuses().includes("shop-web down"))
      triesUntilDown ??= sent.filter((path) => path === "/v1/rollcall/service/m1").length;
  });
  const larger = { ...web, Meta: { more: "x".repeat(500) }, Check };
  const line = Array.from({ length: 5 }, () => put("service/register", secrets.shop, larger));
  const answers = await Promise.all([...line, put("check/fail/service:shop-web", secrets.shop)]);
  expect(answers).toEqual([403, 403, 403, 403, 403, 200]);
  expect(triesUntilDown).toBeLessThanOrEqual(1);
});

test("an accepted check of a new type never gets the result of the check that it replaces", async () => {
  const { put, secrets, statuses, member } = await site();
  await put("service/register", secrets.shop, web);
  const seen = new Set<string>();
  member.onEvents(() => seen.add(statuses()[1]!));
  await put("service/register", secrets.shop, { ...web, Check: { TCP: "localhost:1", Interval: "1h" } });
  expect([...seen]).toEqual(["shop-web down"]);
});

test("a check of the node stays until the members accept the service that takes its id", async () => {
  const { put, statuses, member } = await site();
  await put("check/register", "admin", { Name: "disk", TTL: "1h" });
  const taker = { ...web, Check: { ...web.Check, CheckID: "disk" } };
  const quota = { kind: "setQuota", scope: "token", name: "admin", instances: null } as const;
  member.commit({ ...quota, bytes: 1 });
  expect([await put("service/register", "admin", taker), statuses()]).toEqual([403, ["file down"]]);
  member.commit({ ...quota, bytes: null });
  expect([await put("service/register", "admin", taker), statuses()]).toEqual([
    200,
    ["file up", "shop-web up"],
  ]);
});

test("an agent that restarts at a full quota is no longer counted as stopped", async () => {
  const { limit, restart, node, put, world } = await site();
  limit("machines", { bytes: 1 });
  world.isAway = true;
  await put("maintenance?enable=true");
  world.isAway = false;
  await restart();
  expect(isStoppedAgent(node())).toBe(false);
});

test("callers keep waiting in line while the members answer, and are let go when they stop", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const applied: number[] = [];
  const proposals = new Proposals(() => {});
  const subject = { kind: "service", id: "a" } as const;
  for (const i of [0, 1, 2, 3])
    void proposals.add(
      () => ({ subject, isAmendment: false, preview: (same) => same, apply: () => applied.push(i) }),
      5_000,
    );
  for (const _ of [0, 1]) {
    await vi.advanceTimersByTimeAsync(4_999);
    proposals.acceptFirst();
  }
  expect(applied).toEqual([0, 1]);
  await vi.advanceTimersByTimeAsync(5_000);
  expect(applied).toEqual([0, 1, 2, 3]);
});

test("a node takes 63 checks beside its heartbeat, also while the members are away", async () => {
  const { put, world } = await site();
  world.isAway = true;
  const statuses = [];
  for (let i = 0; i < 64; i += 1)
    statuses.push(await put("check/register", "admin", { Name: `c${i}`, TTL: "1h" }));
  expect(statuses).toEqual([...Array(63).fill(200), 400]);
});

test("simultaneous registrations each get their own answer", async () => {
  const { put, secrets, limit, statuses } = await site();
  limit("shop", { instances: 2 });
  const names = ["shop-a", "shop-b", "shop-c", "shop-a"];
  const answers = await Promise.all(names.map((Name) => put("service/register", secrets.shop, { Name })));
  expect([answers, statuses()]).toEqual([
    [200, 200, 403, 200],
    ["file up", "shop-a up", "shop-b up"],
  ]);
});

test("a failing check of the node reaches the members before a caller's service", async () => {
  const { put, configure, secrets, world, sent, statuses } = await site();
  world.isAway = true;
  configure(1, secrets.machines, [{ name: "disk", ttl: "1h" }]);
  await put("reload");
  [world.isAway, sent.length] = [false, 0];
  expect(await put("service/register", "admin", web)).toBe(200);
  expect(sent.filter((path) => /check|service/.test(path))).toEqual([
    "/v1/rollcall/check/m1",
    "/v1/rollcall/service/m1",
  ]);
  expect(statuses()).toEqual(["file down", "shop-web down"]);
});

test("programs can register while the node of an earlier agent runs out, but not if that agent lives on", async () => {
  const { put, secrets, restart, problems, member, recheck, statuses } = await site();
  await restart("192.0.2.2");
  expect(await put("service/register", secrets.shop, web)).toBe(200);
  expect(await problems()).toMatchObject([{ Reason: expect.stringContaining("has a running agent") }]);

  const now = performance.now.bind(performance);
  const later = vi.spyOn(performance, "now").mockImplementation(() => now() + 12_000);
  onTestFinished(() => later.mockRestore());
  expect(await put("service/register", secrets.shop, { Name: "shop-api" })).toBe(500);
  later.mockRestore();

  member.advance(7_000);
  await recheck();
  expect(statuses()).toEqual(["file up", "shop-web up"]);
});

test.for(["maintenance?enable=true", "reload", "leave"])(
  "the token that owns the node may send %s, and another machine's token may not",
  async (path) => {
    const { put, secrets } = await site();
    const statuses = [await put(path, secrets.others), await put(path, secrets.shop)];
    expect([...statuses, await put(path, secrets.machines)]).toEqual([403, 403, 200]);
  },
);

test("a caller without a token does not own the machine, even if the default token does", async () => {
  const { ask, secrets } = await site({ default: "machines-0" });
  expect((await ask("PUT", "leave", secrets.machines, {}, false)).status).toBe(403);
});

test("a caller sees only the problems of the node and of the services that it may read", async () => {
  const { ask, secrets, rotate, recheck } = await site();
  rotate("machines");
  await recheck();
  expect(JSON.parse((await ask("GET", "problems", secrets.shop)).body)).toMatchObject([{ Kind: "node" }]);
  expect((await ask("GET", "problems", "")).status).toBe(403);
});

const service = fc.constantFrom("shop-a", "shop-b");
const checkId = fc.constantFrom("c1", "c2");
const steps = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("register"),
      service,
      port: fc.nat(2),
      checks: fc.uniqueArray(checkId),
      isReplacing: fc.boolean(),
    }),
  },
  fc.record({ kind: fc.constant("deregister"), service }),
  fc.record({ kind: fc.constant("addCheck"), service: fc.constantFrom("shop-a", "file", ""), checkId }),
  fc.record({
    kind: fc.constantFrom("deregister", "pass", "fail").map((verb) => `check/${verb}` as const),
    checkId,
  }),
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("maintain"),
      service: fc.constantFrom("shop-a", "file", ""),
      isEnabled: fc.boolean(),
    }),
  },
  fc.record({ kind: fc.constant("reload"), port: fc.nat(2), hasNewToken: fc.boolean() }),
  fc.record({ kind: fc.constant("rotate"), team: fc.constantFrom("machines", "shop") }),
  fc.record({ kind: fc.constant("limit"), team: fc.constantFrom("machines", "shop"), isFull: fc.boolean() }),
  fc.record({ kind: fc.constantFrom("outage", "restart") }),
);
type Step = typeof steps extends fc.Arbitrary<infer Value> ? Value : never;

/** The request of a step that is one, with the service whose change the members must have accepted after a 200. */
function requestOf(step: Step): { path: string; body?: object; proposed?: string } | null {
  const ttl = (CheckID: string) => ({ CheckID, Name: CheckID, TTL: "1h" });
  if (step.kind === "register") {
    const body = { Name: step.service, Port: step.port, Checks: step.checks.map(ttl) };
    return {
      path: `service/register?replace-existing-checks=${step.isReplacing}`,
      body,
      proposed: step.service,
    };
  }
  if (step.kind === "deregister") return { path: `service/deregister/${step.service}` };
  if (step.kind === "addCheck")
    return {
      path: "check/register",
      body: { ...ttl(step.checkId), ServiceID: step.service },
      proposed: step.service,
    };
  if (step.kind !== "maintain") return "checkId" in step ? { path: `${step.kind}/${step.checkId}` } : null;
  const route = step.service === "" ? "maintenance" : `service/maintenance/${step.service}`;
  return { path: `${route}?enable=${step.isEnabled}`, proposed: step.service };
}

type Site = Awaited<ReturnType<typeof site>>;

/** An error changes nothing, and after a 200 consumers see the change at once. */
async function sendRequest(
  step: Step,
  { put, snapshot, secrets, world, listed, reported }: Site,
): Promise<void> {
  const { path, body, proposed } = requestOf(step)!;
  const before = snapshot();
  const status = await put(path, step.kind === "register" ? secrets.shop : "admin", body);
  expect(status === 200 ? before : snapshot()).toEqual(before);
  if (status !== 200 || world.isAway || proposed === undefined) return;
  // The rest of the service may have a problem from an earlier step.
  const prefix = "checkId" in step ? step.checkId : proposed === "" ? "_node" : "_service";
  const changed = (shown?: ReturnType<typeof summaryOf>) => ({
    port: step.kind === "register" && shown?.port,
    checks: shown?.checks.filter((one) => one.startsWith(prefix)),
  });
  expect(changed(await listed(proposed || "file"))).toEqual(changed(await reported(proposed || "file")));
}

async function reload(
  port: number,
  agentToken: string,
  { configure, put, world, listed }: Site,
): Promise<void> {
  configure(port, agentToken);
  if ((await put("reload")) !== 200 || world.isAway) return;
  expect(await listed("file")).toMatchObject({ port });
}

async function expectSeenOrExplained({
  recheck,
  problems,
  world,
  snapshot,
  listed,
  reported,
}: Site): Promise<void> {
  await recheck();
  const found = await problems();
  expect(!world.isAway || found.some(({ Kind }) => Kind === "node")).toBe(true);
  const isExplained = (id: string): boolean =>
    world.isAway ||
    found.some(
      ({ Kind, ID, Reason }) =>
        Kind === "check" || ID === id || (Kind === "node" && Reason.includes("quota")),
    );
  for (const id of ["file", "shop-a", "shop-b"].filter((one) => !isExplained(one))) {
    const isLocal = snapshot().services.some(({ body }) => body.ID === id);
    expect(await listed(id), id).toEqual(isLocal ? await reported(id) : undefined);
  }
}

async function play(all: readonly Step[]): Promise<void> {
  // The agent remembers the rights of its default token through a restart in an outage.
  const here = await site({ default: "admin" });
  const { world, secrets, put, snapshot, problems, reported, listed, ...rest } = here;
  let agentToken = secrets.machines;
  for (const step of all) {
    if (step.kind === "reload") {
      if (step.hasNewToken) agentToken = secrets.machines;
      await reload(step.port, agentToken, here);
    } else if (step.kind === "rotate") rest.rotate(step.team);
    else if (step.kind === "limit") rest.limit(step.team, step.isFull ? { bytes: 1 } : {});
    else if (step.kind === "outage") world.isAway = !world.isAway;
    else if (step.kind === "restart") await rest.restart();
    else await sendRequest(step, here);
    await expectSeenOrExplained(here);
  }

  // No problem outlasts its cause.
  world.isAway = false;
  for (const team of ["machines", "shop"] as const) rest.limit(team, {});
  for (const { body } of snapshot().services.filter((one) => one.body.ID !== "file"))
    expect(await put("service/register", secrets.shop, body)).toBe(200);
  rest.configure();
  expect(await put("reload", secrets.machines)).toBe(200);
  await pollWithin(20_000, problems).toEqual([]);
  for (const { body } of snapshot().services) expect(await listed(body.ID)).toEqual(await reported(body.ID));
}

test("after any requests, reloads, rotations and outages, consumers see what the agent reports, or a problem says why not (long)", async () => {
  await checkProperty("agent/consent", 8, fc.array(steps, { minLength: 15, maxLength: 30 }), play);
});
