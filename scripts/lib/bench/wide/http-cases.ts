// A request for every HTTP route. It is made from the route's path and from parameters that suit the whole protocol.
// The tables name only routes that need more, or that have variants with other work.

import { Agent, request } from "node:http";
import { readConfig } from "../../../../src/base/config/read-config.ts";
import { agentHeader } from "../../../../src/base/lib/agent-protocol.ts";
import { finish } from "../../../../src/base/lib/steps.ts";
import { consulRoutes } from "../../../../src/protocols/consul/routes.ts";
import { pages } from "../../../../src/protocols/etcd/pages.ts";
import { zipTexts } from "../../../../src/protocols/nacos/configurations/zip.ts";
import { nacosRoutes } from "../../../../src/protocols/nacos/http/routes.ts";
import { allExamples } from "../../../../src/protocols/native/docs/store-examples.ts";
import { storeEndpoints, nativeRoutes } from "../../../../src/protocols/native/endpoints.ts";
import { gatewayRoutes } from "../../../../src/member/gateways.ts";
import type { Route } from "../../../../src/serving/listeners/http/endpoint.ts";
import type { Case, Ports } from "./case.ts";
import { node, service } from "./shapes.ts";

type Prepare = (
  ask: (method: string, path: string, variant?: Variant) => Promise<number>,
) => Promise<unknown>;

interface Variant {
  readonly names?: Readonly<Record<string, string>>;
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Text and bytes are sent as they are, and anything else as JSON. */
  readonly body?: unknown;
  /** The response is a stream. It is read until it has this text. */
  readonly until?: string;
  /** This failure comes after the work. */
  readonly status?: number;
  /** Makes what only this request needs. */
  readonly prepare?: Prepare;
  /** By default it follows from the method. */
  readonly kind?: Case["kind"];
}

interface Protocol {
  readonly port: number;
  readonly routes: readonly (Route & { readonly id?: string })[];
  /** For every request. */
  readonly common?: Variant;
  /** By the end of `METHOD path`, without the method for GET. */
  readonly variants?: Readonly<Record<string, readonly Variant[]>>;
  /** Makes what the requests name, before each of them. */
  readonly prepare?: Prepare;
}

const id = "probe";
const names = {
  namespace: "default",
  service,
  app: service,
  vip: service,
  node,
  id,
  check: id,
  state: "any",
};
const moreNames = {
  key: id,
  event: id,
  store: "etcd",
  group: "all",
  dataId: id,
  code: "superseded",
  scope: "token",
};
/** A hundred configurations. */
export const zip = finish(zipTexts(Array.from({ length: 100 }, (_, i) => [`imported/${i}.txt`, "1"])));
const address = { host: "127.9.9.9", port: 1, ttlMs: 600_000 };

export async function httpCases(ports: Ports): Promise<Case[]> {
  const flags = { id: "n1", data: "unused", members: "n1=http://127.0.0.1:1" };
  const config = readConfig({ flags, env: {}, file: null });
  const protocols: Readonly<Record<string, Protocol>> = {
    native: native(ports.http),
    gateways: { ...atOwnPort(ports.http), routes: await gatewayRoutes(config) },
    consul: consul(ports.consul),
    nacos: nacos(ports.nacos),
    etcd: { port: ports.etcd, routes: pages },
  };
  return Object.entries(protocols).flatMap(([name, protocol]) =>
    protocol.routes.flatMap((route) => casesOf(route.protocol ?? name, protocol, route)),
  );
}

function casesOf(name: string, protocol: Protocol, route: Protocol["routes"][number]): Case[] {
  const { port, common = {}, variants = {}, prepare } = protocol;
  const { method, path } = route;
  const [, given = [{}]] =
    Object.entries(variants).find(([key]) => {
      const [end = "", wanted = "GET"] = key.split(" ").reverse();
      return wanted === method && path.endsWith(end);
    }) ?? [];
  const example = allExamples[route.id ?? ""];
  return given.map((variant) => {
    // After `prepare`, which may set a name.
    const filled = (): string => {
      const all: Record<string, string> = { ...names, ...moreNames, ...variant.names };
      return path.replaceAll(/\{(\w+)\*?\}/g, (_, key: string) => all[key] ?? key);
    };
    const query = [variant.query, common.query].filter(Boolean).join("&");
    const label = [variant.query?.slice(0, 40), ...Object.values({ ...variant.names })];
    label.push(variant.headers?.["accept"], variant.headers?.["accept-encoding"]);
    return {
      name: [name, method, path, ...label].filter(Boolean).join(" "),
      kind: variant.kind ?? (method === "GET" ? "read" : "write"),
      prepare: async () => {
        for (const step of [prepare, variant.prepare]) await step?.((...asked) => send(port, ...asked));
      },
      run: () => send(port, method, filled(), { body: example?.body, ...common, ...variant, query }),
    };
  });
}

