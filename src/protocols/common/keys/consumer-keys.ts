/**
 * The keys that consumers of frameworks see. Drained providers are not in lists. And consumers of some frameworks see
 * all instances, however they were registered: see `consumers` in `frameworks.ts`. rpcx looks for keys such as
 * `/rpcx_test/Arith/tcp@10.0.0.7:9999`. They are made from the instances for each read, and stored nowhere. Where a
 * stored key has the same name, the stored key wins.
 */

import { compareText } from "../../../base/lib/names.ts";
import type { ServiceEvent } from "../../../state/registry/commands.ts";
import { isWithin } from "../../../state/keyspace/keys-before.ts";
import type { Key, KeyRange } from "../../../state/keyspace/model.ts";
import { declarationDefaults } from "../../../state/registry/declaration.ts";
import { effective, type Instance, type InstanceKey } from "../../../state/registry/model.ts";
import { withinLimit, type KeyQuery, type KeysFound } from "../../../state/keyspace/view.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import type { Consumed } from "../../../serving/clients/clients.ts";
import type { Caller } from "../../../serving/contract.ts";
import { finish } from "../../../base/lib/steps.ts";
import { hasShare, splitOf, withoutVersionsAtZero } from "../split-weights.ts";
import { describedByKey } from "./described-instance.ts";
import { isDrained, listChanges, type ListChange } from "./drained-providers.ts";
import { areApart, environmentIn, environmentName } from "./environments.ts";
import { frameworks, type Consumers } from "./frameworks.ts";
import { seesService } from "./visible-keys.ts";

/** Keys have no namespaces, so consumers see only this one. */
const namespace = "default";
const listed = { statuses: ["up"] } as const;

/** Where the consumers of one framework look for instances. */
interface Listing {
  /** The beginning of the keys up to the service, such as `etcd//rpcx_test/`. */
  readonly base: string;
  readonly environment: string;
  /** The name of the service, or with `isPrefix` the beginning of several names. */
  readonly service: string;
  readonly isPrefix: boolean;
  readonly consumers: Consumers;
}

/** Null if no consumers look for instances there. */
function listingOf({ name }: KeyRange): Listing | null {
  const root = name.slice(0, name.indexOf("/") + 1);
  const path = name.slice(root.length);
  for (const { name: framework, consumers } of frameworks) {
    const begin = consumers?.base.exec(path)?.[0];
    if (consumers === undefined || begin === undefined) continue;
    const [service = "", rest] = path.slice(begin.length).split("/", 2);
    const environment = environmentName(framework, begin.split("/"));
    return { base: root + begin, environment, service, isPrefix: rest === undefined, consumers };
  }
  return null;
}

/** How the names of the services begin whose instances can be in the range; null for none. */
export function shownService(range: KeyRange): string | null {
  return listingOf(range)?.service ?? null;
}

/**
 * Like `registry.keys`, as consumers see them. The keys that are made from instances have no old revisions, and their
 * folders come with all their keys.
 */
export function readKeys(
  registry: MachineView,
  range: KeyRange,
  query: Omit<KeyQuery, "except" | "exceptAnnouncing"> = {},
): KeysFound | null {
  const { limit, fromEnd, separator, at } = query;
  const listing = listingOf(range);
  const exceptAnnouncing =
    range.end === undefined ? undefined : (key: Key): boolean => isDrained(registry, key);
  if (listing === null || (at !== undefined && at !== registry.revision))
    return registry.keys(range, { limit, fromEnd, separator, at, exceptAnnouncing });
  const keys = new Map<string, Key>();
  for (const service of servicesOf(registry, listing)) {
    for (const instance of shownAmong(registry, listing, candidatesOf(registry, listing, service))) {
      const key = keyOf(listing, instance);
      if (isWithin(range, key.name) && !hasLostKey(instance, key)) keys.set(key.name, key);
    }
  }
  for (const key of registry.keys(range, { exceptAnnouncing })?.keys ?? []) keys.set(key.name, key);
  const sorted = [...keys.values()].sort((left, right) => compareText(left.name, right.name));
  return { keys: withinLimit(sorted, query), count: sorted.length };
}

function candidatesOf(registry: MachineView, listing: Listing, service: string): readonly Instance[] {
  return registry
    .instances(namespace, service, listed)
    .filter((instance) => !isElsewhere(registry, listing, instance) && !isOmitted(listing, instance));
}

function shownAmong(
  registry: MachineView,
  { consumers }: Listing,
  candidates: readonly Instance[],
): readonly Instance[] {
  if (consumers.isBare !== true) return candidates;
  return finish(withoutVersionsAtZero(splitOf(registry, candidates), candidates));
}

