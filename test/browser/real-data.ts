/** Fills a cluster as a company would: many services, long names, failing checks, keys, configurations and tokens. */

import { expect } from "vitest";
import { keyPath } from "../../src/api/key-stores.ts";
import { inParallel } from "../../src/client/lib/in-parallel.ts";
import { CheckTargets } from "../support/targets/check-targets.ts";
import type { TestCluster } from "../support/clusters/cluster.ts";
import { NeverError, waitFor } from "../support/time/wait-for.ts";

const teams =
  "ads auth billing cart catalog checkout customer fraud inventory loyalty notification order payment pricing recommendation search shipping subscription tax warehouse".split(
    " ",
  );
const parts =
  "admin api cache events export gateway importer query reconciliation-worker reporting-backend-for-frontend scheduler stream-processor sync web worker".split(
    " ",
  );
const zones = ["eu-central-1a", "eu-central-1b", "ap-southeast-2c"];
const versions = ["2.4.1", "2.5.0", "1.18.3", "3.0.0-rc.2+build.20418"];

export const longService =
  "providers:com.example.commerce.fulfillment.api.ShipmentTrackingQueryService:1.0.0:production";
export const longMachine = "ip-10-12-140-201.eu-central-1.compute.internal";
export const longKey =
  "config/payment-gateway,production/spring.datasource.hikari.connectionTimeoutInMilliseconds";
export const longConfiguration = "payment-reporting-backend-for-frontend-production-eu-central-1.yaml";
export const yaml = `# Limits of the gateway\nserver:\n  port: 8080\nspring:\n  datasource:\n    url: "jdbc:postgresql://payments-primary.eu-central-1.rds.example.com:5432/payments?sslmode=verify-full"\nlimit: 20\n`;

function instanceOf(service: string, number: number, i: number) {
  const machine = (number * 7 + i * 13) % 120;
  return {
    op: "register",
    service,
    id: `${service}-7d9f8c6b5-${(1_700_000 + number * 977 + i * 104_729).toString(36)}`,
    host: machine === 0 ? longMachine : `10.12.${machine % 3}.${machine}`,
    port: 31_000 + number,
    ttlMs: 3_600_000,
    version: versions[(number % 5 === 0 && i === 0 ? 1 : 0) + (number % 3)],
    zone: zones[machine % 3],
    tags: ["production", i % 2 === 0 ? "blue" : "green"],
    metadata: {
      "management.port": "8081",
      "app.kubernetes.io/managed-by": "argocd",
      commit: "9f2c1ab47e0d3c58b6a1f4e29d7c0b35a8e61f42",
    },
  };
}

export async function fillWithRealData(cluster: TestCluster): Promise<void> {
  const send = async (method: string, path: string, body?: object): Promise<Record<string, unknown>> => {
    // On a busy machine the member sheds load. No other failure is repeated.
    const attempt = async () => {
      const answer = await cluster
        .request(cluster.members[0]!, method, path, body)
        .catch((cause: unknown) => {
          throw new NeverError(`${method} ${path} failed`, { cause });
        });
      return answer.body["code"] !== "overloaded" && answer;
    };
    const response = await waitFor(attempt, { what: `the member takes ${method} ${path}`, everyMs: 200 });
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
    return response.body;
  };
  const targets = await CheckTargets.start(2);
  targets.respond = (target) => (target === 0 ? 200 : 503);
  const services = teams.flatMap((team) => parts.map((part) => `${team}-${part}`));
  const failing: Readonly<Record<string, number>> = {
    "payment-gateway": 9,
    "order-api": 2,
    "tax-export": 10,
  };
  const operations = services.flatMap((service, number) =>
    Array.from({ length: service in failing ? 10 : 1 + (number % 6) }, (_, i) => ({
      ...instanceOf(service, number, i),
      ...(service in failing && {
        host: "127.0.0.1",
        port: targets.ports[i < failing[service]! ? 1 : 0],
        checks: [{ kind: "http", path: "/actuator/health/readiness", intervalMs: 60_000 }],
      }),
      ...(number % 140 === 5 && i === 1 && { status: "draining" }),
    })),
  );
  const others = [
    { ...instanceOf(longService, 0, 0), id: "10.12.140.201:20880" },
    ...[0, 1].map((i) => ({ ...instanceOf("newsletter", 1, i), ttlMs: 1_000 })),
    { ...instanceOf("web", 1, 0), namespace: "staging-eu-central-1" },
  ];
  for (const part of [operations.slice(0, 600), operations.slice(600), others]) {
    const { results } = await send("POST", "/v1/batch", { operations: part });
    expect((results as { status: number }[]).filter(({ status }) => status >= 300)).toEqual([]);
  }

  await send("PUT", "/v1/services/warehouse-admin/settings", { trafficSplit: { "2.5.0": 5 } });

  const keys = services.flatMap((service) =>
    ["limit", "db/url", "db/pool", "flags.json"].map((name) => `config/${service}/${name}`),
  );
  await inParallel(
    [...keys, longKey],
    (key) => send("PUT", keyPath("consul", key), { value: '{"enabled": true, "limit": 20}' }),
    64,
  );
  const configurations = [longConfiguration, ...teams.map((team) => `${team}.yaml`), longConfiguration];
  for (const [i, dataId] of configurations.entries())
    await send("PUT", `/v1/configurations/DEFAULT_GROUP/${dataId}`, {
      content: `${yaml}retries: ${i}\n`,
      type: "yaml",
    });
  await inParallel(teams, (team) =>
    send("POST", "/v1/tokens", {
      name: `${team}-deployment-pipeline-production`,
      grants: {
        read: ["services"],
        write: [`services:${team}-`, `keys:config/${team}-`, `configurations:${team}-`],
      },
      lifetimeMs: 90 * 86_400_000,
    }),
  );
  await send("PUT", "/v1/anonymous", { grants: { read: ["services:ads-"] }, networks: ["127.0.0.0/8"] });
  await fetch(`${cluster.members[0]!.clientUrl}/v1/services/ads-api/instances`);
  await send("GET", "/v1/services/payment-gateway/instances");
}
