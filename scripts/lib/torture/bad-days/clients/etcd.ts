/**
 * Imitates go-zero 1.10 on etcd's Go client. After a TTL without a response, a provider revokes its lease and registers
 * again. Calls have no timeout, and the connection stays until the server ends it.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { eventTypes, type KeyValue } from "../../../../../src/protocols/etcd/messages.ts";
import { EtcdConnection } from "../../../../../test/support/clients/etcd-client.ts";
import { repeat, type Protocol, type Target, urlOf } from "./protocol.ts";

const ttlMs = 10_000;
/** The Go client sends a keep-alive that is due this often, until it has a response. */
const resendMs = 500;
const retryMs = 1_000;
/** gRPC's default. */
const connectMsMax = 20_000;

type Channel = () => EtcdConnection;

function connect(site: Target): EtcdConnection {
  const connection = new EtcdConnection(urlOf(site, "etcd"));
  setTimeout(() => connection.isConnecting && connection.kill(), connectMsMax);
  return connection;
}

function channelTo(site: Target): Channel {
  let connection: EtcdConnection | undefined;
  return () => {
    if (connection?.isClosed !== false) connection = connect(site);
    connection.headers["token"] = site.token;
    return connection;
  };
}

async function keepAlive(channel: Channel, id: bigint): Promise<"expired" | "given up"> {
  const lease = { heardAtMs: performance.now(), dueAtMs: 0, hasExpired: false };
  let stream: ReturnType<EtcdConnection["keepAlive"]> | undefined;
  const hear = async (): Promise<void> => {
    stream = channel().keepAlive();
    while ((await stream.next()).ttl > 0) {
      lease.heardAtMs = performance.now();
      lease.dueAtMs = lease.heardAtMs + ttlMs / 3;
    }
    lease.hasExpired = true;
  };
  const broke = (): void => (stream = undefined);
  while (!lease.hasExpired && performance.now() - lease.heardAtMs < ttlMs) {
    if (stream === undefined) hear().catch(broke);
    if (performance.now() >= lease.dueAtMs) stream?.send({ id });
    await sleep(resendMs);
  }
  stream?.end();
  return lease.hasExpired ? "expired" : "given up";
}

/** Tries until a member has revoked the lease, or does not know it. */
async function revoke(channel: Channel, id: bigint, signal: AbortSignal): Promise<void> {
  const isRevoked = (): Promise<boolean> =>
    channel()
      .ask("leaseRevoke", { id })
      .then(
        () => true,
        (error: Error) => error.message.includes("lease not found"),
      );
  while (!signal.aborted && !(await isRevoked())) await sleep(retryMs);
}

const keyOf = ({ key }: KeyValue): string => Buffer.from(key).toString();
const valueOf = ({ value }: KeyValue): string => Buffer.from(value).toString();

export const etcd: Protocol = {
  title: "etcd",
  hasNamespaces: false,
  ttlMs,
  provide(site, { service, host, port, signal, gaveUp }) {
    const channel = channelTo(site);
    return repeat(
      retryMs,
      async () => {
        const { id } = await channel().ask("leaseGrant", { ttl: ttlMs / 1_000 });
        await channel().ask("put", {
          key: Buffer.from(`${service}/${id}`),
          value: Buffer.from(`${host}:${port}`),
          lease: id,
        });
        if ((await keepAlive(channel, id)) === "given up") gaveUp();
        await revoke(channel, id, signal);
        await sleep(retryMs);
      },
      signal,
    );
  },
  consume(site, { service }, deliver) {
    const channel = channelTo(site);
    const range = { key: Buffer.from(`${service}/`), rangeEnd: Buffer.from(`${service}0`) };
    return repeat(retryMs, async () => {
      const { kvs, header } = await channel().ask("range", range);
      const addresses = new Map(kvs.map((kv) => [keyOf(kv), valueOf(kv)]));
      const watch = channel().watch();
      watch.send({ create: { ...range, startRevision: header!.revision + 1 } });
      for (;;) {
        deliver([...addresses.values()]);
        const { events, canceled } = await watch.next();
        if (canceled) return watch.end();
        for (const { type, kv } of events) {
          if (type === eventTypes.put) addresses.set(keyOf(kv!), valueOf(kv!));
          else addresses.delete(keyOf(kv!));
        }
      }
    });
  },
};
