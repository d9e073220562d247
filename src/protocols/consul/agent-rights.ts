/** Tells `rollcall agent` what a token may do, so that it can guard its local API while the cluster is away. */

import { json, type HttpResponse } from "../../serving/listeners/http/response.ts";
import type { ConsulCall } from "./call.ts";

export function agentRights({ caller, datacenter }: ConsulCall): HttpResponse {
  caller.requireCaughtUp();
  const { grants, defaultNamespace } = caller.rights;
  return json(200, { isOpen: caller.name === null, grants, defaultNamespace, datacenter });
}
