// How a provider stays registered in each protocol, with the defaults of a common client library.

import { Registry } from "../../../../src/client/registry.ts";
import { clients, http, type Ports, type Provider } from "../protocols/clients.ts";

type Provide = (ports: Ports, provider: Provider) => Promise<unknown>;

export const providers = {
  presence: async (ports, { service, port }) => {
    const registry = new Registry({ servers: [`http://127.0.0.1:${ports.http}`] });
    await (await registry.register({ service, host: "127.0.0.1", port })).ready();
  },
  lease: renewing("native", 10_000, 30_000),
  etcd: renewing("etcd", 3_333, 10_000),
  zookeeper: renewing("zookeeper", 10_000, 60_000),
  consul: (ports, { service, id, port }) =>
    http(ports.consul, "/v1")("PUT", "/agent/service/register", {
      ID: id,
      Name: service,
      Address: "127.0.0.1",
      Port: port,
      Check: { HTTP: `http://127.0.0.1:${port}/`, Interval: "10s" },
    }),
  eureka: renewing("eureka", 30_000),
  nacos: renewing("nacos-grpc", 5_000),
} as const satisfies Record<string, Provide>;

export function serviceOf(provider: string, round: string): string {
  return `${provider}${round}`;
}

/** A renewal that fails ends the process. */
function renewing(name: string, everyMs: number, ttlMs?: number): Provide {
  return async (ports, provider) => {
    const { register, renew } = await clients[name]!(ports, ttlMs);
    await register!(provider);
    setInterval(() => void renew!(provider), everyMs);
  };
}
