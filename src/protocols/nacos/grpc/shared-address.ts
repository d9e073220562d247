/**
 * How gRPC connections at different members hand over an address that they all provide.
 *
 * Each worker of a pre-forking server registers the same address. It is listed while any of these connections is open.
 * The last one to register owns the instance. Members do not talk about this: each sees the instance's fact `shared`.
 *
 * ```
 *            a connection registers            another one registers
 *   absent ─────────────────────────▶ alone ─────────────────────────▶ shared
 *     ▲ ▲                               │                               │  ▲
 *     │ └───── the owner withdraws ─────┘           the owner withdraws │  │ another connection
 *     │                                                                 ▼  │ registers again
 *     └───────────── nobody takes over within `handOverMs` ─────────── leaving
 * ```
 */

import { isCopy } from "../../../base/lib/link-marks.ts";
import type { Caller } from "../../../serving/contract.ts";
import type { Declaration, Instance, InstanceKey } from "../../../state/registry/model.ts";
import { factOf, facts } from "../naming/instances.ts";
import { isOfConnection } from "../naming/registrations.ts";

/** How long the owner of a shared instance waits for another connection to take over. */
export const handOverMs = 1_000;

/** The values of the fact `shared`. */
const [shared, leaving] = ["true", "leaving"];

export function sharingOf({ declared }: Instance): "alone" | "shared" | "leaving" {
  const fact = factOf(declared, facts.shared);
  if (fact === undefined) return "alone";
  return fact === shared ? "shared" : "leaving";
}

export function markedAsShared(declared: Declaration): Declaration {
  return { ...declared, metadata: [...declared.metadata, [facts.shared, shared]] };
}

/** Asks the other connections to take over. Resolves with false if the instance is no longer this incarnation. */
export async function announceLeaving(
  caller: Caller,
  key: InstanceKey,
  incarnation: number,
): Promise<boolean> {
  const changes = { metadata: [[facts.shared, leaving]] } as const;
  return (await caller.attempt({ kind: "patch", ...key, changes, incarnation, ifRevision: null })).ok;
}

/**
 * Whether a connection that provides the address must register it again: the instance is missing, or its owner would
 * remove it without a handover, or is about to.
 */
export function needsTakeOver(present: Instance | null, session: string): boolean {
  if (present === null || isCopy(present.declared.metadata)) return true;
  if (present.session === session) return false;
  // Another protocol keeps the instance for as long as it renews it.
  return isOfConnection(present) ? sharingOf(present) !== "shared" : present.suspect;
}
