import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer, get, type IncomingMessage } from "node:http";
import { connect } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { startProvider } from "../../support/targets/http-provider.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { build, startServers, tokenFlags, type Tokens } from "../clients.ts";
import { provide, type Provider } from "./provider.ts";

const tokens: Tokens = {
  provider: { write: ["services:names"], check: ["services:names"] },
  consumer: { read: ["services"] },
  operator: { operate: ["services:names"] },
};

/** Changes an instance of `names`. While there is no leader, it is tried again. */
async function write(member: MemberProcess, method: string, path: string, body: object): Promise<void> {
  const headers = {
    "Content-Type": "application/json",
    "Idempotency-Key": randomUUID(),
    Authorization: "Bearer provider",
  };
  const init = { method, body: JSON.stringify(body), headers };
  const attempt = async (): Promise<true> => {
    const response = await fetch(`${member.clientUrl}/v1/services/names/instances/${path}`, init);
    if (!response.ok) throw new Error(await response.text());
    return true;
  };
  await waitFor(attempt, { what: `${method} ${path}` });
}

const common = { host: "127.0.0.1", ttlMs: 600_000 };

/** Returns the name of the file. */
async function bootstrap(options: string): Promise<string> {
  const file = join(mkdtempSync(join(tmpdir(), "rollcall-xds-")), "xds.json");
  const program = new ShellProcess(`./scripts/rollcall --token consumer bootstrap ${options}`);
  expect(await program.ended(), program.output).toBe(0);
  writeFileSync(file, program.output);
  return file;
}

/** A program follows a service from before its first instance on, and continues at another member. */
async function followService(context: TestContext, folder: string): Promise<void> {
  const command = build(context, folder);
  const { cluster, balancer } = await startServers("xds-listen", { tokens });
  const member = cluster.members[1]!;
  const file = await bootstrap(`${balancer} --zone z1`);

  const consumer = new ShellProcess(`env GRPC_XDS_BOOTSTRAP=${file} ${command} xds:///names`);
  const sees = (words: string): Promise<void> => consumer.printed(`from ${words}\n`, consumer.output.length);
  await consumer.printed("answers from ");
  const one = await provide("one");
  await write(member, "PUT", "one", { ...common, port: one.port, version: "v1" });
  await sees("one");

  const two = await provide("two");
  await write(member, "PUT", "two", { ...common, port: two.port, version: "v2", weight: 3 });
  await sees("one two");
  const shareOfTwo = async (): Promise<number> => {
    const before = { one: one.calls, two: two.calls };
    await waitFor(() => one.calls + two.calls >= before.one + before.two + 300, { what: "300 calls" });
    return (two.calls - before.two) / (one.calls + two.calls - before.one - before.two);
  };
  const byWeight = await shareOfTwo();
  expect(byWeight).toBeGreaterThan(0.6);
  expect(byWeight).toBeLessThan(0.9);
  const split = new ShellProcess(
    `./scripts/rollcall --token operator split names v2=10 --server ${member.clientUrl}`,
  );
  expect(await split.ended(), split.output).toBe(0);
  await shareOfTwo();
  const bySplit = await shareOfTwo();
  expect(bySplit).toBeGreaterThan(0.02);
  expect(bySplit).toBeLessThan(0.25);

  await write(member, "POST", "two/drain", {});
  await sees("one");

  // The balancer led the program to this member.
  await cluster.members[0]!.kill();
  const near = await provide("near");
  await write(member, "PUT", "near", { ...common, port: near.port, zone: "z1" });
  await sees("near");
  near.kill();
  await sees("one");
}

test("npm `@grpc/grpc-js-xds` 1.14.1", (context) => followService(context, "xds/node"));

test("gRPC for Go 1.86.0", (context) => followService(context, "xds/go"));

test("gRPC for Python 1.86.1", (context) => followService(context, "xds/python"));

test("gRPC for Java 1.85.1", (context) => followService(context, "xds/java"));

