/** Each holder takes the lock that is named after its version. It counts on that lock until it is told otherwise. */

import { onTestFinished } from "vitest";
import type { Leadership } from "../../../../src/client/provider/election.ts";
import { Registry } from "../../../../src/client/registry.ts";
import { flags } from "../../../support/clients/zookeeper-client.ts";
import {
  ask,
  EtcdLease,
  instancesOf,
  ttlMs,
  urlOf,
  ZooKeeperSession,
  type Ports,
  type Program,
  type Programs,
  type Site,
} from "./program.ts";

interface Holder {
  /** Begins a session if there is none. Resolves with false if it has ended. */
  keepAlive(at: Ports): Promise<boolean>;
  take(at: Ports, lock: string): Promise<unknown>;
  holds(at: Ports, lock: string): Promise<boolean>;
}

function holding({ name }: Site, holder: Holder): Program {
  let wanted: string | null = null;
  let held: string | null = null;
  return {
    change: (version) => void (wanted = version),
    step: async (at) => {
      if (!(await holder.keepAlive(at))) return void (held = null);
      const version = wanted;
      if (version === null) return;
      await holder.take(at, `${name}-${version}`);
      held = version;
      if (wanted === version) wanted = null;
    },
    believed: () => held,
    actual: async (at) => {
      const version = held ?? "";
      return (await holder.holds(at, `${name}-${version}`)) ? version : "no lock";
    },
  };
}

function consulHolder(site: Site, TTL: string): Program {
  let id: string | null = null;
  return holding(site, {
    keepAlive: async (at) => {
      id ??= (await ask(at.consul, "PUT /v1/session/create", { TTL })).json.ID as string;
      const { json } = await ask(
        at.consul,
        TTL === "" ? `GET /v1/session/info/${id}` : `PUT /v1/session/renew/${id}`,
      );
      if (json?.length !== 1) id = null;
      return id !== null;
    },
    take: (at, lock) => ask(at.consul, `PUT /v1/kv/${lock}?acquire=${id}`),
    holds: async (at, lock) => (await ask(at.consul, `GET /v1/kv/${lock}`)).json?.[0].Session === id,
  });
}

export const holders: Programs = {
  "etcd lock": (site) => {
    const lease = new EtcdLease();
    return holding(site, {
      keepAlive: (at) => lease.keepAlive(at),
      take: (at, lock) => lease.put(at, lock, ""),
      holds: (at, lock) => lease.owns(at, lock),
    });
  },
  "zookeeper lock": (site) => {
    const session = new ZooKeeperSession();
    return holding(site, {
      keepAlive: async (at) => (await session.ping(at)) !== "expired",
      take: (_, lock) => session.write(`/${lock}`, "", flags.ephemeral),
      holds: (_, lock) => session.owns(`/${lock}`),
    });
  },
  "consul lock": (site) => consulHolder(site, `${ttlMs}ms`),
  "consul lock without a TTL": (site) => consulHolder(site, ""),
  "native election in Node": (site) => {
    const registry = new Registry({ servers: site.members.map(({ native }) => urlOf(native)) });
    onTestFinished(() => registry.close());
    let leadership: Leadership | undefined;
    return holding(site, {
      keepAlive: async () => {
        const hasEnded = leadership?.signal.aborted === true;
        if (hasEnded) leadership = undefined;
        return !hasEnded;
      },
      take: async (_, lock) => (leadership = await registry.elect(lock, { ttlMs: ttlMs / 2 })),
      holds: async (at, lock) =>
        (await instancesOf(at, `${lock}:leader`)).some(
          ({ incarnation }) => incarnation === leadership?.token,
        ),
    });
  },
};
