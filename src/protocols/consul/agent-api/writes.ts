/** The writes of Consul's agent API: the services and checks of the caller's machine, and maintenance mode. */

import { z } from "zod";
import { reportCheck } from "../../../serving/writes/check-reports.ts";
import { shorten } from "../../../base/lib/characters.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { text, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { body } from "../../../serving/listeners/http/body.ts";
import { checkStatuses, isProbe, type CheckStatus } from "../../../state/registry/checks.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { isNode, type Instance } from "../../../state/registry/model.ts";
import type { Caller } from "../../../serving/contract.ts";
import { invalidArgument, preview } from "../../../serving/input/invalid.ts";
import { hasFlag, inNamespace, type ConsulCall } from "../call.ts";
import { checkOf, serviceChecks } from "../translation/check-definitions.ts";
import { checkSchema, serviceShape, type ServiceFields } from "../translation/definition-schemas.ts";
import { anyNode } from "../services/directory.ts";
import { fields, lenientBody, textField } from "../go-formats/fields.ts";
import { goFlag } from "../go-formats/values.ts";
import { findAlsoRemoved, findOn, mustFindAtAgent, nodeRecord } from "../services/lookup.ts";
import {
  asMaintainer,
  reporterOn,
  changeChecks,
  keyOf,
  putNode,
  putService,
  updateNode,
} from "../services/registration.ts";
import {
  describeService,
  hostOfNode,
  withStoredWeights,
  type Described,
} from "../translation/service-definitions.ts";
import { registerAgain } from "../../../serving/member.ts";

const serviceBody = body(
  fields({
    ...serviceShape,
    Name: textField,
    Check: checkSchema.nullish(),
    Checks: z.array(checkSchema.nullable()).nullish(),
  }),
  lenientBody,
);
const checkBody = body(checkSchema, lenientBody);
const updateBody = body(
  fields({
    Status: z.enum(checkStatuses, { error: "must be passing, warning or critical" }),
    Output: textField,
  }),
  lenientBody,
);

const done = text(200, "");

export async function register(request: ConsulCall): Promise<HttpResponse> {
  const given = await serviceBody.read(request.exchange, request.bodyLimits);
  const { Name: name } = given;
  if (name === "") throw new RollcallError("invalid_argument", "Missing service name");
  const call = inNamespace(request, given.Namespace);
  const { machine } = call;
  const id = given.ID || name;
  const describe = (fields: ServiceFields): Described =>
    describeService(fields, { id, node: machine }, hostOfNode(machine));
  const described = describe(given);
  const checks = serviceChecks([given.Check, ...(given.Checks ?? [])], { id, name }, machine);
  const isReplacing = hasFlag(call, "replace-existing-checks");
  await updateNode(call, call.machine, () => {
    const present = findOn(call, "service", machine, id) ?? sameFromElsewhere(call, name, described);
    const meant = withStoredWeights(call.caller.view, present, given);
    return putService(call, name, meant === given ? described : describe(meant), present, {
      checks,
      isRemoved: () => isReplacing,
    });
  });
  return done;
}

/** The same service at the same address, whose client has come through another load balancer before. */
function sameFromElsewhere(call: ConsulCall, name: string, { declared, facts }: Described): Instance | null {
  const found = findOn(call, "service", anyNode, facts.id);
  const { host, port } = found?.declared ?? {};
  return found?.service === name && host === declared.host && port === declared.port ? found : null;
}

export async function deregister(call: ConsulCall): Promise<HttpResponse> {
  await updateNode(call, call.machine, async () => {
    const { instance } = await mustFindAtAgent(call, "service", call.names["id"] ?? "", findAlsoRemoved);
    await call.caller.write({ kind: "deregister", ...keyOf(instance), incarnation: instance.incarnation });
  });
  return done;
}

/** Without a service, it is a check of the machine that registers it. */
export async function registerCheck(request: ConsulCall): Promise<HttpResponse> {
  const given = await checkBody.read(request.exchange, request.bodyLimits);
  const { Name: name, ServiceID } = given;
  if (name === "") throw new RollcallError("invalid_argument", "Missing check name");
  const call = inNamespace(request, given.Namespace);
  const names = { id: given.ID || given.CheckID || name, name };
  // Consul never removes a node because of a check.
  const meant = ServiceID === "" ? { ...given, DeregisterCriticalServiceAfter: "" } : given;
  const changes = { checks: [checkOf(meant, names, call.machine)] };
  await updateNode(call, call.machine, async () => {
    if (ServiceID === "") return putNode(call, call.machine, changes);
    return changeChecks(call, (await mustFindAtAgent(call, "service", ServiceID)).instance, changes);
  });
  return done;
}

