/** Decides what the reconciler does next, from what the program wants and what the cluster has. It changes nothing. */

import type { DeclarationChange, Instance } from "../types.ts";
import { changeOf, type Proposal, type Wanted } from "./wanted.ts";

/** What the cluster has under the id, as far as this process knows. */
export type Known =
  /** Our registration. */
  | Listed
  /** No instance. */
  | { readonly kind: "absent" }
  /** The registration of another process. */
  | { readonly kind: "taken" }
  /** A registration that is not newer than ours, such as one from a backup. */
  | { readonly kind: "outdated"; readonly instance: Instance }
  /** Any of these. */
  | { readonly kind: "unsure" };

export interface Listed {
  readonly kind: "listed";
  readonly cluster: string;
  readonly incarnation: number;
  /** The two fields that change without a call of `update`, as acknowledged. Undefined while that is unknown. */
  status: string | undefined;
  host: string | undefined;
}

export interface Situation {
  readonly wanted: Wanted;
  readonly known: Known;
  /** The kind of the write whose outcome is unknown, if there is one. */
  readonly unsettled: "register" | "patch" | "deregister" | undefined;
  /** The cluster has acknowledged a registration of this process before. */
  readonly hasRegistered: boolean;
  /** No other process can have the id. */
  readonly isIdPrivate: boolean;
  /** No other process can have our id together with our incarnation. */
  readonly isIncarnationSafe: boolean;
  /** A stop waits for the cluster to take the drain. */
  readonly isDrainAwaited: boolean;
}

export type Action =
  /** There is nothing to do now. */
  | { readonly kind: "none" }
  /** Find out what has become of the unsettled write. */
  | { readonly kind: "settle" }
  /** Find out who has the id. */
  | { readonly kind: "lookUp" }
  /** Wait until the other process has left the id. */
  | { readonly kind: "awaitFree" }
  | { readonly kind: "register"; readonly precondition: Readonly<Record<string, string>> }
  | Patch
  | { readonly kind: "drain"; readonly listed: Listed }
  | { readonly kind: "deregister"; readonly incarnation: number };

export interface Patch {
  readonly kind: "patch";
  readonly listed: Listed;
  readonly change: DeclarationChange;
  /** The calls of `update` that it carries. None if the health check or the machine's address has changed. */
  readonly proposals: readonly Proposal[];
}

export function nextAction(situation: Situation): Action {
  if (mustSettle(situation)) return { kind: "settle" };
  const { known, wanted, isIdPrivate } = situation;
  const { phase } = wanted;
  switch (known.kind) {
    case "listed":
      if (phase === "gone") return { kind: "deregister", incarnation: known.incarnation };
      // The next renewal shows which cluster this is.
      if (!situation.isIncarnationSafe) return { kind: "none" };
      if (situation.isDrainAwaited) return { kind: "drain", listed: known };
      return nextPatch(known, wanted) ?? { kind: "none" };
    case "absent": {
      if (phase !== "serving") return { kind: "none" };
      // Only the first registration may take the id from another process.
      const mayTakeId = !situation.hasRegistered || isIdPrivate;
      return { kind: "register", precondition: mayTakeId ? {} : { "if-none-match": "*" } };
    }
    case "taken":
      return phase === "serving" ? { kind: "awaitFree" } : { kind: "none" };
    case "outdated":
      if (phase === "gone") return { kind: "deregister", incarnation: known.instance.incarnation };
      return { kind: "register", precondition: { "if-match": `"${known.instance.revision}"` } };
    case "unsure":
      if (phase === "serving" && isIdPrivate) return { kind: "register", precondition: {} };
      return { kind: "lookUp" };
  }
}

/** Whether the unsettled write could still do harm if it took effect after a newer one. */
function mustSettle({ unsettled, known, wanted }: Situation): boolean {
  if (unsettled === undefined) return false;
  if (unsettled === "register") return true;
  // A late change of an incarnation does no harm once that incarnation is removed or replaced.
  return known.kind === "listed" && wanted.phase !== "gone";
}

/** The program's changes come first. Status and host follow one by one, so that a refused host does not hold back the status. */
function nextPatch(listed: Listed, wanted: Wanted): Patch | undefined {
  const proposals = wanted.next();
  if (proposals.length > 0) return patchOfProposals(listed, wanted, proposals);
  const { status = "up", host } = wanted.declaration();
  const patch = { kind: "patch", listed, proposals: [] } as const;
  if (status !== listed.status) return { ...patch, change: { status } };
  if (host !== listed.host) return { ...patch, change: { host } };
  return undefined;
}

function patchOfProposals(listed: Listed, wanted: Wanted, proposals: readonly Proposal[]): Patch {
  const change = changeOf(proposals);
  const patch = { kind: "patch", listed, proposals, change } as const;
  if (change.status === undefined) return patch;
  // The health check or a stop can overrule the status that the program has asked for.
  const { status = "up" } = wanted.declaration(proposals);
  return { ...patch, change: { ...change, status } };
}
