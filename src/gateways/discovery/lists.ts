/** What consumers read: the servers of the registry, and the instances of services. */

import { RollcallError } from "../../lib/errors.ts";
import type { Core } from "../../serving/contract.ts";
import type { GatewayCall } from "../call.ts";
import { InstanceFeed } from "../instance-feed.ts";
import { instanceJson } from "./instances.ts";
import type { Reply } from "./reply.ts";
import { Zones } from "./zones.ts";

/** kratos finds the servers of the registry as a service, and waits until it has one. */
const ownService = "infra.discovery";

/** Clients give up after 40 s. */
const pollMs = 30_000;

/** For brpc, which then sends all requests to the first one. So it gets the address that it has used. */
export function nodes(call: GatewayCall): Reply {
  return { code: 0, data: [{ addr: ownAddress(call), status: 0 }] };
}

export function fetchs(call: GatewayCall): Reply {
  const lists = servicesIn(call).map((service) => {
    const instances = instancesOf(call, service);
    if (instances.length === 0) call.caller.confirmAbsence();
    const latest_timestamp = timestampOf(call, service);
    return [service, { instances, zone_instances: byZone(instances), latest_timestamp }] as const;
  });
  return { code: 0, data: Object.fromEntries(lists) };
}

/** Waits until one of the services is newer than the client knows it. */
export async function polls(call: GatewayCall): Promise<Reply> {
  const { query, caller } = call;
  const services = servicesIn(call);
  const timestamps = query.getAll("latest_timestamp");
  const known = new Map(query.getAll("appid").map((service, i) => [service, knownTimestamp(timestamps[i])]));
  // Clients ignore an empty list, and would ask for it again at once.
  const changed = () =>
    services
      .filter((service) => timestampOf(call, service) > (known.get(service) ?? 0))
      .map((service) => [service, instancesOf(call, service)] as const)
      .filter(([, instances]) => instances.length > 0);
  const awaited = services.map((service) => ({ namespace: caller.namespace, service }));
  let found: ReturnType<typeof changed> = [];
  const end = await caller.waitFor({ awaited, waitMs: pollMs }, () => {
    found = changed();
    return found.length > 0;
  });
  if (end === "sentAway") {
    // Behind a load balancer, only a new connection can reach another member.
    call.exchange.response.setHeader("Connection", "close");
    throw new RollcallError("unavailable", "This member is stopping or has no leader. Ask another member.");
  }
  if (found.length === 0) return { code: -304 };
  const lists = found.map(([service, instances]) => {
    const latest_timestamp = timestampOf(call, service);
    const zones = service === ownService ? [] : zonesOf(call).names;
    return [service, { instances: inEveryZone(instances, zones), latest_timestamp }] as const;
  });
  return { code: 0, data: Object.fromEntries(lists) };
}

function servicesIn({ query, caller }: GatewayCall): string[] {
  const services = [...new Set(query.getAll("appid"))];
  for (const service of services) caller.core.clients.reads(caller, { namespace: caller.namespace, service });
  return services;
}

/** Clients take 0 for an error. */
function timestampOf(call: GatewayCall, service: string): number {
  if (service === ownService) return 1;
  const { registry, namespace } = call.caller;
  return 1 + Math.max(registry.service(namespace, service).revision, zonesOf(call).revision);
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

function zonesOf({ caller }: GatewayCall): Zones {
  return caller.core.shared(ZonesFeed).indexOf(caller.namespace);
}

interface Listed {
  readonly zone: string;
  readonly addrs: readonly string[];
}

function instancesOf(call: GatewayCall, service: string): Listed[] {
  if (service === ownService) return [{ zone: "", addrs: [`http://${ownAddress(call)}`] }];
  const { caller, query } = call;
  const [env, zone] = [query.get("env") ?? "", query.get("zone") ?? ""];
  const status = query.get("status") ?? "1";
  return caller.registry
    .instances(caller.namespace, service)
    .map((instance) => instanceJson(instance))
    .filter((one) => env === "" || one.env === "" || one.env === env)
    .filter((one) => zone === "" || one.zone === "" || one.zone === zone)
    .filter((one) => status === "3" || status === String(one.status));
}

function byZone(instances: readonly Listed[]): Readonly<Record<string, readonly Listed[]>> {
  return Object.groupBy(instances, ({ zone }) => zone) as Record<string, Listed[]>;
}

/** Instances without a zone are also in each of `zones`. */
function inEveryZone(instances: readonly Listed[], zones: Iterable<string>): ReturnType<typeof byZone> {
  const grouped = byZone(instances);
  const anywhere = grouped[""] ?? [];
  if (anywhere.length === 0) return grouped;
  const named = [...zones].map((zone) => [zone, [...(grouped[zone] ?? []), ...anywhere]] as const);
  return { ...grouped, ...Object.fromEntries(named) };
}

/** By which the client has reached this member, perhaps through a balancer. */
function ownAddress({ exchange }: GatewayCall): string {
  return exchange.request.headers.host ?? "";
}
