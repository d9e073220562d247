/** Imitates Eureka's Java client: three heartbeats in each lease, and a new registration after a 404. */

import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../../../test/support/time/wait-for.ts";
import { httpCaller } from "./http.ts";
import { repeat, type Protocol, urlOf } from "./protocol.ts";

const timeoutMs = 8_000;
/** Real consumers fetch every 30 s, so one of them would miss most short losses. */
const fetchMs = 3_000;

interface Listing {
  readonly application: {
    readonly instance: readonly {
      readonly hostName: string;
      readonly port: { readonly $: number };
      readonly status: string;
    }[];
  };
}

export const eureka = (ttlMs: number): Protocol => ({
  title: "Eureka",
  hasNamespaces: true,
  ttlMs,
  pollMs: fetchMs,
  async provide(site, { service, host, port, signal }) {
    const call = httpCaller(urlOf(site, "http"), site.token, timeoutMs);
    const heartbeatMs = ttlMs / 3;
    const path = `/eureka/apps/${service.toUpperCase()}`;
    const instance = {
      instanceId: host,
      hostName: host,
      port,
      status: "UP",
      leaseInfo: { durationInSecs: ttlMs / 1_000 },
    };
    const register = async (): Promise<boolean> => (await call("POST", path, { instance })).status === 204;
    await waitFor(register, { what: `${service} is registered`, everyMs: 1_000 });
    await sleep(Math.random() * heartbeatMs);
    await repeat(
      heartbeatMs,
      async () => {
        if ((await call("PUT", `${path}/${host}`)).status === 404) await register();
      },
      signal,
    );
  },
  consume(site, { service }, deliver) {
    const call = httpCaller(urlOf(site, "http"), site.token, timeoutMs);
    return repeat(fetchMs, async () => {
      const response = await call("GET", `/eureka/apps/${service.toUpperCase()}`);
      if (response.status === 404) return deliver([]);
      const { instance } = (JSON.parse(response.body) as Listing).application;
      deliver(
        instance.filter(({ status }) => status === "UP").map(({ hostName, port }) => `${hostName}:${port.$}`),
      );
    });
  },
});
