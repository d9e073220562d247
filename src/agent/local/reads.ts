/** The reads of Consul's agent API. They show the machine's own state, and never a token or the target of a check. */

import { isIP } from "node:net";
import { within } from "../../cluster/runtime/node-runtime.ts";
import { httpStatuses, worstOf } from "../../protocols/consul/agent-api/worst-status.ts";
import { durationMs, durationText } from "../../protocols/consul/go-formats/values.ts";
import { isMonitor } from "../../serving/access/rights.ts";
import { must, nodesResource, plain, resourceOf, serviceFor, type Call } from "./call.ts";
import type { LocalResponse } from "./contract.ts";
import type { Service } from "./state.ts";

const waitMsDefault = 300_000;
const waitMsMax = 600_000;

export async function services(call: Call): Promise<LocalResponse> {
  const kept = await filtered(
    call,
    "service",
    readable(call).map((one) => serviceJson(call, one)),
  );
  return json(call, 200, Object.fromEntries(kept.map((one) => [one.ID, one])));
}

export async function checks(call: Call): Promise<LocalResponse> {
  const ofNode = call.rights.may("read", nodesResource) ? checksJson(call) : [];
  const kept = await filtered(call, "check", [
    ...ofNode,
    ...readable(call).flatMap((one) => checksJson(call, one)),
  ]);
  return json(call, 200, Object.fromEntries(kept.map((one) => [one.CheckID, one])));
}

/** Not a route of Consul. It is empty while consumers see what this agent reports. */
export function problems(call: Call): LocalResponse {
  if (!call.rights.has("read", "services")) must(call, "read", nodesResource);
  const shown = call.uplink.problems().filter(({ kind, id }) => {
    const service = kind === "service" ? call.state.services.get(id) : undefined;
    // A problem of the node concerns every service on it.
    return kind === "node" || call.rights.may("read", service ? resourceOf(call, service) : nodesResource);
  });
  return json(
    call,
    200,
    shown.map(({ kind, id, reason }) => ({ Kind: kind, ID: id, Reason: reason })),
  );
}

/** A client that sends the hash of the present definition waits until the definition changes. */
export async function service(call: Call): Promise<LocalResponse> {
  const { state, id, query, signal } = call;
  const hash = (): string =>
    process
      .getBuiltinModule("node:crypto")
      .hash("sha256", JSON.stringify(state.services.get(id)?.body ?? null))
      .slice(0, 16);
  serviceFor(call, "read");
  if (query.get("hash") === hash() && !signal.aborted) {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const waitMs = Math.min(durationMs(query.get("wait") ?? "", "wait") || waitMsDefault, waitMsMax);
    const stop = state.onChange(() => query.get("hash") !== hash() && resolve(null));
    signal.addEventListener("abort", resolve);
    await within(waitMs, promise);
    signal.removeEventListener("abort", resolve);
    stop();
  }
  const found = serviceFor({ ...call, rights: await call.tokens.rightsOf(call.token) }, "read");
  return json(
    call,
    200,
    { ...serviceJson(call, found), ContentHash: hash() },
    { "X-Consul-ContentHash": hash() },
  );
}

export function healthById(call: Call): LocalResponse {
  if (!call.state.services.has(call.id))
    return textOrJson(call, 404, `ServiceId ${call.id} not found`, {
      AggregatedStatus: "critical",
      Service: null,
      Checks: null,
    });
  const health = healthJson(call, serviceFor(call, "read"));
  return textOrJson(call, httpStatuses[health.AggregatedStatus], health.AggregatedStatus, health);
}

export function healthByName(call: Call): LocalResponse {
  const all = readable(call)
    .filter(({ body }) => body.Name === call.id)
    .map((one) => healthJson(call, one));
  if (all.length === 0) {
    must(call, "read", { kind: "services", namespace: call.rights.defaultNamespace, name: call.id });
    return textOrJson(call, 404, `ServiceName ${call.id} Not Found`, []);
  }
  const worst = worstOf(all.map(({ AggregatedStatus }) => AggregatedStatus));
  return textOrJson(call, httpStatuses[worst], worst, all);
}

