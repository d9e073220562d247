// What a provider and a consumer send in each protocol. A request that fails throws.

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, type ClientHttp2Session, type ClientHttp2Stream } from "node:http2";
import { decode as decodeDns, encode as encodeDns } from "dns-packet";
import * as etcdMessages from "../../../../src/protocols/etcd/messages.ts";
import { MessageReader } from "../../../../src/serving/listeners/grpc/framing.ts";
import { withPrefix } from "../../../../test/support/clients/grpc-frame.ts";
import { fieldsOf, payload } from "../../../../src/protocols/nacos/grpc/payload.ts";
import { grpcPortOffset } from "../../../../src/protocols/nacos/grpc/server.ts";
import { discoveryRequest } from "../../../../src/protocols/xds/messages.ts";
import { typeUrls } from "../../../../src/protocols/xds/resources.ts";
import { streamPath } from "../../../../src/protocols/xds/server.ts";
import { flags, ZooKeeperClient } from "../../../../test/support/clients/zookeeper-client.ts";

export const gateways = ["consul", "etcd", "zookeeper", "nacos", "xds", "dns"] as const;
export type Gateway = (typeof gateways)[number];

/** On 127.0.0.1. */
export type Ports = Readonly<Record<"http" | Gateway, number>>;

export interface Provider {
  readonly service: string;
  readonly id: string;
  readonly port: number;
}

type Request = (provider: Provider) => Promise<unknown>;

/** One client, with one request at a time. A protocol lacks the requests that are absent. */
export interface Client {
  readonly register?: Request;
  readonly renew?: Request;
  readonly discover: Request;
  readonly remove?: Request;
  readonly close?: () => void;
}

const host = "10.0.0.1";

/** `ttlMs` is for the protocols whose clients choose a TTL or a session timeout: native, etcd and zookeeper. */
export const clients: Readonly<Record<string, (ports: Ports, ttlMs?: number) => Client | Promise<Client>>> = {
  native: nativeClient,
  "consul-agent": ({ consul }) => {
    const ask = http(consul, "/v1");
    return {
      register: ({ service, id, port }) =>
        ask("PUT", "/agent/service/register", {
          ID: id,
          Name: service,
          Address: host,
          Port: port,
          Check: { TTL: "1h" },
        }),
      renew: ({ id }) => ask("PUT", `/agent/check/pass/service:${id}`),
      discover: ({ service }) => ask("GET", `/health/service/${service}?passing`),
      remove: ({ id }) => ask("PUT", `/agent/service/deregister/${id}`),
    };
  },
  "consul-catalog": ({ consul }) => {
    const ask = http(consul, "/v1/catalog");
    return {
      register: ({ service, id, port }) =>
        ask("PUT", "/register", {
          Node: service,
          Address: host,
          Service: { ID: id, Service: service, Port: port },
        }),
      discover: ({ service }) => ask("GET", `/service/${service}`),
      remove: ({ service, id }) => ask("PUT", "/deregister", { Node: service, ServiceID: id }),
    };
  },
  etcd: etcdClient,
  zookeeper: zooKeeperClient,
  "nacos-http": ({ nacos }) => {
    const ask = http(nacos, "/nacos/v1/ns/instance");
    const query = ({ service, port }: Provider): string => `?serviceName=${service}&ip=${host}&port=${port}`;
    return {
      register: (provider) => ask("POST", query(provider)),
      renew: (provider) => ask("PUT", `/beat${query(provider)}`),
      discover: ({ service }) => ask("GET", `/list?serviceName=${service}`),
      remove: (provider) => ask("DELETE", query(provider)),
    };
  },
  "nacos-grpc": nacosClient,
  eureka: (ports) => {
    const ask = http(ports.http, "/eureka");
    return {
      register: ({ service, id, port }) =>
        ask("POST", `/apps/${service}`, {
          instance: { instanceId: id, hostName: host, port, vipAddress: service },
        }),
      renew: ({ service, id }) => ask("PUT", `/apps/${service}/${id}`),
      discover: ({ service }) => ask("GET", `/vips/${service}`),
      remove: ({ service, id }) => ask("DELETE", `/apps/${service}/${id}`),
    };
  },
  discovery: (ports) => {
    const ask = async (method: string, name: string, { service, id, port }: Provider): Promise<void> => {
      const query = `appid=${service}&hostname=${id}&addrs=grpc://${host}:${port}`;
      const body = await http(ports.http, "/discovery")(method, `/${name}?${query}`);
      if (!body.startsWith('{"code":0')) throw new Error(body);
    };
    return {
      register: (provider) => ask("POST", "register", provider),
      renew: (provider) => ask("POST", "renew", provider),
      discover: (provider) => ask("GET", "polls", provider),
      remove: (provider) => ask("POST", "cancel", provider),
    };
  },
  header: (ports) => {
    const ask = http(ports.http, "/_rpc_/registry");
    const beat: Request = ({ service, port }) =>
      ask("POST", `/${service}`, null, { "X-rpc-Server": `tcp@${host}:${port}` });
    return { register: beat, renew: beat, discover: ({ service }) => ask("GET", `/${service}`) };
  },
  text: (ports) => ({ discover: ({ service }) => http(ports.http, "/text")("GET", `/${service}`) }),
  prometheus: (ports) => ({ discover: ({ service }) => http(ports.http, "/http_sd")("GET", `/${service}`) }),
  dns: ({ dns }) => {
    const socket = createSocket("udp4");
    return {
      discover: async ({ service }) => {
        const questions = [{ type: "SRV", name: `${service}.service.consul` } as const];
        socket.send(encodeDns({ type: "query", questions }), dns, "127.0.0.1");
        const [response] = (await once(socket, "message")) as [Buffer];
        if (decodeDns(response).answers?.length === 0) throw new Error(`DNS does not know ${service}`);
      },
      close: () => socket.close(),
    };
  },
  xds: ({ xds }) => {
    const session = connect(`http://127.0.0.1:${xds}`);
    return {
      discover: ({ service }) =>
        call(
          session,
          streamPath,
          discoveryRequest.encode({ typeUrl: typeUrls.endpoints, resourceNames: [service] }),
          "stream",
        ),
      close: () => session.destroy(),
    };
  },
};

