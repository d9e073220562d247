/** TLS modes and trusted proxies, at each kind of port. */

import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { Agent, get } from "node:https";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from "node:tls";
import { encode } from "dns-packet";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { options } from "../../../src/base/config/options.ts";
import { tlsModeOf } from "../../../src/base/config/tls-modes.ts";
import { JuteWriter } from "../../../src/base/lib/jute.ts";
import { openDnsPort } from "../../../src/protocols/dns/server.ts";
import { etcdServer } from "../../../src/protocols/etcd/server.ts";
import { zooKeeperServer } from "../../../src/protocols/zookeeper/server.ts";
import { replaceRecord } from "../../../src/protocols/common/records.ts";
import { serve, type ServeOptions } from "../../protocols/native/harness.ts";
import { certificatesFor, fromIntermediateCa } from "../../support/machine/certificates.ts";
import { EtcdClient } from "../../support/clients/etcd-client.ts";
import { restoreClock, stopClock } from "../../support/time/fake-clock.ts";

afterEach(restoreClock);

const listen = { host: "127.0.0.1", port: 0 };
const proxy = "127.0.0.1/32";
const headerFor = (client: string): string => `PROXY TCP4 ${client} 10.0.0.1 50000 7401\r\n`;
const request = (path: string, headers = ""): string =>
  `GET ${path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n${headers}\r\n`;

interface Route {
  /** Sent first, and without TLS. */
  readonly header?: string;
  readonly tls?: ConnectionOptions;
}

async function dial(port: number, { header = "", tls }: Route = {}): Promise<Socket> {
  const socket = connect(port, "127.0.0.1").on("error", () => {});
  onTestFinished(() => void socket.destroy());
  await new Promise((resolve) => socket.write(header, resolve));
  return tls === undefined ? socket : connectTls({ ...tls, socket, host: "127.0.0.1" });
}

async function exchange(port: number, bytes: string, route?: Route): Promise<string> {
  const socket = await dial(port, route);
  socket.write(bytes);
  return text(socket);
}

async function servePorts(given: ServeOptions) {
  const served = await serve(given);
  const { server, core, port } = served;
  const etcd = await server.openProtocol(listen, (shared) => etcdServer(shared, []), "etcd", given.mode);
  const zooKeeper = await server.openProtocol(listen, zooKeeperServer, "zookeeper", given.mode);
  const spy = vi.spyOn(core, "serve");
  const last = () => ({
    address: spy.mock.lastCall?.[0].address,
    isEncrypted: spy.mock.lastCall?.[0].isEncrypted,
  });
  const etcdClient = async (route: Route): Promise<EtcdClient> => {
    const socket = await dial(etcd, {
      ...route,
      ...(route.tls && { tls: { ...route.tls, ALPNProtocols: ["h2"] } }),
    });
    return new EtcdClient("http://localhost", { createConnection: () => socket });
  };
  /** Each makes one request, and rejects unless it is served. */
  const clients = {
    http: async (route: Route) =>
      expect(await exchange(port, request("/livez"), route)).toMatch(/^HTTP\/1.1 200/),
    json: async (route: Route) =>
      expect(await exchange(etcd, request("/version"), route)).toMatch(/^HTTP\/1.1 200/),
    grpc: async (route: Route) => {
      await (await etcdClient(route)).ask("status", {});
    },
    zooKeeper: async (route: Route) => {
      const socket = await dial(zooKeeper, route);
      socket.write(new JuteWriter().int(0).long(0).int(4_000).long(0).buffer(Buffer.alloc(16)).frame());
      expect((await socket[Symbol.asyncIterator]().next()).done).toBe(false);
    },
  };
  return { ...served, etcd, zooKeeper, last, etcdClient, clients };
}

test("a port's mode is its own entry, or else the entry without a port, and plain without a certificate", () => {
  const modesFor = (given: string, tlsCertFile: string | null = "tls.crt"): string[] =>
    (["native", "etcd", "dns"] as const).map((port) =>
      tlsModeOf({ tlsCertFile, tlsMode: options.tlsMode.parse(given) }, port),
    );
  expect(modesFor("etcd=plain, both")).toEqual(["both", "plain", "plain"]);
  expect(modesFor("etcd=both")).toEqual(["tls", "both", "plain"]);
  expect(modesFor("both", null)).toEqual(["plain", "plain", "plain"]);
  for (const wrong of ["", "yes", "dns=tls", "others=tls", "etcd=", "tls,both", "etcd=tls,etcd=tls"])
    expect(() => modesFor(wrong), wrong).toThrow(/MODE|one mode/);
});

