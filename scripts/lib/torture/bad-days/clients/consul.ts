/** Imitates Spring Cloud Consul: it registers only once, and does not repeat a heartbeat that has failed. */

import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../../../test/support/time/wait-for.ts";
import { httpCaller, type Call } from "./http.ts";
import {
  addressOf,
  repeat,
  type Deliver,
  type Protocol,
  type Provider,
  type Service,
  type Target,
  urlOf,
} from "./protocol.ts";

const timeoutMs = 600_000;
const heartbeatMs = 20_000;

async function register(site: Target, { service, host, port }: Provider, check: object): Promise<Call> {
  const call = httpCaller(urlOf(site, "consul"), site.token, timeoutMs);
  const Check = { ...check, DeregisterCriticalServiceAfter: "1m" };
  const body = { ID: `${service}-${host}`, Name: service, Address: host, Port: port, Check };
  const isRegistered = async (): Promise<boolean> =>
    (await call("PUT", "/v1/agent/service/register", body)).status === 200;
  await waitFor(isRegistered, { what: `${service} is registered`, everyMs: 1_000 });
  return call;
}

function consume(site: Target, { service }: Service, deliver: Deliver): Promise<void> {
  const call = httpCaller(urlOf(site, "consul"), site.token, 15_000);
  let index = 0;
  return repeat(500, async () => {
    const { status, headers, body } = await call(
      "GET",
      `/v1/health/service/${service}?passing&wait=10s&index=${index}`,
    );
    if (status !== 200) return;
    index = Number(headers["x-consul-index"]);
    const entries = JSON.parse(body) as { Service: { Address: string; Port: number } }[];
    deliver(entries.map((entry) => `${entry.Service.Address}:${entry.Service.Port}`));
  });
}

export const consulHttp: Protocol = {
  title: "Consul HTTP",
  hasNamespaces: true,
  // The check's interval, its timeout, and another timeout for the other voters' confirmation.
  ttlMs: 30_000,
  refusalMs: 10_000,
  consume,
  async provide(site, provider) {
    await register(site, provider, { HTTP: `http://${addressOf(provider)}/health`, Interval: "10s" });
  },
};

export const consulTtl: Protocol = {
  title: "Consul TTL",
  hasNamespaces: true,
  hasTtlCheck: true,
  ttlMs: 30_000,
  consume,
  async provide(site, provider) {
    const call = await register(site, provider, { TTL: "30s", Status: "passing" });
    await sleep(Math.random() * heartbeatMs);
    await repeat(
      heartbeatMs,
      () => call("PUT", `/v1/agent/check/pass/service:${provider.service}-${provider.host}`),
      provider.signal,
    );
  },
};
