/**
 * A key between two registries of the same protocol, and the rules by which keys are copied. Values are copied byte for
 * byte: Rollcall's gateways turn the keys of providers into instances by themselves.
 */

import { hash } from "node:crypto";
import { isIP } from "node:net";
import { sorted } from "./instances.ts";
import type { Listing } from "./listing.ts";
import { providerOf, type Provider } from "./provider-keys.ts";
import { remembered, type Rules } from "./reconciler.ts";
import { digestOf, type Copy, type Entry, type Owner, type Target, type Unsupported } from "./side.ts";

/** A key of etcd or Consul, a znode, or a Nacos configuration, named `GROUP/DATA_ID`. */
export interface Key {
  readonly name: string;
  readonly bytes: Buffer;
  /** What else the registry stores with the value: Consul's flags, the type of a Nacos configuration, a znode's `null`. */
  readonly facts: string;
  /** The other fields of a Nacos configuration, such as its description. Undefined if all are empty. */
  readonly details?: Readonly<Record<string, string>> | undefined;
  /**
   * The fields that Nacos 3 stores but does not show; undefined there. The digest leaves them out, so that a copy is still
   * known after Nacos is upgraded.
   */
  readonly extras?: Readonly<Record<string, string>> | undefined;
  /** The provider that it announces. */
  readonly provider: Provider | null;
  /** Whether it ends with a lease or a session. If it announces no provider, it may be a lock. */
  readonly isLeased: boolean;
  /** A znode without data, which may have been created only as a parent. */
  readonly isBareNode?: boolean | undefined;
  /** Why it cannot be copied. */
  readonly unsupported?: string | undefined;
  /** It exists, but its value is not known. `unsupported` says why. */
  readonly isUnreadable?: true | undefined;
  /** What its copy lacks. */
  readonly omitted?: string | undefined;
}

export type KeyEntry = Entry<Key>;

export interface KeySide extends Target<Key> {
  /** Reads one key anew. True only if the registry says that it does not exist: a list also lacks the keys that it hides. */
  lacks(name: string, signal: AbortSignal): Promise<boolean>;
}

/** `mayAnnounce`: false for a registry in which no key announces a provider. */
export function keyEntry(
  given: Omit<Key, "provider">,
  { version, owner = "original", mayAnnounce }: { version: string; owner?: Owner; mayAnnounce: boolean },
): KeyEntry {
  const value = { ...given, provider: mayAnnounce ? providerOf(given) : null };
  return { id: value.name, value, owner, digest: digestOfKey(value), version };
}

/** `why`: such as "the link may not read it". */
export function unreadableKey(name: string, why: string): KeyEntry {
  const given = { name, bytes: Buffer.alloc(0), facts: "unreadable", isLeased: false, unsupported: why };
  return keyEntry({ ...given, isUnreadable: true }, { version: why, mayAnnounce: false });
}

export function copyOfKey(key: Key): Copy<Key> | Unsupported {
  return key.unsupported === undefined
    ? { id: key.name, value: key, digest: digestOfKey(key), omitted: key.omitted }
    : { unsupported: key.unsupported };
}

function digestOfKey({ name, facts, bytes, details }: Key): string {
  return digestOf(name, facts, hash("sha256", bytes), ...(details === undefined ? [] : [details]));
}

/** The ledgers of earlier releases have this digest. */
export function digestWithExtras(key: Key): string {
  const fields = Object.entries({ ...key.details, ...key.extras }).filter(([, value]) => value !== "");
  return digestOfKey({ ...key, details: fields.length === 0 ? undefined : sorted(fields) });
}

interface Selection {
  /** Whether a provider's key is copied. An unreadable key may be one, and comes without a provider. */
  readonly isProvider: (key: Key) => boolean;
  /** Whether a key without a lease is copied as a persistent key. */
  readonly isCopiedKey: (key: Key) => boolean;
}

