/** The writes of Consul's agent API. Each checks its rights, or throws. One that the members may refuse is only prepared. */

import { shorten } from "../../base/lib/characters.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { isName, nameRule } from "../../base/lib/names.ts";
import { bodyCounts } from "../../protocols/consul/translation/definition-fields.ts";
import { goFlag } from "../../protocols/consul/go-formats/values.ts";
import { preview } from "../../serving/input/invalid.ts";
import { checkStatuses, type CheckStatus } from "../../state/registry/checks.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import { readCheck, readService } from "../files/definitions.ts";
import { parseJsonTree } from "../files/json.ts";
import { object, oneOf, text, type Reader } from "../files/readers.ts";
import { Counter } from "../files/tree.ts";
import {
  checkToWrite,
  must,
  mustOwnMachine,
  nodesResource,
  resourceOf,
  serviceFor,
  type Call,
} from "./call.ts";
import type { Change, Prepare } from "./contract.ts";

const bodyBytesMax = 512 * 1024;
const readUpdate = object({ Status: oneOf(checkStatuses), Output: text });

function bodyOf<Body>({ body, rights }: Call, read: Reader<Body>): Body {
  // Before the work of reading. Which service it is about stands in the body.
  if (!rights.has("write", "services"))
    throw new RollcallError("forbidden", "Permission denied: the token lacks the `write` right on services");
  if (body.length > bodyBytesMax)
    throw new RollcallError("too_large", "Request too large: the limit is 512 KiB");
  const tree = parseJsonTree(body.toString().replace(/^\ufeff/, ""), undefined, new Counter(bodyCounts));
  // A copy, because each parsed text would keep the whole body in memory.
  return structuredClone(read([tree], "the body", "request"));
}

export function register(call: Call): Prepare {
  const { state, query, headers, rights, token } = call;
  const given = bodyOf(call, readService);
  const Namespace =
    given.body.Namespace ||
    query.get("ns") ||
    String(headers["x-consul-namespace"] ?? "") ||
    rights.defaultNamespace;
  if (!isName(Namespace)) throw new RollcallError("invalid_argument", `ns must be a name: ${nameRule}`);
  const service = { ...given, body: { ...given.body, Namespace }, token };
  must(call, "write", resourceOf(call, service));
  const isReplacing = goFlag(query.get("replace-existing-checks") ?? "false") !== false;
  return () => {
    if (state.services.has(service.body.ID)) serviceFor(call, "write", service.body.ID);
    for (const { fields } of service.checks) if (state.checks.has(fields.ID)) checkToWrite(call, fields.ID);
    return state.registration(service, isReplacing);
  };
}

export function deregister(call: Call): void {
  call.state.deregister(serviceFor(call, "write").body.ID);
}

export function registerCheck(call: Call): Prepare {
  const check = bodyOf(call, readCheck);
  const { ID, ServiceID } = check.fields;
  return () => {
    if (ServiceID === "") must(call, "write", nodesResource);
    else serviceFor(call, "write", ServiceID);
    if (call.state.checks.has(ID)) checkToWrite(call, ID);
    return call.state.checkRegistration(check, call.token);
  };
}

export function deregisterCheck(call: Call): void {
  call.state.deregisterCheck(checkToWrite(call));
}

export function report(call: Call, status: CheckStatus, output = call.query.get("note") ?? ""): void {
  const check = checkToWrite(call);
  const { definition } = check.defined;
  if (definition.kind !== "ttl")
    throw new RollcallError("unavailable", `CheckID ${preview(call.id)} does not have associated TTL`);
  check.heartbeat({ status, output }, definition.ttlMs);
}

export function updateCheck(call: Call): void {
  const { Status, Output } = bodyOf(call, readUpdate);
  if (Status === "")
    throw new RollcallError("invalid_argument", "Status must be passing, warning or critical");
  report(call, Status, Output);
}

export function maintainService(call: Call): Prepare {
  return () => maintain(call, serviceFor(call, "write").body.ID);
}

export function maintainNode(call: Call): Prepare {
  mustOwnMachine(call);
  return () => maintain(call, "");
}

function maintain({ query, state }: Call, serviceId: string): Change {
  const isEnabled = goFlag(query.get("enable") ?? "");
  if (isEnabled === null) throw new RollcallError("invalid_argument", "enable must be true or false");
  const noReason = `Maintenance mode is enabled for this ${serviceId === "" ? "node" : "service"}, but no reason was provided. This is a default message.`;
  const reason = shorten(registryLimits.reasonChars - 1, query.get("reason") || noReason);
  return state.maintenanceChange(serviceId, isEnabled ? { reason } : null);
}
