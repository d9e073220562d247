/**
 * An update lays values over a registration. The declaration has the result, so that every protocol sees it. Its
 * metadata also records which values came from the update, so that the next registration can be given them too.
 */

import { z } from "zod";
import { isReserved } from "../../../base/lib/reserved.ts";
import { canonicalDeclaration } from "../../../state/registry/declaration.ts";
import type { Declaration } from "../../../state/registry/model.ts";
import {
  factOf,
  factPrefix,
  facts,
  isEnabled,
  metadataOf,
  splitVersion,
  statusOf,
  weightOf,
} from "./instances.ts";

export const instanceUpdate = z.object({
  weight: z.number().min(0).optional(),
  enabled: z.boolean().optional(),
  metadata: z.record(z.string(), z.string()),
});

export type Update = Readonly<z.output<typeof instanceUpdate>>;

export const noUpdate: Update = { metadata: {} };

/** Which of `weight` and `enabled` the update has set, separated by commas. */
const updated = `${factPrefix}updated`;
/** Followed by a metadata key that only the update has. */
const added = `${factPrefix}added.`;
/** Followed by a metadata key that the update has replaced. The value is that of the registration. */
const replaced = `${factPrefix}replaced.`;

function keysAfter(prefix: string, { metadata }: Declaration): (readonly [key: string, value: string])[] {
  return metadata
    .filter(([key]) => key.startsWith(prefix))
    .map(([key, value]) => [key.slice(prefix.length), value]);
}

/** Null if the instance was never updated. */
export function updateOf(declared: Declaration): Update | null {
  const fields = factOf(declared, updated)?.split(",");
  if (fields === undefined) return null;
  const keys = new Set(
    [added, replaced].flatMap((prefix) => keysAfter(prefix, declared)).map(([key]) => key),
  );
  return {
    ...(fields.includes("weight") && { weight: weightOf(declared) }),
    ...(fields.includes("enabled") && { enabled: isEnabled(declared) }),
    metadata: Object.fromEntries(Object.entries(metadataOf(declared)).filter(([key]) => keys.has(key))),
  };
}

/** Replaces the metadata of an earlier update with that of this one. */
export function withUpdate(declared: Declaration, update: Update): Declaration {
  const { weight, enabled } = update;
  const registered = new Map(Object.entries(metadataOf(declared)));
  for (const [key] of keysAfter(added, declared)) registered.delete(key);
  for (const [key, value] of keysAfter(replaced, declared)) registered.set(key, value);

  const hidden = new Map(
    declared.metadata.filter(
      ([key]) => isReserved(key) && !key.startsWith(added) && !key.startsWith(replaced),
    ),
  );
  const note = (key: string, value: string | null): void => {
    if (value === null) hidden.delete(key);
    else hidden.set(key, value);
  };
  for (const key of Object.keys(update.metadata))
    note((registered.has(key) ? replaced : added) + key, registered.get(key) ?? "");
  note(updated, (["weight", "enabled"] as const).filter((field) => update[field] !== undefined).join(","));
  if (weight !== undefined) note(facts.weight, Number.isInteger(weight) ? null : String(weight));
  if (enabled !== undefined) note(facts.disabled, enabled ? null : "true");

  const { version, metadata } = splitVersion({ ...Object.fromEntries(registered), ...update.metadata });
  const keepsStatus = enabled === undefined || enabled === isEnabled(declared);
  return canonicalDeclaration({
    ...declared,
    version,
    weight: weight === undefined ? declared.weight : Math.ceil(weight),
    metadata: [...Object.entries(metadata), ...hidden],
    status: keepsStatus ? declared.status : statusOf(enabled, declared.status !== "down"),
  });
}
