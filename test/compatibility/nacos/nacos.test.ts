import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { nacosRoutes } from "../../../src/protocols/nacos/http/routes.ts";
import { grpcPortOffset, nacosServer } from "../../../src/protocols/nacos/grpc/server.ts";
import { serve } from "../../protocols/native/harness.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { freePortRun, freePorts } from "../../support/machine/free-ports.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { build, comeAndGo, startAs, startServers, tokenFlags, tokensFor, type Tokens } from "../clients.ts";

test("Nacos' client for Go 2.3.6", async (context) => {
  const command = build(context, "nacos/go");
  const servers = await startServers("nacos-listen");
  // Instances leave with the connections of their clients. So nothing waits for a lease.
  await comeAndGo(servers, { command, registry: servers.addresses.join(","), leaseMs: 0 });
});

test("npm `nacos` 2.6.3", async (context) => {
  const command = build(context, "nacos/node");
  const servers = await startServers("nacos-listen");
  // Then an instance without heartbeats is unhealthy.
  await comeAndGo(servers, { command, registry: servers.addresses.join(","), leaseMs: 15_000 });
});

test("a configuration that npm `nacos` publishes reaches Nacos' client for Go at another member", async (context) => {
  const [go, node] = [build(context, "nacos/go"), build(context, "nacos/node")];
  const { addresses } = await startServers("nacos-listen", { tokens: tokensFor("configurations:greeting") });
  const listener = startAs("consumer", `${go} listen ${addresses[1]}`);
  await listener.printed("listening");
  for (const text of ["hello", "good morning"]) {
    const publisher = startAs("provider", `${node} publish '${text}' ${addresses[0]}`);
    expect(await publisher.ended(), publisher.output).toBe(0);
    await listener.printed(`greeting is ${text}`);
  }
});

test("Nacos' client for Java 3.2.1", async (context) => {
  const command = build(context, "nacos/java");
  const servers = await startServers("nacos-listen");
  await comeAndGo(servers, { command, registry: servers.addresses.join(","), leaseMs: 0 });
});

test("Nacos' client for Go 1.0.9, on which kratos' registry stands", async (context) => {
  const command = build(context, "nacos/go1");
  const servers = await startServers("nacos-listen");
  await comeAndGo(servers, { command, registry: servers.addresses.join(","), leaseMs: 15_000 });
});

test("Nacos' client for Python 3.2.0", async (context) => {
  const command = build(context, "nacos/python");
  const servers = await startServers("nacos-listen");
  await comeAndGo(servers, { command, registry: servers.addresses.join(","), leaseMs: 0 });
});

test("services of Spring Cloud Alibaba 2025.1.0.0 of two teams call each other while members are killed", async (context) => {
  const team = (name: string) => ({
    read: ["services", "configurations:greeting"],
    write: [`services:${name}`],
  });
  expect(await failedCalls(build(context, "nacos/spring"), { one: team("one"), two: team("two") })).toEqual(
    [],
  );
});

test("services of Dubbo 3.3.7 call each other while members are killed", async (context) => {
  // Dubbo derives the names of its services and configurations from the interface, which both programs share.
  const team = { write: ["default/services", "default/configurations"] };
  expect(await failedCalls(build(context, "nacos/dubbo"), { one: team, two: team })).toEqual([]);
});

test("clients for Go and Java log in with a token, over TLS", async (context) => {
  const [go, java] = [build(context, "nacos/go"), build(context, "nacos/java")];
  const certificates = certificatesFor("n1");
  const authority = certificates.file("ca.crt");
  const sha256 = createHash("sha256").update("secret").digest();
  const { server, member } = await serve({
    tls: { ...certificates.of("n1"), ca: null },
    tokens: [{ name: "app", sha256, rights: ["read", "write"], namespace: null, servicePrefix: "echo" }],
  });
  const port = await freePortRun([0, grpcPortOffset]);
  await server.open({ host: "127.0.0.1", port }, nacosRoutes, "nacos");
  await server.openProtocol({ host: "127.0.0.1", port: port + grpcPortOffset }, nacosServer, "nacos");

  const registry = `https://127.0.0.1:${port}`;
  const clientForGo = `env TOKEN=secret CA_FILE=${authority} ${go}`;
  const options = {
    "tls.enable": "true",
    "tls.client.authServer": "true",
    "tls.client.trustCertPath": authority,
    "nacos.remote.client.rpc.tls.enable": "true",
    "nacos.remote.client.rpc.tls.trustAll": "false",
    "nacos.remote.client.rpc.tls.trustCollectionChainPath": `file:${authority}`,
  };
  const forJava = Object.entries(options).map(([name, value]) => `-D${name}=${value}`);
  const clientForJava = `env TOKEN=secret JAVA_TOOL_OPTIONS='${forJava.join(" ")}' ${java}`;
  new ShellProcess(`${clientForGo} provide go ${registry}`);
  new ShellProcess(`${clientForJava} provide java ${registry}`);
  for (const client of [clientForGo, clientForJava])
    await new ShellProcess(`${client} consume ${registry}`).printed("2 listed, answers from go java");
  // Java's client may register twice.
  const registrations = member.submitted.filter(({ command }) => command.kind === "register");
  expect(new Set(registrations.map(({ options: { by } }) => by))).toEqual(new Set(["app"]));
});

