/**
 * The services and checks that an agent keeps on its node. Each is registered with its own token. Results, removals and
 * amendments need only the key of the node, so a service whose token has ended still follows its machine.
 */

import { z } from "zod";
import { aliveCheckId } from "../../../base/lib/reserved.ts";
import { changesMax } from "../../../base/lib/agent-protocol.ts";
import { shorten } from "../../../base/lib/characters.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { body } from "../../../serving/listeners/http/body.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { agentReach } from "../../../state/registry/agents.ts";
import { checkStatuses, type Check, type Reach } from "../../../state/registry/checks.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { nodesPlace, type Instance } from "../../../state/registry/model.ts";
import { inNamespace, type ConsulCall } from "../call.ts";
import { serviceShape } from "../translation/definition-schemas.ts";
import { factsOf } from "../translation/facts.ts";
import { fields, flagField, lenientBody, textField } from "../go-formats/fields.ts";
import { withRepeats } from "../translation/instances.ts";
import { findOn } from "../services/lookup.ts";
import { mustOwnCheck, mustWriteService, ownsNode, reachOf } from "../access/node-rights.ts";
import {
  asAgent,
  asWriterOf,
  changeChecks,
  keyOf,
  putService,
  removeAll,
  updateNode,
  type CheckChanges,
} from "../services/registration.ts";
import { describeService, withStoredWeights } from "../translation/service-definitions.ts";
import { aliveReport } from "./heartbeats.ts";
import { asSender, claimedNode } from "./ownership.ts";

/** The reason, as facts. */
export const maintenanceField = z
  .string()
  .nullish()
  .transform((given) =>
    typeof given === "string" ? { maintenance: shorten(registryLimits.reasonChars, given) } : {},
  );

const resultFields = {
  CheckID: z.string().refine((id) => id !== aliveCheckId, { error: "is reserved" }),
  Status: z.enum(checkStatuses),
  Output: textField.transform((given) => shorten(registryLimits.checkOutputChars, given)),
};
const check = fields({ ...resultFields, Name: textField, Notes: textField, Type: textField });
const checkBody = body(check, lenientBody);
const serviceBody = body(
  fields({
    ...serviceShape,
    ID: z.string().min(1),
    Name: z.string().min(1),
    Checks: z.array(check),
    Maintenance: maintenanceField,
  }),
  lenientBody,
);
const amendmentBody = body(
  fields({ ID: z.string(), Checks: z.array(check), Maintenance: maintenanceField }),
  lenientBody,
);
const some = <Item extends z.ZodType>(item: Item) => z.array(item).max(changesMax).default([]);
const changesBody = body(
  fields({
    Results: some(fields({ ...resultFields, ServiceID: textField })),
    RemovedServices: some(z.string()),
    RemovedChecks: some(z.string()),
    IsAlive: flagField,
  }),
  lenientBody,
);

/** In all namespaces. An agent uses an id only once. */
export function servicesOfAgent({ directory }: ConsulCall, node: Instance): readonly Instance[] {
  return [...directory.on(node.id)].filter((one) => factsOf(one).isOfAgent);
}

export function checksOfAgent(instance: Instance): readonly Check[] {
  const { definitions = [] } = factsOf(instance);
  return instance.checks.filter(({ definition }) =>
    definitions.some((one) => one.isOfAgent && one.check === definition.id),
  );
}

/** Responds with the incarnation, by which the agent later sees whether the members still have this registration. */
export async function registerService(request: ConsulCall): Promise<HttpResponse> {
  const given = await serviceBody.read(request.exchange, request.bodyLimits);
  const call = inNamespace(request, given.Namespace);
  const { caller, namespace } = call;
  const { ID: id, Name: service } = given;
  mustWriteService(call, service);
  return register(call, async (node) => {
    const present = findOn(call, "service", node.id, id);
    if (present !== null && !factsOf(present).isOfAgent) caller.must("write", serviceResource(present));
    const keepsTags = given.EnableTagOverride && present !== null;
    const Tags = keepsTags ? [...withRepeats(present.declared.tags, factsOf(present))] : given.Tags;
    const { declared, facts } = describeService(
      withStoredWeights(caller.view, present, { ...given, Tags }),
      { id, node: node.id },
      node.declared.host,
    );
    const described = { declared, facts: { ...facts, isOfAgent: true, ...given.Maintenance } };
    const changes = { ...changesOf(given.Checks), isRemoved: () => true };
    const written = await putService(asAgent(call), service, described, present, changes);
    const isMoved = (one: Instance): boolean => factsOf(one).id === id && one.namespace !== namespace;
    await removeAll(asAgent(call), servicesOfAgent(call, node).filter(isMoved));
    return written;
  });
}

