/** Translates Consul's definitions of services and nodes to declarations, and to the facts that only Consul has. */

import { isReserved, consulMark } from "../../../base/lib/reserved.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { parseHostAndPort } from "../../../base/lib/host-and-port.ts";
import type { Reach } from "../../../state/registry/checks.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import type { Declaration, Instance } from "../../../state/registry/model.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import { parseWith } from "../../../serving/input/json.ts";
import { declaration, registration, toDeclaration } from "../../../serving/input/registration.ts";
import { isWildcardAddress, meantWeights } from "./definition-fields.ts";
import type { ServiceFields } from "./definition-schemas.ts";
import { factsOf, storedProxy, type Facts } from "./facts.ts";
import { isZero } from "../go-formats/values.ts";
import { weightToStore } from "../../common/split-weights.ts";

export interface Described {
  readonly declared: Declaration;
  readonly facts: Facts;
}

/** `nodeHost` is where a service without an address is reached. Throws `invalid_argument`. */
export function describeService(
  given: ServiceFields,
  identity: Pick<Facts, "id" | "node" | "isExternal" | "hasNodeLabels" | "isOfAgent" | "maintenance">,
  nodeHost: string,
): Described {
  const { Address, Tags, Weights, Locality, SocketPath: socketPath } = given;
  if (isWildcardAddress(Address))
    throw new RollcallError("invalid_argument", `Invalid service address: no client can reach ${Address}`);
  const host = hostIn(Address) ?? nodeHost;
  const tags = [...new Set(Tags)].filter((tag) => tag !== "");
  const { Passing: weight, Warning: warningWeight } = meantWeights(
    Weights?.Passing ?? 0,
    Weights?.Warning ?? 0,
  );
  return {
    declared: declare({ ...given, host, port: given.Port, tags, weight }),
    facts: {
      ...identity,
      ...(Address === "" ? { isAtNode: true } : Address !== host && { address: Address }),
      ...(tags.length < Tags.length && { tagPositions: positionsOf(Tags, tags) }),
      ...(given.EnableTagOverride && { tagOverride: true }),
      ...(warningWeight !== 1 && { warningWeight }),
      ...(Locality?.Region && { region: Locality.Region }),
      ...(socketPath !== "" && { socketPath }),
      ...(!["", "typical"].includes(given.Kind) && { kind: given.Kind }),
      ...(!isZero(given.Proxy) && { proxy: storedProxy.parse(given.Proxy) }),
      ...(given.Connect?.Native && { isConnectNative: true }),
    },
  };
}

/** A write of the weights that a traffic split lists for the `present` instance keeps the stored weights. */
export function withStoredWeights(
  registry: MachineView,
  present: Instance | null,
  given: ServiceFields,
): ServiceFields {
  const { Weights, Meta } = given;
  if (present === null || !Weights) return given;
  const listing = { listsOf: ({ tags }: Declaration) => tags, weightOf: ({ weight }: Declaration) => weight };
  const meant = (weight: number, fieldOf?: () => number): number =>
    weightToStore(registry, present, { weight, metadata: Meta }, listing, fieldOf);
  const Passing = meant(Weights.Passing);
  const Warning = meant(Weights.Warning, () => factsOf(present).warningWeight ?? 1);
  return Passing === Weights.Passing && Warning === Weights.Warning
    ? given
    : { ...given, Weights: { Passing, Warning } };
}

function positionsOf(given: readonly string[], tags: readonly string[]): number[] {
  const positions = new Map(tags.map((tag, i) => [tag, i]));
  return given.map((tag) => positions.get(tag) ?? -1);
}

/** What a service and a node both have. */
interface Labels {
  readonly Meta: Readonly<Record<string, string>>;
  readonly TaggedAddresses?: object | null | undefined;
  readonly Locality?: ServiceFields["Locality"];
}

/** Whether consumers could choose a node by its metadata, or reach it at another address. consul-esm reads `external-`. */
export function hasLabels(node: {
  readonly Address: string;
  readonly Meta: Labels["Meta"];
  readonly TaggedAddresses: Labels["Meta"];
}): boolean {
  return (
    Object.keys(node.Meta).some((key) => !/^(?:consul|external)-/.test(key)) ||
    Object.values(node.TaggedAddresses).some((address) => address !== node.Address)
  );
}

/** A node as the catalog registers it. */
export function describeNode(
  name: string,
  given: Labels & { ID: string; Address: string },
  reach: Reach | undefined,
): Described {
  const { ID, Address, Locality } = given;
  const host = hostIn(Address) ?? hostOfNode(name);
  return {
    declared: declare({ ...given, host, port: 0, tags: [], weight: 1 }),
    facts: {
      id: name,
      node: name,
      isExternal: true,
      ...(Address !== host && { address: Address }),
      ...(ID !== "" && { nodeId: ID }),
      ...(reach !== undefined && { reach: [...reach] }),
      ...(Locality?.Region && { region: Locality.Region }),
    },
  };
}

/** The node of a machine, which is registered once it has checks or is in maintenance. */
export function describeMachine(name: string): Described {
  const declared = declare({ Meta: {}, host: hostOfNode(name), port: 0, tags: [], weight: 1 });
  return { declared, facts: { id: name, node: name } };
}

/** For a node without a usable address. No resolver knows the name `invalid` (RFC 2606). */
export function hostOfNode(name: string): string {
  return hostIn(name) ?? "invalid";
}

/** Consul takes any text as an address. Other protocols get the host in it, such as that of a URL. */
function hostIn(address: string): string | null {
  if (address === "") return null;
  const hostOf = (text: string | undefined): string | undefined => declaration.host.safeParse(text).data;
  return (
    hostOf(address) ?? hostOf(parseHostAndPort(address)?.host) ?? hostOf(URL.parse(address)?.hostname) ?? null
  );
}

function declare(given: Labels & Pick<Declaration, "host" | "port" | "tags" | "weight">): Declaration {
  const { host, port, tags, weight, Meta, TaggedAddresses, Locality } = given;
  const reserved = Object.keys(Meta).find(isReserved);
  if (reserved !== undefined)
    throw invalidArgument([{ pointer: `/Meta/${reserved}`, detail: "has the reserved prefix rollcall." }]);
  const metadata = { ...Meta, [consulMark]: JSON.stringify(TaggedAddresses ?? {}) };
  const zone = Locality?.Zone || undefined;
  const { ttlMsMax: ttlMs } = registryLimits;
  return toDeclaration(parseWith(registration, { host, port, tags, weight, zone, metadata, ttlMs }));
}