function healthJson(call: Call, one: Service) {
  // As at the members, a team's check of the node applies only to the services of that team.
  const ofNode = checksJson(call).filter(({ CheckID }) => {
    const check = call.state.checks.get(CheckID);
    const rights = check && call.tokens.known(check.token)?.rights;
    return rights === undefined || isMonitor(rights) || rights.may("write", resourceOf(call, one));
  });
  const Checks = [...ofNode, ...checksJson(call, one)];
  const AggregatedStatus = worstOf([
    ...Checks.map(({ Status, Type }) => (Type === "maintenance" ? Type : Status)),
    one.body.Weights.Passing === 0 ? "critical" : "passing",
  ]);
  return { AggregatedStatus, Service: serviceJson(call, one), Checks };
}

function readable(call: Call): Service[] {
  return [...call.state.services.values()].filter((one) => call.rights.may("read", resourceOf(call, one)));
}

function serviceJson({ datacenter }: Call, { body }: Service) {
  const { ID, Name, Namespace, TaggedAddresses, ...rest } = body;
  const [family, own] = [isIP(body.Address), { Address: body.Address, Port: body.Port }];
  const tagged = {
    ...(family !== 0 && { [`lan_ipv${family}`]: own, [`wan_ipv${family}`]: own }),
    ...TaggedAddresses,
  };
  return {
    ID,
    Service: Name,
    ...rest,
    ...(Object.keys(tagged).length > 0 && { TaggedAddresses: tagged }),
    ...(!["", "default"].includes(Namespace) && { Namespace }),
    Datacenter: datacenter,
  };
}

/** Without a service, those of the node. Maintenance is one more check. */
function checksJson({ state, node }: Call, of?: Service) {
  const { ID: ServiceID = "", Name: ServiceName = "", Tags: ServiceTags = [] } = of?.body ?? {};
  const common = {
    Node: node,
    ServiceID,
    ServiceName,
    ServiceTags,
    Interval: "",
    Timeout: "",
    Definition: {},
    CreateIndex: 0,
    ModifyIndex: 0,
  };
  const shown = state.checksOf(ServiceID).map(({ defined: { definition }, status, output }) => ({
    CheckID: definition.id,
    Name: definition.name,
    Status: status,
    Notes: definition.notes,
    Output: output,
    Type: definition.kind,
    ...common,
    ...(definition.kind !== "ttl" && {
      Interval: durationText(definition.intervalMs),
      Timeout: durationText(definition.timeoutMs),
    }),
  }));
  const maintenance = state.maintenanceOf(ServiceID);
  const names =
    of === undefined
      ? { CheckID: "_node_maintenance", Name: "Node Maintenance Mode" }
      : { CheckID: `_service_maintenance:${ServiceID}`, Name: "Service Maintenance Mode" };
  const more = maintenance && {
    ...names,
    Status: "critical",
    Notes: maintenance.reason,
    Output: "",
    Type: "maintenance",
    ...common,
  };
  return [...shown, ...(more ? [more] : [])];
}

export async function filtered<Item>(
  { query }: Call,
  shape: "service" | "check" | "member",
  items: Item[],
): Promise<Item[]> {
  const filter = query.get("filter");
  if (!filter) return items;
  // Most agents never need its engine for regular expressions.
  const { filterFor } = await import("../../protocols/consul/filter/filter.ts");
  const { shapes } = await import("../../protocols/consul/filter/selectors.ts");
  return items.filter(filterFor(filter, shapes[shape]));
}

function textOrJson(call: Call, status: number, text: string, value: object): LocalResponse {
  const wantsText =
    call.query.get("format") === "text" || String(call.headers["accept"]).startsWith("text/plain");
  return wantsText ? plain(status, text) : json(call, status, value);
}

export function json({ query }: Call, status: number, value: object, headers = {}): LocalResponse {
  const body = JSON.stringify(value, null, query.has("pretty") ? 4 : 0);
  return { status, headers: { "Content-Type": "application/json", ...headers }, body };
}