/** Providers' keys are copied under the link's lease or session, which also marks them. */
export function providerRules({ isProvider, isCopiedKey }: Selection, target: Listing<Key>): Rules<Key> {
  const ofProvider = remembered(({ value, owner }: KeyEntry) => {
    const mayAnnounce = value.provider !== null || (value.isUnreadable && !isCopiedKey(value));
    return owner === "original" && mayAnnounce && isProvider(value) ? copyOfKey(value) : null;
  });
  return {
    copyOf: (entry) => {
      const { id, value } = entry;
      // With other options, a link took this key for a provider's. The copy loses its lease, so that no reader misses it.
      const isKeyNow =
        isPersistent(value) && !value.unsupported && target.entries?.get(id)?.owner === "this link";
      return isKeyNow && isCopiedKey(value) ? { id, value, digest: "without a lease" } : ofProvider(entry);
    },
    owns: ({ owner }) => owner === "this link",
    mayBeHidden: ({ id }, originals) =>
      id.split("/").some((_, i, parts) => originals.get(parts.slice(0, i + 1).join("/"))?.value.isUnreadable),
    serviceOf: ({ provider }) => provider?.service,
    placeOf: ({ provider }) => provider && `${provider.service} ${provider.address}`,
  };
}

export function isPersistent({ provider, isLeased }: Key): boolean {
  return provider === null && !isLeased;
}

/**
 * Dubbo 3 providers write two kinds of persistent keys on whichever side they are: the list of applications that provide
 * an interface, and their metadata. Consumers on both sides need them all.
 */
const dubboMapping = /^(?:\/dubbo\/)?mapping\/[^/]+$/;
const dubboMetadata = /^\/dubbo\/metadata\//;

/**
 * With a group or a chroot, these znodes have another root than `/dubbo`. Other programs may have such paths too, so
 * the rest must be Dubbo's: the qualified name of an interface with a list of applications, `APPLICATION/REVISION`, or
 * `INTERFACE/[VERSION/][GROUP/]SIDE/APPLICATION`.
 */
const interfaceName = String.raw`[\w.$]+[.$][A-Z][\w$]*`;
const mappingInGroup = new RegExp(`^/.+/mapping/${interfaceName}$`);
const applications = /^[\w.,-]*$/;
const metadataInGroup = new RegExp(
  String.raw`^/.+/metadata/(?:[^/]+/[\da-f]{32}|${interfaceName}/(?:[^/]+/){0,2}(?:provider|consumer)/[^/]+)$`,
);

function isMapping({ name, bytes }: Key): boolean {
  return dubboMapping.test(name) || (mappingInGroup.test(name) && applications.test(bytes.toString()));
}

/** In Nacos: `GROUP/INTERFACE:VERSION:GROUP:SIDE:APPLICATION` for an interface, and `REVISION/APPLICATION`. */
const dubboDefinition = /^[^/]+\/[^/:]+(?::[^/:]*){2}:(?:provider|consumer):[^/:]+$/;
const dubboRevision = /^([\da-f]{32})\/[^/]+$/;

/** Whether the value of this key is needed to tell. */
export function mayBeShared(name: string): boolean {
  return [dubboMapping, dubboMetadata, dubboDefinition, dubboRevision].some((pattern) => pattern.test(name));
}

export function isShared(key: Key): boolean {
  const revision = dubboRevision.exec(key.name)?.[1];
  if (revision !== undefined && !key.bytes.includes(`"revision":"${revision}"`)) return false;
  return isPersistent(key) && (mayBeShared(key.name) || isMapping(key) || metadataInGroup.test(key.name));
}

/**
 * Copies what is missing, unites the lists, and removes nothing. Metadata that one side has changed replaces the value that
 * both had. `agreed` has the digest of that value by name, and serves both directions.
 */
export function sharedRules(agreed = new Map<string, string>()): Rules<Key> {
  const applicationsIn = ({ bytes }: Key): string[] => bytes.toString().split(",").filter(Boolean);
  return {
    copyOf: remembered(({ value }) =>
      isShared(value) && value.isBareNode !== true ? copyOfKey(value) : null,
    ),
    owns: () => false,
    placeOf: () => null,
    onTaken: (copy, present) => {
      const { id, value, digest } = copy;
      if (present.value.isUnreadable) return copyOfKey(present.value);
      if (!isShared(present.value)) return null;
      if (!isMapping(value)) {
        if (digest === present.digest) agreed.set(id, digest);
        // The folders of metadata hold the IP address of whichever provider created them.
        if (digest === agreed.get(id) || isIP(value.bytes.toString()) !== 0) return null;
        return present.digest === agreed.get(id) || present.value.isBareNode
          ? copy
          : {
              unsupported: "Dubbo's metadata differs. Delete the outdated one, and the link copies the other",
            };
      }
      const known = applicationsIn(present.value);
      const missing = applicationsIn(value).filter((application) => !known.includes(application));
      if (missing.length === 0) return null;
      return copyOfKey({ ...present.value, bytes: Buffer.from([...known, ...missing].join(",")) });
    },
  };
}