function native(port: number): Protocol {
  const many = Array.from({ length: 1_000 }, (_, i) => ({ service, id: `batch-${i}` }));
  // The probes never reach this threshold, so their results are not counted as work of the request.
  const check = { kind: "tcp", port, intervalMs: 86_400_000, failuresBeforeCritical: 1_000 };
  const removeToken: Prepare = (ask) => ask("DELETE", "/v1/tokens/shop", { status: 404 });
  const ofToken: Variant = {
    names: { name: "shop" },
    prepare: async (ask) => {
      await removeToken(ask);
      await ask("POST", "/v1/tokens", { body: allExamples["addToken"]?.body });
    },
  };
  return {
    port,
    routes: [...nativeRoutes, ...storeEndpoints],
    variants: {
      "/instances": ["", "order=weighted", "order=roundRobin", "tag=blue&limit=1"].map((query) => ({
        query,
      })),
      "/explain": [{ query: "zone=zone-1" }],
      "/watch": [{ until: "}}\n" }],
      "/keys/{store}": ["etcd", "consul", "zookeeper"].flatMap((store) =>
        ["", "folders=true", "contains=nothing"].map((query) => ({ names: { store }, query })),
      ),
      "/v1/namespaces": [{}, { query: "health=true" }],
      "/v1/history": [{}, { query: "type=expired&limit=200" }],
      "POST /presence": [
        { body: `${JSON.stringify({ instances: [{ service, id, incarnation: 1 }] })}\n`, until: "attached" },
      ],
      "DELETE /quotas/{scope}/{name}": [
        { prepare: (ask) => ask("PUT", "/v1/quotas/token/name", { body: { instances: 1 } }) },
      ],
      "POST /tokens": [{ prepare: removeToken }],
      "PATCH /tokens/{name}": [ofToken],
      "POST /rotate": [ofToken],
      "DELETE /tokens/{name}": [ofToken],
      "POST /configurations/import": [
        { query: "ifPresent=overwrite", headers: { "content-type": "application/zip" }, body: zip },
        { query: "dryRun=true", headers: { "content-type": "application/zip" }, body: zip },
      ],
      "POST /restore": [{ prepare: (ask) => ask("DELETE", `/v1/configurations/all/${id}`) }],
      "POST /keys/{store}/import": [{ names: { store: "consul" } }],
      "POST /keys/{store}/delete": [{ body: { keys: [{ key: id }] } }],
      "/value": [{ query: `key=${id}` }],
      "PUT /value": [{ query: `key=${id}` }],
      "DELETE /value": [{ query: `key=${id}` }],
      "/configurations": [{}, { query: "search=nothing" }],
      "/v1/services": [{ query: "limit=1000" }],
      "PUT /instances/{id}": [{ body: address }],
      "POST /renew": [{ body: {} }],
      "POST /renewals": [{ body: { renewals: many.map((key) => ({ ...key, incarnation: 1 })) } }],
      "POST /drain": [{ body: { waitMs: 0 } }],
      "POST /batch": [{ body: { operations: many.map((key) => ({ op: "register", ...key, ...address })) } }],
      "PUT /settings": [{ query: "timeoutMs=60000", body: { check } }, { body: { check: null } }],
      "DELETE /services/{service}": [{ names: { service: "empty" } }],
    },
    prepare: async (ask) => {
      await ask("PUT", `/v1/services/${service}/instances/${id}`, { body: address });
      await ask("PUT", "/v1/services/empty/settings", { body: { protectionMinInstances: 1 } });
      await ask("PUT", `/v1/keys/etcd/value?key=${id}`, { body: { value: "1" } });
      await ask("PUT", `/v1/configurations/all/${id}`, { body: { content: "1" } });
    },
  };
}

/** The gateways at the port of the HTTP API. */
function atOwnPort(port: number): Omit<Protocol, "routes"> {
  const formats = ["xml", "json"].map((format) => ({ headers: { accept: `application/${format}` } }));
  const lists = [...formats, { headers: { "accept-encoding": "gzip" } }];
  const instance = {
    instanceId: id,
    hostName: "h",
    ipAddr: address.host,
    app: service,
    secureVipAddress: service,
  };
  const ofDiscovery = `appid=${service}&hostname=${id}&addrs=grpc://127.9.9.9:1&status=1`;
  const headers = { "x-rpc-server": "tcp@127.9.9.9:1", "x-geerpc-server": "tcp@127.9.9.9:1" };
  return {
    port,
    variants: {
      "/eureka/apps": lists,
      "/eureka/apps/delta": lists,
      "POST /apps/{app}": [{ body: { instance } }],
      "PUT /status": [{ query: "value=DOWN" }],
      "PUT /metadata": [{ query: "a=b" }],
      ...Object.fromEntries(["/fetchs", "/polls"].map((end) => [end, [{ query: `appid=${service}` }]])),
      ...Object.fromEntries(
        ["register", "renew", "cancel"].map((end) => [`POST /${end}`, [{ query: ofDiscovery }]]),
      ),
    },
    common: { headers },
    prepare: async (ask) => {
      await ask("POST", `/discovery/register?${ofDiscovery}`);
      await ask("POST", `/eureka/apps/${service}`, { body: { instance } });
    },
  };
}