/** The service of the check stays. */
export async function deregisterCheck(call: ConsulCall): Promise<HttpResponse> {
  await updateNode(call, call.machine, async () => {
    const { instance, id } = await mustFindAtAgent(call, "check", call.names["check"] ?? "");
    await changeChecks(call, instance, { checks: [], isRemoved: (check) => check === id });
  });
  return done;
}

export function pass(call: ConsulCall): Promise<HttpResponse> {
  return report(call, "passing", call.query.get("note") ?? "");
}

export function warn(call: ConsulCall): Promise<HttpResponse> {
  return report(call, "warning", call.query.get("note") ?? "");
}

export function fail(call: ConsulCall): Promise<HttpResponse> {
  return report(call, "critical", call.query.get("note") ?? "");
}

export async function updateCheck(call: ConsulCall): Promise<HttpResponse> {
  const { Status, Output } = await updateBody.read(call.exchange, call.bodyLimits);
  return report(call, Status, Output);
}

async function report(call: ConsulCall, status: CheckStatus, output: string): Promise<HttpResponse> {
  await updateNode(call, call.machine, async () => {
    const { instance, id } = await mustFindAtAgent(call, "check", call.names["check"] ?? "", findAlsoRemoved);
    const { definition } = instance.checks.find((check) => check.definition.id === id) ?? {};
    if (definition !== undefined && isProbe(definition))
      throw new RollcallError("unavailable", `CheckID ${preview(id)} does not have associated TTL`);
    if (definition !== undefined && isNode(instance))
      return reportCheck(await reporterOn(call, instance, definition), instance, id, status, output);
    const isOutdated = status === "passing" && call.caller.view.isUnheardSinceRestore(instance, id);
    await reportCheck(call.caller, instance, id, status, output);
    if (isOutdated)
      throw new RollcallError("not_found", `Unknown check ID ${preview(id)}. ${registerAgain.detail}`);
  });
  return done;
}

export async function setMaintenance(call: ConsulCall): Promise<HttpResponse> {
  const isEnabled = enableIn(call);
  await updateNode(call, call.machine, async () => {
    const { instance } = await mustFindAtAgent(call, "service", call.names["id"] ?? "");
    await maintain(call.caller, instance, isEnabled, call.query.get("reason"));
  });
  return done;
}

/** The node is the caller's machine. */
export async function setNodeMaintenance(request: ConsulCall): Promise<HttpResponse> {
  const isEnabled = enableIn(request);
  await request.caller.read({ consistency: "linearizable" });
  const call = asMaintainer(request);
  await updateNode(call, call.machine, async () => {
    const node =
      nodeRecord(call, call.machine) ??
      (isEnabled ? await putNode(call, call.machine, { checks: [] }) : null);
    if (node !== null) await maintain(call.caller, node, isEnabled, call.query.get("reason"));
  });
  return done;
}

/** Maintenance mode is a drain: it outlasts heartbeats and registrations, and ends with a deregistration. */
async function maintain(
  caller: Caller,
  instance: Instance,
  isEnabled: boolean,
  given: string | null,
): Promise<void> {
  // Consul's clients see this override as maintenance mode.
  if (!isEnabled && instance.override?.status === "draining")
    throw new RollcallError(
      "conflict",
      "An operator has overridden this instance in Rollcall. To end that, run `rollcall override --clear`.",
    );
  const key = keyOf(instance);
  const noReason = `Maintenance mode is enabled for this ${isNode(key) ? "node" : "service"}, but no reason was provided. This is a default message.`;
  const reason = shorten(registryLimits.reasonChars, given || noReason);
  const drain = { changes: { drained: isEnabled }, ...(isEnabled && { reason }) };
  await caller.write({ kind: "patch", ...key, ...drain, incarnation: null, ifRevision: null });
}

function enableIn({ query }: ConsulCall): boolean {
  const isEnabled = goFlag(query.get("enable") ?? "");
  if (isEnabled === null) throw invalidArgument([{ pointer: "enable", detail: "must be true or false" }]);
  return isEnabled;
}
