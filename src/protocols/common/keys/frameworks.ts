/**
 * The frameworks whose providers announce themselves by a key in etcd, ZooKeeper or Consul. To add one, add an entry
 * here, and a recorded key and value to the cases of `described-instance.test.ts`.
 */

import { z } from "zod";
import { isLinkLease } from "../../../base/lib/link-marks.ts";
import { givenMetadata } from "../../../base/lib/reserved.ts";
import type { DescribedInstance } from "../../../state/keyspace/model.ts";
import { hostAndPort, withoutBrackets } from "../../../base/lib/host-and-port.ts";
import { declarationDefaults } from "../../../state/registry/declaration.ts";
import type { Declaration } from "../../../state/registry/model.ts";
import { endpointsMetadata, endpointsOf } from "../endpoints-of.ts";

/** The parts of a key that `{service}` and `{id}` stand for. */
export interface KeyNames {
  readonly service: string;
  readonly id: string;
}

/** How the framework's consumers see instances that were registered in any other way. */
export interface Consumers {
  /** The beginning of the keys that they read, up to the service. */
  readonly base: RegExp;
  /** The end of the key, after the service, and its value. `id` is the instance's id. */
  readonly write: (
    declared: Declaration,
    id: string,
    service: string,
  ) => { readonly id: string; readonly value: string };
  /** Whether an instance that is up must be left out anyway. */
  readonly omits?: (declared: Declaration) => boolean;
  /** The value is only an address, so consumers have nothing to filter by. They get no version at 0%. */
  readonly isBare?: true;
}

export interface Framework {
  readonly name: string;
  /** How its keys end. */
  readonly key: string;
  /** `value`: text, or parsed JSON if it begins with a brace. Returns undefined for what is no such instance. */
  readonly read: (names: KeyNames, value: unknown) => DescribedInstance | undefined;
  readonly consumers?: Consumers;
  /** Whether the key is as likely to be a setting, or a place in an election. `lease`: its id in etcd, or 0. */
  readonly isAmbiguous?: (names: KeyNames, lease: bigint) => boolean;
}

/** `read` gets only values that `value` allows. */
function framework<Schema extends z.ZodType>({
  value: schema,
  read,
  ...entry
}: Omit<Framework, "read"> & {
  readonly value: Schema;
  readonly read: (names: KeyNames, value: z.output<Schema>) => DescribedInstance | undefined;
}): Framework {
  const fields = schema instanceof z.ZodObject ? Object.entries<z.ZodType>(schema.shape) : null;
  const required = fields?.filter(([, field]) => !field.safeParse(undefined).success).map(([name]) => name);
  // Most values are no providers. zod's errors and their garbage take a tenth of the time of such a write.
  const mayMatch = (value: unknown): boolean =>
    required === undefined
      ? typeof value === "string"
      : typeof value === "object" && value !== null && required.every((name) => name in value);
  return {
    ...entry,
    read: (names, value) => {
      if (!mayMatch(value)) return undefined;
      const parsed = schema.safeParse(value);
      return parsed.success ? read(names, parsed.data) : undefined;
    },
  };
}

const texts = z.record(z.string(), z.string()).nullish();

/**
 * Figures that rpcx writes into the value with every heartbeat. Their changes must not wake all clients that watch
 * the service.
 */
const rpcxFigures = ["calls", "connections"];

/** Kitex consumers use this weight instead of 0. */
const kitexWeightDefault = 10;

/** As Curator writes an instance. */
const curatorInstance = z.object({
  name: z.string(),
  id: z.string(),
  address: z.string(),
  port: z.number().nullish(),
  sslPort: z.number().nullish(),
  // The payload that Spring Cloud and Dubbo write.
  payload: z.object({ metadata: texts }).nullish().catch(null),
});

