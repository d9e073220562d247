// The previous release and today's: one cluster, one data folder, one API. test/release has the data of older releases.

import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { beforeEach, expect, test } from "vitest";
import { keyStoreNames } from "../../../src/api/key-stores.ts";
import type { Json } from "../../../src/api/types.ts";
import { rollcall } from "../../cli/commands.ts";
import { servedBackup } from "../../support/clusters/served-backup.ts";
import * as Client from "../../../src/client/registry.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";
import {
  mustStillWork,
  readAll,
  storeOneOfEach,
  withEndedSessions,
  type Addresses,
} from "../../release/contents.ts";
import { previousRelease, releases, unpackRelease, type Release } from "../../release/releases.ts";
import { run, untilUpgraded } from "../../release/members.ts";
import { Load } from "../../release/load.ts";
import { steadyLeader, TestCluster, type ClusterSettings } from "../../support/clusters/cluster.ts";
import { freePortRun, freePorts } from "../../support/machine/free-ports.ts";
import { compileCache, type MemberProcess } from "../../support/clusters/member-process.ts";
import { losingProxy } from "../../support/targets/losing-proxy.ts";
import { needsCommits } from "../../support/needs.ts";
import { listAt } from "../../support/clients/registrations.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const today = {
  program: fileURLToPath(new URL("../../../src/cli/main.ts", import.meta.url)),
  client: fileURLToPath(new URL("../../../src/client/registry.ts", import.meta.url)),
};

let earlier: Release;
beforeEach(async (context) => {
  needsCommits(context, releases[previousRelease]);
  earlier = await unpackRelease(releases[previousRelease]);
}, 300_000);

/** Members of a release, with all its protocols. */
async function startRelease(
  { program }: Release,
  { size = 3, flags = {} }: ClusterSettings = {},
): Promise<{
  readonly cluster: TestCluster;
  readonly addressesOf: (member: MemberProcess) => Addresses;
}> {
  const cluster = await TestCluster.prepare({ size, flags: { ...steadyLeader, ...flags } });
  const addresses = new Map<MemberProcess, Addresses>();
  for (const member of cluster.members) {
    const [consul = 0, etcd = 0, zookeeperPort = 0] = await freePorts(3);
    const nacos = `127.0.0.1:${await freePortRun([0, 1_000])}`;
    addresses.set(member, {
      http: member.clientUrl,
      consul: `http://127.0.0.1:${consul}`,
      etcd: `http://127.0.0.1:${etcd}`,
      zookeeperPort,
      nacos: `http://${nacos}`,
    });
    run(member, program, {
      "nacos-listen": nacos,
      "consul-listen": `127.0.0.1:${consul}`,
      "etcd-listen": `127.0.0.1:${etcd}`,
      "zookeeper-listen": `127.0.0.1:${zookeeperPort}`,
    });
  }
  await cluster.ready();
  return { cluster, addressesOf: (member) => addresses.get(member)! };
}

/** `client`: the main file of a release's client library. */
async function startLoad({ members }: TestCluster, client: string): Promise<Load> {
  const { Registry } = (await import(client)) as typeof Client;
  return new Load(new Registry({ servers: members.map(({ clientUrl }) => clientUrl) }));
}

/** Today's client adds and drops lists, beside one that the member refuses. */
async function followSeveralServices(servers: string): Promise<void> {
  await using registry = new Client.Registry({ servers, deregisterOnExit: false });
  const [kept, dropped] = [registry.service("kept"), registry.service("dropped")];
  await expect(registry.service("x".repeat(2_000)).ready()).rejects.toMatchObject({ status: 400 });
  const added = await registry.service("added").ready({ min: 0 });
  await dropped.close();
  for (const list of [kept, added]) {
    await registry.register({ service: list.name, port: 1 });
    await waitFor(() => list.instances.length === 1 && list.state.source === "watch", { what: list.name });
  }
}

/** True from a release until the next command version is opened. Until then, members can always go back to it. */
async function knowsAllCommands({ program }: Release): Promise<boolean> {
  const file = join(program, "../../state/common/versions.ts");
  return ((await import(file)) as { readonly commandVersion: number }).commandVersion === commandVersion;
}