test.for(["plain", "both", "tls"] as const)(
  "in mode %s, every protocol takes only what the mode allows",
  async (mode) => {
    const tls = certificatesFor("n1").of("n1");
    const { clients, last, zooKeeper } = await servePorts({ tls, mode });
    for (const isEncrypted of [false, true]) {
      const route = isEncrypted ? { tls: { ca: tls.ca } } : {};
      const isAllowed = mode === "both" || isEncrypted === (mode === "tls");
      for (const [name, ask] of Object.entries(clients)) {
        const seen = await ask(route).then(last, () => "refused");
        expect(seen, name).toEqual(isAllowed ? { address: "127.0.0.1", isEncrypted } : "refused");
      }
      expect(await exchange(zooKeeper, "ruok", route).catch(() => "")).toBe(isAllowed ? "imok" : "");
    }
  },
);

test("a plain HTTP client reads that the port needs TLS", async () => {
  const { port, etcd } = await servePorts({ tls: certificatesFor("n1").of("n1") });
  for (const one of [port, etcd])
    expect(await exchange(one, request("/livez"))).toMatch(/^HTTP\/1.1 400 .*This port needs TLS/s);
});

test("every port shows a new certificate from the next connection on", async () => {
  const [before, after] = [certificatesFor("n1").of("n1"), certificatesFor("n1").of("n1")];
  const { server, clients } = await servePorts({ tls: before, mode: "both" });
  server.setTls(after);
  for (const ask of Object.values(clients)) await ask({ tls: { ca: after.ca } });
  await expect(clients.http({ tls: { ca: before.ca } })).rejects.toThrow(/certificate/);
});

test.for(["TLSv1.2", "TLSv1.3"] as const)(
  "with %s, a client that offers its earlier session shows all its CAs again. Only a port without a CA resumes sessions",
  async (maxVersion) => {
    const certificates = certificatesFor("n1");
    const tls = certificates.of("n1");
    const { server, core, port } = await serve({ tls });
    const serveRequest = core.serve.bind(core);
    let chain: readonly unknown[] = [];
    // Read at once, because a closed connection no longer has its certificates.
    vi.spyOn(core, "serve").mockImplementation((incoming, ...rest) => {
      chain = incoming.credentials()?.chain ?? [];
      return serveRequest(incoming, ...rest);
    });
    const client = { ...fromIntermediateCa(certificates), ca: tls.ca, maxVersion };
    const secondVisit = async () => {
      const agent = new Agent(client);
      const visit = async () => {
        const [response] = (await once(get(`https://127.0.0.1:${port}/livez`, { agent }), "response")) as [
          IncomingMessage,
        ];
        const isResumed = (response.socket as TLSSocket).isSessionReused();
        await text(response);
        return { isResumed, certificates: chain.length };
      };
      await visit();
      return visit();
    };
    expect(await secondVisit()).toEqual({ isResumed: false, certificates: 3 });
    server.setTls({ ...tls, ca: null });
    expect((await secondVisit()).isResumed).toBe(true);
  },
);

