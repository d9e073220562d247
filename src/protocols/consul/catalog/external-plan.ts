/** Decides what a registration in the catalog writes. `external.ts` checks the rights for this plan, and writes it. */

import { isDeepStrictEqual } from "node:util";
import { shorten } from "../../../base/lib/characters.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { givenMetadata } from "../../../base/lib/reserved.ts";
import { preview } from "../../../serving/input/invalid.ts";
import { reaches } from "../../../state/registry/checks.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import type { Instance } from "../../../state/registry/model.ts";
import type { ConsulCall } from "../call.ts";
import type { Check, Registration } from "./external-bodies.ts";
import { factsOf, nodeAddressesOf } from "../translation/facts.ts";
import { isZero } from "../go-formats/values.ts";
import { agentNode, findOn, nodeRecord } from "../services/lookup.ts";
import { reachOfNode, withLabelsOfOthers } from "../access/node-rights.ts";
import { describedOf, type CheckChanges } from "../services/registration.ts";
import {
  describeNode,
  describeService,
  withStoredWeights,
  hasLabels,
  hostOfNode,
  type Described,
} from "../translation/service-definitions.ts";

/** The parts of a request, by what they belong to. */
export interface Wanted {
  readonly given: Registration;
  /** Empty if the request has no service. */
  readonly serviceId: string;
  /** By the id of their service. Those of the node have the empty id. */
  readonly checks: ReadonlyMap<string, readonly Check[]>;
  /** The services of which the request has only checks. */
  readonly otherIds: readonly string[];
}

/** What this member has of the node and the services that a request names. */
export interface Found {
  /** As the catalog spells it, if it knows the node. */
  readonly nodeName: string;
  readonly isNodeKnown: boolean;
  /** The node's record, if an agent keeps it. */
  readonly ofAgent: Instance | null;
  readonly service: Instance | null;
  readonly others: readonly Instance[];
}

export interface Plan {
  readonly node: NodePlan;
  readonly service: ServicePlan | null;
  /** The checks of other services on the node. */
  readonly others: readonly { readonly instance: Instance; readonly checks: CheckChanges }[];
}

interface NodePlan {
  readonly name: string;
  readonly host: string;
  readonly labels: ReturnType<typeof withLabelsOfOthers>;
  readonly before: Instance | null;
  /** Undefined if the request leaves the description of the node as it is. */
  readonly described: Described | undefined;
  /** Null if the request has no checks of the node. */
  readonly checks: CheckChanges | null;
  readonly isWritten: boolean;
  /** The node gets another host, and its services follow. */
  readonly isMoved: boolean;
}

interface ServicePlan {
  readonly name: string;
  readonly before: Instance | null;
  readonly described: Described;
  readonly checks: CheckChanges;
}

export function wantedBy(given: Registration, all: readonly Check[]): Wanted {
  const serviceId = given.Service ? given.Service.ID || given.Service.Service : "";
  const checks = Map.groupBy(all, ({ ServiceID }) => ServiceID);
  return {
    given,
    serviceId,
    checks,
    otherIds: [...checks.keys()].filter((id) => id !== "" && id !== serviceId),
  };
}

/** Throws if a check names a service that the node does not have. */
export function findWanted(call: ConsulCall, { given, serviceId, otherIds }: Wanted): Found {
  const known = call.directory.spelling(given.Node);
  const nodeName = known ?? given.Node;
  return {
    nodeName,
    isNodeKnown: known !== null,
    others: otherIds.map((id) => findOn(call, "service", nodeName, id) ?? missingService(id)),
    ofAgent: agentNode(call, nodeName),
    service: given.Service ? findOn(call, "service", nodeName, serviceId) : null,
  };
}

/** Throws if the node or the service is not valid. */
export function planRegistration(call: ConsulCall, wanted: Wanted, found: Found): Plan {
  const node = planNode(call, wanted, found);
  return {
    node,
    service: planService(call, wanted, found.service, node),
    others: found.others.map((instance) => ({
      instance,
      checks: changesOf(wanted.checks.get(factsOf(instance).id)),
    })),
  };
}

