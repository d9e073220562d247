/** What consumers read: the servers of the registry, and the instances of services. */

import { RollcallError } from "../../base/lib/errors.ts";
import type { Core } from "../../serving/contract.ts";
import type { HttpCall } from "../../serving/listeners/http/endpoint.ts";
import { waitFor } from "../../serving/follow/wait.ts";
import { InstanceFeed } from "../common/instance-feed.ts";
import { groupInSteps, mapInSteps, type Steps } from "../../base/lib/steps.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import { instanceJson } from "./instances.ts";
import { Zones } from "./zones.ts";

/** kratos finds the servers of the registry as a service, and waits until it has one. */
const ownService = "infra.discovery";

/** Clients give up after 40 s. */
const pollMs = 30_000;

/** For brpc, which then sends all requests to the first one. So it gets the address that it has used. */
export function nodes(call: HttpCall) {
  return { code: 0, data: [{ addr: ownAddress(call), status: 0 }] };
}

export async function fetchs(call: HttpCall) {
  await zonesFeed(call).catchUp(call.caller.namespace);
  const lists = [];
  for (const service of servicesIn(call)) {
    const latest_timestamp = timestampOf(call, service);
    const instances = await inTurns(instancesOf(call, service), call.caller);
    if (instances.length === 0) call.caller.requireCaughtUp();
    const zone_instances = await inTurns(inEveryZone(instances, []), call.caller);
    lists.push([service, { instances: instances.values(), zone_instances, latest_timestamp }] as const);
  }
  return { code: 0, data: Object.fromEntries(lists) };
}

/** Waits until one of the services is newer than the client knows it. */
export async function polls(call: HttpCall) {
  const { query, caller } = call;
  await zonesFeed(call).catchUp(caller.namespace);
  const services = servicesIn(call);
  const timestamps = query.getAll("latest_timestamp");
  const known = new Map(query.getAll("appid").map((service, i) => [service, knownTimestamp(timestamps[i])]));
  const changed = (): string[] =>
    services.filter((service) => timestampOf(call, service) > (known.get(service) ?? 0));
  const awaited = services.map((service) => ({ namespace: caller.namespace, service }));
  const untilMs = performance.now() + pollMs;
  const lists = [];
  // Clients ignore an empty list, and would ask for it again at once.
  while (lists.length === 0) {
    const waitMs = Math.max(0, Math.ceil(untilMs - performance.now()));
    const end = await waitFor(caller, { awaited, waitMs }, () => changed().length > 0);
    if (end === "sentAway")
      throw new RollcallError("unavailable", "This member is stopping or has no leader. Ask another member.");
    if (end !== "met") return { code: -304 };
    for (const service of changed()) {
      const latest_timestamp = timestampOf(call, service);
      const zones = service === ownService ? [] : [...zonesOf(call).names];
      const found = await inTurns(instancesOf(call, service), call.caller);
      known.set(service, latest_timestamp);
      if (found.length > 0)
        lists.push([
          service,
          { instances: await inTurns(inEveryZone(found, zones), call.caller), latest_timestamp },
        ] as const);
    }
    if (lists.length === 0 && waitMs === 0) return { code: -304 };
  }
  return { code: 0, data: Object.fromEntries(lists) };
}

function servicesIn({ query }: HttpCall): string[] {
  return [...new Set(query.getAll("appid"))];
}

/** Clients take 0 for an error. */
function timestampOf(call: HttpCall, service: string): number {
  if (service === ownService) return 1;
  const { view, namespace } = call.caller;
  return 1 + Math.max(view.service(namespace, service).revision, zonesOf(call).revision);
}

/** A client that comes from the original server knows a time in nanoseconds. It starts over. */
function knownTimestamp(text: string | undefined): number {
  return Number.isSafeInteger(Number(text)) ? Number(text) : 0;
}

class ZonesFeed extends InstanceFeed<Zones> {
  constructor(core: Core) {
    super(core, () => new Zones());
  }
}

function zonesFeed({ caller }: HttpCall): ZonesFeed {
  return caller.core.shared(ZonesFeed);
}

function zonesOf(call: HttpCall): Zones {
  return zonesFeed(call).indexOf(call.caller.namespace);
}

interface Listed {
  readonly zone: string;
  readonly addrs: readonly string[];
}

function* instancesOf(call: HttpCall, service: string): Steps<Listed[]> {
  const scheme = call.exchange.isEncrypted === true ? "https" : "http";
  if (service === ownService) return [{ zone: "", addrs: [`${scheme}://${ownAddress(call)}`] }];
  const { caller, query } = call;
  const [env, zone] = [query.get("env") ?? "", query.get("zone") ?? ""];
  const status = query.get("status") ?? "1";
  return yield* mapInSteps(caller.view.instances(caller.namespace, service), (instance) => {
    const one = instanceJson(instance);
    const isWanted =
      (env === "" || one.env === "" || one.env === env) &&
      (zone === "" || one.zone === "" || one.zone === zone) &&
      (status === "3" || status === String(one.status));
    return isWanted ? one : undefined;
  });
}

/** By zone. Instances without a zone are also in each of `zones`. */
function* inEveryZone(instances: readonly Listed[], zones: readonly string[]): Steps<object> {
  const grouped = yield* groupInSteps(instances, ({ zone }) => zone);
  const anywhere = grouped.get("") ?? [];
  if (anywhere.length > 0)
    for (const zone of zones) grouped.set(zone, (grouped.get(zone) ?? []).concat(anywhere));
  return Object.fromEntries([...grouped].map(([zone, listed]) => [zone, listed.values()]));
}

/** By which the client has reached this member, perhaps through a balancer. */
function ownAddress({ exchange }: HttpCall): string {
  return exchange.request.headers.host ?? "";
}
