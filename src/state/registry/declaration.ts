/**
 * Validates declarations, compares them, and applies patches to them.
 *
 * The rules are part of the state machine: members with different limits would have different states. The HTTP API
 * checks the same rules earlier, and names the field that is wrong.
 */

import { hasAtMost } from "../../base/lib/characters.ts";
import { compareText, isName, isServiceName, nameRule, serviceNameRule } from "../../base/lib/names.ts";
import type { Patch } from "./commands.ts";
import { registryLimits, type RegistryLimits } from "./limits.ts";
import { instanceStatuses, type Declaration, type InstanceKey } from "./model.ts";
import { isInForce } from "../common/versions.ts";

/**
 * The values of absent fields. `null` in a patch restores them when it is applied, so all members must have the same:
 * to change one takes a new command version, as with a limit. Spread them behind `host` and `port`, because all
 * declarations have their fields in the same order: V8 then uses one hidden class.
 */
export const declarationDefaults = {
  scheme: null,
  version: null,
  zone: null,
  weight: 1,
  tags: [],
  metadata: [],
  status: "up",
  ttlMs: registryLimits.ttlMsDefault,
} as const satisfies Partial<Declaration>;

/** The first rule that the declaration breaks, as a sentence; null for none. */
export function declarationFault(declared: Declaration, limits: RegistryLimits): string | null {
  const { host, port, scheme, version, zone, weight, status, ttlMs } = declared;
  const { hostChars, schemeChars, versionChars, zoneChars, textChars, ttlMsMin, ttlMsMax } = limits;
  if (host === "" || !hasAtMost(hostChars, host)) return `host must have 1 to ${hostChars} characters`;
  if (!isWhole(port, 0, 65_535)) return "port must be a whole number from 0 to 65535";
  if (!isOptional(scheme, schemeChars)) return tooLong("scheme", schemeChars);
  if (!isOptional(version, versionChars)) return tooLong("version", versionChars);
  if (!isOptional(zone, zoneChars)) return tooLong("zone", zoneChars);
  const fault =
    weightFault(weight, limits) ??
    tagFault(declared.tags, limits) ??
    metadataFault(declared.metadata, limits);
  if (fault !== null) return fault;
  if (textLength(declared) > textChars) return tooLong("tags and metadata", textChars);
  if (!instanceStatuses.includes(status)) return `status must be one of ${instanceStatuses.join(", ")}`;
  if (isWhole(ttlMs, ttlMsMin, ttlMsMax)) return null;
  return `ttlMs must be a whole number from ${ttlMsMin} to ${ttlMsMax}`;
}

export function weightFault(weight: number, { weightMax }: RegistryLimits): string | null {
  return isWhole(weight, 0, weightMax) ? null : `weight must be a whole number from 0 to ${weightMax}`;
}

export function tagFault(tags: Declaration["tags"], limits: RegistryLimits): string | null {
  if (tags.length > limits.tags) return `tags may have at most ${limits.tags} items`;
  return tags.every((tag) => hasAtMost(limits.tagChars, tag)) ? null : tooLong("a tag", limits.tagChars);
}

function metadataFault(metadata: Declaration["metadata"], limits: RegistryLimits): string | null {
  const { metadataPairs, metadataKeyChars, metadataValueChars } = limits;
  if (metadata.length > metadataPairs) return `metadata may have at most ${metadataPairs} pairs`;
  if (!metadata.every(([key]) => hasAtMost(metadataKeyChars, key)))
    return tooLong("a metadata key", metadataKeyChars);
  if (!metadata.every(([, value]) => hasAtMost(metadataValueChars, value)))
    return tooLong("a metadata value", metadataValueChars);
  return null;
}

/** The first rule that the names of a service or an instance break, as a sentence; null for none. */
export function nameFault(names: Partial<InstanceKey>, commandVersion: number): string | null {
  const { namespace = "default", service = "any", id = "any" } = names;
  if (!isName(namespace)) return `namespace must be ${nameRule}`;
  const [isValid, rule] = isInForce("printableNames", { commandVersion })
    ? [isServiceName, serviceNameRule]
    : [isName, nameRule];
  if (!isValid(service)) return `service must be ${rule}`;
  return isValid(id) ? null : `id must be ${rule}`;
}

