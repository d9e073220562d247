/**
 * Services and nodes that another program registers and watches, such as databases on other machines:
 * https://developer.hashicorp.com/consul/api-docs/catalog. They stay until they are deregistered.
 */

import { z } from "zod";
import { json, type Answer } from "../../ports/answer.ts";
import { body } from "../../ports/body.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { submit } from "../../serving/submit.ts";
import type { Instance } from "../../registry/model.ts";
import {
  declarationOf,
  kept,
  keyOf,
  noService,
  registerAgain,
  registerNode,
  serviceFields,
  submitRegistration,
  whileChanged,
} from "./agent.ts";
import { checkDatacenter, type ConsulCall } from "./call.ts";
import { registeredNode } from "./health.ts";
import { instancesOn, nodeNamed } from "./catalog.ts";
import { checksIn, rulesIn, type Rule } from "./checks/definitions.ts";
import { fields, flagField, pairsField, textField } from "./fields.ts";
import { checkStatuses, keptOf, namespace, nodesPlace } from "./kept.ts";

const check = fields({
  CheckID: textField,
  Name: textField,
  Notes: textField,
  Status: z.enum(["", ...checkStatuses]).nullish(),
  ServiceID: textField,
  Output: textField,
});
type Check = z.output<typeof check>;

const registrationBody = body(
  fields({
    Node: textField,
    Address: textField,
    Datacenter: textField,
    TaggedAddresses: z.record(z.string(), z.string()).nullish(),
    NodeMeta: pairsField,
    SkipNodeUpdate: flagField,
    Service: fields({ ...serviceFields, Service: textField }).nullish(),
    Check: check.nullish(),
    Checks: z.array(check).nullish(),
  }),
  { mediaTypes: [] },
);
type RegistrationRequest = Awaited<ReturnType<typeof registrationBody.read>>;

export async function registerInCatalog(call: ConsulCall): Promise<Answer> {
  const given = await registrationBody.read(call.exchange, call.arrival);
  checkDatacenter(call.datacenter, given.Datacenter);
  if (given.Node === "" || (given.Address === "" && !given.SkipNodeUpdate))
    throw invalidArgument([{ pointer: "", detail: "must have Node and Address" }]);
  if (given.Service?.Service === "")
    throw invalidArgument([{ pointer: "/Service/Service", detail: "is missing" }]);
  await whileChanged(() => registerNodeAndService(call, given));
  return json(200, true);
}

async function registerNodeAndService(call: ConsulCall, given: RegistrationRequest): Promise<void> {
  const { Service, Address, SkipNodeUpdate } = given;
  const Node = nodeNamed(call, given.Node) ?? given.Node;
  const node = registeredNode(call.member.registry, Node);
  const rulesFor = (isMeant: (check: Check) => boolean): Rule[] =>
    checksIn(given).filter(isMeant).map(ruleOf);

  const ofNode = rulesFor(({ ServiceID }) => ServiceID === "" || !Service);
  if (!SkipNodeUpdate) {
    const facts = { ...noService, Meta: given.NodeMeta, TaggedAddresses: given.TaggedAddresses };
    await put(call, {
      key: { ...nodesPlace, id: Node },
      declared: declarationOf(facts, Address),
      kept: { id: Node, node: Node, isExternal: true },
      rules: ofNode,
      present: node,
    });
  } else if (ofNode.length > 0) {
    call.grant.mustReach([nodesPlace]);
    await registerNode(call, Node, ofNode);
  }
  if (!Service) return;
  const id = Service.ID || Service.Service;
  const present = serviceOn(call, Node, id);
  await put(call, {
    key: present === null ? { namespace, service: Service.Service, id: `${id}@${Node}` } : keyOf(present),
    declared: declarationOf(Service, Service.Address || Address || (node?.declared.host ?? Node)),
    kept: kept(Service, id, Node),
    rules: rulesFor(({ ServiceID }) => ServiceID === id),
    present,
  });
}

type Entry = Omit<Parameters<typeof submitRegistration>[1], "keepsOthers" | "ifRevision">;

async function put(call: ConsulCall, entry: Entry): Promise<void> {
  call.grant.mustReach([entry.key]);
  const ifRevision = entry.present?.revision ?? null;
  await submitRegistration(call, { ...entry, keepsOthers: true, ifRevision });
}

/** A check whose results come with each registration. */
function ruleOf({ CheckID, Name, Notes, Status, Output }: Check): Rule {
  const id = CheckID || Name;
  const status = Status || "critical";
  const neverRun = { target: null, intervalMs: 0, timeoutMs: 0 };
  return {
    id,
    name: Name || id,
    notes: Notes,
    type: "",
    ...neverRun,
    status,
    result: { status, output: Output },
  };
}

const deregistrationBody = body(
  fields({ Node: textField, Datacenter: textField, ServiceID: textField, CheckID: textField }),
  { mediaTypes: [] },
);

/** One check, one service, or the node with everything on it. */
export async function deregisterInCatalog(call: ConsulCall): Promise<Answer> {
  const given = await deregistrationBody.read(call.exchange, call.arrival);
  const { ServiceID, CheckID } = given;
  const Node = nodeNamed(call, given.Node) ?? given.Node;
  checkDatacenter(call.datacenter, given.Datacenter);
  if (Node === "") throw invalidArgument([{ pointer: "/Node", detail: "is missing" }]);
  const node = registeredNode(call.member.registry, Node);
  const services = instancesOn(call, Node);
  const all = node === null ? services : [...services, node];
  if (CheckID !== "") {
    const owner = all.find((one) => keptOf(one).checks.some(({ id }) => id === CheckID));
    if (owner === undefined) return json(200, true);
    call.grant.mustReach([owner]);
    const rules = rulesIn(owner).filter(({ id }) => id !== CheckID);
    await registerAgain(call, owner, { rules, keepsOthers: false });
    return json(200, true);
  }
  const removed = ServiceID === "" ? all : services.filter((one) => keptOf(one).id === ServiceID);
  call.grant.mustReach(removed);
  for (const { incarnation, ...key } of removed)
    await submit(call, { kind: "deregister", ...keyOf(key), incarnation });
  return json(200, true);
}

function serviceOn(call: ConsulCall, node: string, id: string): Instance | null {
  return instancesOn(call, node).find((one) => keptOf(one).id === id) ?? null;
}
