/** The arguments of `caller.follow`: which changes to deliver, and where to. */

import type { Steps } from "../../base/lib/steps.ts";
import { isOfService, type RegistryEvent } from "../../state/machine/commands.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { ServiceEvent } from "../../state/registry/commands.ts";
import type { Consumed } from "../clients/clients.ts";
import { serviceResource, type Rights } from "../access/rights.ts";

/** Make one with `selectServices`, or with `selectKeys` in protocols/common/keys. */
export interface Selection<Change> {
  /** Selections with the same id share the work of finding their changes, and get the same array. */
  readonly id: string;
  /** Only changes of keys and services with these prefixes reach `changesIn`. Services are named by `eventPath`. */
  readonly keyPrefixes: readonly string[];
  readonly servicePrefixes: readonly string[];
  /** The follower counts as a consumer of these, and its token must cover the named ones. */
  readonly consumed: readonly Consumed[];
  /** Whether all changes that wait are delivered in one call. Otherwise each revision has its own call. */
  readonly isBatched: boolean;
  /** `together`: all events that are being delivered together with this one. */
  changesIn(event: RegistryEvent, view: MachineView, together: readonly RegistryEvent[]): readonly Change[];
  /** Leaves out the changes that a limited token may not see. */
  visibleTo(rights: Rights, changes: readonly Change[]): readonly Change[];
}

export interface Sink<Change> {
  /** It only takes note of each revision, however many clients it has. Such sinks never wait for the others. */
  readonly isQuick?: true;
  /**
   * The changes up to `revision`, in order. Long work returns its steps, and later changes wait for them. A sink that
   * passes the changes on later returns a promise, and only drains wait for it.
   */
  changed(revision: number, changes: readonly Change[]): void | Steps<void> | Promise<void>;
  /** The changes from before the call of `follow` have been delivered. */
  caughtUp?(): void;
  /**
   * Following has ended, because the changes before `from` are no longer known, are too many for a batch, or a bug
   * prevented their delivery. The bug is logged already. A sink that needs only the newest state has no `lost`: it gets
   * `changed` without changes instead, and following continues.
   */
  lost?(from: number, bug?: Error): void;
}

export interface Following {
  /** The sink has been given every change from the call of `follow` up to this revision. */
  readonly deliveredRevision: () => number;
  /** Resolves when the sink has been given every change. Code that awaits it continues before the next one is applied. */
  readonly whenDelivered: () => Promise<void>;
  readonly close: () => void;
}

/** The path of a prefix is the beginning of the paths of its services. JSON keeps the two apart, whatever the names. */
export function servicePath(of: Consumed): string {
  const path = JSON.stringify([of.namespace, "service" in of ? of.service : of.prefix]);
  return "service" in of ? path : path.slice(0, -'"]'.length);
}

export function serviceOf(event: ServiceEvent): { readonly namespace: string; readonly service: string } {
  return event.type === "put" ? event.instance : event;
}

/** The path of the event's service, and then that of its instance. */
export function eventPath(event: ServiceEvent): string {
  const id = event.type === "put" ? event.instance.id : event.type === "delete" ? event.id : "";
  return instancePath(servicePath(serviceOf(event)), id);
}

function instancePath(ofService: string, id: string): string {
  return `${ofService}${id}\n`;
}

/** The events of these services, or without a list, of all services in all namespaces. */
export function selectServices(consumed?: readonly Consumed[]): Selection<ServiceEvent> {
  const paths = new Set(consumed?.map(servicePath) ?? [""]);
  const prefixes = consumed?.filter((one) => !("service" in one)).map(servicePath) ?? [""];
  const isSelected = (path: string): boolean =>
    paths.has(path) || prefixes.some((prefix) => path.startsWith(prefix));
  return {
    id: `services ${JSON.stringify([...paths].sort())}`,
    keyPrefixes: [],
    servicePrefixes: [...paths],
    consumed: consumed ?? [],
    isBatched: true,
    changesIn: (event) => (isOfService(event) && isSelected(servicePath(serviceOf(event))) ? [event] : []),
    visibleTo: (rights, events) => {
      const visible = events.filter((event) => rights.sees(serviceResource(serviceOf(event))));
      return visible.length === events.length ? events : visible;
    },
  };
}

/** Reports that one of these instances has changed, but not which one. `id` must differ for other instances. */
export function anyInstance(
  id: string,
  service: { readonly namespace: string; readonly service: string },
  ids: Iterable<string>,
): Selection<null> {
  const ofService = servicePath(service);
  const paths = new Set(Iterator.from(ids).map((one) => instancePath(ofService, one)));
  return {
    id: `any instance ${id}`,
    keyPrefixes: [],
    servicePrefixes: [...paths],
    consumed: [],
    isBatched: true,
    changesIn: (event) => (isOfService(event) && paths.has(eventPath(event)) ? [null] : []),
    visibleTo: (_, changes) => changes,
  };
}

/** Reports that a key with this prefix has changed, but not which one. */
export function anyKey(prefix = ""): Selection<null> {
  return {
    id: `any key ${prefix}`,
    keyPrefixes: [prefix],
    servicePrefixes: [],
    consumed: [],
    isBatched: true,
    changesIn: (event) => (isOfService(event) ? [] : [null]),
    visibleTo: (_, changes) => changes,
  };
}
