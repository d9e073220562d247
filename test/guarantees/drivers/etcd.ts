// Providers and consumers with the keys of rpcx.

import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { onTestFinished } from "vitest";
import * as of from "../../../src/protocols/etcd/messages.ts";
import type { Message, Sendable } from "../../../src/serving/listeners/grpc/protobuf.ts";
import { EtcdClient, EtcdError } from "../../support/clients/etcd-client.ts";
import { host, type Driver, type Endpoint } from "../driver.ts";
import { grpcRefusal, httpRefusal, StatusError } from "../refusal.ts";

/** The same calls in gRPC and in JSON. */
interface Transport {
  range(request: Sendable<of.RangeRequest>): Promise<of.RangeResponse>;
  put(request: Sendable<of.PutRequest>): Promise<unknown>;
  grant(): Promise<bigint>;
  /** Resolves after the first renewal. `ended`: for a stream that stays open. */
  keepAlive(id: bigint): Promise<{ readonly ended?: Promise<unknown> }>;
  /** The function that it returns rejects when the watch has ended. */
  status(): Promise<of.StatusResponse>;
  watch(create: Sendable<of.WatchCreateRequest>): Promise<() => Promise<of.WatchResponse>>;
}

function overGrpc({ ports, token }: Endpoint): Transport {
  const client = new EtcdClient(`http://127.0.0.1:${ports[0]}`);
  client.headers["token"] = token;
  return {
    range: (request) => client.ask("range", request),
    put: (request) => client.ask("put", request),
    status: () => client.ask("status", {}),
    grant: async () => (await client.ask("leaseGrant", { ttl: 600 })).id,
    keepAlive: async (id) => {
      const renewals = client.keepAlive();
      renewals.send({ id });
      await renewals.next();
      return { ended: renewals.next().catch((error: unknown) => error) };
    },
    watch: async (create) => {
      const stream = client.watch();
      stream.send({ create });
      return () => stream.next();
    },
  };
}

function overJson({ ports, token }: Endpoint): Transport {
  const end = new AbortController();
  onTestFinished(() => end.abort());
  const post = async <Request>(path: string, type: Message<Request>, request: Sendable<Request>) => {
    const response = await fetch(`http://127.0.0.1:${ports[0]}/v3/${path}`, {
      method: "POST",
      headers: { Authorization: token },
      body: JSON.stringify(type.toJson(request)),
      signal: end.signal,
    });
    if (!response.ok) throw new StatusError(response.status, await response.text());
    return response;
  };
  return {
    range: async (request) =>
      of.rangeResponse.fromJson(await (await post("kv/range", of.rangeRequest, request)).json()),
    put: async (request) => (await post("kv/put", of.putRequest, request)).json(),
    status: async () =>
      of.statusResponse.fromJson(await (await post("maintenance/status", of.emptyRequest, {})).json()),
    grant: async () => {
      const response = await post("lease/grant", of.leaseGrantRequest, { ttl: 600 });
      return of.leaseGrantResponse.fromJson(await response.json()).id;
    },
    keepAlive: async (id) => {
      await (await post("lease/keepalive", of.leaseKeepAliveRequest, { id })).text();
      return {};
    },
    watch: async (create) => {
      const { body } = await post("watch", of.watchRequest, { create });
      const lines = createInterface(Readable.from(body!))[Symbol.asyncIterator]();
      return async () => {
        const { result, error } = JSON.parse(String((await lines.next()).value));
        if (error !== undefined) throw new EtcdError(error.code ?? error.grpc_code, error.message);
        return of.watchResponse.fromJson(result);
      };
    },
  };
}

const below = (service: string) => ({
  key: Buffer.from(`/rpcx/${service}/`),
  rangeEnd: Buffer.from(`/rpcx/${service}0`),
});
const portOf = ({ key }: of.KeyValue): number => Number(Buffer.from(key).toString().split(":").at(-1));

function driverOf(title: string, connect: (at: Endpoint) => Transport): Driver {
  const register = async (at: Endpoint, service: string, port: number) => {
    const etcd = connect(at);
    const lease = await etcd.grant();
    await etcd.put({ key: Buffer.from(`/rpcx/${service}/tcp@${host}:${port}`), lease });
    return etcd.keepAlive(lease);
  };
  return {
    title,
    list: async (at, service) =>
      (await connect(at).range({ ...below(service), serializable: true })).kvs.map(portOf),
    provide: async (at, service, port) => ({
      ...(await register(at, service, port)),
      reconnect: async () => {
        await register(at, service, port);
      },
    }),
    subscribe: async (at, service) => {
      const etcd = connect(at);
      const { kvs, header } = await etcd.range(below(service));
      const ports = new Set(kvs.map(portOf));
      const next = await etcd.watch({ ...below(service), startRevision: header!.revision + 1 });
      await next();
      let notices = 0;
      const follow = async (): Promise<void> => {
        for (;;) {
          for (const { type, kv } of (await next()).events) {
            if (type === of.eventTypes.put) ports.add(portOf(kv!));
            else ports.delete(portOf(kv!));
          }
          notices += 1;
        }
      };
      return {
        notices: () => notices,
        ports: () => [...ports],
        ended: follow().catch((error: unknown) => error),
      };
    },
    store: {
      put: async (at, name, value) => {
        await connect(at).put({ key: Buffer.from(name), value: Buffer.from(value) });
      },
      get: async (at, name) => {
        const [found] = (await connect(at).range({ key: Buffer.from(name), serializable: true })).kvs;
        return found === undefined ? null : Buffer.from(found.value).toString();
      },
    },
    // etcd refuses a request without a token as an invalid argument.
    members: {
      views: {
        status: {
          shows: "itself",
          healthy: async (at) => Number((await connect(at).status()).errors.length === 0),
        },
        "/health": {
          shows: "itself",
          healthy: async ({ ports }) => Number((await fetch(`http://127.0.0.1:${ports[0]}/health`)).ok),
        },
      },
    },
    refusalOf: (error) =>
      error.message.includes("user name is empty") ? "denied" : (httpRefusal(error) ?? grpcRefusal(error)),
    keysOf: (prefix) => [`rpcx/${prefix}`],
    exceptions: { tokenNamespace: "etcd has one space of keys, in which base paths keep environments apart" },
  };
}

export const drivers: readonly Driver[] = [driverOf("etcd gRPC", overGrpc), driverOf("etcd JSON", overJson)];
