import { createSocket } from "node:dgram";
import { once } from "node:events";
import { gunzipSync } from "node:zlib";
import { onTestFinished } from "vitest";
import { NacosClient, type Fields } from "../../support/clients/nacos-client.ts";
import { host, type Driver, type Endpoint, type MemberView, type Subscriber } from "../driver.ts";
import { httpRefusal, StatusError } from "../refusal.ts";

function portsOf({ hosts }: Fields): number[] {
  return hosts.filter(({ healthy }: Fields) => healthy === true).map(({ port }: Fields) => port as number);
}

/** Clients that have no namespace configured send `public` for services, and nothing for configurations. */
const serviceNamed = (serviceName: string) => ({
  namespace: "public",
  groupName: "DEFAULT_GROUP",
  serviceName,
});
const configurationNamed = (dataId: string) => ({ tenant: "", group: "DEFAULT_GROUP", dataId });

function connect({ ports, token }: Endpoint): NacosClient {
  const client = new NacosClient(ports[1]!);
  client.accessToken = token;
  client.say("ConnectionSetupRequest", {});
  return client;
}

async function succeed(client: NacosClient, type: string, fields: object): Promise<Fields> {
  const [, answer] = await client.ask(type, fields);
  if (answer.resultCode !== 200) throw new StatusError(answer.errorCode as number, answer.message as string);
  return answer;
}

/** Acknowledges pushes. Resolves when the stream ends, after which real clients try their next server. */
async function hear(client: NacosClient, heard: (fields: Fields) => void = () => {}): Promise<void> {
  for (;;) {
    const said = await client.heard().catch(() => null);
    if (said === null) return client.leave();
    heard(said[1]);
    client.say("NotifySubscriberResponse", { resultCode: 200, requestId: said[1].requestId });
  }
}

const grpc: Driver = {
  title: "Nacos gRPC",
  list: async (at, service) =>
    portsOf((await succeed(connect(at), "ServiceQueryRequest", serviceNamed(service))).serviceInfo),
  provide: async (at, service, port) => {
    const register = async (): Promise<NacosClient> => {
      const client = connect(at);
      const request = { ...serviceNamed(service), type: "registerInstance", instance: { ip: host, port } };
      await succeed(client, "InstanceRequest", request);
      return client;
    };
    const first = await register();
    const reconnect = async (): Promise<void> => {
      first.kill();
      await register();
    };
    return { reconnect, ended: hear(first), hasPresence: true };
  },
  subscribe: async (at, service) => {
    const client = connect(at);
    let last = await succeed(client, "SubscribeServiceRequest", {
      ...serviceNamed(service),
      subscribe: true,
    });
    let notices = 0;
    const ended = hear(client, (pushed) => {
      last = pushed;
      notices += 1;
    });
    return { notices: () => notices, ports: () => portsOf(last.serviceInfo), ended };
  },
  store: {
    put: (at, name, content) =>
      succeed(connect(at), "ConfigPublishRequest", { ...configurationNamed(name), content }),
    get: async (at, name) => {
      const [, answer] = await connect(at).ask("ConfigQueryRequest", configurationNamed(name));
      if (answer.errorCode === 300) return null;
      if (answer.resultCode !== 200)
        throw new StatusError(answer.errorCode as number, answer.message as string);
      return answer.content as string;
    },
  },
  members: { lacks: "only the HTTP API shows the servers" },
  refusalOf: httpRefusal,
  // The stream ends.
  endsWithoutReason: ["denied", "unavailable"],
  exceptions: {},
};

/** Null for a 404. */
async function ask(
  { ports, token }: Endpoint,
  method: string,
  path: string,
  parameters: Record<string, string>,
) {
  const query = new URLSearchParams({ ...parameters, accessToken: token }).toString();
  const response = await fetch(`http://127.0.0.1:${ports[0]}/nacos/v1/${path}?${query}`, { method });
  const text = await response.text();
  if (response.status === 404) return null;
  if (!response.ok) throw new StatusError(response.status, text);
  return text;
}

function nodes(shows: MemberView["shows"], path: string, healthy = /"UP"/g): MemberView {
  return { shows, healthy: async (at) => (await ask(at, "GET", path, {}))!.match(healthy)?.length ?? 0 };
}

async function poll(at: Endpoint, serviceName: string, udpPort = 0): Promise<Fields> {
  return JSON.parse(
    (await ask(at, "GET", "ns/instance/list", { serviceName, udpPort: String(udpPort) })) ?? "",
  );
}

/** Real clients poll every 5 s. This one ignores the lists of its later polls, so only pushes count. */
async function subscribeByUdp(at: Endpoint, service: string): Promise<Subscriber> {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const { port } = socket.address();
  let last = await poll(at, service, port);
  let notices = 0;
  socket.on("message", (packet) => {
    // Large lists are compressed.
    const plain = packet[0] === 0x1f ? gunzipSync(packet) : packet;
    last = JSON.parse((JSON.parse(plain.toString()) as Fields).data as string);
    notices += 1;
  });
  const { promise: ended, resolve } = Promise.withResolvers<unknown>();
  const polling = setInterval(() => void poll(at, service, port).catch(resolve), 200);
  onTestFinished(() => {
    clearInterval(polling);
    socket.close();
  });
  return { notices: () => notices, ports: () => portsOf(last), ended };
}

const http: Driver = {
  title: "Nacos HTTP",
  list: async (at, service) => portsOf(await poll(at, service)),
  provide: async (at, serviceName, port) => {
    const register = async (): Promise<void> => {
      await ask(at, "POST", "ns/instance", { serviceName, ip: host, port: String(port) });
    };
    await register();
    return { reconnect: register };
  },
  subscribe: subscribeByUdp,
  store: {
    put: async (at, name, content) => {
      await ask(at, "POST", "cs/configs", { ...configurationNamed(name), content });
    },
    get: (at, name) => ask(at, "GET", "cs/configs", configurationNamed(name)),
  },
  members: {
    views: {
      nodes: nodes("all", "core/cluster/nodes"),
      "nodes of version 2": nodes("all", "../v2/core/cluster/node/list"),
      addresses: nodes("all", "core/cluster/simple/nodes", /"10\.0\.9/g),
      servers: nodes("all", "ns/operator/servers"),
      self: nodes("itself", "core/cluster/self"),
      health: nodes("itself", "../v2/core/cluster/node/self/health"),
    },
  },
  refusalOf: httpRefusal,
  subjects: {
    "the metadata of one instance": {
      write: (at, mark, port) =>
        ask(at, "PUT", "ns/instance", {
          serviceName: "web",
          ip: host,
          port: String(port),
          metadata: `${mark}=v`,
        }),
      read: async (at) => JSON.stringify(await poll(at, "web")),
      keepsOnlyLast: true,
    },
  },
  exceptions: {
    sendsSubscribersAway: "clients choose a member for each poll, and a list carries the time of its data",
  },
};

export const drivers: readonly Driver[] = [grpc, http];