/** Stops the member afterwards. */
async function mustRun(cluster: TestCluster, member: MemberProcess): Promise<void> {
  await cluster.ready();
  await member.kill("SIGTERM");
}

async function mustRefuseToRun(member: MemberProcess): Promise<void> {
  expect(await member.ended(), "it is too late to go back").toMatchObject({ code: 1 });
  expect(member.log.slice(-2_000)).toContain("run the release that the other members run");
}

/** So few that a member that was away for a moment needs a snapshot. */
const retainEntries = 10;

test("members of the previous release upgrade one by one while clients work, and everything stored is there, also on the way back", async () => {
  const { cluster, addressesOf } = await startRelease(earlier, {
    flags: { "retain-entries": String(retainEntries) },
  });
  const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  const holders = await storeOneOfEach(addressesOf(n1));
  await cluster.sameState();
  const stored = await readAll(addressesOf(n1), holders);
  const load = await startLoad(cluster, earlier.client);

  /** `program`: undefined for today's release. `bySnapshot`: what it missed comes as a snapshot of the others. */
  const change = async (
    step: string,
    member: MemberProcess,
    { program, bySnapshot = false }: { program?: string; bySnapshot?: boolean } = {},
  ): Promise<void> => {
    const { length: logged } = member.log;
    const ending = await member.kill("SIGTERM");
    expect(ending, `${step}: it ends by itself`).toEqual({ code: 0, signal: null });
    // It still gets what is written while it stops. For a member that is missing the others keep four times as much.
    const { length: written } = load.registered;
    await waitFor(() => load.registered.length > written + 5 * retainEntries, {
      what: `${step}: writes go on`,
    });
    for (const other of bySnapshot ? cluster.others(member.id) : [])
      expect((await cluster.request(other, "POST", "/v1/cluster/compact")).status).toBe(200);
    run(member, program);
    await cluster.ready();
    const hasSnapshot = member.log.slice(logged).includes("installed snapshot");
    expect(hasSnapshot || !bySnapshot, `${step}: it got a snapshot`).toBe(true);
    for (const one of cluster.members)
      expect(await readAll(addressesOf(one), holders), `${step}: what ${one.id} has`).toMatchObject(stored);
  };

  await change("n1 is upgraded", n1);
  await change("n1 goes back", n1, { program: earlier.program });
  await change("n1 is upgraded again", n1, { bySnapshot: true });
  await change("n2 is upgraded", n2);
  await change("n3 restarts with the earlier release", n3, { program: earlier.program, bySnapshot: true });
  await change("n3 is upgraded", n3);

  await load.stop();
  expect(load.failures).toEqual([]);
  expect(load.calls).toBeGreaterThan(0);
  expect(load.watched).toEqual(load.registered);
  await cluster.sameState();
  expect((await listAt(cluster, "n1", "written")).ids).toEqual(load.registered.toSorted());
  await mustStillWork(addressesOf(n1), holders);

  await untilUpgraded(cluster);
  await cluster.sameState();
  const last = await readAll(addressesOf(n1), holders);
  await n1.kill("SIGTERM");
  run(n1, earlier.program);
  await ((await knowsAllCommands(earlier)) ? mustRun(cluster, n1) : mustRefuseToRun(n1));
  run(n1);
  await cluster.ready();
  expect(await readAll(addressesOf(n1), holders), "the earlier release has changed nothing").toEqual(last);
}, 900_000);

