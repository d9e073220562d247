/** All queries on the replicated state. */

import type { KeyspaceUse, KeyspaceView } from "../keyspace/view.ts";
import type { RemovedServices } from "../registry/data/removed-services.ts";
import type { RegistryView } from "../registry/view.ts";
import type { Amount, UsageView } from "../common/usage.ts";
import type { CommandResult, RegistryEvent } from "./commands.ts";
import type { AdministrationView } from "../administration/view.ts";
import type { ExpiryView } from "./expiry-view.ts";
import type { Quota } from "../common/quotas.ts";

/** Events after a revision, or null if they are no longer kept and a snapshot is needed. */
export type EventsSince = readonly RegistryEvent[] | null;

export interface QuotaUse extends Quota {
  readonly used: Amount;
}

export interface MachineView extends RegistryView, KeyspaceView {
  /** The revision of the newest visible change. */
  readonly revision: number;
  /** The version of the commands that is in force. Commands of a later one must not be written yet. */
  readonly commandVersion: number;
  /** The oldest revision that `eventsSince` accepts. */
  readonly compactedRevision: number;
  eventsSince(revision: number): EventsSince;
  /** The revision of this many milliseconds ago, or `compactedRevision` if that is newer. */
  revisionBefore(ageMs: number): number;
  /** The cluster time of this revision. A later time if its event is no longer kept. */
  timeOf(revision: number): number;
  /** The result of the write that the token named `by` has sent with this idempotency key, while it is kept. */
  keptResult(by: string | null, key: string): CommandResult | null;
  readonly expiry: Pick<ExpiryView, "mayHold" | "endedAt" | "troubles" | "markCount" | "holdsInEffect">;
  readonly removedServices: Pick<RemovedServices, "size" | "find" | "all">;
  readonly usage: UsageView;
  readonly administration: AdministrationView;
  /** All quotas with what is used of them, in no order. */
  quotas(): readonly QuotaUse[];
  readonly keyspaceUse: KeyspaceUse;
  /** The size of each service, in no order. The state may change between two steps. */
  serviceSizes(): Iterable<Amount & { readonly namespace: string; readonly name: string }>;
  /** The same for keys, in order of their names and in pages of this length. */
  keySizes(pageLength: number): Iterable<readonly { readonly name: string; readonly bytes: number }[]>;
  /**
   * A hash of the whole replicated state, 16 hex digits. The same on all members at the same applied index.
   */
  stateHash(): string;
}
