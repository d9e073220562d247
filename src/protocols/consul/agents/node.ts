/** An agent claims its node, and says when it stops. */

import { isDeepStrictEqual } from "node:util";
import { aliveCheckId, failsOverMark } from "../../../base/lib/reserved.ts";
import { agentMarks, agentTtlMs, type Inventory } from "../../../base/lib/agent-protocol.ts";
import { anonymousName } from "../../../base/lib/anonymous.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { marks } from "../../../serving/legacy/untyped-checks.ts";
import { body } from "../../../serving/listeners/http/body.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { serviceResource } from "../../../serving/rights.ts";
import { isInForce } from "../../../state/common/versions.ts";
import { agentReach, aliveCheckOf, hasLivingAgent, isLeaving } from "../../../state/registry/agents.ts";
import type { DeclaredCheck } from "../../../state/registry/checks.ts";
import { nodesPlace, type Instance } from "../../../state/registry/model.ts";
import type { ConsulCall } from "../call.ts";
import { factsOf } from "../facts.ts";
import { fields, flagField, lenientBody, numberField, pairsField, textField } from "../fields.ts";
import { aliveOutputs } from "../instances.ts";
import { nodeRecord } from "../lookup.ts";
import { asAgent, changeChecks, describedOf, putNode, updateNode } from "../registration.ts";
import { describeNode, type Described } from "../service-definitions.ts";
import { claimedNode, mustBeFree, senderOf } from "./ownership.ts";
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
  if (!isInForce("agents", caller.view))
    throw new RollcallError("unavailable", "Agents can join when all members are upgraded.");
  await updateNode(call, asked, async () => {
    const name = directory.spelling(asked) ?? asked;
    const present = nodeRecord(call, name);
    mustBeFree(call, name, present);
    const wanted = describe(call, name, given);
    if (present === null || !isCurrent(present, wanted))
      await putNode(asAgent(call), name, { checks: [aliveCheck(null)] }, wanted);
  });
  return json(200, inventoryOf(call, await claimedNode(call)));
}

/** The node stays for one more TTL, in case the agent only restarts. */
export async function leave(call: ConsulCall): Promise<HttpResponse> {
  call.caller.must("write", serviceResource(nodesPlace));
  await updateNode(call, call.names["node"] ?? "", async () => {
    const node = await claimedNode(call);
    // A machine is often drained for a repair, and its removal would end the drain.
    const isDrained = [...call.directory.on(node.id)].some(({ drain }) => drain !== null);
    await changeChecks(asAgent(call), node, { checks: [aliveCheck(isDrained ? null : 1)] });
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

function describe(call: ConsulCall, name: string, given: Claim): Described {
  const { declared, facts } = describeNode(name, { ...given, ID: "" }, agentReach);
  const { isExternal: _, ...ofMachine } = facts;
  const [token = anonymousName] = call.caller.ownNames;
  const agent = {
    ...senderOf(call),
    owner: token === anonymousName ? null : token,
    keepsKey: given.KeepsKey,
  };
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
    new Map(declared.metadata.filter(([key]) => key !== marks.service)),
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
