// DNS through the agent, to a member in this process.

import { decode, DNSSEC_OK, encode, type Packet } from "dns-packet";
import * as fc from "fast-check";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { DnsForwarder } from "../../src/agent/forward/dns.ts";
import { Failover } from "../../src/agent/forward/failover.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { consulRoutes } from "../../src/protocols/consul/routes.ts";
import { dnsRoute } from "../../src/protocols/dns/over-http.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { restoreClock, stopClock } from "../support/time/fake-clock.ts";

const edns = { additionals: [{ type: "OPT", name: ".", udpPayloadSize: 4_096 }] } as Packet;
const queryFor = (name: string, more: Packet = {}) =>
  encode({ id: 1, questions: [{ name, type: "A" }], ...more });

afterEach(restoreClock);

async function start(instances = 1) {
  // If the member is late, the agent gives its last answer.
  stopClock();
  const consul = await serveConsul();
  const routes = [...consulRoutes("dc1"), dnsRoute(["consul"], "dc1")];
  const port = await consul.server.open({ host: "127.0.0.1", port: 0 }, routes);
  for (let i = 1; i <= instances; i += 1)
    await consul.put("/agent/service/register", {
      Name: "web",
      ID: `w${i}`,
      Address: `192.0.2.${i}`,
      Port: 80,
    });
  const members = new Failover([`http://127.0.0.1:${port}`], silentLogger);
  const cut = (): void => members.close();
  onTestFinished(cut);
  const dns = new DnsForwarder(members, silentLogger);
  const ask = async (name: string, more: Packet = {}, transport: "udp" | "tcp" = "udp") =>
    decode((await dns.respond(queryFor(name, more), { transport, address: "" }, ""))!);
  return { consul, dns, ask, cut };
}

test("the last answer serves any client while no member responds", async () => {
  const { ask, cut } = await start();
  await ask("web.service.consul", edns);
  cut();
  expect(await ask("WeB.service.consul", { id: 9 })).toMatchObject({
    id: 9,
    questions: [{ name: "WeB.service.consul" }],
    answers: [{ data: "192.0.2.1" }],
    additionals: [],
  });
  expect(await ask("db.service.consul")).toMatchObject({ rcode: "SERVFAIL" });
});

test("a removed service is gone at once, and does not return in an outage", async () => {
  const { consul, ask, cut } = await start();
  await ask("web.service.consul");
  await consul.put("/agent/service/deregister/w1");
  expect(await ask("web.service.consul")).toMatchObject({ rcode: "NXDOMAIN" });
  cut();
  expect(await ask("web.service.consul")).toMatchObject({ rcode: "NXDOMAIN" });
});

test("a long answer is truncated for UDP and whole for TCP, also in an outage", async () => {
  const { ask, cut } = await start(40);
  for (const step of [() => {}, cut]) {
    step();
    expect(await ask("web.service.consul")).toMatchObject({ flag_tc: true, flag_aa: true });
    expect((await ask("web.service.consul", {}, "tcp")).answers).toHaveLength(40);
  }
});

test("in an outage, a resolver that takes only 100 records gets them from the answer of another client", async () => {
  const { ask, cut } = await start(101);
  expect((await ask("web.service.consul", edns)).answers).toHaveLength(101);
  cut();
  const asBind = { additionals: [{ type: "OPT", name: ".", flags: DNSSEC_OK }] } as Packet;
  const response = await ask("web.service.consul", asBind, "tcp");
  expect([response.answers?.length, response.additionals]).toMatchObject([100, [{ flag_do: true }]]);
});

test("the oldest answers give way to new ones", async () => {
  let status = 200;
  const send = () => Promise.resolve({ status, headers: {}, body: Buffer.alloc(60_000) });
  const dns = new DnsForwarder({ send }, silentLogger);
  const ask = (i: number) => dns.respond(queryFor(`s${i}.consul`), { transport: "tcp", address: "" }, "");
  for (let i = 0; i < 100; i += 1) await ask(i);
  status = 500;
  expect(decode((await ask(0))!)).toMatchObject({ rcode: "SERVFAIL" });
  expect(decode((await ask(99))!)).toMatchObject({ rcode: "NOERROR" });
});

test("a damaged query gets a response with its id, or none", async () => {
  const { dns } = await start();
  const whole = queryFor("web.service.consul", edns);
  const property = fc.property(
    fc.nat(whole.length - 1),
    fc.nat(255),
    fc.nat(200),
    async (at, byte, length) => {
      const query = Buffer.from(whole)
        .fill(byte, at, at + 1)
        .subarray(0, length);
      const response = await dns.respond(query, { transport: "udp", address: "" }, "");
      expect((response ?? query).subarray(0, 2)).toEqual(query.subarray(0, 2));
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 300 });
});
