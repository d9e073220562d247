/** The services and instances of a namespace, as protocols without our queries ask for them. */

import type { Caller } from "../../serving/contract.ts";
import type { Instance, InstanceKey, InstanceStatus } from "../../state/registry/model.ts";
import type { InstanceFilter, RegistryView, ServiceSummary } from "../../state/registry/view.ts";

/** Services with instances. Other registries do not list empty services. */
export function servicesIn(registry: RegistryView, namespace: string): ServiceSummary[] {
  return registry.services(namespace).filter(({ instances }) => instances.total > 0);
}

export interface ListedService {
  readonly name: string;
  readonly revision: number;
  readonly instances: readonly Instance[];
}

/** The services with their instances as they are now, for a list that is built in turns. */
export function listedServices(registry: RegistryView, namespace: string): ListedService[] {
  return servicesIn(registry, namespace).map(({ name, revision }) => ({
    name,
    revision,
    instances: registry.instances(namespace, name),
  }));
}

/** As they are now, also if they are read later. */
export function instancesIn(registry: RegistryView, namespace: string): Iterable<Instance> {
  return listedServices(registry, namespace)
    .values()
    .flatMap(({ instances }) => instances);
}

/** The instances of a service, whatever the case of its name. */
export function instancesNamed(
  registry: RegistryView,
  namespace: string,
  service: string,
  filter?: Partial<InstanceFilter>,
): readonly Instance[] {
  const lists = registry
    .spellings(namespace, service)
    .map((name) => registry.instances(namespace, name, filter));
  return lists.length === 1 ? lists[0]! : lists.flat();
}

/** Lets an operator's status win over the instance's own. Null ends that. What else is overridden stays. */
export async function overrideStatusOf(
  { caller }: { readonly caller: Caller },
  key: InstanceKey,
  status: InstanceStatus | null,
  reason: string,
): Promise<void> {
  const { weight = null, tags = null } = caller.view.instance(key)?.override ?? {};
  const isEmpty = status === null && weight === null && tags === null;
  const override = isEmpty ? null : { status, weight, tags, reason, endsInMs: null };
  await caller.write({ kind: "setOverride", ...key, override });
}