/** Records a client that lists the keys of one service as its consumer. */
export function recordConsumer(caller: Caller, range: KeyRange): void {
  const consumed = consumedBy(caller, range);
  if (consumed !== null) caller.discovers(consumed);
}

/** The services that a client discovers when it lists this range; null for none. */
export function consumedBy(caller: Caller, range: KeyRange): Consumed | null {
  if (range.end === undefined) return null;
  const { own } = caller.core;
  const listing = listingOf(range);
  const [first] = own.view.keys(range, { limit: 1 })?.keys ?? [];
  const instance = first === undefined ? null : own.view.instanceOf(first);
  const announced = instance !== null && seesService(caller.rights, instance.service) ? instance : null;
  // A range that does not name the service is a dump, such as a backup.
  if (announced !== null && Buffer.from(range.name, "latin1").includes(announced.service))
    return { namespace: announced.namespace, service: announced.service };
  if (listing === null) return null;
  return listing.isPrefix ? { namespace, prefix: listing.service } : { namespace, service: listing.service };
}

/** Only those that the token covers. */
function servicesOf(registry: MachineView, { service, isPrefix }: Listing): readonly string[] {
  const page = { prefix: service, after: null, limit: isPrefix ? Number.MAX_SAFE_INTEGER : 1 };
  const names = registry.services(namespace, page).map(({ name }) => name);
  return isPrefix ? names : names.filter((name) => name === service);
}

/** Whether a key in another environment of the same framework has announced the instance. */
function isElsewhere(registry: MachineView, { environment }: Listing, instance: Instance): boolean {
  const own = environmentIn(instance.declared);
  if (own !== undefined) return areApart(environment, own);
  // Earlier releases did not write it into the metadata.
  const [name] = registry.keyNamesOf(instance);
  const key = name === undefined ? null : registry.key(name);
  const described = key === null ? undefined : describedByKey(key);
  return described !== undefined && areApart(environment, environmentIn(described.declared));
}

function isOmitted({ consumers }: Listing, instance: Instance): boolean {
  const declared = effective(instance);
  return declared.status !== "up" || consumers.omits?.(declared) === true;
}

/**
 * The changes of keys that watches of the range see when an instance changes.
 *
 * @param environmentOf For an instance that was removed, because its event may not name it.
 */
export function changesForConsumers(
  registry: MachineView,
  range: KeyRange,
  event: ServiceEvent,
  environmentOf: (removed: InstanceKey) => string | undefined = () => undefined,
): readonly ListChange[] {
  const { namespace: changedIn, service } = event.type === "put" ? event.instance : event;
  if (changedIn !== namespace) return [];
  const changes = event.type === "put" ? listChanges(registry, range, event.instance) : [];
  const listing = listingOf(range);
  if (listing === null || !service.startsWith(listing.service)) return changes;
  if (event.type === "delete" && areApart(listing.environment, environmentOf(event))) return changes;
  const own = event.type === "service" ? [] : madeChanges(registry, listing, event);
  const made = withSplit(registry, listing, event, own).filter(({ before, after }) => {
    const { name } = (after ?? before)!;
    // `keys` leaves out what a limited token does not cover, where `key` would throw.
    return isWithin(range, name) && registry.keys({ name })?.count === 0;
  });
  return [...changes, ...made.map((change) => ({ ...change, madeFor: service }))];
}

/**
 * Adds to the `own` changes of an event those of other keys. A new split can hide or show any key, and a change of one
 * instance those of the versions at 0%. Events do not say what was shown before, so such keys are repeated.
 */
function withSplit(
  registry: MachineView,
  listing: Listing,
  event: ServiceEvent,
  own: readonly ListChange[],
): readonly ListChange[] {
  if (listing.consumers.isBare !== true) return own;
  const { service } = event.type === "put" ? event.instance : event;
  const split = registry.settings(namespace, service).trafficSplit;
  if (event.type !== "service" && split.length === 0) return own;
  const candidates = candidatesOf(registry, listing, service);
  const shown = new Set(shownAmong(registry, listing, candidates));
  const changes: ListChange[] = [];
  for (const instance of candidates) {
    // A later event has the newer ones.
    if (instance.revision > event.revision || (event.type !== "service" && hasShare(split, instance)))
      continue;
    const key = keyOf(listing, instance);
    const after = { ...key, modRevision: event.revision };
    if (!hasLostKey(instance, key))
      changes.push(shown.has(instance) ? { before: null, after } : { before: key, after: null });
  }
  const names = new Set(changes.map(({ before, after }) => (after ?? before)!.name));
  const all = [...own.filter(({ after }) => after === null || !names.has(after.name)), ...changes];
  // Consumers apply each change at once, and fail calls while their list is empty. So keys that go for good come last.
  const staying = new Set(all.map(({ after }) => after?.name));
  const goes = ({ before, after }: ListChange): boolean => after === null && !staying.has(before!.name);
  return all.toSorted((left, right) => Number(goes(left)) - Number(goes(right)));
}