function planNode(call: ConsulCall, { given, checks }: Wanted, found: Found): NodePlan {
  const { nodeName: name, isNodeKnown } = found;
  // An agent describes its node itself.
  const isSkipped = found.ofAgent !== null || (given.SkipNodeUpdate && (isNodeKnown || given.Address === ""));
  const before = nodeRecord(call, name);
  const labels = withLabelsOfOthers(call, name, given);
  const described = isSkipped
    ? undefined
    : describeNode(name, { ...given, ...labels, Meta: labels.NodeMeta }, reachOfNode(call, name));
  const host = (described ?? before)?.declared.host ?? hostOfNode(name);
  return {
    name,
    host,
    labels,
    before,
    described,
    checks: checks.has("") ? changesOf(checks.get("")) : null,
    isWritten: checks.has("") || (described !== undefined && !isSameNode(before, described)),
    isMoved: isNodeKnown && described !== undefined && before?.declared.host !== host,
  };
}

function planService(
  call: ConsulCall,
  { given, serviceId: id, checks }: Wanted,
  before: Instance | null,
  node: NodePlan,
): ServicePlan | null {
  if (!given.Service) return null;
  const { isOfAgent, maintenance } = before === null ? {} : factsOf(before);
  const nodeAfter =
    node.isWritten && node.described ? node.described : node.before && describedOf(node.before);
  const described = describeService(
    withStoredWeights(
      call.caller.view,
      before,
      withoutForeignAddress(call, given.Service, nodeAfter, given.Address),
    ),
    {
      id,
      node: node.name,
      isExternal: true,
      isOfAgent,
      maintenance,
      ...(isLabelled(node) && { hasNodeLabels: true }),
    },
    node.host,
  );
  return { name: given.Service.Service, before, described, checks: changesOf(checks.get(id)) };
}

function isLabelled({ described, before, host }: NodePlan): boolean {
  const declared = (described ?? before)?.declared;
  if (declared === undefined) return false;
  return hasLabels({
    Address: host,
    Meta: Object.fromEntries(givenMetadata(declared)),
    TaggedAddresses: nodeAddressesOf({ declared }),
  });
}

function missingService(id: string): never {
  throw new RollcallError(
    "unavailable",
    `Missing service registration: the node has no service ${preview(id)}`,
  );
}

/** As in Consul, a registration that leaves its node as it is needs no right on nodes. */
export function isSameNode(present: Instance | null, wanted: Described): boolean {
  const shown = ({ declared, facts: { definitions: _, reach: __, ...facts } }: Described) => [
    facts,
    declared.host,
    declared.zone,
    Object.fromEntries(givenMetadata(declared)),
    nodeAddressesOf({ declared }),
  ];
  return present !== null && isDeepStrictEqual(shown(describedOf(present)), shown(wanted));
}

/** A service does not follow another team's node. It keeps the address that the request states, or else the present one. */
function withoutForeignAddress(
  { namespace }: ConsulCall,
  service: NonNullable<Registration["Service"]>,
  node: Described | null,
  stated: string,
): NonNullable<Registration["Service"]> {
  if (node === null || reaches(node.facts.reach, { namespace, service: service.Service })) return service;
  return { ...service, Address: service.Address || stated || (node.facts.address ?? node.declared.host) };
}

/** The program that runs these checks registers them again with each result. */
function changesOf(given: readonly Check[] = []): CheckChanges {
  const checks = given.map(({ CheckID, Name, Notes, Status, Output }) => ({
    definition: {
      kind: "external",
      id: CheckID || Name,
      name: Name,
      notes: Notes,
      deregisterAfterMs: null,
    } as const,
    initial: { status: Status || "critical", output: shorten(registryLimits.checkOutputChars, Output) },
  }));
  const definitions = given.flatMap(({ CheckID, Name, Type, Definition }) => {
    const set = Object.entries(Definition ?? {}).filter(([, value]) => !isZero(value) && value !== "0s");
    if (Type === "" && set.length === 0) return [];
    return [{ check: CheckID || Name, type: Type, definition: Object.fromEntries(set) }];
  });
  return { checks, definitions };
}