/** Sets the maintenance and the checks of a service, and keeps the rest as its token has registered it. */
export async function amendService(call: ConsulCall): Promise<HttpResponse> {
  await claimedNode(call);
  const given = await amendmentBody.read(call.exchange, call.bodyLimits);
  await call.caller.read({ consistency: "linearizable" });
  return register(call, (node) => {
    const present = servicesOfAgent(call, node).find((one) => factsOf(one).id === given.ID);
    if (present === undefined)
      throw new RollcallError("conflict", "A service of this agent is no longer registered.");
    const { maintenance: _, ...facts } = factsOf(present);
    const described = { declared: present.declared, facts: { ...facts, ...given.Maintenance } };
    const changes = { ...changesOf(given.Checks), isRemoved: () => true };
    const writer = { ...asWriterOf(call, present), namespace: present.namespace };
    return putService(writer, present.service, described, present, changes);
  });
}

/** The check applies to all services on the node if its token owns the node, and otherwise to those of its token. */
export async function registerNodeCheck(call: ConsulCall): Promise<HttpResponse> {
  call.caller.must("write", serviceResource(nodesPlace));
  const given = await checkBody.read(call.exchange, call.bodyLimits);
  return register(call, (node) => {
    const present = node.checks.find(({ definition }) => definition.id === given.CheckID);
    if (present !== undefined && !ownsNode(call, node)) mustOwnCheck(call, node.id, present.definition);
    const reach = ownsNode(call, node) ? agentReach : reachOf(call.caller);
    return changeChecks(asAgent(call), node, changesOf([given], reach));
  });
}

async function register(call: ConsulCall, put: (node: Instance) => Promise<Instance>): Promise<HttpResponse> {
  try {
    const written = await updateNode(call, call.names["node"] ?? "", async () =>
      put(await claimedNode(call)),
    );
    return json(200, { Incarnation: written.incarnation });
  } catch (error) {
    // After a 500 the agent would try this registration again, and one team's quota would hold up the whole machine.
    if (error instanceof RollcallError && error.code === "storage_full")
      throw new RollcallError("forbidden", error.message);
    throw error;
  }
}

function changesOf(given: readonly z.output<typeof check>[], reach?: Reach): CheckChanges {
  return {
    checks: given.map(({ CheckID: id, Name: name, Notes: notes, Status: status, Output: output }) => ({
      definition: { kind: "external", id, name, notes, deregisterAfterMs: null, ...(reach && { reach }) },
      initial: { status, output },
    })),
    definitions: given.map(({ CheckID, Type }) => ({
      check: CheckID,
      type: Type,
      definition: {},
      isOfAgent: true,
    })),
  };
}

/** Touches only what the agent has registered. Throws `conflict` if a reported check is missing. */
export async function applyChanges(call: ConsulCall): Promise<HttpResponse> {
  await claimedNode(call);
  const { Results, RemovedServices, RemovedChecks, IsAlive } = await changesBody.read(
    call.exchange,
    call.bodyLimits,
  );
  // The agent may have registered these at another member a moment ago.
  await call.caller.read({ consistency: "linearizable" });
  await updateNode(call, call.names["node"] ?? "", async () => {
    const node = await claimedNode(call);
    const agent = asSender(call, node);
    const services = servicesOfAgent(call, node);
    const reports = Results.map(({ ServiceID, CheckID, Status: outcome, Output: output }) => {
      const holder = ServiceID === "" ? node : services.find((one) => factsOf(one).id === ServiceID);
      if (!holder || !checksOfAgent(holder).some(({ definition }) => definition.id === CheckID))
        throw new RollcallError("conflict", "A check of this agent is no longer registered.");
      return { ...keyOf(holder), incarnation: null, check: CheckID, outcome, output };
    });
    await removeAll(
      agent,
      services.filter((one) => RemovedServices.includes(factsOf(one).id)),
    );
    const removed = RemovedChecks.filter((id) =>
      checksOfAgent(node).some(({ definition }) => definition.id === id),
    );
    if (removed.length > 0)
      await changeChecks(agent, node, { checks: [], isRemoved: (id) => removed.includes(id) });
    const all = IsAlive ? [...reports, aliveReport(node.id)] : reports;
    if (all.length > 0) await agent.caller.write({ kind: "reportChecks", reports: all, voters: [] });
  });
  return json(200, true);
}
