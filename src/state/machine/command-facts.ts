/** Facts about commands for the path of a write: growth, priority, and a name for people. */

import type { Command } from "./commands.ts";
import type { Operation, TransactionParts } from "../keyspace/model.ts";
import { shorten } from "../../base/lib/characters.ts";
import type { Patch, ReportChecks } from "../registry/commands.ts";
import { transactionOf } from "../keyspace/node-writes.ts";
import { transactionFault } from "../keyspace/transaction-fault.ts";
import type { Failure } from "../common/failure.ts";
import type { MachineView } from "./view.ts";
import { bytesOfInstance, bytesToRegister } from "../registry/size.ts";
import { isAction, mayBeAudited, reversalOf } from "../administration/audited.ts";
import { versionToWrite } from "../common/versions.ts";
import type { Origin } from "../common/shared-state.ts";

const names: Readonly<Record<Command["kind"], string>> = {
  register: "registration",
  renew: "batch of renewals",
  renewOne: "renewal",
  patch: "change",
  deregister: "deregistration",
  expire: "expiry",
  noteTrouble: "hold of expiry",
  changeHolds: "change of the holds",
  releaseHeld: "release of held instances",
  setOverride: "override",
  setSettings: "change of settings",
  presence: "presence",
  batch: "batch",
  removeService: "removal of the service",
  reportChecks: "report of a check",
  transaction: "transaction",
  nodeWrites: "write",
  grantLease: "grant of the lease",
  renewLease: "renewal of the lease",
  revokeLease: "revocation of the lease",
  addToken: "new token",
  rotateToken: "rotation of the token",
  changeToken: "change of the token",
  removeToken: "removal of the token",
  addLogin: "login",
  renewLogins: "renewal of logins",
  endLogins: "end of the login",
  expireLogins: "expiry of logins",
  setAnonymous: "change of the anonymous grants",
  setQuota: "change of the quota",
  recordAction: "entry of the audit trail",
};

/** The name of a command in messages to its client. */
export function nameOf({ kind }: Command): string {
  return names[kind];
}

/**
 * Renewals keep leases alive, deregistrations free space, and removing a token stops its program. All must work in an
 * overloaded cluster.
 */
export function hasPriority({ kind }: Command): boolean {
  return (
    kind === "renew" ||
    kind === "renewOne" ||
    kind === "reportChecks" ||
    kind === "noteTrouble" ||
    kind === "changeHolds" ||
    kind === "releaseHeld" ||
    kind === "deregister" ||
    kind === "removeToken" ||
    kind === "renewLogins" ||
    kind === "endLogins" ||
    kind === "setAnonymous" ||
    kind === "renewLease" ||
    kind === "revokeLease"
  );
}

/** A process that restarts may bring a little more than it had, such as a longer version. */
const restartBytes = 1024;

type Stored = Pick<MachineView, "instance" | "key">;

/**
 * Whether the command makes the registry larger. If so, it is refused when disk space or memory is short. A process
 * that restarts registers an instance that is listed already, or writes its key again with a new lease. Both must
 * still work.
 */
export function isGrowth(command: Command, registry: Stored): boolean {
  return grows(command, registry, restartBytes);
}

/** Whether the command adds anything at all. Leases and slightly larger values add up too, if they never end. */
export function addsAnything(command: Command, registry: Stored): boolean {
  const { kind } = command;
  return (
    kind === "grantLease" || kind === "setSettings" || kind === "addToken" || grows(command, registry, 0)
  );
}

const shortOutputChars = 100;

/** For a cluster without memory. The results of checks are never refused, and their outputs would add up. */
export function withShortOutputs(command: ReportChecks): ReportChecks {
  const reports = command.reports.map((one) => ({ ...one, output: shorten(shortOutputChars, one.output) }));
  return { ...command, reports };
}

