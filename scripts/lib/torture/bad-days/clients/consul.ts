/** Imitates Spring Cloud Consul: it registers only once, and does not repeat a heartbeat that has failed. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../../../test/support/wait-for.ts";
import type { Site } from "../site.ts";
import { httpCaller, type Call } from "./http.ts";
import { port, repeat, type Deliver, type Protocol, type Provider, type Target, urlOf } from "./protocol.ts";

const timeoutMs = 600_000;
const heartbeatMs = 20_000;

async function register(
  site: Target,
  { service, host }: Provider,
  Port: number,
  check: object,
): Promise<Call> {
  const call = httpCaller(urlOf(site, "consul"), site.token, timeoutMs);
  const Check = { ...check, DeregisterCriticalServiceAfter: "1m" };
  const body = { ID: host, Name: service, Address: host, Port, Check };
  const isRegistered = async (): Promise<boolean> =>
    (await call("PUT", "/v1/agent/service/register", body)).status === 200;
  await waitFor(isRegistered, { what: `${service} is registered`, everyMs: 1_000 });
  return call;
}

function consume(site: Target, service: string, deliver: Deliver): Promise<void> {
  const call = httpCaller(urlOf(site, "consul"), site.token, 15_000);
  let index = 0;
  return repeat(500, async () => {
    const { status, headers, body } = await call(
      "GET",
      `/v1/health/service/${service}?passing&wait=10s&index=${index}`,
    );
    if (status !== 200) return;
    index = Number(headers["x-consul-index"]);
    deliver((JSON.parse(body) as { Service: { Address: string } }[]).map(({ Service }) => Service.Address));
  });
}

export const consulHttp: Protocol<Site> = {
  title: "Consul HTTP",
  consume,
  async provide(site, provider) {
    const server = createServer((_, response) => void site.balancer.crossed().then(() => response.end()));
    await once(server.listen(0, provider.host), "listening");
    const own = (server.address() as AddressInfo).port;
    await register(site, provider, own, { HTTP: `http://${provider.host}:${own}/health`, Interval: "10s" });
  },
};

export const consulTtl: Protocol = {
  title: "Consul TTL",
  consume,
  async provide(site, provider) {
    const call = await register(site, provider, port, { TTL: "30s", Status: "passing" });
    await sleep(Math.random() * heartbeatMs);
    await repeat(heartbeatMs, () => call("PUT", `/v1/agent/check/pass/service:${provider.host}`));
  },
};