test("three members of 1.0.0 are killed while clients work, and start on today's release with everything stored", async (context) => {
  needsCommits(context, releases["1.0.0"]);
  const { cluster, addressesOf } = await startRelease(await unpackRelease(releases["1.0.0"]));
  const n1 = cluster.member("n1");
  const holders = await storeOneOfEach(addressesOf(n1));
  await cluster.sameState();
  const stored = await readAll(addressesOf(n1), holders);
  const acknowledged: string[] = [];
  const writers = cluster.members.map(async (member) => {
    const instance = { host: "10.0.0.1", port: 1, ttlMs: 3_600_000 };
    for (let i = 0; member.isRunning; i += 1) {
      const id = `${member.id}-${i}`;
      const path = `/v1/services/written/instances/${id}`;
      const response = await cluster.request(member, "PUT", path, instance).catch(() => null);
      if (response?.status === 201) acknowledged.push(id);
    }
  });
  await waitFor(() => acknowledged.length > 50, { what: "writes are acknowledged" });
  await Promise.all([...cluster.members.map((member) => member.kill()), ...writers]);

  for (const member of cluster.members) run(member);
  await cluster.ready();
  await untilUpgraded(cluster);
  await cluster.sameState();
  for (const member of cluster.members) {
    expect(await readAll(addressesOf(member), holders), `what ${member.id} has`).toMatchObject(stored);
    expect((await listAt(cluster, member.id, "written")).ids).toEqual(expect.arrayContaining(acknowledged));
  }
  await mustStillWork(addressesOf(n1), holders);
});

/** Runs a command. Resolves with what it printed, and rejects if it fails. */
async function command(program: string, ...args: readonly string[]): Promise<string> {
  const env = { ...process.env, NODE_COMPILE_CACHE: compileCache };
  const { stdout } = await promisify(execFile)(process.execPath, [program, ...args], { env });
  return stdout;
}

test.each([
  { clients: "previous", members: "today" },
  { clients: "today", members: "previous" },
] as const)(
  "command line and client of release $clients work with members of release $members",
  async ({ clients, members }) => {
    const { cluster } =
      members === "today"
        ? { cluster: await TestCluster.start({ size: 1 }) }
        : await startRelease(earlier, { size: 1 });
    const { clientUrl } = cluster.member("n1");
    const { program, client } = clients === "today" ? today : earlier;
    const rollcall = (line: string): Promise<string> =>
      command(program, "--server", clientUrl, ...line.split(" "));
    await rollcall("register web a1 --host 10.0.0.1 --port 80 --ttl 1h --tag blue");
    await rollcall("drain web a1 --reason repair");
    expect(await rollcall("instances web --status any")).toContain("draining");
    // The undrain of 1.4.0 is a patch of the status, as providers send it too.
    const refusal = await rollcall("undrain web a1").then(() => "", String);
    expect(refusal).toMatch(members === "today" ? /`rollcall undrain` of release 2.0/ : /^$/);
    await command(today.program, "--server", clientUrl, "undrain", "web/a1");
    await rollcall("override web a1 --weight 3 --reason test");
    await rollcall("settings web --max-expired 20");
    const questions = "explain web,history web,services,namespaces,members,check ready,wait leader";
    await Promise.all(questions.split(",").map(rollcall));
    expect(await rollcall("status")).toContain("n1 leads");
    await rollcall("deregister web a1");
    expect(await rollcall("instances web -o json")).not.toContain("a1");

    const load = await startLoad(cluster, client);
    await waitFor(() => load.registered.length > 0 && load.calls > 0, { what: "a write and a call" });
    await load.stop();
    expect(load.failures).toEqual([]);
    if (clients === "today") await followSeveralServices(clientUrl);
  },
);

test("doctor says which options would stop today's release, while the previous one runs with them", async () => {
  const cluster = await TestCluster.prepare({ size: 1 });
  const [member, [dnsPort]] = [cluster.member("n1"), await freePorts(1)];
  const file = cluster.useTokens()["auth-tokens-file"]!;
  const flags = { "auth-tokens-file": file, "dns-listen": `127.0.0.1:${dnsPort}` };
  const tokens = readFileSync(file, "utf8");
  writeFileSync(file, tokens.replace('{"name":', '{"name":"earlier","name":'));
  run(member, earlier.program, flags);
  await cluster.ready();
  const serve = [
    "serve",
    "--id",
    "n1",
    ...Object.entries(member.settings.flags).flatMap(([flag, value]) => [`--${flag}`, value]),
  ];
  const doctor = (...more: string[]) =>
    rollcall("doctor", "-s", member.clientUrl, "--token", cluster.token!, "--", ...serve, ...more);
  const dnsReads = ["--dns-reads", "services"];

  expect(await doctor()).toMatchObject({ status: 1, printed: expect.stringContaining("DNS has no tokens") });
  expect(await doctor(...dnsReads)).toMatchObject({ status: 1, printed: expect.stringContaining(file) });
  writeFileSync(file, tokens);
  expect(await doctor(...dnsReads)).toMatchObject({
    status: 0,
    printed: expect.stringMatching(/Looked at 1 member.*work with this release/s),
  });
  await member.kill("SIGTERM");
  run(member, undefined, { "dns-reads": "services" });
  await cluster.ready();
});

