import { Resolver } from "node:dns/promises";
import type { Driver, Endpoint } from "../driver.ts";
import { noKeys, onlyPolls, onlyReads } from "../driver-parts.ts";

async function list({ ports }: Endpoint, service: string): Promise<readonly number[]> {
  const resolver = new Resolver({ tries: 1, timeout: 30_000 });
  resolver.setServers([`127.0.0.1:${ports[0]}`]);
  try {
    return (await resolver.resolveSrv(`${service}.service.consul`)).map(({ port }) => port);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOTFOUND") return [];
    throw error;
  }
}

const noTokens = "DNS has no tokens";

export const drivers: readonly Driver[] = [
  {
    title: "DNS",
    list,
    provide: onlyReads,
    subscribe: onlyPolls,
    store: noKeys,
    members: {
      views: {
        "consul.service.consul": {
          shows: "all",
          isNeverEmpty: true,
          healthy: async (at) => (await list(at, "consul")).length,
        },
      },
    },
    refusalOf: (error) => ((error as NodeJS.ErrnoException).code === "ESERVFAIL" ? "unavailable" : null),
    exceptions: {
      tokenNamespace: noTokens,
      teams: noTokens,
      exhaustion: noTokens,
      newToken: noTokens,
      withoutToken: noTokens,
    },
  },
];
