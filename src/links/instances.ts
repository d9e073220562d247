/** An instance between two registries, and the rules by which instances are copied. */

import { hostAndPort } from "../base/lib/host-and-port.ts";
import { linkMarks } from "../base/lib/link-marks.ts";
import { compareText } from "../base/lib/names.ts";
import type { InstanceStatus } from "../client/types.ts";
import { remembered, type Rules } from "./reconciler.ts";
import { digestOf, type Entry, type Owner, type Target } from "./side.ts";

export type Metadata = Readonly<Record<string, string>>;

/** In Rollcall's terms, with the id that the instance would have if it registered here through its own protocol. */
export interface LinkedInstance {
  readonly service: string;
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly scheme?: string | undefined;
  readonly version?: string | undefined;
  readonly zone?: string | undefined;
  readonly weight: number;
  readonly tags: readonly string[];
  /** Without the marks of links. */
  readonly metadata: Metadata;
  /** The result of all checks and overrides. Checks themselves are never copied. */
  readonly status: InstanceStatus;
  readonly isSuspect?: boolean | undefined;
  /** See `linkMarks.failover`. */
  readonly failoverRank?: number | undefined;
  /** For a copy in Rollcall: the URL of the registry that has its original. */
  readonly source?: string | undefined;
  /** Why it cannot be copied. The other fields then only say which provider it is. */
  readonly unsupported?: string | undefined;
}

export type InstanceEntry = Entry<LinkedInstance>;

/** `select`: which originals are copied. */
export function instanceRules(
  target: Pick<Target<LinkedInstance>, "fit">,
  select: (original: InstanceEntry) => LinkedInstance | null,
): Rules<LinkedInstance> {
  return {
    copyOf: remembered((entry) => {
      const selected = select(entry);
      if (selected?.unsupported !== undefined) return { unsupported: selected.unsupported };
      return selected === null ? null : target.fit(selected);
    }),
    owns: ({ owner }) => owner === "this link",
    // Eureka ignores the case of names.
    placeOf: remembered((instance) => `${instance.service.toLowerCase()} ${hostAndPort(instance)}`),
    serviceOf: ({ service }) => service,
    isUp: ({ status }) => status === "up",
    isDraining: ({ status }) => status === "draining",
    mayBeHidden: ({ value }, originals) => originals.has(unreadableServiceId(value.service)),
  };
}

/** The id of the entry that a side lists in place of instances that it cannot read. */
export function unreadableServiceId(service: string): string {
  return `all instances of ${service}`;
}

/** For registries in which a weight of 0 cannot be written. */
export function takesCalls({ status, weight }: LinkedInstance): boolean {
  return status === "up" && weight > 0;
}

export function sorted(pairs: readonly (readonly [string, string])[]): Metadata {
  return Object.fromEntries(pairs.toSorted(([left], [right]) => compareText(left, right)));
}

/** The digest of a copy in another registry. Its key has no dot, for Consul. */
const digestMark = "rollcall-digest";

/** The metadata that marks a copy in another registry. `mark` names the link and its cluster. */
export function foreignMarks(mark: string, digest: string): Metadata {
  return { [linkMarks.origin]: mark, [digestMark]: digest };
}

/** An instance of another registry as an entry. Takes the marks out of its metadata. */
export function foreignEntry(id: string, instance: LinkedInstance, mark: string): InstanceEntry {
  const { [linkMarks.origin]: origin, [digestMark]: digest = "", ...metadata } = instance.metadata;
  const value = { ...instance, metadata };
  return { id, value, owner: ownerOf(origin, mark), mark: origin, digest, version: digestOf(instance) };
}

export function ownerOf(origin: string | undefined, mark: string): Owner {
  if (origin === undefined) return "original";
  return origin === mark ? "this link" : "another link";
}