test("clients of Nacos, Consul and DNS list the same instances", async (context) => {
  const [nacos, consul, dns] = ["nacos/go", "consul/go", "dns/node"].map((folder) => build(context, folder));
  const cluster = await TestCluster.prepare();
  const tokens = tokenFlags(cluster);
  const ports = [await freePortRun([0, grpcPortOffset]), ...(await freePorts(2))];
  const [forNacos, forConsul, forDns] = ports.map((port) => `127.0.0.1:${port}`);
  const [n1, n2, n3] = cluster.members;
  n1!.start({ ...tokens, "nacos-listen": forNacos! });
  n2!.start({ ...tokens, "consul-listen": forConsul! });
  n3!.start({ ...tokens, "dns-listen": forDns!, "dns-reads": "services" });
  await cluster.ready();
  for (const name of ["one", "two"]) startAs("provider", `${nacos} provide ${name} ${forNacos}`);
  const consumers = [
    `${nacos} consume ${forNacos}`,
    `${consul} consume ${forConsul}`,
    // It can also register, over HTTP.
    `${dns} consume ${new URL(n3!.clientUrl).host}/${forDns}`,
  ];
  const listed = consumers.map((command) =>
    startAs("consumer", command).printed("2 listed, answers from one two"),
  );
  await expect(Promise.all(listed)).resolves.toHaveLength(3);
});

/**
 * Two services call each other while each member is killed and starts again. Resolves with the errors of calls, when
 * both services have heard of all changes of their configuration.
 */
async function failedCalls(command: string, tokens: Tokens): Promise<readonly string[]> {
  const { cluster, addresses } = await startServers("nacos-listen", { tokens });
  const publish = async (greeting: string, member: number): Promise<void> => {
    const form = { dataId: "greeting", group: "APP", content: `greeting=${greeting}`, accessToken: "admin" };
    const target = `http://${addresses[member]}/nacos/v1/cs/configs`;
    const response = await fetch(target, { method: "POST", body: new URLSearchParams(form) });
    expect(await response.text()).toBe("true");
  };
  await publish("hello", 0);
  const registry = addresses.join(",");
  const one = startAs("one", `${command} call one two ${registry}`);
  const two = startAs("two", `${command} call two one ${registry}`);
  const bothSay = async (greeting: string): Promise<void> => {
    await one.printed(`two says ${greeting}`, one.output.length);
    await two.printed(`one says ${greeting}`, two.output.length);
  };
  const greet = (): boolean => [one, two].every(({ output }) => output.includes(" says hello"));
  await waitFor(greet, { what: "both services have started", withinMs: 300_000 });
  for (const [i, member] of cluster.members.entries()) {
    await member.kill();
    await publish(`hello without ${member.id}`, (i + 1) % addresses.length);
    await bothSay(`hello without ${member.id}`);
    await leaseEnds(cluster, cluster.running[0]!);
    member.start();
    await cluster.ready();
  }
  await bothSay("hello");
  expect(one.output + two.output).not.toContain("may not");
  return `${one.output}${two.output}`.split("\n").filter((line) => line.startsWith("failed"));
}

/** Waits for as long as an instance stays whose client finds no other member. */
async function leaseEnds(cluster: TestCluster, member: MemberProcess): Promise<void> {
  const path = "/v1/services/other/instances/one";
  await cluster.request(member, "PUT", path, { host: "127.0.0.1", port: 1, ttlMs: 30_000 });
  const isGone = async (): Promise<boolean> => (await cluster.request(member, "GET", path)).status === 404;
  // The instance can get twice its TTL. Cluster time pauses after an election, so a member that has just restarted
  // may still count as failed when it takes the registration.
  await waitFor(isGone, { what: "the lease ends", withinMs: 90_000, everyMs: 500 });
}