export function nativeClient(ports: Ports, ttlMs = 3_600_000): Required<Omit<Client, "close">> {
  const ask = http(ports.http, "/v1/services");
  return {
    register: ({ service, id, port }) => ask("PUT", `/${service}/instances/${id}`, { host, port, ttlMs }),
    renew: ({ service, id }) => ask("POST", `/${service}/instances/${id}/renew`),
    discover: ({ service }) => ask("GET", `/${service}/instances`),
    remove: ({ service, id }) => ask("DELETE", `/${service}/instances/${id}`),
  };
}

/** Puts the keys `many/FROM` to `many/TO`, without the last. */
export async function putKeys({ etcd }: Ports, from: number, to: number): Promise<void> {
  const perRequest = 100;
  const session = connect(`http://127.0.0.1:${etcd}`);
  for (let start = from; start < to; start += perRequest) {
    const success = Array.from({ length: Math.min(perRequest, to - start) }, (_, i) => ({
      put: { key: Buffer.from(`many/${start + i}`), value: Buffer.from("value") },
    }));
    await call(session, "/etcdserverpb.KV/Txn", etcdMessages.txnRequest.encode({ success }));
  }
  session.destroy();
}

/** As rpcx does: each key announces an instance. */
async function etcdClient({ etcd }: Ports, ttlMs = 3_600_000): Promise<Client> {
  const session = connect(`http://127.0.0.1:${etcd}`);
  const ask = (method: string, request: Uint8Array): Promise<Uint8Array> =>
    call(session, `/etcdserverpb.${method}`, request);
  const granted = await ask(
    "Lease/LeaseGrant",
    etcdMessages.leaseGrantRequest.encode({ ttl: ttlMs / 1_000 }),
  );
  const { id: lease } = etcdMessages.leaseGrantResponse.decode(granted);
  const keyOf = ({ service, port }: Provider): Buffer =>
    Buffer.from(`rpcx_path/${service}/tcp@${host}:${port}`);
  return {
    register: (provider) => ask("KV/Put", etcdMessages.putRequest.encode({ key: keyOf(provider), lease })),
    renew: () => ask("Lease/LeaseKeepAlive", etcdMessages.leaseKeepAliveRequest.encode({ id: lease })),
    discover: ({ service }) => {
      const range = {
        key: Buffer.from(`rpcx_path/${service}/`),
        rangeEnd: Buffer.from(`rpcx_path/${service}0`),
      };
      return ask("KV/Range", etcdMessages.rangeRequest.encode(range));
    },
    remove: (provider) =>
      ask("KV/DeleteRange", etcdMessages.deleteRangeRequest.encode({ key: keyOf(provider) })),
    close: () => session.destroy(),
  };
}

