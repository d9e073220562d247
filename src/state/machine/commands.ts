/**
 * The commands of a log entry, and their results.
 *
 * One entry carries the commands that arrived together. Bad input leads to a result that says so, and never
 * to an error: a command that throws when it is applied would stop every member.
 */

import type {
  GrantLease,
  KeysEvent,
  KeyspaceSuccess,
  NodeWrites,
  RenewLease,
  RevokeLease,
  Transaction,
} from "../keyspace/commands.ts";
import type {
  ChangeHolds,
  Deregister,
  NoteTrouble,
  ReleaseHeld,
  Patch,
  PresenceChange,
  Register,
  RegistryResult,
  RegistrySuccess,
  RemoveService,
  RenewOne,
  ReportChecks,
  ServiceEvent,
  SetOverride,
  SetSettings,
} from "../registry/commands.ts";
import type { Hold } from "../registry/model.ts";
import type { Failure } from "../common/failure.ts";
import type { Origin, Sender } from "../common/shared-state.ts";
import type { AdministrationCommand, AdministrationSuccess } from "../administration/commands.ts";

export interface CommandBatch {
  /** The highest version among the applied entries is the one in force: new entries may use it. */
  readonly version: number;
  readonly envelopes: readonly Envelope[];
}

/** A command, and who sent it. */
export interface Envelope extends Sender {
  readonly command: Command;
  /** A repeat with this key within 10 minutes of cluster time gets the first result again. */
  readonly idempotencyKey: string | null;
  /** Only for commands that the audit trail may record: see `originFor`. */
  readonly origin?: Origin | undefined;
}

/**
 * Renews many leases by incarnation. This is the most frequent command. The result is 0 for an incarnation
 * that is no longer registered, and the member that asked finds out why with a RenewOne.
 */
export interface Renew {
  readonly kind: "renew";
  readonly incarnations: readonly number[];
  /** For each incarnation the load, 0 to 100; null for unknown. Absent when all are unknown. */
  readonly loadPercents?: readonly (number | null)[];
}

/** The only command by which time removes anything. The leader proposes it when its clock has passed a deadline. */
export interface Expire {
  readonly kind: "expire";
  /** Absent before the rule `leaderDecides`: the entry then acts on all that is due by its own time. */
  readonly decisions?: Decisions;
}

/** Each names a deadline as the leader saw it. It is void if a renewal has moved that deadline since. */
export interface Decisions {
  readonly ends: readonly End[];
  readonly marks: readonly Mark[];
}

export const dueKinds = ["lease", "keyLease", "override", "check"] as const;

export interface End {
  readonly kind: (typeof dueKinds)[number];
  /** Of the registration, or of the lease of keys. */
  readonly incarnation: number;
  readonly dueAt: number;
  /** For a lease of keys: the instances that they announce stay without them. */
  readonly keepsInstances: boolean;
  /** For a probe: the incarnation that has taken the address of its instance, which is then removed. */
  readonly replacedBy?: number;
}

export interface Mark {
  readonly incarnation: number;
  /** The first deadline of the instance. */
  readonly dueAt: number;
  /** Null removes the mark. */
  readonly hold: Hold | null;
}

/** Several operations with nothing in between. If one fails, the others are still applied. */
export interface Batch {
  readonly kind: "batch";
  readonly operations: readonly InstanceCommand[];
}

export type InstanceCommand = Register | RenewOne | Patch | Deregister;

export type Command =
  | Register
  | Renew
  | RenewOne
  | Patch
  | Deregister
  | Expire
  | NoteTrouble
  | ChangeHolds
  | ReleaseHeld
  | SetOverride
  | SetSettings
  | PresenceChange
  | Batch
  | RemoveService
  | ReportChecks
  | Transaction
  | NodeWrites
  | GrantLease
  | RenewLease
  | RevokeLease
  | AdministrationCommand;

export type CommandKind = Command["kind"];

/** The result of a successful command. */
export type Success =
  | RegistrySuccess
  | KeyspaceSuccess
  | AdministrationSuccess
  /** For each incarnation the TTL of its lease, or 0 if it is no longer registered. */
  | { readonly ok: true; readonly kind: "renew"; readonly ttlsMs: readonly number[] }
  | { readonly ok: true; readonly kind: "expire"; readonly expired: number; readonly suspected: number }
  | {
      readonly ok: true;
      readonly kind: "batch";
      readonly results: readonly RegistryResult[];
      readonly revision: number;
    };

export type CommandResult = Success | Failure;

/** One visible change, as watches deliver it. There is exactly one for each revision. */
export type RegistryEvent = ServiceEvent | KeysEvent;

export function isOfService(event: RegistryEvent): event is ServiceEvent {
  return event.type !== "keys";
}