test("programs in four languages only lose calls to killed providers, while providers and members come and go", async (context) => {
  const commands = ["go", "java", "node", "python"].map((language) => build(context, `xds/${language}`));
  const { cluster, balancer } = await startServers("xds-listen", { tokens });
  const file = await bootstrap(balancer);
  const list = async (name: string): Promise<Provider> => {
    const provider = await provide(name);
    await write(running(), "PUT", name, { ...common, port: provider.port });
    return provider;
  };
  const running = (): MemberProcess => cluster.members.find(({ isRunning }) => isRunning)!;
  let provided = [await list("p0"), await list("p1")];
  const consumers = commands.map(
    (command) => new ShellProcess(`env GRPC_XDS_BOOTSTRAP=${file} ${command} xds:///names`),
  );
  /** All programs call the newest provider. */
  const allSee = async (name: string): Promise<void> => {
    const pattern = new RegExp(`^answers from .*\\b${name}\\b`, "m");
    const seen = consumers.map(({ output }) => output.length);
    const isSeen = (): boolean => consumers.every(({ output }, i) => pattern.test(output.slice(seen[i])));
    await waitFor(isSeen, { what: `all programs call ${name}`, withinMs: 120_000 });
  };
  await allSee("p1");
  const begun = consumers.map(({ output }) => output.length);

  let number = 2;
  /** One provider comes, and the oldest is drained and stops. */
  const replaceOne = async (): Promise<void> => {
    const name = `p${number}`;
    const added = await list(name);
    await allSee(name);
    const [oldest, ...others] = provided;
    await write(running(), "POST", `p${number - 2}/drain`, { until: "restart", waitMs: 10_000 });
    oldest?.stop();
    await write(running(), "DELETE", `p${number - 2}`, {});
    provided = [...others, added];
    number += 1;
  };
  await replaceOne();
  for (const [i, member] of cluster.members.entries()) {
    await member.kill(i % 2 === 0 ? "SIGKILL" : "SIGTERM");
    await replaceOne();
    member.start();
    await cluster.ready();
    await replaceOne();
  }
  const failures = (): readonly string[] =>
    consumers.flatMap(({ output }, i) =>
      output
        .slice(output.indexOf("\n", begun[i]) + 1, output.lastIndexOf("\n"))
        .split("\n")
        .filter((line) => !/^answers from( p\d+)+$/.test(line)),
    );
  expect(failures()).toEqual([]);

  provided[0]?.kill();
  await replaceOne();
  // Each program makes one call at a time, so that at most one was on its way.
  expect(failures().length).toBeLessThanOrEqual(consumers.length);
});

/** Calls the service through the Envoy on this port. Returns the status. */
async function call(port: number): Promise<number | undefined> {
  const request = get({ host: "127.0.0.1", port, path: "/call", headers: { Host: "names" } });
  const [answer] = (await once(request, "response")) as [IncomingMessage];
  answer.resume();
  return answer.statusCode;
}

test("Envoy balances HTTP to a service that it was not told of, and avoids a provider that was killed", async (context) => {
  needs(context, "envoy");
  const { cluster, addresses } = await startServers("xds-listen", { tokens });
  const [port] = await freePorts(1);
  const file = await bootstrap(`${addresses.join(",")} --envoy 127.0.0.1:${port}`);
  new ShellProcess(`envoy -c ${file} --concurrency 1 --use-dynamic-base-id`);
  const [one, two] = [await startProvider("one"), await startProvider("two")];
  await write(cluster.members[0]!, "PUT", "one", { ...common, port: one.port });
  await write(cluster.members[1]!, "PUT", "two", { ...common, port: two.port });
  const bothAnswer = async (): Promise<boolean> =>
    (await call(port!)) === 200 && one.seen.length > 0 && two.seen.length > 0;
  await waitFor(bothAnswer, { what: "both providers are called" });
  await one.stop();
  for (let i = 0; i < 20; i++) expect(await call(port!)).toBe(200);

  // One of them is the member that Envoy follows.
  for (const [i, killed] of cluster.members.entries()) {
    await killed.kill();
    const next = await startProvider(`after ${i}`);
    const other = cluster.members[(i + 1) % cluster.members.length]!;
    await write(other, "PUT", `after-${i}`, { ...common, port: next.port });
    await waitFor(async () => (await call(port!)) === 200 && next.seen.length > 0, { what: "it is called" });
    killed.start();
    await cluster.ready();
  }
});

test("Envoy balances HTTP to a service that has registered through Consul's API", async (context) => {
  needs(context, "envoy");
  const cluster = await TestCluster.prepare({ size: 1 });
  const [xds, consul, port] = await freePorts(3);
  cluster.members[0]!.start({
    ...tokenFlags(cluster, tokens),
    "xds-listen": `127.0.0.1:${xds}`,
    "consul-listen": `127.0.0.1:${consul}`,
  });
  await cluster.ready();
  const file = await bootstrap(`127.0.0.1:${xds} --envoy 127.0.0.1:${port}`);
  new ShellProcess(`envoy -c ${file} --concurrency 1 --use-dynamic-base-id`);
  const providers = [await startProvider("one"), await startProvider("two")];
  for (const [i, provider] of providers.entries()) {
    const service = {
      ID: `names-${i}`,
      Name: "names",
      Address: "127.0.0.1",
      Port: provider.port,
      Check: { HTTP: `http://127.0.0.1:${provider.port}/health`, Interval: "1s" },
    };
    const registered = await fetch(`http://127.0.0.1:${consul}/v1/agent/service/register`, {
      method: "PUT",
      headers: { "X-Consul-Token": "provider" },
      body: JSON.stringify(service),
    });
    expect(registered.status).toBe(200);
  }
  const isCalled = ({ seen }: (typeof providers)[number]): boolean => seen.includes("GET /call");
  const bothAnswer = async (): Promise<boolean> =>
    (await call(port!)) === 200 && providers.every((provider) => isCalled(provider));
  await waitFor(bothAnswer, { what: "both providers are called" });
  await providers[0]!.stop();
  for (let i = 0; i < 20; i++) expect(await call(port!)).toBe(200);
});

