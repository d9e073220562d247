/** Tells `rollcall agent` what a token may do, so that it can guard its local API while the cluster is away. */

import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import type { ConsulCall } from "../call.ts";
import { factsOf } from "../translation/facts.ts";
import { agentNode } from "../services/lookup.ts";

export function agentRights(call: ConsulCall): HttpResponse {
  const { caller, datacenter } = call;
  caller.requireCaughtUp();
  const { grants, defaultNamespace } = caller.rights;
  const node = agentNode(call, call.machine);
  const owner = node && factsOf(node).agent?.owner;
  const ownsNode = typeof owner === "string" && caller.ownNames.includes(owner);
  return json(200, { isOpen: caller.name === null, grants, defaultNamespace, datacenter, ownsNode });
}
