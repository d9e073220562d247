/** Imitates ZooKeeper's Java client, with the nodes of rpcx. It keeps its session of 30 s until a server ends it. */

import { setTimeout as sleep } from "node:timers/promises";
import { flags, ZooKeeperClient } from "../../../../../test/support/clients/zookeeper-client.ts";
import { repeat, within, type Protocol, type Target } from "./protocol.ts";

const sessionMs = 30_000;

/** Runs `work` on each new connection. */
function run(
  { host, ports, hasTls, token }: Target,
  work: (client: ZooKeeperClient) => Promise<void>,
  signal?: AbortSignal,
): Promise<void> {
  let before: ZooKeeperClient | undefined;
  return repeat(
    1_000,
    async () => {
      await sleep(Math.random() * 1_000);
      const client = new ZooKeeperClient(ports.zookeeper, { host, hasTls });
      try {
        await within(sessionMs, client.start(sessionMs, before));
        const hasExpired = client.session.timeoutMs === 0;
        before = hasExpired ? undefined : client;
        if (hasExpired) return;
        const worked = client.authenticate(`any:${token}`).then(work);
        await Promise.race([client.closed(), Promise.all([worked, ping(client)])]);
      } finally {
        client.disconnect();
      }
    },
    signal,
  );
}

/** Rejects after two thirds of the session's time without a response. */
async function ping(client: ZooKeeperClient): Promise<never> {
  for (;;) {
    await sleep(sessionMs / 3);
    await within(sessionMs / 3, client.ask("ping"));
  }
}

async function ensure(client: ZooKeeperClient, path: string, flag?: number): Promise<void> {
  await client.create(path, "", flag).catch((error: Error) => {
    if (error.message !== "nodeExists") throw error;
  });
}

export const zooKeeper: Protocol = {
  title: "ZooKeeper",
  hasNamespaces: false,
  ttlMs: sessionMs,
  provide(site, { service, host, port, signal }) {
    let registeredIn = 0n;
    return run(
      site,
      async (client) => {
        if (client.session.id === registeredIn) return;
        for (const path of ["/rpcx", `/rpcx/${service}`]) await ensure(client, path);
        await ensure(client, `/rpcx/${service}/tcp@${host}:${port}`, flags.ephemeral);
        registeredIn = client.session.id;
      },
      signal,
    );
  },
  consume: (site, { service }, deliver) =>
    run(site, async (client) => {
      for (let events = 1; ; events += 1) {
        const names = await client.children(`/rpcx/${service}`, true);
        deliver(names.map((name) => name.split("@")[1]!));
        await client.untilEvents(events);
      }
    }),
};