function consul(port: number): Protocol {
  const registration = { Name: service, ID: id, Check: { CheckID: id, TTL: "1h" } };
  const external = { Node: "external", Address: address.host, Service: { Service: service, ID: "external" } };
  const filter = (expression: string): Variant[] => [
    {},
    { query: `filter=${encodeURIComponent(expression)}` },
  ];
  const session = { id: "" };
  const ofSession = [{ names: session }];
  const agent = { names: { node: "agent" }, headers: { [agentHeader]: `${"k".repeat(32)} ${address.host}` } };
  const claim = { Address: address.host };
  const ofAgent = { ID: id, Name: service, Checks: [] };
  const asAgent = (body: object): Variant[] => [
    {
      ...agent,
      body,
      prepare: async (ask) => {
        await ask("PUT", "/v1/rollcall/claim/agent", { ...agent, body: claim });
        await ask("PUT", "/v1/rollcall/service/agent", { ...agent, body: ofAgent });
      },
    },
  ];
  return {
    port,
    routes: consulRoutes("dc1"),
    variants: {
      "PUT /service/register": [{ body: registration }],
      "PUT /check/register": [{ body: { Name: "second", ServiceID: id, TTL: "1h" } }],
      "PUT /check/update/{check*}": [{ body: { Status: "passing" } }],
      "PUT /maintenance/{id*}": [{ query: "enable=true" }, { query: "enable=false" }],
      "PUT /agent/maintenance": [{ query: "enable=true" }, { query: "enable=false" }],
      "PUT /alive/{node}": asAgent({}),
      "PUT /claim/{node}": asAgent(claim),
      "PUT /reclaim/{node}": asAgent(claim),
      "PUT /leave/{node}": asAgent({}),
      "PUT /service/{node}": asAgent(ofAgent),
      "PUT /check/{node}": asAgent({ CheckID: "disk", Status: "passing" }),
      "PUT /changes/{node}": asAgent({ IsAlive: true }),
      "PUT /amend/{node}": asAgent(ofAgent),
      "/health/state/{state}": ["any", "critical"].map((state) => ({ names: { state } })),
      "PUT /catalog/register": [{ body: external }],
      "PUT /catalog/deregister": [{ body: { Node: "external" } }],
      "/catalog/services": filter('"blue" in ServiceTags'),
      "/health/service/{service*}": [...filter('"blue" in Service.Tags'), { query: "near=_agent&passing" }],
      "/kv/{key*}": ["recurse", "keys", "keys&separator=/"].map((query) => ({
        names: { key: "all/" },
        query,
      })),
      "DELETE /kv/{key*}": [{}, { names: { key: "all/" }, query: "recurse", kind: "removal" }],
      "PUT /txn": [{ body: [{ KV: { Verb: "get-tree", Key: "all/" } }] }],
      "PUT /session/renew/{id}": ofSession,
      "PUT /session/destroy/{id}": ofSession,
      "/session/info/{id}": ofSession,
    },
    prepare: async (ask) => {
      await ask("PUT", "/v1/agent/service/register", {
        body: { ...registration, Check: { ...registration.Check, Status: "passing" } },
      });
      const created = await fetch(`http://127.0.0.1:${port}/v1/session/create`, { method: "PUT" });
      session.id = ((await created.json()) as { readonly ID: string }).ID;
    },
  };
}

