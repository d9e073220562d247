/** The checks of services and nodes: Consul's clients register them, and send the results of those with a TTL. */

import { z } from "zod";
import type { Answer } from "../../ports/answer.ts";
import { body } from "../../ports/body.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { renew, submit } from "../../serving/submit.ts";
import { RollcallError } from "../../lib/errors.ts";
import { shorten } from "../../lib/characters.ts";
import { registryLimits } from "../../registry/limits.ts";
import { ownerOfCheck, serviceOf } from "./agent-index.ts";
import { keyOf, registerAgain, registerNode, whileChanged } from "./agent.ts";
import type { ConsulCall } from "./call.ts";
import { check, rulesIn, rulesOf } from "./checks/definitions.ts";
import { fields, textField } from "./fields.ts";
import {
  asDeclared,
  checkStatuses,
  keptOf,
  marks,
  markOf,
  nodesPlace,
  resultsOf,
  type CheckStatus,
} from "./kept.ts";
import { machineOf } from "./machine.ts";

const checkBody = body(check, { mediaTypes: [] });
const updateBody = body(
  fields({
    Status: z.enum(checkStatuses, { error: "must be passing, warning or critical" }),
    Output: textField,
  }),
  { mediaTypes: [] },
);

/** Without a service, it is a check of the machine that registers it. */
export async function registerCheck(call: ConsulCall): Promise<Answer> {
  const given = await checkBody.read(call.exchange, call.arrival);
  if (given.Name === "") throw invalidArgument([{ pointer: "/Name", detail: "is missing" }]);
  const machine = machineOf(call);
  const rules = rulesOf([given], { prefix: given.Name, name: given.Name, machine });
  return whileChanged(async () => {
    if (given.ServiceID !== "") {
      const service = await serviceOf(call, given.ServiceID);
      return registerAgain(call, service, { rules, keepsOthers: true });
    }
    call.grant.mustReach([nodesPlace]);
    await registerNode(call, machine, rules);
  });
}

/** Its service stays. */
export function deregisterCheck(call: ConsulCall): Promise<Answer> {
  const { check: given = "" } = call.names;
  return whileChanged(async () => {
    const owner = await ownerOfCheck(call);
    const { node } = keptOf(owner);
    const rules = rulesIn(owner).filter(({ id }) => ![id, `${id}@${node}`].includes(given));
    await registerAgain(call, owner, { rules, keepsOthers: false });
  });
}

export function pass(call: ConsulCall): Promise<Answer> {
  return setCheck(call, "passing", call.query.get("note") ?? "");
}

export function warn(call: ConsulCall): Promise<Answer> {
  return setCheck(call, "warning", call.query.get("note") ?? "");
}

export function fail(call: ConsulCall): Promise<Answer> {
  return setCheck(call, "critical", call.query.get("note") ?? "");
}

export async function updateCheck(call: ConsulCall): Promise<Answer> {
  const { Status, Output } = await updateBody.read(call.exchange, call.arrival);
  return setCheck(call, Status, Output);
}

const outputCharsMax = 500;

function setCheck(call: ConsulCall, status: CheckStatus, output: string): Promise<Answer> {
  return whileChanged(async () => {
    const instance = await ownerOfCheck(call);
    const { checks, node } = keptOf(instance);
    const { check: given = "" } = call.names;
    const id = checks.find((one) => [one.id, `${one.id}@${node}`].includes(given))?.id ?? given;
    const results = new Map(resultsOf(instance));
    const last = results.get(id);
    // Programs may write something else with each beat. Only the first text for a status is kept, because every change
    // wakes all clients that watch the service.
    const isNews = last?.status !== status || last.output === "";
    results.set(id, isNews ? { status, output: shorten(outputCharsMax, output) } : last);
    const { status: wanted, stored } = asDeclared(results, instance.declared.status);

    const key = keyOf(instance);
    const change = wanted === instance.declared.status ? null : wanted;
    const isStored = stored === (markOf(instance, marks.results) ?? null);
    // A service that only reports failures is removed in time, if it has such a time.
    const isRenewed = status !== "critical" || instance.health?.keepDownMs === registryLimits.ttlMsMax;
    if (!isStored || !isRenewed) {
      const changes = {
        metadata: [[marks.results, stored]],
        ...(change !== null && { status: change }),
      } as const;
      const { revision: ifRevision } = instance;
      await submit(call, { kind: "patch", ...key, changes, incarnation: null, ifRevision });
    }
    if (isRenewed) await renew(call, { key, incarnation: null, status: isStored ? change : null });
    // A member that has just started knows an older state until its first write.
    if (call.member.registry.instance(key)?.declared.status !== wanted)
      throw new RollcallError("precondition_failed", "The service changes all the time. Try again.");
  });
}
