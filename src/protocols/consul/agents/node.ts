/** An agent claims its node, and says when it stops. */

import { isDeepStrictEqual } from "node:util";
import { aliveCheckId, failsOverMark, givenMetadata, consulServiceMark } from "../../../base/lib/reserved.ts";
import { agentMarks, agentTtlMs, type Inventory } from "../../../base/lib/agent-protocol.ts";
import { anonymousName } from "../../../base/lib/anonymous.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { body } from "../../../serving/listeners/http/body.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import {
  agentReach,
  aliveCheckOf,
  hasLivingAgent,
  isLeaving,
  isStoppedAgent,
} from "../../../state/registry/agents.ts";
import type { DeclaredCheck } from "../../../state/registry/checks.ts";
import { nodesPlace, type Instance } from "../../../state/registry/model.ts";
import type { ConsulCall } from "../call.ts";
import { factsOf, nodeAddressesOf } from "../translation/facts.ts";
import { fields, flagField, lenientBody, numberField, pairsField, textField } from "../go-formats/fields.ts";
import { aliveOutputs } from "../translation/instances.ts";
import { nodeRecord } from "../services/lookup.ts";
import { asAgent, changeChecks, describedOf, putNode, updateNode } from "../services/registration.ts";
import { describeNode, type Described } from "../translation/service-definitions.ts";
import { asSender, claimedNode, isClaimedBySender, mustBeFree, senderOf } from "./ownership.ts";
import { checksOfAgent, maintenanceField, servicesOfAgent } from "./services.ts";

const claimBody = body(
  fields({
    Address: textField.refine((given) => given !== "", { error: "is missing" }),
    Meta: pairsField,
    TaggedAddresses: pairsField,
    Maintenance: maintenanceField,
    Version: textField,
    KeepsKey: flagField,
    FailsOver: flagField,
    Refused: numberField,
  }),
  lenientBody,
);
type Claim = Awaited<ReturnType<typeof claimBody.read>>;

/** Writes only if the node differs, because every agent repeats this each minute. */
export async function claim(call: ConsulCall): Promise<HttpResponse> {
  const { caller, directory } = call;
  const { node: asked = "" } = call.names;
  caller.must("write", serviceResource(nodesPlace));
  const given = await claimBody.read(call.exchange, call.bodyLimits);
  await caller.read({ consistency: "linearizable" });
  const Refusal = await updateNode(call, asked, () => {
    const name = directory.spelling(asked) ?? asked;
    const present = nodeRecord(call, name);
    mustBeFree(call, name, present);
    const [token = anonymousName] = caller.ownNames;
    return store(
      asAgent(call),
      present,
      name,
      describe(call, name, given, token === anonymousName ? null : token),
    );
  });
  return json(200, { ...inventoryOf(call, await claimedNode(call)), Refusal });
}

/** The claim of an agent whose token is refused. The node keeps its owner, its addresses and its labels. */
export async function reclaim(call: ConsulCall): Promise<HttpResponse> {
  await claimedNode(call);
  const given = await claimBody.read(call.exchange, call.bodyLimits);
  await call.caller.read({ consistency: "linearizable" });
  const Refusal = await updateNode(call, call.names["node"] ?? "", async () => {
    const node = await claimedNode(call);
    const kept = {
      Address: node.declared.host,
      Meta: Object.fromEntries(givenMetadata(node.declared)),
      TaggedAddresses: nodeAddressesOf(node),
    };
    const { declared, facts } = describe(call, node.id, { ...given, ...kept }, factsOf(node).agent!.owner);
    const metadata = [...declared.metadata, [agentMarks.tokenRefused, "true"] as const];
    return store(asSender(call, node), node, node.id, { declared: { ...declared, metadata }, facts });
  });
  return json(200, { ...inventoryOf(call, await claimedNode(call)), Refusal });
}

/** Resolves with the reason if a node that the agent has already cannot grow. An error would stop all its requests. */
async function store(
  call: ConsulCall,
  present: Instance | null,
  name: string,
  wanted: Described,
): Promise<string | undefined> {
  try {
    if (present === null || !isCurrent(present, wanted))
      await putNode(call, name, { checks: [aliveCheck(null)] }, wanted);
    return undefined;
  } catch (error) {
    if (!(error instanceof RollcallError && error.code === "storage_full")) throw error;
    if (present === null || !isClaimedBySender(call, present))
      throw new RollcallError("forbidden", error.message);
    if (isStoppedAgent(present)) await changeChecks(call, present, { checks: [aliveCheck(null)] });
    return error.message;
  }
}

/** The node stays for one more TTL, in case the agent only restarts. */
export async function leave(call: ConsulCall): Promise<HttpResponse> {
  await updateNode(call, call.names["node"] ?? "", async () => {
    const node = await claimedNode(call);
    // A machine is often drained for a repair, and its removal would end the drain.
    const isDrained = [...call.directory.on(node.id)].some(({ drain }) => drain !== null);
    await changeChecks(asSender(call, node), node, { checks: [aliveCheck(isDrained ? null : 1)] });
  });
  return json(200, true);
}

function aliveCheck(deregisterAfterMs: number | null): DeclaredCheck {
  const names = { id: aliveCheckId, name: "Serf Health Status", notes: "" };
  return {
    definition: { kind: "ttl", ...names, ttlMs: agentTtlMs, deregisterAfterMs, reach: agentReach },
    initial: { status: "passing", output: aliveOutputs.passing },
  };
}

function describe(call: ConsulCall, name: string, given: Claim, owner: string | null): Described {
  const { declared, facts } = describeNode(name, { ...given, ID: "" }, agentReach);
  const { isExternal: _, ...ofMachine } = facts;
  const agent = { ...senderOf(call), owner, keepsKey: given.KeepsKey };
  const metadata = new Map(declared.metadata).set(agentMarks.version, given.Version);
  if (given.FailsOver) metadata.set(failsOverMark, "true");
  if (given.Refused > 0) metadata.set(agentMarks.refused, String(given.Refused));
  return {
    declared: { ...declared, metadata: [...metadata] },
    facts: { ...ofMachine, agent, ...given.Maintenance },
  };
}

function isCurrent(present: Instance, wanted: Described): boolean {
  const shown = ({ declared, facts: { definitions: _, ...facts } }: Described) => [
    facts,
    declared.host,
    new Map(declared.metadata.filter(([key]) => key !== consulServiceMark)),
  ];
  const alive = aliveCheckOf(present);
  return (
    alive !== undefined && !isLeaving(alive) && isDeepStrictEqual(shown(describedOf(present)), shown(wanted))
  );
}

function inventoryOf(call: ConsulCall, node: Instance): Inventory {
  const statusesOf = (instance: Instance): Inventory["Checks"] =>
    checksOfAgent(instance).map(({ definition, result }) => [definition.id, result.status]);
  const Services = servicesOfAgent(call, node).map((one) => ({
    ID: factsOf(one).id,
    Incarnation: one.incarnation,
    Checks: statusesOf(one),
  }));
  return { IsAlive: hasLivingAgent(node), Checks: statusesOf(node), Services };
}
