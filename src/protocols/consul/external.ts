/**
 * Services and nodes that another program registers and watches, such as databases on other machines:
 * https://developer.hashicorp.com/consul/api-docs/catalog. They stay until they are deregistered.
 */

import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { givenMetadata } from "../../base/lib/reserved.ts";
import { shorten } from "../../base/lib/characters.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { json, type HttpResponse } from "../../serving/listeners/http/response.ts";
import { body } from "../../serving/listeners/http/body.ts";
import { reaches } from "../../state/registry/checks.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import { nodesPlace, type Instance } from "../../state/registry/model.ts";
import { invalidArgument, preview } from "../../serving/input/invalid.ts";
import { serviceResource } from "../../serving/rights.ts";
import { finish } from "../../base/lib/steps.ts";
import { inTurns } from "../../serving/long-work.ts";
import { checkDatacenter, inNamespace, type ConsulCall } from "./call.ts";
import { statusField } from "./check-fields.ts";
import { factsOf, nodeAddressesOf } from "./facts.ts";
import {
  fields,
  lenientBody,
  flagField,
  pairsField,
  partitionField,
  textField,
  unsupported,
} from "./fields.ts";
import { isZero } from "./go-values.ts";
import { agentNode, allOn, findOn, nodeRecord } from "./lookup.ts";
import {
  mustDescribeNode,
  mustOwnCheck,
  mustOwnNode,
  mustWriteService,
  withLabelsOfOthers,
  reachOfNode,
} from "./node-rights.ts";
import { isSameName } from "./machine.ts";
import {
  changeChecks,
  putNode,
  putService,
  removeAll,
  updateNode,
  moveServices,
  describedOf,
  writable,
  type CheckChanges,
} from "./registration.ts";
import {
  describeNode,
  describeService,
  hasLabels,
  hostOfNode,
  localityField,
  serviceFields,
  type Described,
} from "./service-definitions.ts";

const check = fields({
  Node: textField,
  CheckID: textField,
  Name: textField,
  Notes: textField,
  Status: statusField,
  ServiceID: textField,
  Output: textField,
  Type: textField,
  Definition: z.record(z.string(), z.unknown()).nullish(),
});
type Check = z.output<typeof check>;

const place = { Node: textField, Datacenter: textField, Namespace: textField, Partition: partitionField };

const registrationBody = body(
  fields({
    ...place,
    ID: textField,
    Address: textField,
    TaggedAddresses: pairsField,
    NodeMeta: pairsField,
    Locality: localityField,
    SkipNodeUpdate: flagField,
    PeerName: unsupported("there are no peers"),
    Service: fields({ ...serviceFields, Service: textField }).nullish(),
    Check: check.nullish(),
    Checks: z.array(check).nullish(),
  }),
  lenientBody,
);
type Registration = Awaited<ReturnType<typeof registrationBody.read>>;

export async function registerInCatalog(request: ConsulCall): Promise<HttpResponse> {
  const given = await registrationBody.read(request.exchange, request.bodyLimits);
  checkDatacenter(request.datacenter, given.Datacenter);
  if (given.Node === "" || (given.Address === "" && !given.SkipNodeUpdate))
    throw invalidArgument([{ pointer: "", detail: "must have Node and Address" }]);
  if (given.Service?.Service === "")
    throw invalidArgument([{ pointer: "/Service/Service", detail: "is missing" }]);
  const checks = [...(given.Check ? [given.Check] : []), ...(given.Checks ?? [])];
  if (checks.some(({ Node }) => Node !== "" && !isSameName(Node, given.Node)))
    throw invalidArgument([{ pointer: "/Check/Node", detail: "does not match Node" }]);
  const call = inNamespace(request, given.Service?.Namespace || given.Namespace);
  const byService = Map.groupBy(checks, ({ ServiceID }) => ServiceID);
  await updateNode(call, given.Node, () => registerAll(call, given, byService));
  return json(200, true);
}

