// Holds and agents through an upgrade of members with tokens.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test, type TestContext } from "vitest";
import type { Json } from "../../../src/api/types.ts";
import { run, untilUpgraded } from "../../release/members.ts";
import { previousRelease, releases, unpackRelease } from "../../release/releases.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { compileCache, type MemberProcess } from "../../support/clusters/member-process.ts";
import { needsCommits } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";

const today = fileURLToPath(new URL("../../../src/cli/main.ts", import.meta.url));

async function startEarlier(context: TestContext) {
  needsCommits(context, releases[previousRelease]);
  const { program } = await unpackRelease(releases[previousRelease]);
  const cluster = await TestCluster.prepare({ flags: steadyLeader });
  const tokens = cluster.useTokens();
  const consul = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  for (const [i, member] of cluster.members.entries())
    run(member, program, { ...tokens, "consul-listen": consul[i]! });
  await cluster.ready();
  const ask = async <Body>(method: string, path: string, body?: object): Promise<Body> => {
    // A follower may count as failed just after a long election, and that would explain the silence of its providers.
    const response = await cluster.request<Body>(cluster.member(await cluster.leader()), method, path, body);
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
    return response.body;
  };
  // The leader puts its command version in force a moment after it is ready.
  await expect.poll(() => ask("POST", "/v1/holds/on")).toBeDefined();
  return { cluster, consul, ask, program };
}

async function upgrade(cluster: TestCluster, leaderGoes: "first" | "last"): Promise<void> {
  for (let left = cluster.members; left.length > 0;) {
    const leader = await cluster.leader();
    const isNext = ({ id }: MemberProcess): boolean => (id === leader) === (leaderGoes === "first");
    const member = left.find(isNext) ?? left[0]!;
    await member.kill("SIGTERM");
    run(member);
    await cluster.ready();
    left = left.filter((one) => one !== member);
  }
  await untilUpgraded(cluster);
}

test.for(["first", "last"] as const)(
  "a hold outlasts an upgrade in which the leader goes %s, and then ends by today's rule",
  async (leaderGoes, context) => {
    const { cluster, ask } = await startEarlier(context);
    const register = (ttlMs: number, ...ids: readonly string[]) =>
      ask("POST", "/v1/batch", {
        operations: ids.map((id) => ({
          op: "register",
          service: id.slice(0, -1),
          id,
          host: id,
          port: 80,
          ttlMs,
        })),
      });
    const holds = async () => (await ask<Json<"holds">>("GET", "/v1/holds")).holds;
    const instances = async () => {
      const paths = ["cart", "pay"].map((service) => `/v1/services/${service}/instances`);
      const lists = await Promise.all(paths.map((path) => ask<Json<"discovered">>("GET", path)));
      return lists.flatMap((list) => list.instances);
    };
    const listed = async () => (await instances()).map(({ id }) => id).sort();
    const held = async () => (await instances()).flatMap(({ id, suspect }) => (suspect ? id : [])).sort();
    const [living, dead] = [
      ["cart1", "cart2", "pay1", "pay2"],
      ["cart3", "pay3"],
    ];
    const all = [...living, ...dead].sort();
    await register(3_600_000, ...all);
    // Their last renewal is one entry, so that they fall silent together on a machine of any speed.
    await register(1_000, ...all);
    await expect.poll(holds).toMatchObject([{ cause: "silence", instances: 6 }]);

    await upgrade(cluster, leaderGoes);
    await expect.poll(held).toEqual(all);
    for (const id of living) await register(3_600_000, id);
    expect([await listed(), await held()]).toEqual([all, dead]);

    // The dead would leave a minute after the return of the living. New instances end that wait.
    const added = ["cart4", "cart5", "cart6", "pay4", "pay5", "pay6"];
    await register(3_600_000, ...added);
    await expect.poll(listed).toEqual([...living, ...added].sort());
    const { events } = await ask<Json<"recentEvents">>("GET", "/v1/history?type=expired");
    expect(events.map(({ id }) => id!).sort()).toEqual(dead);
    await cluster.sameState();
  },
);

type Site = Awaited<ReturnType<typeof startEarlier>>;

