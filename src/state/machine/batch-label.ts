/**
 * The label that ends a batch of writes. It makes the bytes of each batch unique, so a member can find its own batch in
 * the log.
 *
 * A label is written as a renewal of no leases, which every release applies without effect. A new field would need a
 * command version, and so would not work while the members are upgraded.
 */

import type { Envelope } from "./commands.ts";

export interface BatchLabel {
  /** Names one process of a member. */
  readonly sender: string;
  /** Counts the batches of that process, from 1. */
  readonly number: number;
}

const noRenewals = { kind: "renew", incarnations: [] } as const;

export function labelEnvelope({ sender, number }: BatchLabel): Envelope {
  return { command: noRenewals, member: sender, at: number, idempotencyKey: null, by: null };
}

/** Null for a write. */
export function labelIn({ command, member, at }: Envelope): BatchLabel | null {
  return command.kind === "renew" && command.incarnations.length === 0
    ? { sender: member, number: at }
    : null;
}
