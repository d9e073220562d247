/** The local half of the agent. The test moves the clock, decides the results of probes, and plays the members. */

import { mkdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { readConfiguration } from "../../src/agent/files/folder.ts";
import type { MemberRequest } from "../../src/agent/forward/contract.ts";
import type { LocalUplink } from "../../src/agent/local/call.ts";
import type { Result } from "../../src/agent/local/check.ts";
import { Machine } from "../../src/agent/local/machine.ts";
import { grantsOf, type Grant } from "../../src/base/lib/access-token.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { Rights } from "../../src/serving/access/rights.ts";
import { nodesPlace } from "../../src/state/registry/model.ts";
import { HandClock } from "../support/time/hand-clock.ts";
import { folderWith, writeFiles, type Files } from "./folder.ts";

const team = (servicePrefix: string): readonly Grant[] =>
  grantsOf({ rights: ["read", "write"], namespace: null, servicePrefix });
const probed = (more = {}) => ({
  service: { name: "db", check: { tcp: "localhost:1", interval: "10s", ...more } },
});
const web = { Name: "web", Check: { TTL: "20s" } };

/** `consent.test.ts` has the real uplink. */
const consenting: LocalUplink = {
  propose: (prepare) => Promise.resolve(prepare().apply()),
  settled: () => Promise.resolve(),
  recheck: () => Promise.resolve(),
  problems: () => [],
};

async function start(files: Files = {}, isOpen = false) {
  const [folder, dataDir, clock] = [folderWith(files), folderWith(), new HandClock()];
  const grants = new Map([
    ["admin", Rights.all.grants],
    ["web", team("web")],
    ["pay", [...team("pay"), ...team(nodesPlace.service)]],
    ["", []],
  ]);
  const world = {
    cluster: "there",
    result: { status: "passing", output: "" } as Result,
    runs: 0,
    logged: [] as string[],
  };
  const send = async ({ token }: MemberRequest) => {
    if (world.cluster === "away") throw new Error("no member responds");
    if (world.cluster === "silent") await new Promise(() => {});
    const rights = {
      isOpen,
      grants: grants.get(isOpen ? "admin" : token),
      defaultNamespace: "default",
      datacenter: "dc1",
    };
    return { status: rights.grants ? 200 : 403, headers: {}, body: Buffer.from(JSON.stringify(rights)) };
  };
  const run = () => {
    world.runs += 1;
    return Promise.resolve(world.result);
  };
  const record = (_: object, message: string) => void world.logged.push(message);
  const open = () => {
    const configuration = readConfiguration({ paths: [folder], allowsScripts: true });
    const log = { ...silentLogger, warn: record, error: record };
    return Machine.start(
      {
        configuration,
        dataDir,
        node: "n1",
        identity: { address: "10.0.0.1", meta: { rack: "1" }, dns: [{ host: "::1", port: 53 }] },
        flagToken: "admin",
        members: { send },
        log,
      },
      { time: clock, run, sinceOutageMs: () => (world.cluster === "there" ? Infinity : 0) },
    );
  };
  let machine = await open();
  onTestFinished(() => machine.stop());
  await clock.advance(1_000);
  const ask = async (method: string, path: string, token = "admin", body = {}) => {
    const url = new URL(`http://localhost/v1/agent/${path}`);
    const { signal } = new AbortController();
    return (await machine.handle(
      {
        method,
        path: url.pathname,
        query: url.searchParams,
        headers: {},
        token,
        hasShownToken: true,
        body: Buffer.from(JSON.stringify(body)),
        signal,
      },
      consenting,
    ))!;
  };
  return {
    folder,
    clock,
    grants,
    world,
    ask,
    file: `${dataDir}/rollcall-agent.json`,
    put: async (path: string, token?: string, body?: object) => (await ask("PUT", path, token, body)).status,
    snapshot: () => machine.state.snapshot(),
    statuses: () => machine.state.snapshot().checks.map(({ id, status }) => `${id} ${status}`),
    restart: async (meanwhile = (): void => {}) => {
      await machine.stop();
      meanwhile();
      machine = await open();
    },
  };
}

test("the first result counts at once, later ones by the thresholds, and a script's timeout always", async () => {
  const { clock, world, snapshot } = await start({
    "a.json": probed({ success_before_passing: 2, failures_before_warning: 2, failures_before_critical: 3 }),
  });
  const [up, down] = [world.result, { status: "critical", output: "" } as const];
  const seen = [];
  for (const result of [
    down,
    down,
    down,
    up,
    down,
    down,
    up,
    up,
    { ...down, killed: new Promise<void>(() => {}) },
    up,
    up,
  ]) {
    world.result = result;
    await clock.advance(10_000);
    seen.push(snapshot().checks[0]!.status[0]);
  }
  expect(seen.join("")).toBe("pwcccccpccc");
  expect(world.runs, "no second script runs beside one that cannot be killed").toBe(10);
});

test("a new output alone reaches the members only after five minutes", async () => {
  const { clock, world, snapshot, ask } = await start({ "a.json": probed() });
  world.result = { status: "passing", output: "newer" };
  await clock.advance(290_000);
  expect((await ask("GET", "checks")).body).toContain("newer");
  expect(snapshot().checks[0]?.output).toBe("");
  await clock.advance(20_000);
  expect(snapshot().checks[0]?.output).toBe("newer");
});

test("a TTL expires on time, and a service that stays critical is removed", async () => {
  const { clock, put, statuses } = await start();
  await put("service/register", "web", {
    ...web,
    Check: { TTL: "1000h", DeregisterCriticalServiceAfter: "1s" },
  });
  await put("check/pass/service%3Aweb", "web");
  await clock.advance(3_600_000_000 - 1);
  expect(statuses()).toEqual(["service:web passing"]);
  await clock.advance(60_000);
  expect(statuses()).toEqual(["service:web critical"]);
  await clock.advance(1);
  expect(await put("check/pass/service:web", "web")).toBe(404);
});

test.for<[string, ...[path: string, body?: object][]]>([
  ["passes again", ["check/pass/service:web"]],
  ["is removed", ["check/deregister/service:web"]],
  [
    "is replaced by a probe",
    ["service/register", { Name: "web", Check: { TCP: "localhost:1", Interval: "10s" } }],
  ],
  ["loses its deadline", ["service/register", { Name: "web", Check: { TTL: "1h" } }]],
  ["is gone after a new registration", ["service/deregister/web"], ["service/register", { Name: "web" }]],
])("a service stays if its critical check %s", async ([, ...requests]) => {
  const { clock, put, snapshot } = await start();
  await put("service/register", "admin", {
    ...web,
    Check: { TTL: "1h", DeregisterCriticalServiceAfter: "1m" },
  });
  await clock.advance(30_000);
  for (const [path, body] of requests) expect(await put(path, "admin", body)).toBe(200);
  await clock.advance(600_000);
  expect(snapshot().services.map(({ body }) => body.ID)).toEqual(["web"]);
});

test("a critical service is not removed while the cluster is away", async () => {
  const { clock, put, statuses, world } = await start();
  await put("service/register", "web", {
    ...web,
    Check: { TTL: "20s", DeregisterCriticalServiceAfter: "1m" },
  });
  world.cluster = "away";
  await clock.advance(600_000);
  expect(statuses()).toEqual(["service:web critical"]);
  world.cluster = "there";
  await clock.advance(120_000);
  expect(statuses()).toEqual([]);
});

test("a reload keeps results, schedules, maintenance and registrations, and a broken one changes nothing", async () => {
  const { clock, put, ask, folder, snapshot, statuses, world } = await start({
    "a.json": probed(),
    "b.hcl": "ui = true",
  });
  await put("service/register", "web", web);
  await put("service/maintenance/db?enable=true");
  const before = snapshot();
  expect(await put("reload")).toBe(200);
  await clock.advance(2_000);
  expect([snapshot(), world.runs, world.logged]).toEqual([before, 1, ["These settings are ignored: ui"]]);

  writeFiles(folder, { "a.json": probed({ interval: "1h" }) });
  await put("reload");
  expect(snapshot()).toEqual(before);
  await clock.advance(1_000);
  expect(world.runs).toBe(2);

  writeFiles(folder, { "a.json": {}, "b.hcl": "\nservice {" });
  expect(await ask("PUT", "reload")).toMatchObject({
    status: 500,
    body: expect.stringContaining("b.hcl:2:"),
  });
  expect(snapshot()).toEqual(before);
  rmSync(`${folder}/b.hcl`);
  await put("reload");
  await clock.advance(7_200_000);
  expect([statuses(), world.runs]).toEqual([["service:web critical"], 2]);
});

test.for(["there", "away"])("with the cluster %s, a token reaches only its own services", async (cluster) => {
  const { put, ask, snapshot, world, clock } = await start({
    "a.json": { ...probed(), check: { name: "disk", ttl: "1h" } },
  });
  await put("service/register", "web", web);
  expect(await put("service/register", "pay", { Name: "pay", Token: "admin" })).toBe(200);
  expect(await put("check/register", "pay", { Name: "own", TTL: "1h" })).toBe(200);
  world.cluster = cluster;
  await clock.advance(100_000);
  const before = snapshot();
  expect(before.services.map(({ token }) => token)).toEqual(["admin", "web", "pay"]);
  const attempts: [string, object?][] = [
    ["service/register", { Name: "web2" }],
    ["service/register", { Name: "pay", ID: "web" }],
    ["service/register", { Name: "pay", Check: { CheckID: "service:web", TTL: "1s" } }],
    ["check/register", { Name: "a", ServiceID: "web", TTL: "1s" }],
    ["check/register", { Name: "disk", ServiceID: "pay", TTL: "1s" }],
    ["check/update/service:web", { Status: "passing" }],
    ["check/fail/disk"],
    ["check/deregister/service:db"],
    ["service/deregister/web"],
    ["service/maintenance/db?enable=true"],
    ["maintenance?enable=true"],
    ["reload"],
  ];
  for (const token of ["pay", ""]) {
    for (const [path, body] of attempts) expect(await put(path, token, body), path).toBe(403);
    for (const path of ["service/web", "health/service/id/web", "health/service/name/web"])
      expect((await ask("GET", path, token)).status, path).toBe(403);
    for (const path of ["services", "checks"])
      expect((await ask("GET", path, token)).body).not.toMatch(/web|db/);
  }
  expect(await put("check/pass/service:web", "unknown")).toBe(cluster === "away" ? 500 : 403);
  expect(snapshot()).toEqual(before);
  expect([await put("check/pass/service:web", "web"), await put("check/pass/own", "pay")]).toEqual([
    200, 200,
  ]);
});

test("a team's failing check of the node leaves the services of other teams healthy", async () => {
  const { put, ask } = await start({ "a.json": probed() });
  await put("service/register", "pay", { Name: "pay" });
  await put("check/register", "pay", { Name: "own", TTL: "1h" });
  expect(await ask("GET", "health/service/id/pay")).toMatchObject({ status: 503 });
  expect(await ask("GET", "health/service/id/db")).toMatchObject({ status: 200 });
});

test("a removed token ends within 30 s, and an outage does not bring it back", async () => {
  const { put, grants, clock, world } = await start();
  await put("service/register", "web", web);
  grants.delete("web");
  await clock.advance(30_000);
  expect(await put("check/pass/service:web", "web")).toBe(403);
  world.cluster = "away";
  expect(await put("check/pass/service:web", "web")).toBe(500);
});

test.for([
  ["extend-cache", "silent", 200],
  ["deny", "away", 500],
] as const)(
  "with down_policy %s and the members %s, a heartbeat soon gets %d",
  async ([down_policy, cluster, status]) => {
    const { put, clock, world } = await start({ "a.json": { acl: { down_policy } } });
    await put("service/register", "web", web);
    world.cluster = cluster;
    await clock.advance(30_000);
    const heartbeat = put("check/pass/service:web", "web");
    await clock.advance(300);
    expect(await heartbeat).toBe(status);
  },
);

test("without tokens at the members, a new caller registers during an outage, also after a restart", async () => {
  const { put, world, restart } = await start({}, true);
  world.cluster = "away";
  await restart();
  expect(await put("service/register", "never seen", web)).toBe(200);
});

test("a request cannot add a script, or more than the limits allow", async () => {
  const { put, snapshot } = await start({
    "a.json": {
      enable_script_checks: true,
      services: Array.from({ length: 1_000 }, (_, i) => ({ name: `s${i}` })),
    },
  });
  for (const key of ["Args", "script_args", "Script"])
    expect(await put("check/register", "admin", { Name: "a", [key]: ["true"], Interval: "1s" })).toBe(400);
  expect(await put("service/register", "admin", { Name: "s1", Checks: Array(65).fill(web.Check) })).toBe(400);
  expect(await put("service/register", "admin", web)).toBe(413);
  expect(await put("service/register", "admin", { Name: "s1" })).toBe(200);
  expect(snapshot().checks).toEqual([]);
});

test("the space of replaced and removed definitions is free again", async () => {
  const tags = Array.from({ length: 50 }, (_, i) => String(i).padEnd(200, "x"));
  const large = (Name: string) => ({ Name, Check: { TTL: "1h", Notes: "x".repeat(1_000) }, Tags: tags });
  const inFile = (n: number) => Array.from({ length: 76 }, (_, i) => large(`f${n}-${i}`));
  const { put } = await start(
    Object.fromEntries([0, 1, 2, 3, 4, 5, 6, 7].map((n) => [`${n}.json`, { services: inFile(n) }])),
  );
  let fitting = 100;
  while ((await put("service/register", "admin", large(`s${fitting}`))) === 200) fitting += 1;
  expect(fitting).toBeGreaterThan(101);
  expect(await put("service/register", "admin", large("s101"))).toBe(200);
  expect(await put("service/register", "admin", large("t100"))).toBe(413);
  await put("service/deregister/s100");
  expect(await put("service/register", "admin", large("t100"))).toBe(200);
});

test("a read with the hash of a service waits for a change", async () => {
  const { put, ask, clock } = await start({ "a.json": probed() });
  const { headers } = await ask("GET", "service/db");
  const waiting = ask("GET", `service/db?hash=${headers["X-Consul-ContentHash"]}`);
  await clock.advance(1);
  await put("service/register", "admin", { Name: "db", Port: 5 });
  expect(JSON.parse((await waiting).body)).toMatchObject({ Port: 5 });
});

test("a quick restart during an outage keeps services, results, maintenance and rights, in a private file", async () => {
  const { put, world, snapshot, restart, file, clock, statuses } = await start({ "a.json": probed() });
  await put("service/register", "web", { ...web, Meta: { a: "" }, Weights: { Passing: 3, Warning: 0 } });
  expect(readFileSync(file, "utf8"), "it is on disk before the response").toContain('"web"');
  await put("check/warn/service:web?note=slow", "web");
  await put("service/maintenance/db?enable=true&reason=disk");
  await put("maintenance?enable=true");
  const before = snapshot();
  world.cluster = "away";
  await restart();
  expect(snapshot()).toEqual(before);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  await clock.advance(20_000);
  expect(statuses()).toContain("service:web critical");
  expect(await put("check/pass/service:web", "web")).toBe(200);
});

test.for([
  ["reboot", "critical"],
  ["long pause", "passing"],
])("after a %s, old results do not count, and a TTL of a day is %s", async ([event, daily]) => {
  const { put, restart, file, statuses } = await start({ "a.json": probed() });
  await put("service/register", "web", {
    Name: "web",
    Checks: ["20s", "24h"].map((TTL) => ({ TTL, Status: "passing" })),
  });
  await restart(() => {
    if (event === "reboot") writeFileSync(file, readFileSync(file, "utf8").replace('"boot":"', "$&other"));
    else utimesSync(file, new Date(), new Date(Date.now() - 61_000));
  });
  expect(statuses()).toEqual(["service:db critical", "service:web:1 critical", `service:web:2 ${daily}`]);
});

test("at a restart, a file wins over a stored registration with the same id", async () => {
  const { put, restart, folder, snapshot } = await start();
  await put("service/register", "web", { ...web, Port: 1 });
  const service = { name: "web", port: 2, check: { tcp: "localhost:2", interval: "10s" } };
  await restart(() => writeFiles(folder, { "a.json": { service } }));
  expect(snapshot()).toMatchObject({
    services: [{ body: { ID: "web", Port: 2 } }],
    checks: [{ id: "service:web", type: "tcp" }],
  });
});

test("at a restart, a stored check is dropped if its service has left the files", async () => {
  const { put, restart, folder, statuses } = await start({ "a.json": probed() });
  await put("check/register", "admin", { Name: "added", ServiceID: "db", TTL: "1h" });
  await put("check/register", "admin", { Name: "disk", TTL: "1h" });
  await restart(() => rmSync(`${folder}/a.json`));
  expect(statuses()).toEqual(["disk critical"]);
});

test("after a crash during a save, later changes are saved", async () => {
  const { put, restart, file, snapshot, world } = await start();
  await put("service/register", "web", web);
  await restart(() => writeFileSync(`${file}.new`, '{"services":['));
  await put("service/deregister/web", "web");
  await put("service/register", "pay", { Name: "pay" });
  await restart();
  expect([snapshot().services.map(({ body }) => body.ID), world.logged]).toEqual([["pay"], []]);
});

test("a state file that is damaged or cannot be written is logged once, and stops nothing", async () => {
  const { put, restart, file, snapshot, world } = await start({ "a.json": probed() });
  await restart(() => {
    writeFileSync(file, '{"services":[');
    mkdirSync(`${file}.new`);
  });
  expect(await put("service/register", "web", web)).toBe(200);
  expect(world.logged).toEqual([
    expect.stringContaining("is damaged"),
    expect.stringContaining("cannot write"),
  ]);
  rmSync(`${file}.new`, { recursive: true });
  await restart();
  expect(snapshot().services.map(({ body }) => body.ID)).toEqual(["db", "web"]);
});

test("a request with too many values or objects is refused before they are read", async () => {
  const { ask } = await start();
  const register = (more: object) => ask("PUT", "service/register", "admin", { Name: "web", ...more });
  expect(await register({ Checks: Array.from({ length: 2_001 }, () => ({})) })).toMatchObject({
    status: 400,
    body: "there are more than 2000 objects",
  });
  expect((await register({ Other: Array.from({ length: 20_001 }, () => 0) })).body).toContain("20000 values");
});

test("without members the agent describes its own machine, to callers that may read anything", async () => {
  const { ask, put, world } = await start();
  await put("service/register", "web", web);
  world.cluster = "away";
  const read = async (path: string, token = "web") =>
    JSON.parse((await ask("GET", path, token)).body) as unknown;
  const own = {
    Name: "n1",
    Addr: "10.0.0.1",
    Status: 1,
    Tags: { role: "node", build: "1.20.0:", segment: "" },
  };
  expect(await read("self")).toMatchObject({
    Config: { NodeName: "n1", Datacenter: "dc1", Server: false },
    DebugConfig: { ConnectEnabled: false, DNSPort: 53, DNSAddrs: ["tcp://[::1]:53", "udp://[::1]:53"] },
    Member: own,
    Meta: { rack: "1" },
    Stats: { consul: { leader_addr: "", known_servers: "0" } },
  });
  expect(await read("members")).toMatchObject([own]);
  expect(await read("members?filter=Name==other")).toEqual([]);
  expect(await read("version")).toMatchObject({ HumanVersion: "1.20.0" });
  expect(await read("host")).toHaveProperty("Host.hostname");
  expect(await read("metrics")).toHaveProperty("Gauges.2", {
    Name: "rollcall.agent.services",
    Value: 1,
    Labels: {},
  });
  expect((await ask("GET", "metrics?format=prometheus", "web")).body).toContain(
    "# TYPE rollcall_agent_checks gauge\nrollcall_agent_checks 1\n",
  );

  expect(await read("members", "")).toEqual([]);
  for (const path of ["self", "version", "host", "metrics"])
    expect((await ask("GET", path, "")).status, path).toBe(403);
});

test("a running agent only warns of a near miss, and of a 64th check of the node", async () => {
  const checks = Array.from({ length: 64 }, (_, i) => ({ name: `c${i}`, ttl: "1m" }));
  const { world, put } = await start({ "a.json": { node_nmae: "a", checks } });
  expect(world.logged).toEqual([
    expect.stringContaining('did you mean "node_name"?'),
    expect.stringContaining("at most 63 checks"),
  ]);
  expect(await put("reload")).toBe(200);
});

test("a path with a doubled slash is served by the agent, with the same rights", async () => {
  const { put, ask } = await start();
  for (const ID of ["a/b", "a//b"]) expect(await put("service//register", "web", { ...web, ID })).toBe(200);
  expect(await put("/maintenance?enable=true", "web")).toBe(403);
  expect(await put("service/deregister//a/b", "pay")).toBe(403);
  expect(await put("/service/deregister/a//b", "web")).toBe(200);
  expect(await put("check/pass//service:a/b", "web")).toBe(200);
  expect(Object.keys(JSON.parse((await ask("GET", "/services")).body))).toEqual(["a/b"]);
});

test("a service with the weight 0 is critical, and one with only a warning weight passes", async () => {
  const { put, ask } = await start();
  const healthWith = async (Weights: object): Promise<number> => {
    await put("service/register", "web", { Name: "web", Weights });
    return (await ask("GET", "health/service/id/web")).status;
  };
  expect([await healthWith({ Passing: 0, Warning: 1 }), await healthWith({ Warning: 1 })]).toEqual([
    503, 200,
  ]);
});