test("a backup of the previous release is served and restored by today's", async () => {
  const { cluster, addressesOf } = await startRelease(earlier, { size: 1 });
  const [member] = cluster.members as [MemberProcess];
  const holders = await storeOneOfEach(addressesOf(member));
  const stored = await readAll(addressesOf(member), holders);
  const file = join(cluster.folder, "backup");
  await command(earlier.program, "--server", member.clientUrl, "backup", file);
  const { url, token } = await servedBackup(file);
  const headers = { authorization: `Bearer ${token}` };
  const services = async (server: string): Promise<readonly string[]> => {
    const found = (await (
      await fetch(`${server}/v1/services`, server === url ? { headers } : {})
    ).json()) as Json<"services">;
    return found.services.map((one) => `${one.name}: ${one.instances.total}`);
  };
  expect(await services(url)).toEqual(await services(member.clientUrl));
  for (const store of keyStoreNames) {
    const exported = await (await fetch(`${url}/v1/keys/${store}/export`, { headers })).json();
    expect(exported).toHaveProperty("keys.0.valueBase64");
  }
  await member.kill();
  member.wipe();
  const { dataFolder, peerPort } = member.settings;
  const urls = ["--peer-url", `http://127.0.0.1:${peerPort}`, "--client-url", member.clientUrl];
  await command(today.program, "restore", file, "--data", dataFolder, "--id", "n1", ...urls);
  run(member);
  await cluster.ready();
  expect(await readAll(addressesOf(member), {})).toMatchObject(withEndedSessions(stored));
  await expect(readAll(addressesOf(member), holders), "the old ZooKeeper session").rejects.toThrow(
    "disconnected",
  );
  await mustStillWork(addressesOf(member), holders);
});

test("a write whose response is lost takes effect once while members of the previous release are upgraded", async () => {
  const { cluster } = await startRelease(earlier, { size: 2 });
  const [old, upgraded] = [cluster.member("n1"), cluster.member("n2")];
  await upgraded.kill("SIGTERM");
  run(upgraded);
  await cluster.ready();
  const patience = { timeoutMs: 60_000, attemptTimeoutMs: 60_000 };
  await using direct = new Client.Registry({ servers: upgraded.clientUrl, ...patience });
  const bodies = {
    "/v1/services/web/instances/a": (host: string) => ({ host, port: 1, ttlMs: 600_000 }),
    "/v1/keys/etcd/value?key=a": (value: string) => ({ value }),
    "/v1/configurations/G/a": (content: string) => ({ content }),
  };
  for (const [first, others] of [
    [old, upgraded],
    [upgraded, old],
  ] as const)
    for (const [path, bodyWith] of Object.entries(bodies)) {
      const overwrite = async () => {
        await direct.call({ method: "PUT", path, body: bodyWith("newer") });
      };
      const servers = await losingProxy({ first: first.clientUrl, others: others.clientUrl }, overwrite);
      await using registry = new Client.Registry({ servers, ...patience });
      const call = { method: "PUT", path, body: bodyWith("older"), idempotencyKey: first.id } as const;
      const outcome = await registry.call(call).then(
        () => "applied",
        (error: Client.RegistryError) => error.outcome,
      );
      expect(outcome, path).toBe(path.includes("instances") ? "applied" : "unknown");
      if (first === upgraded) await direct.call(call);
      const { body } = await direct.call<{ instance?: object }>({ method: "GET", path });
      expect(body.instance ?? body).toMatchObject(bodyWith("newer"));
    }
  // The earlier release keeps the same results, and loads them again.
  await cluster.request(old, "POST", "/v1/cluster/compact");
  await old.kill("SIGTERM");
  run(old, earlier.program);
  await cluster.ready();
  await cluster.sameState();
});
