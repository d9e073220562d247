/**
 * The replicated state as a limited token sees it. Lists leave out what the token does not cover. A query for one
 * service or key that it does not cover throws `forbidden`, because "does not exist" would be wrong.
 */

import type { Key, KeyRange } from "../state/keyspace/model.ts";
import type { KeyQuery, KeysFound, LeaseState } from "../state/keyspace/view.ts";
import type { RegistryEvent } from "../state/machine/commands.ts";
import type { EventsSince, MachineView } from "../state/machine/view.ts";
import type { Instance, InstanceKey } from "../state/registry/model.ts";
import type { NamespaceSummary, ServiceSummary } from "../state/registry/view.ts";
import { keyResource } from "./key-resources.ts";
import { clusterResource, serviceResource, type Resource, type Rights } from "./rights.ts";
import { hasNamespaces } from "../base/lib/access-token.ts";
import type { Quota } from "../state/common/quotas.ts";

type Page = NonNullable<Parameters<MachineView["services"]>[1]>;

const allServices: Page = { prefix: "", after: null, limit: Number.POSITIVE_INFINITY };

/** `refuse` throws. */
export function scopedView(
  member: { readonly registry: MachineView },
  { name: tokenName, rights }: { readonly name: string | null; readonly rights: Rights },
  refuse: (resource: Resource) => never,
): MachineView {
  const seesService = (of: Pick<InstanceKey, "namespace" | "service">): boolean =>
    rights.sees(serviceResource(of));
  /** The whole state, if the token covers the service. */
  const forService = (namespace: string, service: string): MachineView =>
    seesService({ namespace, service }) ? member.registry : refuse(serviceResource({ namespace, service }));

  const seesName = (name: string): boolean => {
    const resource = keyResource(name);
    return resource === null || rights.sees(resource);
  };
  /** Consumers of frameworks discover a service by reading the keys that announce its instances. */
  const seesKey = (key: Key): boolean => {
    if (seesName(key.name)) return true;
    const instance = member.registry.instanceOf(key);
    return instance !== null && seesService(instance);
  };

  const services = (namespace: string, page = allServices): readonly ServiceSummary[] => {
    const prefixes = rights.prefixesWithin(serviceResource({ namespace, service: page.prefix }));
    const found = prefixes.flatMap((prefix) => member.registry.services(namespace, { ...page, prefix }));
    const byName = new Map(found.map((service) => [service.name, service]));
    return [...byName.keys()]
      .sort()
      .slice(0, page.limit)
      .map((name) => byName.get(name)!);
  };

  const namespaceSeen = (summary: NamespaceSummary): readonly NamespaceSummary[] => {
    const { name } = summary;
    if (seesService({ namespace: name, service: "" })) return [summary];
    const seen = services(name);
    const instances = seen.reduce((sum, service) => sum + service.instances.total, 0);
    return seen.length === 0 ? [] : [{ name, services: seen.length, instances }];
  };

  const eventSeen = (event: RegistryEvent): readonly RegistryEvent[] => {
    if (event.type !== "keys")
      return seesService(event.type === "put" ? event.instance : event) ? [event] : [];
    const changes = event.changes.filter(({ before, after }) => seesKey((after ?? before)!));
    return changes.length === 0 ? [] : [{ ...event, changes }];
  };

  /** Those that can refuse its writes. */
  const seesQuota = ({ scope, name }: Quota): boolean => {
    if (rights.sees(clusterResource)) return true;
    if (scope === "token") return name === tokenName;
    return rights.grants.some(
      ({ right, on, namespace }) => right === "write" && hasNamespaces(on) && (namespace ?? name) === name,
    );
  };

  const leaseSeen = (lease: LeaseState): LeaseState => ({
    ...lease,
    keys: () => lease.keys().filter(seesName),
  });

  return {
    get revision() {
      return member.registry.revision;
    },
    get compactedRevision() {
      return member.registry.compactedRevision;
    },
    get commandVersion() {
      return member.registry.commandVersion;
    },
    get clusterTime() {
      return member.registry.clusterTime;
    },
    get instanceCount() {
      return member.registry.instanceCount;
    },
    get keyBytes() {
      return member.registry.keyBytes;
    },
    get keyspaceUse() {
      return member.registry.keyspaceUse;
    },
    get usage() {
      return rights.sees(clusterResource) ? member.registry.usage : refuse(clusterResource);
    },
    get administration() {
      return rights.sees(clusterResource) ? member.registry.administration : refuse(clusterResource);
    },
    quotas: () => member.registry.quotas().filter(seesQuota),
    *serviceSizes() {
      for (const size of member.registry.serviceSizes())
        if (seesService({ namespace: size.namespace, service: size.name })) yield size;
    },
    *keySizes(pageLength) {
      for (const page of member.registry.keySizes(pageLength))
        yield page.filter(({ name }) => seesName(name));
    },
    revisionBefore: (ageMs) => member.registry.revisionBefore(ageMs),
    stateHash: () => member.registry.stateHash(),
    eventsSince: (revision): EventsSince => member.registry.eventsSince(revision)?.flatMap(eventSeen) ?? null,

    instance: (key) => forService(key.namespace, key.service).instance(key),
    deadline: (key) => forService(key.namespace, key.service).deadline(key),
    load: (key) => forService(key.namespace, key.service).load(key),
    loads: (namespace, name) => forService(namespace, name).loads(namespace, name),
    service: (namespace, name) => forService(namespace, name).service(namespace, name),
    settings: (namespace, name) => forService(namespace, name).settings(namespace, name),
    instances: (namespace, name, filter) => forService(namespace, name).instances(namespace, name, filter),
    explain: (namespace, name, filter) => forService(namespace, name).explain(namespace, name, filter),
    history: (namespace, name, query) => forService(namespace, name).history(namespace, name, query),
    spellings: (namespace, name) => {
      const seen = member.registry
        .spellings(namespace, name)
        .filter((service) => seesService({ namespace, service }));
      if (seen.length === 0) forService(namespace, name);
      return seen;
    },
    checkedInstances: (): readonly Instance[] => member.registry.checkedInstances().filter(seesService),
    instancesOn: (node) => member.registry.instancesOn(node).filter(seesService),
    services,
    serviceCount: (namespace) => member.registry.serviceCount(namespace),
    namespaces: () => member.registry.namespaces().flatMap(namespaceSeen),

    key: (name) => {
      const key = member.registry.key(name);
      return (key === null ? seesName(name) : seesKey(key)) ? key : refuse(keyResource(name)!);
    },
    keys: (range: KeyRange, query: KeyQuery = {}): KeysFound | null =>
      member.registry.keys(range, {
        ...query,
        except: (key) => !seesKey(key) || query.except?.(key) === true,
      }),
    instanceOf: (key) => member.registry.instanceOf(key),
    keyNameOf: (instance) => member.registry.keyNameOf(instance),
    lease: (id) => {
      const lease = member.registry.lease(id);
      return lease === null ? null : leaseSeen(lease);
    },
    leases: (root) => member.registry.leases(root).map(leaseSeen),
  };
}