function nacos(port: number): Protocol {
  const query = `serviceName=${service}&ip=${address.host}&port=1&metadata=a%3Db&protectThreshold=0&pageNo=1&pageSize=100&dataId=${id}&group=all&content=1&namespaceName=shop`;
  const searches = ["search=blur&dataId=*a*&group=", "export=true&dataId=&group="].map((one) => ({
    query: one,
  }));
  const instances = `instances=${encodeURIComponent(JSON.stringify([{ ip: address.host, port: 1 }]))}`;
  const created = "/nacos/v1/ns/service?serviceName=created";
  const inGroup = [{ query: "groupName=all" }];
  const checker = `clusterName=DEFAULT&checkPort=1&useInstancePort4Check=true&healthChecker={"type":"NONE"}`;
  const ofHealth: Variant[] = [
    { query: "healthy=true", prepare: (ask) => ask("PUT", `/nacos/v1/ns/cluster?${checker}&${query}`) },
  ];
  const ofNamespace: Variant[] = [
    {
      query: "namespace=shop&namespaceId=shop&namespaceShowName=shop",
      prepare: (ask) =>
        ask("POST", "/nacos/v1/console/namespaces?customNamespaceId=shop&namespaceName=shop").catch(() => {}),
    },
  ];
  const form = [
    '--zip\r\ncontent-disposition: form-data; name="file"; filename="all.zip"\r\n\r\n',
    "\r\n--zip--\r\n",
  ];
  const upload = {
    headers: { "content-type": "multipart/form-data; boundary=zip" },
    body: Buffer.concat([Buffer.from(form[0]!), zip, Buffer.from(form[1]!)]),
  };
  return {
    port,
    routes: nacosRoutes,
    common: { query },
    variants: {
      "/v1/cs/configs": [{}, ...searches],
      "/searchDetail": [{ query: "search=blur&dataId=&group=&config_detail=*forty*" }],
      "/v1/cs/history": [{ query: "search=accurate" }],
      ...Object.fromEntries(
        ["/cs/config", "POST /cs/config", "DELETE /cs/config", "/history/list", "/config/listener"].map(
          (end) => [end, inGroup],
        ),
      ),
      "/cs/history": [{ query: "groupName=all&nid=1", status: 404 }],
      "/history/previous": [{ query: "groupName=all&id=1" }],
      "POST /config/import": [{ ...upload, query: "policy=OVERWRITE" }],
      "PUT /cluster": [{ query: checker }],
      "PUT /health": ofHealth,
      "PUT /health/instance": ofHealth,
      ...Object.fromEntries(
        ["PUT", "DELETE"].flatMap((method) =>
          ["/namespace", "/namespaces"].map((end) => [`${method} ${end}`, ofNamespace]),
        ),
      ),
      "/catalog/instances": [{ query: "clusterName=DEFAULT" }],
      "PUT /metadata/batch": [{ query: instances }],
      "DELETE /metadata/batch": [{ query: instances }],
      "POST /ns/service": [
        { query: "serviceName=created", prepare: (ask) => ask("DELETE", created, { status: 400 }) },
      ],
      "DELETE /ns/service": [
        { query: "serviceName=created", prepare: (ask) => ask("POST", created, { status: 400 }) },
      ],
      "POST /v2/console/namespace": [
        {
          query: "namespaceId=shop",
          prepare: (ask) => ask("DELETE", "/nacos/v2/console/namespace?namespaceId=shop").catch(() => {}),
        },
      ],
      "POST /listener": [{ query: `Listening-Configs=${encodeURIComponent(`${id}\x02all\x02old\x01`)}` }],
    },
    prepare: async (ask) => {
      await ask("POST", `/nacos/v1/ns/instance?${query}`);
      await ask("POST", `/nacos/v1/cs/configs?${query}`);
    },
  };
}

/** A handshake would cost more than most requests. */
const agent = new Agent({ keepAlive: true, timeout: 4_000 });

/** Some protocols respond with 200, and have the failure in the body. */
const failureInBody = /^\{"code":(?!"|0\b|200\b|10200\b)/;

export function send(port: number, method: string, path: string, variant: Variant = {}): Promise<number> {
  const { query = "", body, until, status } = variant;
  const headers = { ...(body !== undefined && { "content-type": "application/json" }), ...variant.headers };
  // The registry in headers has its whole list in one.
  const options = {
    port,
    method,
    headers,
    path: query === "" ? path : `${path}?${query}`,
    maxHeaderSize: 2 ** 26,
  };
  return new Promise((resolve, reject) => {
    const asked = request({ host: "127.0.0.1", agent, ...options }, (response) => {
      let [bytes, beginning] = [0, ""];
      const end = (): void => {
        const { statusCode = 0 } = response;
        if (statusCode === status || (statusCode < 300 && !failureInBody.test(beginning))) resolve(bytes);
        else reject(new Error(`${statusCode} ${/"detail": "(.*)/.exec(beginning)?.[1] ?? beginning}`));
      };
      response.on("end", end).on("error", reject);
      response.on("data", (chunk: Buffer) => {
        if (bytes === 0) beginning = chunk.toString("utf8", 0, 600);
        bytes += chunk.length;
        if (until === undefined || !chunk.includes(until)) return;
        end();
        asked.destroy();
      });
    });
    asked.setTimeout(120_000, () => asked.destroy(new Error("no response")));
    const isRaw = typeof body === "string" || body instanceof Uint8Array;
    asked.on("error", reject).end(isRaw ? body : JSON.stringify(body));
  });
}
