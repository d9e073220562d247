/**
 * The facts that Consul has about a service or a node, and that an instance has no field for. They are kept as JSON in
 * the metadata of the instance. Any client of the HTTP API can write there too, so they are validated when read.
 */

import { consulMark, consulServiceMark, markOf } from "../../../base/lib/reserved.ts";
import { z } from "zod";
import { cachedPerInstance } from "../../../base/lib/instance-cache.ts";
import { linkMarks } from "../../../base/lib/link-marks.ts";
import type { Declaration, Instance } from "../../../state/registry/model.ts";
import { parseStored } from "../../../base/lib/parse-stored.ts";

export const storedProxy = z.object({
  DestinationServiceName: z.string(),
  DestinationServiceID: z.string(),
  LocalServiceAddress: z.string(),
  LocalServicePort: z.int(),
  LocalServiceSocketPath: z.string(),
  Mode: z.string(),
});

const storedFacts = z.object({
  /** As the client registered it. The id of the instance may also have the node. */
  id: z.string(),
  node: z.string(),
  /** Registered in the catalog, and not at an agent. */
  isExternal: z.boolean().optional(),
  /** The service gave no address, so clients take that of the node. */
  isAtNode: z.boolean().optional(),
  /** The address as it was given, if it is not a plain host. */
  address: z.string().optional(),
  /** If tags were repeated or empty: for each its position among the tags of the instance, or -1. */
  tagPositions: z.array(z.int()).optional(),
  tagOverride: z.boolean().optional(),
  warningWeight: z.number().optional(),
  region: z.string().optional(),
  socketPath: z.string().optional(),
  /** These three describe a service of a mesh. They are only returned. */
  kind: z.string().optional(),
  proxy: storedProxy.optional(),
  isConnectNative: z.boolean().optional(),
  /** When this external service was registered, its node had metadata or tagged addresses. Links cannot read nodes. */
  hasNodeLabels: z.boolean().optional(),
  /** The agent of its node has registered this service. */
  isOfAgent: z.boolean().optional(),
  /** The `loginId` of the renewable login that registered this service. It keeps that login alive. */
  login: z.string().optional(),
  /** For the node of an agent: see `agents/ownership.ts`. `owner` is the name of a token. */
  agent: z
    .object({
      keyDigest: z.string(),
      address: z.string(),
      owner: z.string().nullable(),
      keepsKey: z.boolean(),
    })
    .optional(),
  /** The reason for maintenance mode at an agent. That mode is the declared status, so it never ends an operator's drain. */
  maintenance: z.string().optional(),
  /** The `ID` of an external node. */
  nodeId: z.string().optional(),
  /** The services that the token which described an external node may write. */
  reach: z
    .array(
      z.object({
        namespace: z.string().nullable(),
        prefix: z.string(),
        isExact: z.literal(true).exactOptional(),
      }),
    )
    .optional(),
  /** What the program that runs external checks has stored about them. */
  definitions: z
    .array(
      z.object({
        check: z.string(),
        type: z.string(),
        definition: z.record(z.string(), z.unknown()),
        isOfAgent: z.boolean().optional(),
      }),
    )
    .optional(),
});

export type Facts = Readonly<z.output<typeof storedFacts>>;

const serviceAddresses = z.record(z.string(), z.object({ Address: z.string(), Port: z.int() }));
const nodeAddresses = z.record(z.string(), z.string());

export const storedCopy = z.object({
  facts: storedFacts.optional(),
  addresses: serviceAddresses.optional(),
  /** The node of the original. It is not registered here. */
  node: z
    .object({
      ID: z.string(),
      Address: z.string(),
      TaggedAddresses: nodeAddresses,
      Meta: z.record(z.string(), z.string()),
      Locality: z.object({ Region: z.string(), Zone: z.string() }).optional(),
    })
    .optional(),
  /** A check of the original warns. */
  isWarning: z.boolean().optional(),
});

export type Copied = Readonly<z.output<typeof storedCopy>>;

const notCopied: Copied = {};

/** `mark`: the value of `linkMarks.consul`. */
export function copiedOf(mark: string | undefined): Copied {
  return (mark !== undefined && parseStored(mark, storedCopy)) || notCopied;
}

const readCopied = cachedPerInstance(({ declared }: Instance) =>
  copiedOf(markOf(declared, linkMarks.consul)),
);

/** What a link knows about the original of this instance. Empty for other instances. */
export function originalOf(instance: Instance): Copied {
  return markOf(instance.declared, linkMarks.consul) === undefined || isOfConsul(instance)
    ? notCopied
    : readCopied(instance);
}

/** Whether the instance was registered through Consul's API. */
export function isOfConsul({ declared }: Instance): boolean {
  return markOf(declared, consulMark) !== undefined;
}

export const factsOf = cachedPerInstance(readFacts);

function readFacts(instance: Instance): Facts {
  const { id, service, declared } = instance;
  // Its id may be that of an instance of another service.
  if (!isOfConsul(instance))
    return originalOf(instance).facts ?? { id: `${service}:${id}`, node: instance.node ?? declared.host };
  const stored = ownFactsOf(instance);
  if (stored !== undefined) return stored;
  // The first release stored no facts, and wrote the machine behind ambiguous ids.
  const plain = id.replace(/@[^@]+$/, "");
  const node = instance.node ?? declared.host;
  return { id: isAmbiguous(plain, service, declared.port) ? plain : id, node };
}

/** Everybody who may read the service sees it. The other 192 bits of the digest stay unknown. */
export function loginId({ digest }: { readonly digest: string }): string {
  return digest.slice(0, 16);
}

/** An id made only of the name and the port, like Spring's, is the same on all machines. */
export function isAmbiguous(id: string, name: string, port: number): boolean {
  return [name, `${name}-${port}`, `${name}:${port}`].includes(id);
}

interface Marked {
  readonly declared: Pick<Declaration, "metadata">;
}

export function ownFactsOf(instance: Marked): Facts | undefined {
  return readMark(instance, consulServiceMark, storedFacts);
}

export function serviceAddressesOf(service: Marked): z.output<typeof serviceAddresses> {
  return readMark(service, consulMark, serviceAddresses) ?? {};
}

export function nodeAddressesOf(node: Marked): z.output<typeof nodeAddresses> {
  return readMark(node, consulMark, nodeAddresses) ?? {};
}

function readMark<Value>({ declared }: Marked, mark: string, schema: z.ZodType<Value>): Value | undefined {
  return parseStored(markOf(declared, mark) ?? "null", schema);
}
