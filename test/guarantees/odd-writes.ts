/** Writes with odd names, metadata and keys, in each protocol that can write them. */

import * as fc from "fast-check";
import { recordedKeys } from "../protocols/common/keys/recorded-keys.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { host, type Endpoint } from "./driver.ts";
import type { Protocol } from "./world.ts";

export type Pair = readonly [key: string, value: string];

export interface OddInstance {
  readonly service: string;
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly tags: readonly string[];
  readonly metadata: Readonly<Record<string, string>>;
}

/** A member may refuse any of these writes, so they ignore its response. */
type Writer<Value> = readonly [Protocol, (at: Endpoint, value: Value) => Promise<unknown>];

/** `path` is at the gateway's own port, if it has one. Resolves with the body. */
export async function send(
  { url, ports, token }: Endpoint,
  method: string,
  path: string,
  body?: unknown,
  more = {},
): Promise<Response> {
  const headers = { Authorization: `Bearer ${token}`, accessToken: token, ...more };
  const content =
    typeof body === "object" && !(body instanceof URLSearchParams) ? JSON.stringify(body) : body;
  const root = ports.length === 0 ? url : `http://127.0.0.1:${ports[0]}`;
  const response = await fetch(root + path, {
    method,
    headers,
    body: (content as string | undefined) ?? null,
  });
  return new Response(
    await response.arrayBuffer().then((bytes) => (bytes.byteLength > 0 ? bytes : null)),
    response,
  );
}

const part = encodeURIComponent;

function nativeWriter(namespace: string, named?: string): Writer<OddInstance> {
  return [
    "native",
    (at, { service, id, ...declared }) =>
      send(
        at,
        "PUT",
        `/v1/namespaces/${namespace}/services/${part(named ?? service)}/instances/${part(id)}`,
        declared,
      ),
  ];
}

export const instanceWriters: Readonly<Record<string, Writer<OddInstance>>> = {
  "HTTP API": nativeWriter("default"),
  "HTTP API, as a node of Consul": nativeWriter("rollcall.consul", "nodes"),
  "Consul agent": [
    "consul",
    (at, one) =>
      send(at, "PUT", "/v1/agent/service/register", {
        ...consulService(one),
        Name: one.service,
        Checks: [{ TTL: "1h", Status: "passing", Name: one.id, Notes: one.tags[0] }],
      }),
  ],
  "Consul catalog": [
    "consul",
    (at, one) =>
      send(at, "PUT", "/v1/catalog/register", {
        Node: one.id,
        Address: one.host,
        NodeMeta: one.metadata,
        Service: { ...consulService(one), Service: one.service },
        Check: { CheckID: one.id, ServiceID: one.id, Status: "passing", Output: one.tags[0] },
      }),
  ],
  Nacos: [
    "nacos",
    (at, { service, host: ip, port, tags, metadata }) => {
      const fields = {
        serviceName: service,
        ip,
        port: String(port),
        weight: "0.5",
        metadata: JSON.stringify(metadata),
      };
      return send(
        at,
        "POST",
        "/nacos/v1/ns/instance",
        new URLSearchParams({ ...fields, clusterName: tags[0] ?? "" }),
      );
    },
  ],
  Eureka: [
    "eureka",
    (at, { service, id, host: hostName, port, tags, metadata }) => {
      const dataCenterInfo = { name: "Amazon", metadata };
      const instance = {
        instanceId: id,
        hostName,
        port,
        securePort: 1,
        vipAddress: tags[0],
        dataCenterInfo,
        metadata,
      };
      return send(at, "POST", `/eureka/apps/${part(service)}`, { instance });
    },
  ],
  discovery: [
    "discovery",
    (at, { service, id, host: ip, port, tags: [zone = "", env = ""], metadata }) => {
      const fields = {
        appid: service,
        hostname: id,
        addrs: `grpc://${ip}:${port},http://${ip}:1`,
        zone,
        env,
      };
      return send(
        at,
        "POST",
        "/discovery/register",
        new URLSearchParams({ ...fields, metadata: JSON.stringify(metadata) }),
      );
    },
  ],
  GeeRPC: [
    "header",
    (at, { service, host: ip, port }) =>
      send(at, "POST", `/_rpc_/registry/${part(service)}`, undefined, {
        "X-rpc-Server": `tcp@${ip}:${port}`,
      }),
  ],
};

