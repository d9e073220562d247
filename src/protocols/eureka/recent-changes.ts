/**
 * The changes of the last minutes, for clients that do not want to read all instances every 30 s. It comes from the
 * events that all members keep, so a client can go on at any of them.
 */

import { declarationDefaults } from "../../state/registry/declaration.ts";
import type { Instance, InstanceKey } from "../../state/registry/model.ts";
import { joinNames } from "../../base/lib/names.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import { fieldsOf } from "./fields.ts";
import { instanceJson, plainInstance, statusOf, type Action } from "./instances.ts";

/** How long Eureka's server keeps changes, milliseconds. */
const keptMs = 180_000;

/** The age of the oldest change that a member sends after it was down or behind. It limits the size of the delta. */
const lateMsMax = 15 * 60_000;

/** Decides where the delta of this member begins, and finds out whether the member still has all its changes. */
export class ChangeWindow {
  /** The revisions at which clients asked, at most one a second. Only the first may be older than `keptMs`. */
  readonly #served = [{ revision: 0, atMs: -Infinity }];
  /** The oldest revision that was known when a client asked, and since when it has been the same. */
  #oldest = { revision: 0, sinceMs: 0 };

  /**
   * Changes are gone after very many, and after a restore from a backup. No change may follow a restore, so the age of
   * the changes alone would not show when all clients have asked since then.
   */
  isIncomplete(registry: MachineView): boolean {
    const { compactedRevision: revision } = registry;
    if (revision === 0 || registry.revisionBefore(keptMs) > revision) return false;
    if (this.#oldest.revision !== revision) this.#oldest = { revision, sinceMs: performance.now() };
    return performance.now() - this.#oldest.sinceMs < keptMs;
  }

  /**
   * The revision after which the delta begins. The three minutes of a change count from when this member first served
   * it. Otherwise the clients of a member that was down or cut off would never see the changes of that time.
   */
  start(registry: MachineView): number {
    const served = this.#served;
    const nowMs = performance.now();
    if (nowMs - served.at(-1)!.atMs >= 1_000) served.push({ revision: registry.revision, atMs: nowMs });
    while (served.length > 1 && nowMs - served[1]!.atMs >= keptMs) served.shift();
    const owed = Math.min(served[0]!.revision, registry.revisionBefore(keptMs));
    return Math.max(owed, registry.revisionBefore(lateMsMax));
  }
}

export interface Delta {
  /** Removals come first, so that none of them removes a living instance at the same address from a client's cache. */
  readonly entries: readonly (readonly [Instance, Action])[];
  /** False if a removal has no address. */
  readonly isComplete: boolean;
}

/**
 * The entries that bring a cache from any revision after `since` to the present.
 *
 * Java's client finds a cached instance by its id. `eureka-js-client` finds it by its host, port and virtual address,
 * and ignores `ADDED` for an instance that it has. So each address that an instance has left is `DELETED`, and an
 * instance is `MODIFIED` if a client may have an outdated version of it.
 */
export function* recentChanges(registry: MachineView, namespace: string, since: number): Steps<Delta> {
  const { latest, earlier, changedInPlace, removedUnseen } = yield* versionsSince(registry, namespace, since);
  const modified = new Set(changedInPlace);
  const left = new Map<string, Instance>();
  yield* forEachInSteps(earlier, (version) => {
    const key = keyOf(version);
    const present = latest.get(key);
    if (present === undefined || hasMoved(version, present))
      left.set(joinNames(key, placeOf(version)), version);
    else if (!modified.has(key) && looksDifferent(version, present)) modified.add(key);
  });
  const entries: (readonly [Instance, Action])[] = [];
  yield* forEachInSteps(removedUnseen, (key) => entries.push([withoutAddress(key), "DELETED"]));
  yield* forEachInSteps(left.values(), (instance) => entries.push([instance, "DELETED"]));
  yield* forEachInSteps(yield* livingAt(registry, namespace, left.values()), (instance) => {
    if (!latest.has(keyOf(instance))) entries.push([instance, "ADDED"]);
  });
  yield* forEachInSteps(latest, ([key, instance]) =>
    entries.push([instance, modified.has(key) ? "MODIFIED" : "ADDED"]),
  );
  return { entries, isComplete: removedUnseen.length === 0 };
}

interface Versions {
  /** The changed instances that are still registered, by `keyOf`. */
  readonly latest: ReadonlyMap<string, Instance>;
  /** The versions that were replaced or removed, the oldest first. */
  readonly earlier: readonly Instance[];
  /** The keys of instances whose earlier version is unknown, but had the same address. */
  readonly changedInPlace: readonly string[];
  /** Removed instances of which no event has a version. Only before the rule `previousInEvents`. */
  readonly removedUnseen: readonly InstanceKey[];
}

function* versionsSince(registry: MachineView, namespace: string, since: number): Steps<Versions> {
  const latest = new Map<string, Instance>();
  const earlier: Instance[] = [];
  const changedInPlace: string[] = [];
  const unseen = new Map<string, InstanceKey>();
  const events = registry.eventsSince(Math.max(since, registry.compactedRevision)) ?? [];
  yield* forEachInSteps(events, (event) => {
    if (event.type !== "put" && event.type !== "delete") return;
    const subject = event.type === "put" ? event.instance : event;
    if (subject.namespace !== namespace) return;
    const key = keyOf(subject);
    const previous = event.previous ?? latest.get(key);
    if (previous !== undefined) earlier.push(previous);
    else if (event.type === "delete") unseen.set(key, event);
    else if (event.instance.incarnation < event.revision) changedInPlace.push(key);
    latest.delete(key);
    if (event.type === "put") latest.set(key, event.instance);
  });
  if (unseen.size === 0) return { latest, earlier, changedInPlace, removedUnseen: [] };

  const found = new Map<string, Instance>();
  yield* forEachInSteps(registry.eventsSince(registry.compactedRevision) ?? [], (event) => {
    if (event.type !== "put" || event.revision > since || event.instance.namespace !== namespace) return;
    if (unseen.has(keyOf(event.instance))) found.set(keyOf(event.instance), event.instance);
  });
  const removedUnseen = [...unseen.values()].filter((key) => !found.has(keyOf(key)));
  return { latest, earlier: [...found.values(), ...earlier], changedInPlace, removedUnseen };
}

/** The instances that have the address of a removed one of their service, as after a restart with a new id. */
function* livingAt(registry: MachineView, namespace: string, removed: Iterable<Instance>): Steps<Instance[]> {
  const addresses = new Map<string, Set<string>>();
  const hosts = new Set<string>();
  yield* forEachInSteps(removed, (instance) => {
    const { service, declared } = instance;
    addresses.set(service, (addresses.get(service) ?? new Set<string>()).add(addressOf(instance)));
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
