// Providers and consumers with the nodes of rpcx.

import { createConnection } from "node:net";
import { text } from "node:stream/consumers";
import { onTestFinished } from "vitest";
import { flags, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";
import { host, type Driver, type Endpoint, type MemberView } from "../driver.ts";
import type { Refusal } from "../refusal.ts";

async function connect({ ports, token }: Endpoint, before?: ZooKeeperClient): Promise<ZooKeeperClient> {
  const client = new ZooKeeperClient(ports[0]!);
  onTestFinished(() => client.disconnect());
  await client.start(300_000, before);
  if (token !== "") await client.authenticate(`any:${token}`);
  return client;
}

/** Resolves with `instead` if the request fails with this error. */
function unless<Value>(
  error: string,
  request: Promise<Value>,
  instead: () => Value | Promise<Value>,
): Promise<Value> {
  return request.catch((thrown: Error) => (thrown.message === error ? instead() : Promise.reject(thrown)));
}

async function write(client: ZooKeeperClient, path: string, data: string, flag: number): Promise<void> {
  const created = client.create(path, data, flag).then(() => {});
  await unless("nodeExists", created, () => client.set(path, data));
}

async function portsOf(
  client: ZooKeeperClient,
  service: string,
  isWatched: boolean,
): Promise<readonly number[]> {
  const children = await unless("noNode", client.children(`/rpcx/${service}`, isWatched), () => []);
  return children.map((name) => Number(name.split(":").at(-1)));
}

/** ZooKeeper has no error for a member that cannot serve. It closes the connection. */
const refusals: Readonly<Record<string, Refusal>> = {
  noAuth: "denied",
  authFailed: "denied",
  disconnected: "unavailable",
};

function measured(name: string): MemberView {
  const healthy = async ({ ports }: Endpoint): Promise<number> => {
    const socket = createConnection(ports[0]!, "127.0.0.1");
    socket.write("mntr");
    return Number(new RegExp(`^${name}\\t(\\d+)`, "m").exec(await text(socket))?.[1] ?? 0);
  };
  return { shows: "followers", healthy };
}

export const drivers: readonly Driver[] = [
  {
    title: "ZooKeeper",
    list: async (at, service) => portsOf(await connect(at), service, false),
    provide: async (at, service, port) => {
      const register = async (client: ZooKeeperClient): Promise<void> => {
        for (const path of ["/rpcx", `/rpcx/${service}`])
          await unless("nodeExists", client.create(path), () => "");
        await write(client, `/rpcx/${service}/tcp@${host}:${port}`, "", flags.ephemeral);
      };
      const first = await connect(at);
      await register(first);
      const reconnect = async (): Promise<void> => {
        first.disconnect();
        await register(await connect(at, first));
      };
      return { reconnect, ended: first.closed() };
    },
    subscribe: async (at, service) => {
      const client = await connect(at);
      let ports = await portsOf(client, service, true);
      const follow = async (): Promise<void> => {
        for (let seen = 0; ; seen += 1) {
          await client.untilEvents(seen + 1);
          ports = await portsOf(client, service, true);
        }
      };
      return {
        notices: () => client.events.length,
        ports: () => ports,
        ended: unless("disconnected", follow(), () => {}).catch((error: unknown) => error),
      };
    },
    store: {
      put: async (at, name, value) => write(await connect(at), `/${name}`, value, flags.persistent),
      get: async (at, name) =>
        unless<string | null>("noNode", (await connect(at)).data(`/${name}`), () => null),
    },
    members: {
      views: { zk_followers: measured("zk_followers"), zk_synced_followers: measured("zk_synced_followers") },
    },
    refusalOf: ({ message }) => refusals[message] ?? null,
    // The connection is closed.
    endsWithoutReason: ["denied", "unavailable"],
    subjects: {
      "the sequential children of one node": {
        write: async (at, mark) => {
          const client = await connect(at);
          await unless("nodeExists", client.create("/web-lock"), () => "");
          await client.create(`/web-lock/${mark}-`, "", flags.ephemeralSequential);
        },
        read: async (at) => (await (await connect(at)).children("/web-lock", false)).join(),
      },
    },
    keysOf: (prefix) => [`rpcx/${prefix}`],
    exceptions: {
      readsWithoutMajority:
        "every read needs a session, which only a majority can grant or continue; as with ZooKeeper, clients keep their lists",
      tokenNamespace: "ZooKeeper has one tree, in which paths keep environments apart",
    },
  },
];
