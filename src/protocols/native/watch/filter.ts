/** Which services a watch is about. */

import { compareText } from "../../../base/lib/names.ts";
import type { ServiceEvent } from "../../../state/registry/commands.ts";
import type { RegistryView } from "../../../state/registry/view.ts";
import type { Caller } from "../../../serving/contract.ts";
import { selectServices, type Selection } from "../../../serving/follow/selection.ts";
import { serviceResource, type Resource } from "../../../serving/access/rights.ts";

/** The services named, and those with one of the prefixes. Without any: the whole namespace. */
export interface WatchFilter {
  readonly namespace: string;
  readonly services: readonly string[];
  readonly prefixes: readonly string[];
}

/**
 * The part of the filter that the token covers. Throws `forbidden` for a named service that it does not cover, and if
 * nothing is left.
 */
export function coveredBy(caller: Caller, filter: WatchFilter): WatchFilter {
  const { namespace, services } = filter;
  const resource = (service: string): Resource => serviceResource({ namespace, service });
  if (caller.rights.sees(resource(""))) return filter;
  for (const service of services) caller.must("see", resource(service));
  const asked = filter.prefixes.length === 0 && services.length === 0 ? [""] : filter.prefixes;
  const prefixes = asked.flatMap((prefix) => caller.rights.prefixesWithin(resource(prefix)));
  if (services.length === 0 && prefixes.length === 0) caller.must("see", resource(asked[0]!));
  return { namespace, services, prefixes };
}

/** Whether the filter can match services that do not exist yet. */
export function isOpenEnded(filter: WatchFilter): boolean {
  return filter.prefixes.length > 0 || filter.services.length === 0;
}

export function matches(
  { namespace, services, prefixes }: WatchFilter,
  one: { readonly namespace: string; readonly service: string },
): boolean {
  const isWhole = services.length + prefixes.length === 0;
  return (
    one.namespace === namespace &&
    (isWhole || services.includes(one.service) || prefixes.some((prefix) => one.service.startsWith(prefix)))
  );
}

export function selectionOf({ namespace, services, prefixes }: WatchFilter): Selection<ServiceEvent> {
  return selectServices([
    ...services.map((service) => ({ namespace, service })),
    ...(services.length + prefixes.length === 0 ? [""] : prefixes).map((prefix) => ({ namespace, prefix })),
  ]);
}

/** How many services are read from the registry at once. */
const pageSize = 1_000;

/**
 * The services in a snapshot, sorted: all that are named, even if they do not exist, and the others that
 * match and are not empty.
 */
export function servicesIn(registry: RegistryView, filter: WatchFilter): string[] {
  const names = new Set(filter.services);
  const prefixes = filter.prefixes.length > 0 ? filter.prefixes : isOpenEnded(filter) ? [""] : [];
  for (const prefix of prefixes)
    for (const name of listed(registry, filter.namespace, prefix)) names.add(name);
  return [...names].sort(compareText);
}

function* listed(registry: RegistryView, namespace: string, prefix: string): Generator<string> {
  let after: string | null = null;
  for (;;) {
    const page = registry.services(namespace, { prefix, after, limit: pageSize });
    for (const { name, instances } of page) if (instances.total > 0) yield name;
    const last = page.at(-1);
    if (last === undefined || page.length < pageSize) return;
    after = last.name;
  }
}
