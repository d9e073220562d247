/**
 * Services and nodes that another program registers and watches, such as databases on other machines:
 * https://developer.hashicorp.com/consul/api-docs/catalog. They stay until they are deregistered.
 */

import { finish } from "../../../base/lib/steps.ts";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { nodesPlace, type Instance } from "../../../state/registry/model.ts";
import { checkDatacenter, inNamespace, type ConsulCall } from "../call.ts";
import { deregistrationBody, registrationBody } from "./external-bodies.ts";
import {
  findWanted,
  isSameNode,
  planRegistration,
  wantedBy,
  type Plan,
  type Wanted,
} from "./external-plan.ts";
import { factsOf } from "../translation/facts.ts";
import { allOn, findOn, nodeRecord } from "../services/lookup.ts";
import { isSameName } from "../machine.ts";
import { mustDescribeNode, mustOwnCheck, mustOwnNode, mustWriteService } from "../access/node-rights.ts";
import {
  changeChecks,
  moveServices,
  putNode,
  putService,
  removeAll,
  updateNode,
  writable,
} from "../services/registration.ts";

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
  const wanted = wantedBy(given, checks);
  await updateNode(call, given.Node, () => registerAll(call, wanted));
  return json(200, true);
}

async function registerAll(call: ConsulCall, wanted: Wanted): Promise<void> {
  // Without a service to write, nothing else would show that this member's state is old.
  if (!wanted.given.Service || wanted.otherIds.length > 0)
    await call.caller.read({ consistency: "linearizable" });
  const found = findWanted(call, wanted);
  // On an agent's node, other tokens may only change their services, as for `EnableTagOverride`.
  if (found.ofAgent !== null && (found.service === null || wanted.checks.has("")))
    mustOwnNode(call, found.ofAgent);
  const plan = planRegistration(call, wanted, found);
  authorize(call, plan);
  await write(call, plan);
}

/** Comes before the first write, so that a refusal changes nothing. */
function authorize(call: ConsulCall, { node, service }: Plan): void {
  if (node.isWritten) call.caller.must("write", serviceResource(nodesPlace));
  if (node.described !== undefined) mustDescribeNode(call, node.name, node.host, node.labels);
  const replaced = new Set(node.checks?.checks.map(({ definition }) => definition.id));
  for (const { definition } of node.before?.checks ?? [])
    if (replaced.has(definition.id)) mustOwnCheck(call, node.name, definition);
  if (service !== null) mustWriteService(call, service.name);
}

async function write(call: ConsulCall, { node, service, others }: Plan): Promise<void> {
  const { name, host, described } = node;
  // The node's checks come first, because they decide whether the service is up.
  if (node.checks !== null) await putNode(call, name, node.checks, described);
  // Both go into one entry of the log.
  await Promise.all([
    node.isWritten && node.checks === null && putNode(call, name, { checks: [] }, described),
    service && putService(call, service.name, service.described, service.before, service.checks),
  ]);
  // The plan may have seen an old node. With the write of the service, this member has caught up.
  if (!node.isWritten && described !== undefined && !isSameNode(nodeRecord(call, name), described)) {
    mustDescribeNode(call, name, host, node.labels);
    await putNode(call, name, { checks: [] }, described);
  }
  for (const { instance, checks } of others) await changeChecks(call, instance, checks);
  if (node.isMoved) await moveServices(call, name, host);
}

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