/** A machine with an agent, and a token for its node and its services. Their names begin with that of the machine. */
async function machineAt({ cluster, consul, ask }: Site, name: string) {
  const folder = join(cluster.folder, name);
  mkdirSync(folder);
  const [port] = await freePorts(1);
  const write = (file: string, content: object) => writeFileSync(join(folder, file), JSON.stringify(content));
  const grants = { write: ["rollcall.consul/services:nodes", `services:${name}-`] };
  let { token } = await ask<{ token: string }>("POST", "/v1/tokens", { name, grants });
  const writeToken = () => write("token.json", { acl: { tokens: { agent: token } } });
  writeToken();
  let agent: ShellProcess;

  const put = async (path: string, body = {}, secret = token): Promise<void> => {
    const response = await fetch(`http://127.0.0.1:${port}/v1/agent/${path}`, {
      method: "PUT",
      headers: { "x-consul-token": secret },
      body: JSON.stringify(body),
    });
    expect(response.status, `${name} ${path}: ${await response.text()}`).toBe(200);
  };
  /** What a consumer gets from the members: the status of each check, or null without an instance. */
  const checksOf = async (service: string): Promise<Record<string, string> | null> => {
    const response = await fetch(`http://${consul[0]}/v1/health/service/${name}-${service}`, {
      headers: { "x-consul-token": cluster.token! },
    });
    const [found] = (await response.json()) as { Checks: { CheckID: string; Status: string }[] }[];
    return found ? Object.fromEntries(found.Checks.map(({ CheckID, Status }) => [CheckID, Status])) : null;
  };
  const seen = (service: string) => expect.poll(() => checksOf(service), { message: `${name}-${service}` });
  const alive = { serfHealth: "passing" };
  const add = (service: string) =>
    put("service/register", { Name: `${name}-${service}`, Check: { CheckID: service, TTL: "1h" } });

  return {
    put,
    add,
    seen,
    async start(program: string): Promise<void> {
      const flags = `--node ${name} --advertise 127.0.0.1 --http-port ${port} --dns-port=-1 --server ${consul.join()}`;
      agent = new ShellProcess(
        `env NODE_COMPILE_CACHE=${compileCache} ${process.execPath} ${program} agent ${flags} --config-dir ${folder} --data-dir ${folder}/data`,
      );
      await agent.printed("node registered");
    },
    async stop(): Promise<void> {
      agent.signal("SIGTERM");
      expect(await agent.ended()).toBe(0);
    },
    async rotateToken(): Promise<void> {
      ({ token } = await ask<{ token: string }>("POST", `/v1/tokens/${name}/rotate`));
      writeToken();
    },
    /** Uses each kind of request that an agent sends to the members, with a new service of this name. */
    async work(service: string): Promise<void> {
      await add(service);
      await seen(service).toEqual({ ...alive, [service]: "critical" });
      await put(`check/pass/${service}`);
      await put(`service/maintenance/${name}-${service}?enable=true`);
      await put("maintenance?enable=true", {}, cluster.token!);
      const passing = { ...alive, [service]: "passing" };
      const maintained = { [`_service_maintenance:${name}-${service}`]: "critical" };
      await seen(service).toEqual({ ...passing, ...maintained, _node_maintenance: "critical" });
      await put(`service/maintenance/${name}-${service}?enable=false`);
      await put("maintenance?enable=false", {}, cluster.token!);
      await put("check/register", { Name: "disk", TTL: "1h", Status: "warning" });
      await seen(service).toEqual({ ...passing, disk: "warning" });
      await put("check/deregister/disk");
      await put(`service/deregister/${name}-${service}`);
      await seen(service).toBeNull();
      write("service.json", { service: { name: `${name}-file-${service}` } });
      await put("reload", {}, cluster.token!);
      await seen(`file-${service}`).toEqual(alive);
    },
  };
}

test("agents of the previous release and of today work before and after the members' upgrade, and take over each other's data", async (context) => {
  const site = await startEarlier(context);
  const programs = { old: site.program, new: today };
  const names = ["old", "new"] as const;
  const machines = { old: await machineAt(site, "old"), new: await machineAt(site, "new") };
  const onBoth = (step: (machine: typeof machines.old, name: "old" | "new") => Promise<void>) =>
    Promise.all(names.map((name) => step(machines[name], name)));

  await onBoth(async (machine, name) => {
    await machine.start(programs[name]);
    await machine.rotateToken();
    await machine.work("before");
    for (const service of ["kept", "drained"]) {
      await machine.add(service);
      await machine.put(`check/pass/${service}`);
    }
    await machine.put(`service/maintenance/${name}-drained?enable=true`);
  });
  const mustHaveKept = async ({ seen }: typeof machines.old, name: string): Promise<void> => {
    await seen("kept").toEqual({ serfHealth: "passing", kept: "passing" });
    await seen("drained").toEqual({
      serfHealth: "passing",
      drained: "passing",
      [`_service_maintenance:${name}-drained`]: "critical",
    });
  };
  await onBoth(mustHaveKept);
  const nodes = () =>
    site.ask<Json<"history">>("GET", "/v1/namespaces/rollcall.consul/services/nodes/history");
  const heard = async () =>
    (await nodes()).events.flatMap(({ id, reason }) => (reason?.includes('"serfHealth" passes') ? id : []));
  // The first heartbeat of a node is an event too.
  await expect.poll(heard).toEqual(expect.arrayContaining([...names]));
  const { events } = await nodes();

  await upgrade(site.cluster, "first");
  await onBoth(mustHaveKept);
  expect((await nodes()).events, "nothing has happened to the nodes").toEqual(events);
  await onBoth((machine) => machine.work("after"));

  await onBoth(async (machine, name) => {
    await machine.stop();
    await machine.start(programs[name === "old" ? "new" : "old"]);
    await mustHaveKept(machine, name);
    await machine.work("swapped");
  });
  await site.cluster.sameState();
});