/**
 * A deletion has the name and the value that consumers were given, because they find the cached provider by them. A new
 * address is a deletion and a creation, since consumers do not expect the provider of a key to move.
 */
function madeChanges(
  registry: MachineView,
  listing: Listing,
  event: Exclude<ServiceEvent, { type: "service" }>,
): readonly ListChange[] {
  const { previous } = event;
  const removalOf = (instance: Instance): ListChange[] =>
    isElsewhere(registry, listing, instance) ? [] : [removal(registry, listing, instance, event.revision)];
  if (event.type === "delete")
    return previous === undefined
      ? [{ before: removedKey(listing, event), after: null }]
      : removalOf(previous);
  const { instance } = event;
  if (isElsewhere(registry, listing, instance)) return previous === undefined ? [] : removalOf(previous);
  if (isOmitted(listing, instance)) return removalOf(previous ?? instance);
  const key = keyOf(listing, instance);
  const removed = previous !== undefined && hasMoved(listing, previous, instance) ? removalOf(previous) : [];
  return hasLostKey(instance, key) ? removed : [...removed, { before: null, after: key }];
}

/** go-micro keeps a list for each version. Consumers whose keys do not show the version see no difference. */
function hasMoved(listing: Listing, previous: Instance, instance: Instance): boolean {
  const [before, after] = [keyOf(listing, previous), keyOf(listing, instance)];
  if (before.name !== after.name || !hasSameAddress(previous, instance)) return true;
  const withNewVersion = {
    ...previous,
    declared: { ...previous.declared, version: instance.declared.version },
  };
  return Buffer.compare(before.value, keyOf(listing, withNewVersion).value) !== 0;
}

/** The keys of rpcx and Kitex are named by the address, so another instance may keep the key. */
function removal(registry: MachineView, listing: Listing, gone: Instance, modRevision: number): ListChange {
  const before = keyOf(listing, gone);
  const others = before.name.endsWith(`/${gone.id}`) ? [] : registry.instances(namespace, gone.service);
  const heir = others.find(
    (other) =>
      hasSameAddress(other, gone) &&
      other.id !== gone.id &&
      !isOmitted(listing, other) &&
      !isElsewhere(registry, listing, other) &&
      keyOf(listing, other).name === before.name,
  );
  if (heir === undefined) return { before, after: null };
  return { before: null, after: { ...keyOf(listing, heir), modRevision } };
}

function hasSameAddress({ declared: left }: Instance, { declared: right }: Instance): boolean {
  return left.port === right.port && left.host === right.host;
}

/** For an event from before the rule `previousInEvents`, which has only the id. go-micro reads it in the value. */
function removedKey({ base, consumers: { write } }: Listing, { service, id }: InstanceKey): Key {
  const { value } = write({ ...declarationDefaults, host: "", port: 0 }, id, service);
  return { ...unstored, name: `${base}${service}/${id}`, value: Buffer.from(value) };
}

/**
 * Whether the instance was announced by this very key, which has gone with its lease. Mass-expiry protection keeps
 * the instance for others. For go-micro and kratos, whose ids can be anything, it may have been another client.
 */
function hasLostKey({ suspect, id }: Instance, key: Key): boolean {
  return suspect && describedByKey(key)?.id === id;
}

/** For keys that are stored nowhere. */
export const unstored: Omit<Key, "name"> = {
  createRevision: 0,
  modRevision: 0,
  version: 1,
  lease: "",
  createdAt: 0,
  modifiedAt: 0,
  value: new Uint8Array(),
};

function keyOf({ base, consumers: { write } }: Listing, instance: Instance): Key {
  const written = write(effective(instance), instance.id, instance.service);
  return {
    name: `${base}${instance.service}/${written.id}`,
    createRevision: instance.incarnation,
    modRevision: instance.revision,
    version: 1,
    lease: "",
    createdAt: instance.registeredAt,
    modifiedAt: instance.registeredAt,
    value: Buffer.from(written.value),
  };
}
