/**
 * The changes of the last minutes, for clients that do not want to read all instances every 30 s. It comes from the
 * events that all members keep, so a client can go on at any of them.
 */

import { declarationDefaults } from "../../state/registry/declaration.ts";
import type { Instance, InstanceKey } from "../../state/registry/model.ts";
import { joinNames } from "../../base/lib/names.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import { findLastVersions } from "./removed-instances.ts";
import { fieldsOf } from "./fields.ts";
import { instanceJson, plainInstance, statusOf, type Action } from "./instances.ts";

export interface Delta {
  /** Removals come first, so that none of them removes a living instance at the same address from a client's cache. */
  readonly entries: readonly (readonly [Instance, Action])[];
  /** False if a removal has no address. */
  readonly isComplete: boolean;
}

/** What the events after a revision say about the instances of a namespace. Maps and sets are by `keyOf`. */
interface History {
  /** The present version of each changed instance that is still registered. */
  readonly present: ReadonlyMap<string, Instance>;
  /** The versions that were replaced or removed, the oldest first. A client's cache may have any of them. */
  readonly earlier: readonly Instance[];
  /** Instances that have changed at the same address. The event of such a change lacks the earlier version. */
  readonly changedInPlace: ReadonlySet<string>;
  /** Removed instances of which no event has a version. Only before the rule `previousInEvents`. */
  readonly removedWithoutAddress: readonly InstanceKey[];
}

/**
 * The entries that bring a cache from any revision after `since` to the present.
 *
 * Java's client finds a cached instance by its id. `eureka-js-client` finds it by its host, port and virtual address,
 * and ignores `ADDED` for an instance that it has. So each address that an instance has left is `DELETED`, and an
 * instance is `MODIFIED` if a client may have an outdated version of it.
 */
export function* recentChanges(registry: MachineView, namespace: string, since: number): Steps<Delta> {
  const history = yield* historySince(registry, namespace, since);
  const { present, removedWithoutAddress } = history;
  const { deleted, modified } = yield* compareWithPresent(history);
  const entries: (readonly [Instance, Action])[] = [];

  yield* forEachInSteps(removedWithoutAddress, (key) => entries.push([withoutAddress(key), "DELETED"]));
  yield* forEachInSteps(deleted, (version) => entries.push([version, "DELETED"]));

  // A cache by address has now also lost the unchanged instances at those addresses, so they are added again.
  const atSameAddress = yield* livingAt(registry, namespace, deleted);
  yield* forEachInSteps(atSameAddress, (instance) => {
    if (!present.has(keyOf(instance))) entries.push([instance, "ADDED"]);
  });

  yield* forEachInSteps(present, ([key, instance]) =>
    entries.push([instance, modified.has(key) ? "MODIFIED" : "ADDED"]),
  );
  return { entries, isComplete: removedWithoutAddress.length === 0 };
}

function* historySince(registry: MachineView, namespace: string, since: number): Steps<History> {
  const present = new Map<string, Instance>();
  const earlier: Instance[] = [];
  const changedInPlace = new Set<string>();
  const removedWithoutAddress: InstanceKey[] = [];
  const events = registry.eventsSince(Math.max(since, registry.compactedRevision)) ?? [];
  yield* forEachInSteps(events, (event) => {
    if (event.type !== "put" && event.type !== "delete") return;
    const subject = event.type === "put" ? event.instance : event;
    if (subject.namespace !== namespace) return;
    const key = keyOf(subject);
    const previous = event.previous ?? present.get(key);
    if (previous !== undefined) earlier.push(previous);
    // Also before a put, so that the map is in the order of each instance's last change.
    present.delete(key);
    if (event.type === "put") {
      present.set(key, event.instance);
      const wasRegistered = event.instance.incarnation < event.revision;
      if (previous === undefined && wasRegistered) changedInPlace.add(key);
    } else if (previous === undefined) removedWithoutAddress.push(event);
  });
  if (removedWithoutAddress.length === 0) return { present, earlier, changedInPlace, removedWithoutAddress };

  // An earlier release has written these removals. An event from before `since` may still have the address.
  const { found, notFound } = yield* findLastVersions(registry, namespace, removedWithoutAddress, since);
  return { present, earlier: [...found, ...earlier], changedInPlace, removedWithoutAddress: notFound };
}

/**
 * Judges each version that a cache may have.
 * - `deleted`: for each place that an instance has left, its last version there.
 * - `modified`: the keys of the instances that a cache may have at the right place, but with outdated fields.
 */
function* compareWithPresent(
  history: History,
): Steps<{ readonly deleted: readonly Instance[]; readonly modified: ReadonlySet<string> }> {
  const deleted = new Map<string, Instance>();
  const modified = new Set(history.changedInPlace);
  yield* forEachInSteps(history.earlier, (version) => {
    const key = keyOf(version);
    const present = history.present.get(key);
    const hasLeft = present === undefined || hasMoved(version, present);
    if (hasLeft) deleted.set(joinNames(key, placeOf(version)), version);
    else if (!modified.has(key) && looksDifferent(version, present)) modified.add(key);
  });
  return { deleted: [...deleted.values()], modified };
}

/** The instances that have the address of a removed one of their service, as after a restart with a new id. */
function* livingAt(registry: MachineView, namespace: string, removed: Iterable<Instance>): Steps<Instance[]> {
  const addresses = new Map<string, Set<string>>();
  const hosts = new Set<string>();
  yield* forEachInSteps(removed, (instance) => {
    const { service, declared } = instance;
    addresses.getOrInsertComputed(service, () => new Set()).add(addressOf(instance));
    hosts.add(declared.host);
  });
  const living: Instance[] = [];
  for (const [service, ofService] of addresses)
    yield* forEachInSteps(registry.instances(namespace, service), (instance) => {
      if (hosts.has(instance.declared.host) && ofService.has(addressOf(instance))) living.push(instance);
    });
  return living;
}

function keyOf({ service, id }: InstanceKey): string {
  return joinNames(service, id);
}

function addressOf(instance: Instance): string {
  const { hostName, port } = fieldsOf(instance);
  return `${hostName} ${port}`;
}

/** Everything by which a client files an instance in its cache, besides the id. */
function placeOf(instance: Instance): string {
  const { hostName, port, vipAddress, secureVipAddress } = fieldsOf(instance);
  return JSON.stringify([hostName, port, vipAddress, secureVipAddress]);
}

function hasMoved(version: Instance, present: Instance): boolean {
  return version.declared !== present.declared && placeOf(version) !== placeOf(present);
}

/** Times do not count, so that a repeated registration is `ADDED`, as in Eureka's server. */
function looksDifferent(version: Instance, present: Instance): boolean {
  if (version.declared === present.declared && version.override === present.override)
    return statusOf(version) !== statusOf(present);
  const shown = (instance: Instance): string =>
    JSON.stringify(instanceJson(instance), (name, value: unknown) =>
      name.endsWith("Timestamp") ? 0 : value,
    );
  return shown(version) !== shown(present);
}

function withoutAddress(key: InstanceKey): Instance {
  return plainInstance(key, { host: "", port: 0, ...declarationDefaults, status: "down" });
}
