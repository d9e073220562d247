/** About how much memory an instance takes. Quotas count this, so it is part of the state machine. */

import { definitionLength, serviceCheckId, type DeclaredCheck } from "./checks.ts";
import type { Register } from "./commands.ts";
import { textLength } from "./declaration.ts";
import type { Declaration, Instance, Override, ServiceSettings } from "./model.ts";
import type { Amount } from "../common/usage.ts";

/** Only what its client has declared counts: an operator's override or check must not use up a team's quota. */
export function bytesOfInstance({
  declared,
  checks = [],
}: {
  readonly declared: Pick<Declaration, "tags" | "metadata">;
  readonly checks?: readonly Pick<DeclaredCheck, "definition">[] | undefined;
}): number {
  let bytes = 1024 + labelBytes(declared) + textLength(declared);
  for (const { definition } of checks)
    if (definition.id !== serviceCheckId) bytes += 512 + definitionLength(definition);
  return bytes;
}

/** What V8 needs to hold the tags and the pairs of metadata, besides their text. */
export function labelBytes({ tags, metadata }: Pick<Declaration, "tags" | "metadata">): number {
  return 32 * tags.length + 96 * metadata.length;
}

export function overrideBytes(override: Override | null): number {
  return override === null ? 0 : 128 + override.reason.length + overrideTagBytes(override);
}

export function overrideTagBytes(override: Override | null): number {
  return (override?.tags ?? []).reduce((sum, tag) => sum + 32 + tag.length, 0);
}

/** A service without its instances, its settings and its history. */
export function bytesOfService({
  namespace,
  name,
}: {
  readonly namespace: string;
  readonly name: string;
}): number {
  return 1024 + namespace.length + name.length;
}

/** What the settings add to `bytesOfService`. */
export function bytesOfSettings({ trafficSplit, check }: ServiceSettings): number {
  const checkBytes = check === null ? 0 : 512 + definitionLength(check);
  return trafficSplit.reduce((sum, [version]) => sum + 64 + version.length, checkBytes);
}

/** The size of the instance that the command makes. */
export function bytesToRegister({ declared, monitoring }: Register): number {
  return bytesOfInstance({ declared, checks: monitoring?.checks });
}

/** What an instance of this size adds in the place of the present one. Taking over an instance adds none. */
export function growthBy(bytes: number, present: Instance | null): Amount {
  return present === null
    ? { instances: 1, bytes }
    : { instances: 0, bytes: bytes - bytesOfInstance(present) };
}
