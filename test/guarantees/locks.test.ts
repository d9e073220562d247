/**
 * A lock passes on only when its holder has let go, or its time has run out. Each candidate believes what its protocol
 * promises. `client/provider/leaders.test.ts` does the same for the elections of the Node client and of links.
 */

import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { keyRoots } from "../../src/state/keyspace/model.ts";
import { ask } from "../real-clusters/restores/worst-day/program.ts";
import { EtcdClient } from "../support/clients/etcd-client.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import type { LocalMember } from "../support/clusters/local-member.ts";
import { checkProperty } from "../support/property.ts";
import { aWorld, type Protocol } from "./world.ts";

const ttlMs = 20_000;
const lockDelayMs = 15_000;
/** Candidates say where they run, so their keys look like those of providers. */
const address = "10.0.0.1:80";

interface Session {
  tryLock(): Promise<boolean>;
  /** Resolves with false if the session has ended. */
  renew(): Promise<boolean>;
  letGo(): Promise<unknown>;
  /** Somebody else ends the session. Only Consul promises its holder some time after that. */
  readonly destroy?: () => Promise<unknown>;
}

type Open = (port: number, lock: string, member: LocalMember) => Promise<Session>;

const consul =
  (Behavior: string): Open =>
  async (port, lock) => {
    const put = async (path: string, body?: object | string) =>
      ask(port, `PUT /v1/${path}`, body, { authorization: "Bearer admin" });
    const { ID } = JSON.parse((await put("session/create", { TTL: `${ttlMs}ms`, Behavior })).text) as {
      ID: string;
    };
    let isDestroyed = false;
    const destroy = () => put(`session/destroy/${ID}`).then(() => (isDestroyed = true));
    return {
      tryLock: async () =>
        !isDestroyed && (await put(`kv/${lock}?acquire=${ID}`, address)).text.trim() === "true",
      renew: async () => (await put(`session/renew/${ID}`)).isFound,
      letGo: async () => isDestroyed || put(`kv/${lock}?release=${ID}`).then(destroy),
      destroy,
    };
  };

let leases = 0;

/** As etcd's own election. Its lease ids have no letter in hexadecimal, so a key ends in a number as go-zero's do. */
const etcd: Open = async (port, lock) => {
  const client = new EtcdClient(`http://127.0.0.1:${port}`);
  client.headers["token"] = "admin";
  const digits = String(1_000 + (leases += 1));
  const [id, key] = [BigInt(`0x${digits}`), Buffer.from(`${lock}/${digits}`)];
  await client.ask("leaseGrant", { id, ttl: ttlMs / 1_000 });
  await client.ask("put", { key, value: Buffer.from(address), lease: id });
  return {
    tryLock: async () => {
      const { kvs } = await client.ask("range", {
        key: Buffer.from(`${lock}/`),
        rangeEnd: Buffer.from(`${lock}0`),
      });
      const [first] = kvs.toSorted((left, right) => left.createRevision - right.createRevision);
      return first !== undefined && key.equals(first.key);
    },
    renew: async () => {
      const stream = client.keepAlive();
      stream.send({ id });
      return (await stream.next()).ttl > 0;
    },
    letGo: () => client.ask("deleteRange", { key }),
  };
};

/** As Curator's lock, with sequential nodes. The member renews the session of a connection by the real clock. */
const zooKeeper: Open = async (port, lock, member) => {
  const client = new ZooKeeperClient(port);
  onTestFinished(() => client.disconnect());
  await (await client.start(ttlMs)).authenticate("any:admin");
  const { id } = member.registry.leases(keyRoots.zookeeper).at(-1)!;
  await client.create(`/${lock}`).catch(() => {});
  const path = await client.create(`/${lock}/lock-`, address, flags.ephemeralSequential);
  const queue = async () =>
    (await client.children(`/${lock}`).catch(() => [])).map((name) => `/${lock}/${name}`);
  return {
    tryLock: async () => (await queue()).toSorted()[0] === path,
    renew: async () => (await member.renewLease(id)).ok,
    letGo: () => client.delete(path).catch(() => {}),
  };
};

const kinds: readonly { readonly title: string; readonly protocol: Protocol; readonly open: Open }[] = [
  { title: "Consul, released with its session", protocol: "consul", open: consul("release") },
  { title: "Consul, deleted with its session", protocol: "consul", open: consul("delete") },
  { title: "etcd", protocol: "etcd", open: etcd },
  { title: "ZooKeeper", protocol: "zookeeper", open: zooKeeper },
];

const actions = [
  "try",
  "try",
  "try",
  "stop",
  "crash",
  "destroy",
  "drain",
  "deregister",
  "wait",
  "wait",
] as const;
const steps = fc.array(fc.tuple(fc.constantFrom(...actions), fc.nat(2)), { minLength: 15, maxLength: 30 });

test.for(kinds)("a lock never has two holders: $title", async ({ protocol, open }) => {
  const { leader } = await aWorld([protocol]);
  const { member } = leader;
  const [port = 0] = leader.at(protocol).ports;
  let [runs, handovers] = [0, 0];
  await checkProperty("guarantees/locks", 30, steps, async (chosen) => {
    const lock = `lock${(runs += 1)}`;
    /** `believesUntil`: the cluster time until which it works as the holder. */
    const candidates = new Map<number, { session: Session; believesUntil: number; renewedAt: number }>();
    let last: Session | undefined;
    for (const [action, who] of chosen) {
      const now = member.clusterNow();
      if (!candidates.has(who))
        candidates.set(who, { session: await open(port, lock, member), believesUntil: 0, renewedAt: now });
      const candidate = candidates.get(who)!;
      const { session } = candidate;
      if (action === "try" && (await session.tryLock())) {
        candidate.believesUntil = candidate.renewedAt + ttlMs;
        handovers += Number(last !== undefined && last !== session);
        last = session;
      }
      if (action === "stop") await session.letGo();
      if (action === "stop" || action === "crash") candidates.delete(who);
      if (action === "destroy" && session.destroy !== undefined) {
        await session.destroy();
        candidate.believesUntil = Math.min(candidate.believesUntil, now + lockDelayMs);
      }
      if (action === "drain" || action === "deregister")
        for (const { id } of member.registry.instances("default", lock)) {
          const path = `/v1/services/${lock}/instances/${encodeURIComponent(id)}`;
          await (action === "drain"
            ? leader.ask("POST", `${path}/drain`, { waitMs: 0 })
            : leader.ask("DELETE", path));
        }
      if (action === "wait") {
        for (const one of candidates.values()) {
          if (!(await one.session.renew())) continue;
          one.renewedAt = now;
          if (one.believesUntil > now) one.believesUntil = now + ttlMs;
        }
        member.advance(ttlMs / 2);
      }
      const holders = candidates.values().filter(({ believesUntil }) => believesUntil > member.clusterNow());
      expect(holders.toArray().length, "two holders").toBeLessThan(2);
    }
  });
  expect(handovers, "the lock passes on").toBeGreaterThan(3);
});