/** `freeBytes`: by how much an instance or a key that exists may grow without counting. */
function grows(command: Command, registry: Stored, freeBytes: number): boolean {
  const { kind } = command;
  if (kind === "batch") return command.operations.some((operation) => grows(operation, registry, freeBytes));
  if (kind === "register") {
    const present = registry.instance(command);
    return present === null || bytesToRegister(command) > bytesOfInstance(present) + freeBytes;
  }
  if (kind === "patch") return addsLabels(command.changes);
  if (kind === "transaction") return operationsOf(command).some((one) => growsKeys(one, registry, freeBytes));
  if (kind === "nodeWrites")
    return command.writes.some((write) => grows(transactionOf(command, write), registry, freeBytes));
  return kind === "setOverride";
}

function growsKeys(operation: Operation, registry: Stored, freeBytes: number): boolean {
  if (operation.kind !== "put") return false;
  const present = operation.numberedBy === undefined ? registry.key(operation.name) : null;
  return present === null || (operation.value?.length ?? 0) > present.value.length + freeBytes;
}

/** The origin for the envelope of a command. Registrations and renewals, also those by keys, usually go without one. */
export function originFor(
  command: Command,
  origin: Origin | undefined,
  registry: Pick<MachineView, "key" | "lease" | "commandVersion" | "hasDeadInstanceAt">,
): Origin | undefined {
  if (origin === undefined) return undefined;
  // Histories name the person too.
  if (origin.person !== undefined) return origin;
  // `dead-machines.ts` asks whether the registration comes from the machine of the dead instance.
  const isArrival = command.kind === "register" && registry.hasDeadInstanceAt(command.declared);
  return isArrival || isAudited(command, registry)
    ? { protocol: origin.protocol, address: origin.address }
    : undefined;
}

function isAudited(command: Command, registry: Parameters<typeof originFor>[2]): boolean {
  if (command.kind === "patch") return reversalOf(command) !== null;
  if (command.kind === "nodeWrites")
    return command.writes.some((write) =>
      write.kind === "create" ? !write.node.isEphemeral : isAudited(transactionOf(command, write), registry),
    );
  if (command.kind !== "transaction") return command.kind === "revokeLease" || isAction(command);
  const stored = {
    commandVersion: versionToWrite(registry),
    key: (name: string) => registry.key(name),
    atEndOf: (lease: string) => registry.lease(lease)?.atEnd ?? null,
  };
  return operationsOf(command).some((operation) => mayBeAudited(operation, stored));
}

/** The operations of all branches, whichever is taken. */
function operationsOf({ success, failure }: TransactionParts): readonly Operation[] {
  return [...success, ...failure].flatMap((operation) =>
    operation.kind === "branch" ? operationsOf(operation) : [operation],
  );
}

/**
 * How many commands it counts as in a log entry, which holds up to `entryCommandsMax`. A transaction can return keys
 * of 4 MiB, and a follower gets the results of an entry in one response. So an entry has at most 8 of those that return
 * keys.
 */
export function commandCount(command: Command, entryCommandsMax: number): number {
  if (command.kind === "batch") return command.operations.length;
  if (command.kind === "reportChecks") return command.reports.length;
  if (command.kind === "nodeWrites") return command.writes.length;
  return command.kind === "transaction" && operationsOf(command).some(returnsKeys) ? entryCommandsMax / 8 : 1;
}

/**
 * Why the command is invalid in every state; null if it is valid. Call it before the command is encoded: a
 * transaction could be nested deeper than the stack allows.
 */
export function faultOf(command: Command, commandVersion: number): Failure | null {
  return command.kind === "transaction" ? transactionFault(command, commandVersion) : null;
}

function returnsKeys(operation: Operation): boolean {
  if (operation.kind === "read") return operation.limit !== 0;
  return (operation.kind === "put" || operation.kind === "delete") && operation.withBefore === true;
}

function addsLabels({ tags, metadata }: Patch["changes"]): boolean {
  return [...(tags ?? []), ...(metadata ?? []).flat()].some((text) => text !== null && text !== "");
}