async function zooKeeperClient({ zookeeper }: Ports, ttlMs = 40_000): Promise<Client> {
  const client = await new ZooKeeperClient(zookeeper).start(ttlMs);
  const parents = new Set<string>();
  const pathOf = ({ service, port }: Provider): string => `/rpcx_path/${service}/tcp@${host}:${port}`;
  return {
    register: async (provider) => {
      for (const parent of ["/rpcx_path", `/rpcx_path/${provider.service}`]) {
        // Another client may have created it.
        if (!parents.has(parent)) await client.create(parent).catch(() => {});
        parents.add(parent);
      }
      await client.create(pathOf(provider), "", flags.ephemeral);
    },
    renew: () => client.ask("ping"),
    discover: ({ service }) => client.children(`/rpcx_path/${service}`),
    remove: (provider) => client.delete(pathOf(provider)),
    close: () => client.disconnect(),
  };
}

function nacosClient({ nacos }: Ports): Client {
  const session = connect(`http://127.0.0.1:${nacos + grpcPortOffset}`);
  const encode = (type: string, fields: object): Uint8Array =>
    payload.encode({ metadata: { type }, body: { value: Buffer.from(JSON.stringify(fields)) } });
  open(session, "/BiRequestStream/requestBiStream")
    .resume()
    .write(withPrefix(encode("ConnectionSetupRequest", {})));
  const ask = async (type: string, fields: object): Promise<void> => {
    const response = JSON.stringify(
      fieldsOf(payload.decode(await call(session, "/Request/request", encode(type, fields)))),
    );
    if (!response.includes('"resultCode":200')) throw new Error(response);
  };
  const change =
    (type: string): Request =>
    ({ service, port }) =>
      ask("InstanceRequest", { serviceName: service, type, instance: { ip: host, port } });
  return {
    register: change("registerInstance"),
    renew: () => ask("HealthCheckRequest", {}),
    discover: ({ service }) => ask("ServiceQueryRequest", { serviceName: service }),
    remove: change("deregisterInstance"),
    close: () => session.destroy(),
  };
}

export function http(port: number, root: string) {
  return async (method: string, path: string, body: object | null = null, headers = {}): Promise<string> => {
    const init = { method, headers, ...(body !== null && { body: JSON.stringify(body) }) };
    const response = await fetch(`http://127.0.0.1:${port}${root}${path}`, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${root}${path}: ${response.status} ${text}`);
    return text;
  };
}

export function open(session: ClientHttp2Session, path: string): ClientHttp2Stream {
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" };
  return session.request(headers).on("error", () => {});
}

/** The first response of a gRPC call. A `stream` stays open until then. */
async function call(
  session: ClientHttp2Session,
  path: string,
  request: Uint8Array,
  kind: "unary" | "stream" = "unary",
): Promise<Uint8Array> {
  const stream = open(session, path);
  stream.write(withPrefix(request));
  if (kind === "unary") stream.end();
  let first: Uint8Array | null = null;
  for await (const message of new MessageReader(stream, Infinity, (bytes) => bytes)) {
    first ??= message;
    stream.end();
  }
  if (first === null) throw new Error(`${path} failed`);
  return first;
}