test("the URLs of members have the scheme that the client uses", async () => {
  const tls = certificatesFor("n1").of("n1");
  const { port, etcd, etcdClient, member, core } = await servePorts({ tls, mode: "both" });
  const secure = { tls: { ca: tls.ca } };
  expect(await exchange(port, request("/v1/cluster"))).toMatch(/"clientUrl": ?"http:/);
  expect(await exchange(port, request("/v1/cluster"), secure)).toMatch(/"clientUrl": ?"https:/);

  const picture = await member.cluster();
  const members = ["n1", "n2", "n3"].map((id) => ({ ...picture.members[0]!, id }));
  vi.spyOn(member, "cluster").mockResolvedValue({ ...picture, members });
  await replaceRecord(core.own, "etcd/n2", Buffer.from("http://n2:2379"));
  await replaceRecord(core.own, "etcd/n3", Buffer.from("https://n3:2379"));
  const urlsFor = async (route: Route) =>
    (await (await etcdClient(route)).ask("memberList", {})).members.flatMap(({ clientUrls }) => clientUrls);
  expect(await urlsFor({})).toEqual([`http://127.0.0.1:${etcd}`, "http://n2:2379"]);
  expect(await urlsFor(secure)).toEqual([`https://127.0.0.1:${etcd}`, "https://n2:2379", "https://n3:2379"]);
});

test("a trusted proxy may name the client in every protocol, with and without TLS", async () => {
  const tls = certificatesFor("n1").of("n1");
  const { clients, last, core } = await servePorts({ tls, mode: "both", trustedProxies: [proxy] });
  const headers = { "10.0.0.7": headerFor("10.0.0.7"), "127.0.0.1": "" };
  for (const [name, ask] of Object.entries(clients))
    for (const [address, header] of Object.entries(headers))
      for (const isEncrypted of [false, true]) {
        await ask({ header, ...(isEncrypted && { tls: { ca: tls.ca } }) });
        expect(last(), name).toEqual({ address, isEncrypted });
      }

  const dns = await openDnsPort({
    core,
    listen,
    domains: ["consul"],
    datacenter: "dc1",
    trustedProxies: [proxy],
  });
  onTestFinished(() => dns.close());
  const socket = await dial(dns.port, { header: headerFor("10.0.0.8") });
  const query = encode({ type: "query", questions: [{ type: "A", name: "web.service.consul" }] });
  socket.write(Buffer.concat([Buffer.of(0, query.length), query]));
  await once(socket, "data");
  expect(last().address).toBe("10.0.0.8");
});

test.for([
  ["the rightmost entry", "", "10.9.9.9, 10.0.0.7", "10.0.0.7"],
  ["the entry before further proxies", "", "10.9.9.9, 10.0.0.7, 10.1.0.1, 127.0.0.1", "10.0.0.7"],
  ["an entry without its port", "", "[FD00:0::7]:50000", "fd00::7"],
  ["an IPv4 address in its usual form", "", "::ffff:10.0.0.7", "10.0.0.7"],
  ["the proxy, if its entry is no address", "", "10.9.9.9, unknown", "127.0.0.1"],
  ["the proxy, if its client is on the proxy's machine", headerFor("10.1.0.1"), "127.0.0.1", "10.1.0.1"],
  ["the PROXY header's client, whatever that client says", headerFor("10.0.0.7"), "10.9.9.9", "10.0.0.7"],
  ["the proxy, if its PROXY header names nobody", "PROXY UNKNOWN\r\n", "10.9.9.9", "127.0.0.1"],
  ["named by a second proxy behind the PROXY header", headerFor("10.1.0.1"), "10.0.0.7", "10.0.0.7"],
] as const)("with X-Forwarded-For, the client is %s", async ([, header, forwarded, address]) => {
  const { port, last, etcdClient } = await servePorts({ trustedProxies: [proxy, "10.1.0.0/16"] });
  await exchange(port, request("/livez", `X-Forwarded-For: ${forwarded}\r\nX-Forwarded-Proto: https\r\n`), {
    header,
  });
  expect(last()).toEqual({ address, isEncrypted: false });
  const client = await etcdClient({ header });
  client.headers["x-forwarded-for"] = forwarded;
  await client.ask("status", {});
  expect(last().address).toBe(address);
});

test("nobody but a trusted proxy can name a client", async () => {
  const { port, last, clients } = await servePorts({ trustedProxies: ["10.1.0.0/16"] });
  await exchange(port, request("/livez", "X-Forwarded-For: 10.0.0.7\r\n"));
  expect(last().address).toBe("127.0.0.1");
  const header = headerFor("10.0.0.7");
  expect(await exchange(port, header + request("/livez"))).toMatch(/^HTTP\/1.1 400 .*--trusted-proxies/s);
  for (const [name, ask] of Object.entries(clients)) await expect(ask({ header }), name).rejects.toThrow(/./);
});

test("a client behind a proxy cannot add a PROXY header of its own", async () => {
  const { port } = await servePorts({ trustedProxies: [proxy] });
  const response = await exchange(port, headerFor("10.0.0.7") + headerFor("10.9.9.9") + request("/livez"));
  expect(response).toMatch(/^HTTP\/1.1 400/);
});

test("a connection that stops before its protocol begins is closed", async () => {
  const tls = certificatesFor("n1").of("n1");
  const { etcd } = await servePorts({
    tls,
    mode: "both",
    trustedProxies: [proxy],
    timeouts: { bodyMs: 100 },
  });
  const begins = [
    "",
    "PR",
    "PRI * HTTP/2.0",
    "PROXY TCP4",
    "PROXY x\r\n",
    headerFor("10.0.0.7"),
    "\u0016\u0003",
    "\u0016garbage",
  ];
  const sockets = await Promise.all(begins.map((header) => dial(etcd, { header })));
  await vi.waitFor(
    () => expect(sockets.map((socket) => socket.resume().destroyed)).not.toContain(false),
    20_000,
  );
});

test("a refused client that never closes its side is disconnected", async () => {
  stopClock();
  const { port, get } = await serve();
  const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
  onTestFinished(() => void socket.destroy());
  socket.write("garbage\r\n\r\n");
  await once(socket.resume(), "end");
  const open = async () =>
    /^rollcall_\w*connections(?:{.*})? (\d+)$/m.exec((await get("/metrics")).text)?.[1];
  // The request for the metrics is one of them.
  expect(await open()).toBe("2");
  vi.advanceTimersByTime(5_000);
  await expect.poll(open).toBe("1");
});

test("a stop does not wait for connections that have sent no request", async () => {
  const tls = certificatesFor("n1").of("n1");
  const { port, server } = await servePorts({ tls, mode: "both" });
  const silent = await dial(port);
  const halfway = await dial(port, { header: "\u0016\u0003" });
  await exchange(port, request("/livez"));
  await server.stop(600_000);
  await vi.waitFor(
    () => expect([silent.resume().destroyed, halfway.resume().destroyed]).not.toContain(false),
    20_000,
  );
});
