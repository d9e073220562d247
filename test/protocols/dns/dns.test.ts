/** Names of services in DNS, asked for with Node's resolver, and with messages that it would not send. */

import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { decode, encode, streamEncode, type Answer, type DecodedPacket, type Packet } from "dns-packet";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseSelectors } from "../../../src/base/lib/access-token.ts";
import { DnsServer } from "../../../src/base/net/dns-server.ts";
import { silentLogger } from "../../../src/base/observability/logger.ts";
import { hostLookups } from "../../../src/base/net/host-lookups.ts";
import { AliasAddresses } from "../../../src/protocols/dns/alias-addresses.ts";
import { defaultConfig } from "../../../src/base/config/options.ts";
import { openDnsPort } from "../../../src/protocols/dns/server.ts";
import type { Core } from "../../../src/serving/contract.ts";
import type { CoreOptions } from "../../../src/serving/core.ts";
import { policies } from "../../../src/serving/policy.ts";
import { noOutput } from "../../../src/serving/request.ts";
import { deregister, register } from "../../support/values/commands.ts";
import { localCore, aRequest } from "../../support/clusters/local-core.ts";
import type { LocalMember } from "../../support/clusters/local-member.ts";
import { seededRandom } from "../../support/random.ts";

interface Served {
  readonly core: Core;
  readonly member: LocalMember;
  readonly resolver: Resolver;
  /** Sends a datagram, and gives the response. */
  readonly ask: (message: Packet | Uint8Array) => Promise<DecodedPacket>;
  readonly dial: () => Socket;
}