export function textLength({ tags, metadata }: Pick<Declaration, "tags" | "metadata">): number {
  let length = 0;
  for (const tag of tags) length += tag.length;
  for (const [key, value] of metadata) length += key.length + value.length;
  return length;
}

export function isWhole(value: number, min: number, max: number): boolean {
  return Number.isSafeInteger(value) && value >= min && value <= max;
}

export function tooLong(what: string, chars: number): string {
  return `${what} may have at most ${chars} characters`;
}

function isOptional(value: string | null, chars: number): boolean {
  return value === null || hasAtMost(chars, value);
}

/**
 * Removes repeated tags and sorts metadata by key, so that equal declarations compare as equal. If a key is repeated,
 * the last value counts.
 */
export function canonicalDeclaration(declared: Declaration): Declaration {
  if (canonicalTags(declared.tags) === declared.tags && isSorted(declared.metadata)) return declared;
  return {
    host: declared.host,
    port: declared.port,
    scheme: declared.scheme,
    version: declared.version,
    zone: declared.zone,
    weight: declared.weight,
    tags: canonicalTags(declared.tags),
    metadata: sortedPairs(new Map(declared.metadata)),
    status: declared.status,
    ttlMs: declared.ttlMs,
  };
}

export function canonicalTags(tags: readonly string[]): readonly string[] {
  if (tags.length < 2) return tags;
  const different = new Set(tags);
  return different.size === tags.length ? tags : [...different];
}

function isSorted(pairs: Declaration["metadata"]): boolean {
  return pairs.every(([key], i) => i === 0 || compareText(pairs[i - 1]?.[0] ?? "", key) < 0);
}

function sortedPairs(pairs: ReadonlyMap<string, string>): Declaration["metadata"] {
  return [...pairs].sort(([left], [right]) => compareText(left, right));
}

/** In the order in which the history names them. The compiler refuses this if one is missing. */
const fields = Object.keys({
  host: true,
  port: true,
  scheme: true,
  version: true,
  zone: true,
  weight: true,
  tags: true,
  metadata: true,
  status: true,
  ttlMs: true,
} satisfies Record<keyof Declaration, true>) as readonly (keyof Declaration)[];

/** The fields in which they differ. */
export function changedFields(before: Declaration, after: Declaration): readonly (keyof Declaration)[] {
  return fields.filter((name) => !isSame(before[name], after[name]));
}

/** Compares plain values, lists and pairs. */
export function isSame(left: unknown, right: unknown): boolean {
  if (!Array.isArray(left) || !Array.isArray(right)) return left === right;
  return left.length === right.length && left.every((item, i) => isSame(item, right[i]));
}

/** RFC 7396 with this registry's defaults: absent stays, null resets. */
export function patchedDeclaration(declared: Declaration, changes: Patch["changes"]): Declaration {
  const defaults = declarationDefaults;
  return {
    host: changes.host ?? declared.host,
    port: changes.port ?? declared.port,
    scheme: merged(changes.scheme, declared.scheme, defaults.scheme),
    version: merged(changes.version, declared.version, defaults.version),
    zone: merged(changes.zone, declared.zone, defaults.zone),
    weight: merged(changes.weight, declared.weight, defaults.weight),
    tags: canonicalTags(merged(changes.tags, declared.tags, defaults.tags)),
    metadata: patchedMetadata(declared.metadata, changes.metadata),
    status: merged(changes.status, declared.status, defaults.status),
    ttlMs: merged(changes.ttlMs, declared.ttlMs, defaults.ttlMs),
  };
}

function merged<Value>(change: Value | null | undefined, present: Value, byDefault: Value): Value {
  if (change === undefined) return present;
  return change ?? byDefault;
}

function patchedMetadata(
  present: Declaration["metadata"],
  changes: Patch["changes"]["metadata"],
): Declaration["metadata"] {
  if (changes === undefined) return present;
  if (changes === null) return declarationDefaults.metadata;
  const pairs = new Map(present);
  for (const [key, value] of changes) {
    if (value === null) pairs.delete(key);
    else pairs.set(key, value);
  }
  return sortedPairs(pairs);
}
