/**
 * Consul's conventions for every request: where the token is, which namespace is meant, how fresh a read is, and what
 * errors look like. https://developer.hashicorp.com/consul/api-docs
 */

import type { IncomingMessage } from "node:http";
import { RollcallError } from "../../base/lib/errors.ts";
import { isName, nameRule } from "../../base/lib/names.ts";
import {
  route,
  type HttpCall,
  type Method,
  type Route,
  type Handler,
} from "../../serving/listeners/http/endpoint.ts";
import { queryOf } from "../../serving/listeners/http/parameters.ts";
import { text, type HttpResponse } from "../../serving/listeners/http/response.ts";
import { problemKinds } from "../../serving/listeners/http/problem.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import type { Policy } from "../../serving/policy.ts";
import { regionsOf, type Region } from "../common/regions.ts";
import { type Instance } from "../../state/registry/model.ts";
import { Directory } from "./services/directory.ts";
import { filterFor, type Filter } from "./filter/filter.ts";
import type { Shape } from "./filter/selectors.ts";
import { durationMs, goFlag } from "./go-formats/values.ts";
import { machineOf } from "./machine.ts";
import type { Server } from "./members/servers.ts";

export interface ConsulCall extends HttpCall {
  /** The name of the data center, which is an option. */
  readonly datacenter: string;
  /** The other region that `dc` names. `datacenter` and `namespace` are then those of its copy here. */
  readonly region?: Region;
  /** The namespace of services. Keys, sessions and events have none. */
  readonly namespace: string;
  /** The node of the caller. */
  readonly machine: string;
  readonly directory: Directory;
  /** For a list that is built in turns: the registered nodes as they were at its index, sorted by name. */
  readonly nodes?: readonly Instance[];
  /** For a list that shows the members: these as they were at its index. */
  readonly servers?: readonly Server[];
  /** `leader` is Consul's default: the leader confirms that nothing newer is committed. */
  readonly consistency: "leader" | "consistent" | "stale";
}

export function consulRoute(
  method: Method,
  path: string,
  policy: Policy,
  handle: Handler<ConsulCall>,
  datacenter: string,
): Route {
  const open = async (opened: HttpCall): Promise<HttpResponse> => {
    const { caller, query, exchange } = opened;
    const { headers } = exchange.request;
    if (!["", "default"].includes(query.get("partition") ?? String(headers["x-consul-partition"] ?? "")))
      throw invalidArgument([{ pointer: "partition", detail: "must be default" }]);
    const namespace = query.get("ns") ?? String(headers["x-consul-namespace"] ?? "");
    if (/^\/v1\/(?:kv|txn|session|event)\b/.test(path)) refuseNamespace(caller, namespace, "ns");
    const call = inNamespace(
      {
        ...opened,
        datacenter,
        namespace: caller.namespace,
        machine: machineOf(caller),
        directory: caller.core.shared(Directory),
        consistency: consistencyOf(opened),
      },
      namespace,
    );
    if (exchange.isRead && !isLocal(call)) await caller.read({ consistency: "linearizable" });
    await call.directory.catchUp();
    return handle(inDatacenter(call));
  };
  return { ...route(method, path, policy, open), tokenOf, refusal };
}

export function tokenOf({ headers, url = "" }: IncomingMessage): string {
  return String(headers["x-consul-token"] || new URLSearchParams(queryOf(url)).get("token") || "");
}

/** For keys, sessions and events, where a request for another namespace would reach those of all. */
export function refuseNamespace(caller: HttpCall["caller"], namespace: string, pointer: string): void {
  if (!["", "default", caller.namespace].includes(namespace))
    throw invalidArgument([{ pointer, detail: "is not supported here: only services have namespaces" }]);
}

/** The call in the namespace that its query or its body names, if one does. */
export function inNamespace(call: ConsulCall, namespace: string): ConsulCall {
  if (namespace === "") return call;
  if (!isName(namespace)) throw invalidArgument([{ pointer: "ns", detail: `must be a name: ${nameRule}` }]);
  return { ...call, namespace };
}

/** A link copies the services of another region, and nothing else. So only its catalog can be read. */
function inDatacenter(call: ConsulCall): ConsulCall {
  const { query, caller, exchange } = call;
  const given = query.get("dc") ?? "";
  if (["", call.datacenter].includes(given)) return call;
  const region = regionsOf(caller.core, call.namespace).find(({ name }) => name === given);
  if (region === undefined) throw new RollcallError("unavailable", "No path to datacenter");
  if (!exchange.isRead || !/^\/v1\/(?:catalog|health)\/(?!datacenters)/.test(exchange.request.url ?? ""))
    throw invalidArgument([
      { pointer: "dc", detail: "is another region, of which only the catalog and health can be read" },
    ]);
  return { ...call, region, datacenter: region.name, namespace: region.namespace };
}

/** Throws unless a request means this data center. */
export function checkDatacenter(datacenter: string, given: string): void {
  if (!["", datacenter].includes(given)) throw new RollcallError("unavailable", "No path to datacenter");
}

/** Consul's agents respond without a leader too. Here a member asks the leader for them if there is one. */
function isLocal({ exchange, consistency, caller }: ConsulCall): boolean {
  if (consistency === "stale") return true;
  return (
    caller.member.leader() === null && /^\/v1\/(?:agent|status|event)\//.test(exchange.request.url ?? "")
  );
}

function consistencyOf(call: HttpCall): ConsulCall["consistency"] {
  const staleMsMax = durationMs(call.query.get("max_stale") ?? "", "max_stale") ?? 0;
  const isStale = staleMsMax > 0 || hasFlag(call, "stale");
  if (hasFlag(call, "consistent")) {
    if (isStale) throw invalidArgument([{ pointer: "stale", detail: "cannot be used with consistent" }]);
    return "consistent";
  }
  return isStale && (staleMsMax === 0 || call.caller.member.staleMs() <= staleMsMax) ? "stale" : "leader";
}

/** Errors are plain text. Clients try again only after a 500. */
export function refusal({ code, message }: RollcallError): HttpResponse {
  const { status } = problemKinds[code];
  if (code === "no_leader") return text(500, "No cluster leader");
  // Terraform and OpenTofu split their state only after an error with these words.
  if (code === "too_large") return text(status, `Request too large: ${message}`);
  return text(status === 401 ? 403 : Math.min(status, 500), message);
}

/** Whether a flag is set: `?stale`, `?stale=1` and `?stale=true`. */
export function hasFlag({ query }: Pick<HttpCall, "query">, name: string): boolean {
  const given = query.get(name);
  return given !== null && goFlag(given) !== false;
}

/** Which items the parameter `filter` keeps of a list of this shape. The cluster has no peers, so they have nothing. */
export function filterOf({ query }: ConsulCall, shape: Shape): Filter {
  const filter = filterFor(query.get("filter") ?? "", shape);
  return query.get("peer") ? () => false : filter;
}