test("Envoy leaves a zone whose only instance is dead, and passes WebSockets on", async (context) => {
  needs(context, "envoy");
  const { cluster, addresses } = await startServers("xds-listen", { tokens });
  const [port, dead] = await freePorts(2);
  const alive = createHttpServer((_, response) => response.end()).listen(0, "127.0.0.1");
  alive.on("upgrade", (_, socket) =>
    socket.end("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"),
  );
  onTestFinished(() => void alive.close());
  await once(alive, "listening");
  await write(cluster.members[0]!, "PUT", "alive", {
    ...common,
    port: (alive.address() as AddressInfo).port,
    zone: "z2",
  });
  await write(cluster.members[0]!, "PUT", "dead", { ...common, port: dead, zone: "z1" });
  const file = await bootstrap(`${addresses[0]} --zone z1 --envoy 127.0.0.1:${port}`);
  new ShellProcess(`envoy -c ${file} --concurrency 1 --use-dynamic-base-id`);
  await waitFor(async () => (await call(port!)) === 200, { what: "the other zone is called" });
  expect(new Set(await Promise.all(Array.from({ length: 50 }, () => call(port!))))).toEqual(new Set([200]));

  const headers = { Host: "names", Connection: "Upgrade", Upgrade: "websocket" };
  const request = get({ host: "127.0.0.1", port, headers });
  const [{ statusCode }] = (await Promise.race([once(request, "upgrade"), once(request, "response")])) as [
    IncomingMessage,
  ];
  expect(statusCode).toBe(101);
});

test("programs in four languages and Envoy do not get a removed instance back from a member that lags", async (context) => {
  needs(context, "envoy");
  const commands = ["go", "java", "node", "python"].map((language) => build(context, `xds/${language}`));
  const { cluster, balancer } = await startServers("xds-listen", { tokens });
  const [first, lagging, third] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  const [port] = await freePorts(1);
  const file = await bootstrap(balancer);
  // On many machines this name also has an IPv6 address, at which nothing listens.
  const envoyFile = await bootstrap(
    `${balancer.replace("127.0.0.1", "localhost")} --envoy 127.0.0.1:${port}`,
  );
  new ShellProcess(`envoy -c ${envoyFile} --concurrency 1 --use-dynamic-base-id`);
  const consumers = commands.map(
    (command) => new ShellProcess(`env GRPC_XDS_BOOTSTRAP=${file} ${command} xds:///names`),
  );
  const callEnvoy = async (): Promise<string> => {
    const session = connect(`http://127.0.0.1:${port}`).on("error", () => {});
    const request = session.request({ ":authority": "names", ":path": "/Names/Get" });
    return await text(request).finally(() => session.close());
  };
  /** Lists a provider in place of the last one, which keeps running. */
  const moveTo = async (name: string): Promise<Provider> => {
    const provider = await provide(name);
    await write(first, "PUT", "only", { ...common, port: provider.port });
    await Promise.all(consumers.map((consumer) => consumer.printed(`answers from ${name}\n`)));
    await waitFor(async () => (await callEnvoy()).includes(name), { what: `Envoy calls ${name}` });
    return provider;
  };

  await moveTo("early");
  const removed = await moveTo("removed");
  await cluster.sameState();
  await lagging.kill("SIGTERM");
  await moveTo("current");
  const { calls } = removed;
  await Promise.all([first.kill(), third.kill()]);
  lagging.start();
  const haveTried = async (): Promise<boolean> => {
    await callEnvoy();
    const { body } = await cluster.request<string>(lagging, "GET", "/metrics");
    const ended = body.matchAll(/^rollcall_http_request_duration_seconds_count.*StreamAggregated.* (\d+)$/gm);
    return ended.reduce((sum, [, count]) => sum + Number(count), 0) >= 3 * (consumers.length + 1);
  };
  await waitFor(haveTried, { what: "the clients try the lagging member several times", withinMs: 120_000 });

  first.start();
  await moveTo("latest");
  expect(removed.calls).toBe(calls);
});