/** The first that recognises a key counts. */
export const frameworks: readonly Framework[] = [
  framework({
    name: "rpcx",
    key: "{service}/{id}",
    value: z.string(),
    read: ({ service, id }, value) => {
      const [, scheme, address] = /^([a-z0-9]+)@(.+)$/.exec(id) ?? [];
      if (scheme === undefined || address === undefined) return undefined;
      const metadata = [...new URLSearchParams(value)].filter(([name]) => !rpcxFigures.includes(name));
      const { weight, state } = Object.fromEntries(metadata);
      return instance(service, id, `${scheme}://${address}`, {
        metadata,
        ...(/^\d+$/.test(weight ?? "") ? { weight: Number(weight) } : {}),
        // Consumers of rpcx leave it out.
        ...(state === "inactive" ? { status: "draining" } : {}),
      });
    },
    consumers: {
      // As in all of its documentation.
      base: /^\/?rpcx[^/]*\//,
      write: (declared) => {
        const { weight: _, ...metadata } = Object.fromEntries(givenMetadata(declared));
        const value = new URLSearchParams({ weight: String(declared.weight), ...metadata });
        return { id: `${declared.scheme ?? "tcp"}@${hostAndPort(declared)}`, value: value.toString() };
      },
    },
  }),
  framework({
    name: "go-zero",
    // The id is that of the lease, or one that the provider has chosen.
    key: "{service}/{id}",
    value: z.string(),
    read: ({ service, id }, address) =>
      /^[1-9]\d{0,18}$/.test(id) && /^[^\s/@]+:\d{1,5}$/.test(address)
        ? instance(service, id, `grpc://${address}`)
        : undefined,
    isAmbiguous: ({ service, id }, lease) => !service.endsWith(".rpc") && !isDecimalLease(id, lease),
    consumers: {
      // The names that its tools give to services. Any others could be ordinary keys.
      base: /^(?=[^/]+\.rpc\/)/,
      isBare: true,
      write: (declared, id) => ({ id, value: hostAndPort(declared) }),
    },
  }),
  framework({
    name: "Dubbo, by interface",
    // The id is the URL of the provider. The text of the node says nothing.
    key: "dubbo/{service}/providers/{id}",
    value: z.string(),
    read: ({ service, id }) => {
      const [url = "", query] = decoded(id).split("?", 2);
      const [provider = "", address = ""] = /^[^/]+:\/\/([^/]+)/.exec(url) ?? [];
      // The list of methods can be very long, and consumers of Dubbo read it from the key.
      const metadata = [...new URLSearchParams(query)].filter(([name]) => name !== "methods");
      const { group = "", version = "", weight = "" } = Object.fromEntries(metadata);
      // A process can provide several versions of an interface at one address.
      const ownId = [address, group, version].filter((part) => part !== "").join(":");
      // The name of a nested interface has a `$`.
      return instance(decoded(service), ownId, provider, {
        metadata,
        version: version || null,
        ...(/^\d+$/.test(weight) ? { weight: Number(weight) } : {}),
      });
    },
  }),
  framework({
    name: "Dubbo, by application",
    key: "services/{service}/{id}",
    value: curatorInstance,
    read: ({ id }, { name, id: ownId, address, port, payload }) => {
      const metadata = payload?.metadata ?? {};
      const endpoints = metadata["dubbo.endpoints"];
      if (endpoints === undefined || ownId !== id) return undefined;
      const [, scheme = "dubbo"] = /"protocol":"([a-z0-9+.-]+)"/i.exec(endpoints) ?? [];
      return instance(name, id, `${scheme}://${address}:${port}`, { metadata: Object.entries(metadata) });
    },
  }),
  framework({
    name: "Kitex",
    // `NewEtcdRegistryWithAuth` leaves out the beginning `kitex/registry-etcd`.
    key: "{service}/{id}",
    value: z.object({
      network: z.string(),
      address: z.string(),
      weight: z.number().nullish(),
      tags: texts,
    }),
    read: ({ service, id }, { network, address, weight, tags }) => {
      if (address !== id) return undefined;
      return instance(service, id, `${network}://${address}`, {
        weight: weight || kitexWeightDefault,
        metadata: Object.entries(tags ?? {}),
      });
    },
    consumers: {
      base: /^kitex\/registry-etcd\//,
      omits: ({ weight }) => weight === 0,
      write: (declared) => {
        const address = hostAndPort(declared);
        const tags = Object.fromEntries(givenMetadata(declared));
        return {
          id: address,
          value: JSON.stringify({ network: "tcp", address, weight: declared.weight, tags }),
        };
      },
    },
  }),
  framework({
    name: "go-micro",
    key: "micro/registry/{service}/{id}",
    value: z.object({
      name: z.string(),
      version: z.string().nullish(),
      // Each key has one of the nodes.
      nodes: z.tuple([z.object({ id: z.string(), address: z.string(), metadata: texts })]),
    }),
    read: ({ id }, { name, version, nodes: [{ address, metadata }] }) =>
      instance(name, id, `${metadata?.["protocol"] || "tcp"}://${address}`, {
        version: version || null,
        metadata: Object.entries(metadata ?? {}),
      }),
    consumers: {
      base: /^\/micro\/registry\//,
      write: (declared, id, name) => {
        const metadata = {
          protocol: declared.scheme ?? "mucp",
          ...Object.fromEntries(givenMetadata(declared)),
        };
        const node = { id, address: hostAndPort(declared), metadata };
        // A provider without a version has this one.
        const version = declared.version ?? "latest";
        return { id, value: JSON.stringify({ name, version, metadata: null, endpoints: [], nodes: [node] }) };
      },
    },
  }),
  framework({
    name: "kratos",
    key: "{service}/{id}",
    value: z.object({
      id: z.string(),
      name: z.string(),
      version: z.string().nullish(),
      metadata: texts,
      endpoints: z.array(z.string()).min(1),
    }),
    read: (names, { name, id, version, metadata, endpoints }) => {
      if (id !== names.id) return undefined;
      return instance(name, id, endpoints[0]!, {
        version: version || null,
        metadata: Object.entries({ ...metadata, ...endpointsMetadata(endpoints) }),
      });
    },
    consumers: {
      base: /^\/microservices\//,
      write: (declared, id, name) => {
        const { endpoints: _, ...metadata } = Object.fromEntries(givenMetadata(declared));
        const version = declared.version ?? "";
        return {
          id,
          value: JSON.stringify({ id, name, version, metadata, endpoints: endpointsOf(declared) }),
        };
      },
    },
  }),
  framework({
    name: "Curator",
    key: "{service}/{id}",
    value: curatorInstance,
    read: (names, { name, id, address, port, sslPort, payload }) => {
      if (id !== names.id) return undefined;
      const url = port ? `http://${address}:${port}` : `https://${address}:${sslPort}`;
      return instance(name, id, url, { metadata: Object.entries(payload?.metadata ?? {}) });
    },
  }),
  framework({
    name: "gRPC's name resolver for etcd",
    key: "{service}/{id}",
    value: z.object({ Addr: z.string(), Metadata: z.unknown() }),
    read: ({ service, id }, { Addr, Metadata }) => {
      if (Addr !== id) return undefined;
      const metadata = Object.entries(texts.safeParse(Metadata).data ?? {});
      return instance(service, id, `grpc://${Addr}`, { metadata });
    },
  }),
];

/** A link's copy has another lease than its original. Elections name keys in hexadecimal, which has at most 16 digits. */
function isDecimalLease(id: string, lease: bigint): boolean {
  return id === String(lease) || (isLinkLease(lease) && id.length > 16);
}

/** `url`: such as `tcp://10.0.0.7:9999`, also with an IPv6 address. */
function instance(
  service: string,
  id: string,
  url: string,
  more: Partial<Declaration> = {},
): DescribedInstance | undefined {
  const [, scheme = "", host = "", port] = /^([a-z0-9+.-]+):\/\/(.+):(\d{1,5})/i.exec(url) ?? [];
  if (port === undefined) return undefined;
  return {
    namespace: "default",
    service,
    // Names have no brackets.
    id: id.replaceAll(/[[\]]/g, ""),
    declared: {
      host: withoutBrackets(host),
      port: Number(port),
      ...declarationDefaults,
      scheme,
      ...more,
    },
  };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return "";
  }
}