async function serveDns(options: Partial<CoreOptions> = {}, reads = "services"): Promise<Served> {
  const { core, member } = localCore({ random: seededRandom(1), ...options });
  const server = await openDnsPort({
    core,
    listen: { host: "127.0.0.1", port: 0 },
    domains: defaultConfig().dnsDomains,
    datacenter: "dc1",
    reads: parseSelectors(reads),
  });
  onTestFinished(() => server.close());
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${server.port}`]);
  return {
    core,
    member,
    resolver,
    ask: async (message) => {
      const socket = createSocket("udp4");
      socket.send(message instanceof Uint8Array ? message : encode(message), server.port, "127.0.0.1");
      const [response] = (await once(socket, "message")) as [Buffer];
      socket.close();
      return decode(response);
    },
    dial: () => connect(server.port, "127.0.0.1"),
  };
}

function query(name: string, type: "A" | "SRV" | "AAAA" | "SOA" | "NS" = "SRV"): Packet {
  return { type: "query", id: 7, questions: [{ name, type }] };
}

function codeOf({ flags = 0 }: DecodedPacket): number {
  return flags & 15;
}

const codes = { done: 0, malformed: 1, failed: 2, unknownName: 3, notImplemented: 4, refused: 5 };

test("a resolver finds the healthy instances of a service, with ports, addresses and weights", async () => {
  const { member, resolver, ask } = await serveDns();
  member.commit(register("a", { host: "10.0.0.5", port: 8080, weight: 7 }));
  member.commit(register("b", { host: "2001:db8::7", port: 8081 }));
  member.commit(register("c", { host: "10.0.0.6", status: "draining" }));
  const found = (await resolver.resolveSrv("web.service.consul")).toSorted(
    (left, right) => left.port - right.port,
  );
  expect(found).toMatchObject([
    { name: "0a000005.addr.consul", port: 8080, weight: 7, priority: 1 },
    { name: "20010db8000000000000000000000007.addr.consul", port: 8081, weight: 1 },
  ]);
  expect(await resolver.resolve4(found[0]?.name ?? "")).toEqual(["10.0.0.5"]);
  expect(await resolver.resolve6(found[1]?.name ?? "")).toEqual(["2001:db8::7"]);
  expect(await resolver.resolve4("WEB.service.rollcall", { ttl: true })).toEqual([
    { address: "10.0.0.5", ttl: 1 },
  ]);
  const { additionals } = await ask(query("web.service.consul"));
  expect(additionals?.map(({ name }) => name).toSorted()).toEqual(found.map(({ name }) => name));
});

test("a name can have a tag, a protocol, a namespace and Consul's data center", async () => {
  const { member, resolver } = await serveDns();
  member.commit(register("a", { port: 1, tags: ["v1"] }));
  member.commit(register("b", { port: 2, tags: ["v2"] }));
  member.commit(register("c", { port: 3 }, "web.api"));
  member.commit({ ...register("d", { port: 4 }), namespace: "shop" });
  const portsOf = async (name: string): Promise<readonly number[]> =>
    (await resolver.resolveSrv(name)).map(({ port }) => port).toSorted((left, right) => left - right);
  expect(await portsOf("_web._tcp.service.consul")).toEqual([1, 2]);
  expect(await portsOf("_web._tcp.consul")).toEqual([1, 2]);
  expect(await portsOf("_web._v1.service.dc1.consul")).toEqual([1]);
  expect(await portsOf("v2.web.service.consul")).toEqual([2]);
  expect(await portsOf("web.api.service.consul")).toEqual([3]);
  expect(await portsOf("web.service.shop.ns.dc1.dc.consul")).toEqual([4]);
  expect(await portsOf("web.service.sHOp.ns.consul")).toEqual([4]);
});

test("names of services and tags have no case, and tags may have dots", async () => {
  const { member, resolver } = await serveDns();
  member.commit(register("a", { port: 1, tags: ["Green", "v1.2"] }, "OrderService"));
  member.commit(register("b", { port: 2 }, "orderservice"));
  const portsOf = async (name: string): Promise<readonly number[]> =>
    (await resolver.resolveSrv(name)).map(({ port }) => port).toSorted((left, right) => left - right);
  expect(await portsOf("orderservice.service.consul")).toEqual([1, 2]);
  expect(await portsOf("green.ORDERservice.service.consul")).toEqual([1]);
  expect(await portsOf("v1.2.orderservice.service.consul")).toEqual([1]);
});

test("a machine has the name under which it was registered, or else its address", async () => {
  const { member, resolver, ask } = await serveDns();
  member.commit({ ...register("db-1", { host: "10.0.0.7" }, "nodes"), namespace: "rollcall.consul" });
  expect(await resolver.resolve4("DB-1.node.consul")).toEqual(["10.0.0.7"]);
  expect(await resolver.resolve4("10.0.0.5.node.dc1.consul")).toEqual(["10.0.0.5"]);
  expect(codeOf(await ask(query("db-2.node.consul", "A")))).toBe(codes.unknownName);
  expect(codeOf(await ask(query("db-1.node.consul", "SRV")))).toBe(codes.done);
});

function mockLookups(...addresses: readonly string[]) {
  const found = addresses.map((address) => ({ address, family: address.includes(":") ? 6 : 4 }));
  const lookups = vi.spyOn(hostLookups, "addressesOf").mockResolvedValue(found);
  onTestFinished(() => lookups.mockRestore());
  return lookups;
}

test("a host name comes with its addresses, and only registered names are looked up", async () => {
  const lookups = mockLookups("10.0.0.9", "2001:db8::9");
  const { member, resolver, ask } = await serveDns();
  member.commit(register("a", { host: "web.example.com" }));
  expect(await resolver.resolveSrv("web.service.consul")).toMatchObject([{ name: "web.example.com" }]);
  expect((await ask(query("web.service.consul"))).additionals).toMatchObject([
    { type: "A", name: "web.example.com", data: "10.0.0.9" },
    { type: "AAAA", name: "web.example.com", data: "2001:db8::9" },
  ]);
  expect((await ask(query("web.service.consul", "A"))).answers).toMatchObject([
    { type: "A", name: "web.service.consul", data: "10.0.0.9" },
  ]);
  expect(await resolver.resolve6("web.service.consul")).toEqual(["2001:db8::9"]);
  for (const name of ["db.example.com", "db.example.com.node.consul", "db.service.consul"])
    expect((await ask(query(name, "A"))).answers).toEqual([]);
  expect(new Set(lookups.mock.calls.flat())).toEqual(new Set(["web.example.com"]));
});

test("a host name that the member cannot resolve is a CNAME that no cache keeps, unless another instance has an address", async () => {
  mockLookups();
  const { member, ask } = await serveDns();
  member.commit(register("a", { host: "web.example.com" }));
  const answers = async () => (await ask(query("web.service.consul", "A"))).answers;
  expect(await answers()).toMatchObject([{ type: "CNAME", ttl: 0, data: "web.example.com" }]);
  member.commit(register("b", { host: "10.0.0.5" }));
  expect(await answers()).toMatchObject([{ type: "A", data: "10.0.0.5" }]);
});

test("a host name that stands for a service which DNS does not show gives no address, and hides no other", async () => {
  const { member, resolver } = await serveDns({}, "services:web");
  member.commit(register("a", { host: "10.0.0.9" }, "db"));
  member.commit(register("a", { host: "db.service.consul" }));
  member.commit(register("b", { host: "10.0.0.5" }));
  expect(await resolver.resolve4("web.service.consul")).toEqual(["10.0.0.5"]);
});

test("a host name in our own domain is followed without a lookup, and a loop ends", async () => {
  const lookups = mockLookups();
  const { member, resolver, ask } = await serveDns();
  member.commit(register("a", { host: "10.0.0.5.node.consul" }));
  expect(await resolver.resolve4("web.service.consul")).toEqual(["10.0.0.5"]);
  member.commit(register("a", { host: "web.service.consul" }));
  expect((await ask(query("web.service.consul", "A"))).answers).toMatchObject([{ type: "CNAME" }]);
  expect(lookups).not.toHaveBeenCalled();
});

test("a host name keeps its address while the resolver hangs or fails, and loses it once the name is gone", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const lookups = mockLookups("10.0.0.9");
  const aliases = new AliasAddresses();
  const after = async (ms: number): Promise<readonly string[]> => {
    await vi.advanceTimersByTimeAsync(ms);
    return (await Promise.all([aliases.of("db"), vi.advanceTimersByTimeAsync(1_000)]))[0];
  };
  expect([await after(0), await after(3_000)]).toEqual([["10.0.0.9"], ["10.0.0.9"]]);
  const hanging = Promise.withResolvers<never>();
  lookups.mockReturnValue(hanging.promise);
  expect(await after(5_000)).toEqual(["10.0.0.9"]);
  expect(await aliases.of("db")).toEqual(["10.0.0.9"]);
  hanging.reject({ code: "EAI_AGAIN" });
  expect(await after(0)).toEqual(["10.0.0.9"]);
  expect(lookups).toHaveBeenCalledTimes(2);
  lookups.mockRejectedValue({ code: "ENOTFOUND" });
  expect(await after(5_000)).toEqual([]);
});

test("a slow resolver delays a query by a second only for a host name that was not looked up lately", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  mockLookups().mockImplementation(
    () => new Promise((resolve) => setTimeout(resolve, 800, [{ address: "10.0.0.9", family: 4 }])),
  );
  const aliases = new AliasAddresses();
  const delayAfter = async (ms: number): Promise<number> => {
    await vi.advanceTimersByTimeAsync(ms);
    const beganMs = performance.now();
    const asked = aliases.of("db").then((addresses) => ({ addresses, ms: performance.now() - beganMs }));
    await vi.advanceTimersByTimeAsync(1_000);
    expect((await asked).addresses).toEqual(["10.0.0.9"]);
    return (await asked).ms;
  };
  expect([await delayAfter(0), await delayAfter(10_000), await delayAfter(120_000)]).toEqual([800, 50, 800]);
});

test("the lookup for a health check does not wait behind the host names of a large service", async () => {
  const lookups = mockLookups("10.0.0.9");
  const aliases = new AliasAddresses();
  const all = Promise.all(Array.from({ length: 100 }, (_, i) => aliases.of(`h${i}.example.com`)));
  await hostLookups.addressesOf("checked.example.com");
  expect(await all).toEqual(Array(100).fill(["10.0.0.9"]));
  expect(lookups.mock.calls.flat().indexOf("checked.example.com")).toBeLessThan(20);
});

test("the members are the name servers of the domain, and the service consul until somebody registers one", async () => {
  const { member, resolver, ask } = await serveDns();
  const { answers, additionals } = await ask(query("consul", "NS"));
  expect(answers).toMatchObject([{ type: "NS", name: "consul", data: "7f000001.addr.consul" }]);
  expect(additionals).toMatchObject([{ type: "A", name: "7f000001.addr.consul", data: "127.0.0.1" }]);
  expect(await resolver.resolve4("consul.service.consul")).toEqual(["127.0.0.1"]);
  const servers = await resolver.resolveSrv("Consul.service.dc1.consul");
  // The leader has not heard of the fourth member.
  expect(new Set(servers.map(({ port }) => port))).toEqual(new Set([7501, 7502, 7503]));
  member.commit(register("a", { host: "10.0.0.5", port: 1 }, "consul"));
  expect(await resolver.resolve4("consul.service.consul")).toEqual(["10.0.0.5"]);
});

test("an unknown name differs from a name without such records, and both are soon asked for again", async () => {
  const { member, ask } = await serveDns();
  member.commit(register("a"));
  const negative = async (name: string, type: "A" | "AAAA" = "AAAA") => {
    const response = await ask(query(name, type));
    expect(response.answers).toEqual([]);
    expect(response.authorities).toMatchObject([
      { type: "SOA", name: "consul", ttl: 1, data: { minimum: 1 } },
    ]);
    return codeOf(response);
  };
  expect(await negative("web.service.consul")).toBe(codes.done);
  // Some resolvers ask for the end of a name first, and give up if that is unknown (RFC 9156).
  for (const name of ["consul", "service.consul", "_tcp.service.consul", "addr.consul", "dc1.consul"])
    expect(await negative(name), name).toBe(codes.done);
  expect(await negative("api.service.consul")).toBe(codes.unknownName);
  expect(await negative("web.service.dc2.consul")).toBe(codes.unknownName);
  member.commit(register("a", { status: "down" }));
  expect(await negative("web.service.consul", "A")).toBe(codes.unknownName);
});

test("a name exists while a name below it does, and a tag may begin with an underscore", async () => {
  const { member, resolver, ask } = await serveDns();
  member.commit(register("a", { port: 5060, tags: ["_sip._udp", "v1.2"] }));
  member.commit(register("a", {}, "pay.Api"));
  member.commit({ ...register("db.example.com", {}, "nodes"), namespace: "rollcall.consul" });
  expect(await resolver.resolveSrv("_sip._udp.web.service.consul")).toMatchObject([{ port: 5060 }]);
  const codeFor = async (name: string) => codeOf(await ask(query(`${name}.consul`, "A")));
  for (const name of ["_udp.web.service", "2.web.service", "api.service", "0.5.node", "example.com.node"])
    expect(await codeFor(name), name).toBe(codes.done);
  member.commit(deregister("a", "pay.Api"));
  for (const name of ["_tcp.web.service", "3.web.service", "api.service", "ample.com.node"])
    expect(await codeFor(name), name).toBe(codes.unknownName);
});

test("repeated queries reach all instances of a large service evenly, and the weights decide the order", async () => {
  const { member, ask } = await serveDns();
  const weights = Array.from({ length: 40 }, (_, i) => [0, 1, 1, 20][i % 4]!);
  for (const [i, weight] of weights.entries()) member.commit(register(`a${i}`, { port: 1 + i, weight }));
  const [listed, first] = [weights.map(() => 0), weights.map(() => 0)];
  for (let round = 0; round < 400; round += 1) {
    const { answers = [] } = await ask(query("web.service.consul"));
    const places = answers.map((one) => (one.type === "SRV" ? one.data.port - 1 : -1));
    for (const place of places) listed[place]! += 1;
    first[places[0]!]! += 1;
  }
  // Eleven fit, so each is expected 110 times.
  expect(Math.min(...listed)).toBeGreaterThan(80);
  expect(Math.max(...listed)).toBeLessThan(140);
  expect(first.reduce((sum, count, i) => sum + (weights[i] === 20 ? count : 0), 0)).toBeGreaterThan(320);
});

test("an error keeps EDNS, and an unknown version of it gets BADVERS", async () => {
  const { member, ask } = await serveDns();
  const edns = async (name: string, version = 0) => {
    const response = await ask(offering(1_232, query(name), version));
    return [codeOf(response), response.additionals];
  };
  expect(await edns("example.com")).toMatchObject([codes.refused, [{ type: "OPT", extendedRcode: 0 }]]);
  expect(await edns("web.service.consul", 1)).toMatchObject([0, [{ extendedRcode: 1, ednsVersion: 0 }]]);
  member.leaderId = null;
  member.stale = 4_000_000;
  expect(await edns("web.service.consul")).toMatchObject([codes.failed, [{ type: "OPT" }]]);
});

function offering(udpPayloadSize: number, packet: Packet, ednsVersion = 0): Packet {
  const fixed = { extendedRcode: 0, ednsVersion, flags: 0, flag_do: false };
  const edns: Answer = { type: "OPT", name: ".", udpPayloadSize, options: [], ...fixed };
  return { ...packet, additionals: [edns] };
}

test("a response over UDP fills the size that the client offers, and is truncated beyond it", async () => {
  const { member, resolver, ask } = await serveDns();
  for (let i = 0; i < 100; i += 1) member.commit(register(`a${i}`, { host: `10.0.0.${i}`, port: 1 + i }));
  const srv = query("web.service.consul");
  for (const [asked, bytesMax] of [
    [srv, 512],
    [query("web.service.consul", "A"), 512],
    [offering(100, srv), 512],
    [offering(1_232, srv), 1_232],
  ] as const) {
    expect((await ask(asked)).flag_tc).toBe(true);
    expect(decode.bytes).toBeLessThanOrEqual(bytesMax);
    expect(decode.bytes).toBeGreaterThan(bytesMax - 40);
  }
  // As HAProxy asks.
  const whole = await ask(offering(8_192, srv));
  expect(whole.flag_tc).toBe(false);
  expect(whole.answers?.map(({ name }) => name)).toEqual(Array(100).fill("web.service.consul"));
  expect(whole.additionals?.filter(({ type }) => type === "A")).toHaveLength(100);
  // Node's resolver retries over TCP.
  expect(await resolver.resolveSrv("web.service.consul")).toHaveLength(100);
});

test("additional records end within 16 KiB, as systemd-resolved needs, and the answers go on", async () => {
  const { member, ask } = await serveDns();
  const sizesWith = async (instances: number) => {
    for (let i = 0; i < instances; i += 1)
      member.commit(register(`a${i}`, { host: `10.0.${i >> 8}.${i & 255}` }));
    const { answers, additionals } = await ask(offering(65_535, query("web.service.consul")));
    return [answers?.length, additionals?.filter(({ type }) => type === "A").length];
  };
  expect(await sizesWith(200)).toEqual([200, 200]);
  expect(await sizesWith(420)).toEqual([420, 0]);
});

test("a host name that DNS cannot express does not hide the other instances", async () => {
  const { member, resolver } = await serveDns();
  member.commit(register("a", { host: `${"x".repeat(200)}.example.com` }));
  member.commit(register("b", { host: "web.example.com" }));
  expect(await resolver.resolveSrv("web.service.consul")).toMatchObject([{ name: "web.example.com" }]);
});

test("what is no query for a service is refused, or gets no response", async () => {
  const { ask, dial } = await serveDns();
  expect(codeOf(await ask(query("example.com", "A")))).toBe(codes.refused);
  expect(codeOf(await ask(query("notconsul", "A")))).toBe(codes.refused);
  expect(codeOf(await ask(Buffer.from("000700000001000000000000ff", "hex")))).toBe(codes.malformed);
  expect(codeOf(await ask(query("caf\u00e9.service.consul")))).toBe(codes.malformed);
  expect(codeOf(await ask({ ...query("web.service.consul"), flags: 5 << 11 }))).toBe(codes.notImplemented);
  for (const garbage of ["GET / HTTP/1.1\r\n\r\n", "\0\x03abc", streamEncode({ type: "response", id: 1 })]) {
    const socket = dial();
    socket.write(garbage);
    socket.resume();
    await once(socket, "close");
  }
});

test("without a leader the last known instances are served, until they are too old", async () => {
  const { member, resolver, ask } = await serveDns();
  member.commit(register("a"));
  member.leaderId = null;
  member.stale = 600_000;
  expect(await resolver.resolve4("web.service.consul")).toEqual(["10.0.0.1"]);
  member.stale = 4_000_000;
  expect(codeOf(await ask(query("web.service.consul")))).toBe(codes.failed);
});

test("the rate limit for reads applies to each address, apart from its reads in other protocols", async () => {
  const { core, member, ask } = await serveDns({ rates: { reads: 0.2, writes: 0 } });
  member.commit(register("a", { host: "10.0.0.5" }));
  const asked = query("web.service.consul");
  expect([codeOf(await ask(asked)), codeOf(await ask(asked))]).toEqual([codes.done, codes.done]);
  const refused = await ask(asked);
  expect([codeOf(refused), refused.questions]).toMatchObject([codes.failed, asked.questions]);
  const overHttp = { ...aRequest(noOutput), address: "127.0.0.1" };
  expect(() => core.identify(overHttp, policies.readService)).not.toThrow();
});

test("a TCP client that closes its own direction gets the response, and then the end of the connection", async () => {
  const listen = { host: "127.0.0.1", port: 0 };
  const hasEnded = Promise.withResolvers<void>();
  const respond = async (message: Buffer) => {
    await hasEnded.promise;
    for (let turn = 0; turn < 5; turn += 1) await nextTurn();
    return message;
  };
  const server = await DnsServer.open({ listen, respond, logger: silentLogger });
  onTestFinished(() => server.close());
  const sent = streamEncode(query("web.service.consul"));
  const socket = connect({ ...listen, port: server.port }).end(sent, hasEnded.resolve);
  expect(Buffer.concat(await socket.toArray())).toEqual(sent);
});

test("DNS shows only the services that its option names, and refuses the others", async () => {
  const { member, ask } = await serveDns({}, "default/services");
  member.commit(register("a", { host: "10.0.0.5" }));
  member.commit({ ...register("b", { host: "10.0.0.6" }), namespace: "shop" });
  expect((await ask(query("web.service.consul", "A"))).answers).toMatchObject([{ data: "10.0.0.5" }]);
  expect(codeOf(await ask(query("web.service.shop.ns.consul", "A")))).toBe(codes.refused);
  expect(codeOf(await ask(query("other.service.consul", "A")))).toBe(codes.unknownName);
});

test("DNS does not tell that the name of a hidden service ends with the name that was asked for", async () => {
  const { member, ask } = await serveDns({}, "services:we");
  for (const service of ["secret.west", "web.well"]) member.commit(register("a", {}, service));
  expect(codeOf(await ask(query("west.service.consul")))).toBe(codes.unknownName);
  expect(codeOf(await ask(query("well.service.consul")))).toBe(codes.done);
});

test("DNS that is limited to a prefix finds its services by a tag, and in any case", async () => {
  const { member, ask } = await serveDns({}, "services:we");
  member.commit(register("a", { tags: ["v1"] }));
  member.commit({ ...register("b"), service: "db" });
  for (const name of ["v1.web", "WEB"])
    expect((await ask(query(`${name}.service.consul`))).answers).toHaveLength(1);
  expect(codeOf(await ask(query("db.service.consul")))).toBe(codes.refused);
  expect(codeOf(await ask(query("_tcp.service.consul")))).toBe(codes.done);
});