/** `checks`: by the id of their service, and those of the node under the empty id. */
async function registerAll(
  call: ConsulCall,
  given: Registration,
  checks: ReadonlyMap<string, readonly Check[]>,
): Promise<void> {
  const { Service } = given;
  const id = Service ? Service.ID || Service.Service : "";
  const otherIds = [...checks.keys()].filter((other) => other !== "" && other !== id);
  // Without a service to write, nothing else would show that this member's state is old.
  if (!Service || otherIds.length > 0) await call.caller.read({ consistency: "linearizable" });
  const known = call.directory.spelling(given.Node);
  const name = known ?? given.Node;
  const others = otherIds.map((other) => findOn(call, "service", name, other) ?? missingService(other));

  // An agent describes its node itself. Other tokens may only change their services there, as for `EnableTagOverride`.
  const ofAgent = agentNode(call, name);
  const present = Service ? findOn(call, "service", name, id) : null;
  if (ofAgent !== null && (present === null || checks.has(""))) mustOwnNode(call, ofAgent);
  const { isOfAgent, maintenance } = present === null ? {} : factsOf(present);
  const isSkipped = ofAgent !== null || (given.SkipNodeUpdate && (known !== null || given.Address === ""));
  const before = nodeRecord(call, name);
  const labels = withLabelsOfOthers(call, name, given);
  const node = isSkipped
    ? undefined
    : describeNode(name, { ...given, ...labels, Meta: labels.NodeMeta }, reachOfNode(call, name));
  const nodeHost = (node ?? before)?.declared.host ?? hostOfNode(name);
  const isNodeWritten = checks.has("") || (node !== undefined && !isSameNode(before, node));
  const { declared } = node ?? before ?? {};
  const hasNodeLabels =
    declared !== undefined &&
    hasLabels({
      Address: nodeHost,
      Meta: Object.fromEntries(givenMetadata(declared)),
      TaggedAddresses: nodeAddressesOf({ declared }),
    });
  const service =
    Service &&
    describeService(
      withoutForeignAddress(
        call,
        Service,
        isNodeWritten && node ? node : before && describedOf(before),
        given.Address,
      ),
      { id, node: name, isExternal: true, isOfAgent, maintenance, ...(hasNodeLabels && { hasNodeLabels }) },
      nodeHost,
    );

  // Before the service is written, so that a refusal changes nothing.
  if (isNodeWritten) call.caller.must("write", serviceResource(nodesPlace));
  if (node !== undefined) mustDescribeNode(call, name, nodeHost, labels);
  const replaced = new Set(changesOf(checks.get("")).checks.map(({ definition }) => definition.id));
  for (const { definition } of before?.checks ?? [])
    if (replaced.has(definition.id)) mustOwnCheck(call, name, definition);
  if (Service) mustWriteService(call, Service.Service);
  // The node's checks come first, because they decide whether the service is up.
  if (checks.has("")) await putNode(call, name, changesOf(checks.get("")), node);
  // Both go into one entry of the log.
  await Promise.all([
    isNodeWritten && !checks.has("") && putNode(call, name, { checks: [] }, node),
    service && putService(call, Service.Service, service, present, changesOf(checks.get(id))),
  ]);
  if (!isNodeWritten && node !== undefined && !isSameNode(nodeRecord(call, name), node)) {
    mustDescribeNode(call, name, nodeHost, labels);
    await putNode(call, name, { checks: [] }, node);
  }
  for (const other of others) await changeChecks(call, other, changesOf(checks.get(factsOf(other).id)));
  if (node !== undefined && before?.declared.host !== nodeHost && known !== null)
    await moveServices(call, name, nodeHost);
}

function missingService(id: string): never {
  throw new RollcallError(
    "unavailable",
    `Missing service registration: the node has no service ${preview(id)}`,
  );
}

/** As in Consul, a registration that leaves its node as it is needs no right on nodes. */
function isSameNode(present: Instance | null, wanted: Described): boolean {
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

const deregistrationBody = body(fields({ ...place, ServiceID: textField, CheckID: textField }), lenientBody);

/** One service, one check, or the node with everything on it. What does not exist counts as deregistered. */
export async function deregisterInCatalog(request: ConsulCall): Promise<HttpResponse> {
  const given = await deregistrationBody.read(request.exchange, request.bodyLimits);
  const { Node, ServiceID, CheckID } = given;
  checkDatacenter(request.datacenter, given.Datacenter);
  if (Node === "") throw invalidArgument([{ pointer: "/Node", detail: "is missing" }]);
  const call = inNamespace(request, given.Namespace);
  await call.caller.read({ consistency: "linearizable" });
  await updateNode(call, Node, async () => {
    const { directory, namespace } = call;
    const removed = writable(
      call,
      ServiceID === ""
        ? directory.removedOn(Node)
        : directory.findRemoved("service", namespace, Node, ServiceID),
    );
    if (ServiceID !== "") return removeAll(call, [...removed, ...serviceOn(call, Node, ServiceID)]);
    if (CheckID === "")
      return removeAll(call, [...removed, ...(await inTurns(allOn(call, Node), call.caller)).toReversed()]);
    const owner = findOn(call, "check", Node, CheckID);
    if (owner !== null) await changeChecks(call, owner, { checks: [], isRemoved: (id) => id === CheckID });
  });
  return json(200, true);
}

/** An instance from another protocol is listed with the id `SERVICE:ID`, and can be removed by that. */
function serviceOn(call: ConsulCall, node: string, id: string): readonly Instance[] {
  const own = call.directory.find("service", call.namespace, node, id);
  if (own.length > 0 || !id.includes(":")) return own;
  return finish(allOn(call, node)).filter(
    (one) => one.namespace === call.namespace && factsOf(one).id === id,
  );
}