function consulService({ id, host: address, port, tags, metadata }: OddInstance): object {
  return {
    ID: id,
    Address: address,
    Port: port,
    Tags: tags,
    Meta: metadata,
    Weights: { Passing: 3, Warning: 2 },
  };
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

export const keyWriters: Readonly<Record<string, Writer<Pair>>> = {
  etcd: [
    "etcd",
    async (at, [key, value]) => {
      // Only a key with a lease announces an instance.
      const { ID: lease } = (await (await send(at, "POST", "/v3/lease/grant", { TTL: 600 })).json()) as {
        ID: string;
      };
      await send(at, "POST", "/v3/kv/put", { key: base64(key), value: base64(value), lease });
    },
  ],
  ZooKeeper: [
    "zookeeper",
    async ({ ports, token }, [key, value]) => {
      const client = await new ZooKeeperClient(ports[0]!).start(40_000);
      await client.ask("auth", (request) => request.int(0).text("digest").text(`test:${token}`));
      const names = key.replace(/^\//, "").split("/");
      const create = async (depth: number): Promise<void> => {
        const path = `/${names.slice(0, depth).join("/")}`;
        await (depth < names.length ? client.create(path) : client.create(path, value, flags.ephemeral));
      };
      for (let depth = 1; depth <= names.length; depth += 1) await create(depth).catch(() => {});
      client.disconnect();
    },
  ],
  Consul: [
    "consul",
    (at, [key, value]) =>
      send(at, "PUT", `/v1/kv/${key.replace(/^\//, "").split("/").map(part).join("/")}`, value),
  ],
  Nacos: [
    "nacos",
    (at, [dataId, content]) =>
      send(
        at,
        "POST",
        "/nacos/v1/cs/configs",
        new URLSearchParams({ dataId, group: "DEFAULT_GROUP", content }),
      ),
  ],
};

export const usualInstance: OddInstance = {
  service: "web",
  id: "usual",
  host,
  port: 2,
  tags: ["blue", "prod"],
  metadata: { team: "pay" },
};

const oddText = fc.oneof(
  fc.constantFrom(
    "",
    "null",
    "[]",
    "{}",
    "[null]",
    "true",
    "-1",
    "1e999",
    "NaN",
    "__proto__",
    "constructor",
    "toString",
  ),
  fc.constantFrom(
    "%",
    "%zz",
    "a/b",
    "../..",
    "a b",
    "*",
    "@@",
    "a@@b",
    "#",
    "<a>",
    '"',
    "\\",
    "\0",
    "\n",
    "价",
    "x".repeat(300),
  ),
  fc.string({ unit: "grapheme", maxLength: 8 }),
);

const oddJson = fc.oneof(
  fc.constantFrom<unknown>(null, [], {}, [null], [[]], { a: null }, -1, 0.5, 1e300, true),
  oddText,
);

/** The text with one part replaced: a value within it if it is JSON, or else a word. */
function changed(text: string, at: number, odd: unknown): string {
  const json = parsed(text);
  if (typeof json !== "object" || json === null) {
    const words = text.split(/([^\w.-])/);
    return words
      .with((2 * at) % (words.length + 1), typeof odd === "string" ? odd : JSON.stringify(odd))
      .join("");
  }
  let count = 0;
  JSON.stringify(json, (_, value: unknown) => ((count += 1), value));
  let left = at % count;
  return JSON.stringify(json, (_, value: unknown) => ((left -= 1) === -1 ? odd : value));
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function sometimesChanged(text: string): fc.Arbitrary<string> {
  return fc.oneof(
    fc.constant(text),
    fc.tuple(fc.nat(), oddJson).map(([at, odd]) => changed(text, at, odd)),
  );
}

/** `stored`: the metadata of some instances as gateways have stored it, which is the best guess at what they trust. */
export function oddInstance(stored: readonly (readonly Pair[])[]): fc.Arbitrary<OddInstance> {
  const imitated = fc
    .constantFrom(...stored)
    .chain((pairs) =>
      fc.tuple(...pairs.map(([key, value]) => sometimesChanged(value).map((odd): Pair => [key, odd]))),
    );
  const meaningful = [
    "zone",
    "version",
    "weight",
    "env",
    "endpoints",
    "rollcall.permanent",
    "rollcall.copy",
    "rollcall.failover",
  ];
  const key = fc.oneof(fc.constantFrom(...meaningful, ...stored.flat().map(([one]) => one)), oddText);
  const mostly = (usual: string): fc.Arbitrary<string> =>
    fc.oneof({ arbitrary: fc.constant(usual), weight: 4 }, oddText);
  return fc.record({
    service: mostly("web"),
    id: mostly("odd"),
    host: fc.constantFrom(host, "::1", "[::1]", "fe80::1%eth0", "::ffff:10.0.0.1", "localhost"),
    port: fc.constantFrom(0, 3, 65_535),
    tags: fc.array(mostly("blue"), { maxLength: 2 }),
    metadata: fc
      .tuple(fc.option(imitated), fc.array(fc.tuple(key, oddText), { maxLength: 2 }))
      .map(([pairs, more]) => Object.fromEntries([...(pairs ?? []), ...more])),
  });
}

export const oddKey: fc.Arbitrary<Pair> = fc
  .constantFrom(...Object.values(recordedKeys))
  .chain(({ key, value }) => fc.tuple(sometimesChanged(key), sometimesChanged(value)));
