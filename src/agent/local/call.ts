/** A request to the local API, and what its token may do to the services and checks of this machine. */

import type { AccessRight } from "../../base/lib/access-token.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { preview } from "../../serving/input/invalid.ts";
import {
  allServices,
  clusterResource,
  resourceInWords,
  serviceResource,
  type Resource,
  type Rights,
} from "../../serving/access/rights.ts";
import { nodesPlace } from "../../state/registry/model.ts";
import type { Members } from "../forward/contract.ts";
import type { Uplink } from "../uplink/uplink.ts";
import type { Check } from "./check.ts";
import type { Identity, LocalRequest, LocalResponse } from "./contract.ts";
import type { LocalState, Service } from "./state.ts";
import type { Tokens } from "./tokens.ts";

/** What the local API needs of the uplink. */
export type LocalUplink = Pick<Uplink, "propose" | "settled" | "recheck" | "problems">;

export interface Call extends LocalRequest {
  /** The rest of the path, decoded. */
  readonly id: string;
  readonly rights: Rights;
  readonly state: LocalState;
  readonly tokens: Tokens;
  readonly uplink: LocalUplink;
  readonly members: Pick<Members, "send">;
  readonly node: string;
  readonly identity: Identity;
  readonly datacenter: string;
}

export const nodesResource = serviceResource(nodesPlace);

export function must({ rights }: Call, right: AccessRight, resource: Resource): void {
  if (!rights.may(right, resource))
    throw new RollcallError(
      "forbidden",
      `Permission denied: the token lacks the \`${right}\` right on ${resourceInWords(resource)}`,
    );
}

/**
 * For maintenance of the node, a reload and a stop. The token that owns the node may do these, but only if the caller
 * has sent it: the agent's token may also be the default for every program on the machine.
 */
export function mustOwnMachine({ token, hasShownToken, rights, state, tokens }: Call): void {
  const isOwner = token === state.agentToken || tokens.known(token)?.response.ownsNode === true;
  if ((isOwner && hasShownToken) || rights.may("operate", clusterResource)) return;
  throw new RollcallError(
    "forbidden",
    "Permission denied: send the token of this machine's agent, or one with the `operate` right on the cluster",
  );
}

/** While the namespace is not known, only a grant on all namespaces covers the service. */
export function resourceOf({ tokens }: Call, { body, token }: Pick<Service, "body" | "token">): Resource {
  const namespace = body.Namespace || (tokens.known(token)?.rights.defaultNamespace ?? null);
  return { kind: "services", namespace, name: body.Name };
}

/** Throws `not_found` or `forbidden`. */
export function serviceFor(call: Call, right: AccessRight, id = call.id): Service {
  const service = call.state.services.get(id) ?? unknown("service", id);
  must(call, right, resourceOf(call, service));
  return service;
}

/** Throws `not_found` or `forbidden`. */
export function checkToWrite(call: Call, id = call.id): Check {
  const check = call.state.checks.get(id) ?? unknown("check", id);
  if (check.serviceId !== "") {
    serviceFor(call, "write", check.serviceId);
    return check;
  }
  must(call, "write", nodesResource);
  // Its results travel with the token that registered it, and so may reach the services of other teams.
  if (call.tokens.known(check.token)?.rights.words !== call.rights.words) must(call, "write", allServices);
  return check;
}

/** Clients look for these words, and then register again. */
function unknown(kind: string, id: string): never {
  throw new RollcallError(
    "not_found",
    `Unknown ${kind} ID ${preview(id)}. Ensure that the ${kind} ID is passed, not the ${kind} name.`,
  );
}

export function plain(status: number, body: string): LocalResponse {
  return {
    status,
    headers: { "Content-Type": "text/plain; charset=utf-8", "X-Content-Type-Options": "nosniff" },
    body,
  };
}
