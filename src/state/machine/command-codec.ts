/**
 * Commands as the bytes of a log entry, and back.
 *
 * The numbers of kinds and the order of fields are a format on disk. They are only ever added to, and an
 * addition raises commandVersion.
 */

import {
  dueKinds,
  type Batch,
  type Command,
  type CommandBatch,
  type CommandKind,
  type Decisions,
  type Envelope,
  type Renew,
} from "./commands.ts";
import type {
  Deregister,
  Patch,
  PresenceChange,
  Register,
  RemoveService,
  RenewOne,
  ReportChecks,
  SetOverride,
  SetSettings,
  Span,
} from "../registry/commands.ts";
import { decode, DecodeError, encode, type FieldReader } from "../../base/lib/message-pack.ts";
import {
  leaseFields,
  nodeWritesFields,
  readLease,
  readNodeWrites,
  readRevocation,
  readTransaction,
  revocationFields,
  transactionFields,
} from "../keyspace/codec.ts";
import { definitionFields, readProbe } from "../registry/check-codec.ts";
import { checkStatuses, noResponses } from "../registry/checks.ts";
import {
  declarationFields,
  healthFields,
  holdFields,
  keyFields,
  monitoringFields,
  readDeclaration,
  readHealth,
  readHold,
  readKey,
  readMonitoring,
  readSplit,
  upToLastSet,
} from "../registry/codec.ts";
import { readTrouble } from "../registry/data/holds.ts";
import { drainEnds, instanceStatuses, type ServiceSettings } from "../registry/model.ts";
import { failure, type Failure } from "../common/failure.ts";
import type { Origin } from "../common/shared-state.ts";
import { commandVersion, isInForce } from "../common/versions.ts";
import {
  administrationFields,
  personFields,
  readAdministration,
  readPerson,
} from "../administration/codec.ts";
import { administrationKinds, isAdministration } from "../administration/commands.ts";

/**
 * The log or the state holds something that this release does not know. Skipping it would make this member differ
 * from the others, so the member stops. A newer release can continue from the same data.
 */
export class UnknownCommandError extends Error {
  /** `known`: the newest version that this member knows. */
  constructor(found: string, known = commandVersion) {
    super(
      `the log holds ${found}, and this release knows commands up to version ${known}; ` +
        `run the release that the other members run`,
    );
    this.name = "UnknownCommandError";
  }
}

export const kindNumbers = {
  register: 1,
  renew: 2,
  renewOne: 3,
  patch: 4,
  deregister: 5,
  expire: 6,
  setOverride: 7,
  setSettings: 8,
  presence: 9,
  batch: 10,
  removeService: 11,
  transaction: 12,
  grantLease: 13,
  renewLease: 14,
  revokeLease: 15,
  reportChecks: 16,
  nodeWrites: 17,
  noteTrouble: 18,
  changeHolds: 19,
  releaseHeld: 20,
  addToken: 30,
  rotateToken: 31,
  changeToken: 32,
  removeToken: 33,
  setQuota: 34,
  recordAction: 35,
  setAnonymous: 36,
  addLogin: 37,
  endLogins: 38,
  expireLogins: 39,
  renewLogins: 40,
} as const satisfies Record<CommandKind, number>;

/** The result is a copy, because log entries live long and the encoder's buffer holds much else. */
export function encodeCommands(batch: CommandBatch): Buffer {
  const encoded = encode([batch.version, batch.envelopes.map(envelopeFields)]);
  // The log keeps it in memory. A copy from Node's pool would keep the pool's whole block of 64 KiB.
  const payload = Buffer.allocUnsafeSlow(encoded.length);
  encoded.copy(payload);
  return payload;
}

/**
 * Throws a DecodeError for bytes that make no sense, and an UnknownCommandError for what a newer release has
 * written.
 */
export function decodeCommands(bytes: Uint8Array): CommandBatch {
  return decode(bytes, "commands", (fields) => ({
    version: readVersion(fields),
    envelopes: readEnvelopes(fields),
  }));
}

/**
 * The same for an entry that is in the log already. Earlier releases appended commands without decoding them, such as
 * a check with a port of 20 digits. The state machine refuses that command, as it did on the leader of that release.
 */
export function decodeEntry(bytes: Uint8Array): CommandBatch {
  return decode(bytes, "commands", (fields) => {
    const version = readVersion(fields);
    if (!isInForce("checkedCommands", { commandVersion: version })) fields.acceptAnyNumber();
    return { version, envelopes: readEnvelopes(fields) };
  });
}

/**
 * The bytes that the envelope takes in a log entry. Fails if decoding would change or refuse a value. Such an envelope
 * must not reach the log, where it would stop every member.
 */
export function measureEnvelope(envelope: Envelope): { readonly ok: true; readonly bytes: number } | Failure {
  const fields = envelopeFields(envelope);
  if (!isWellFormed(fields)) return failure("invalid_argument", "a text of the request is not valid Unicode");
  const encoded = encode(fields);
  try {
    decode(encoded, "envelope", readEnvelope);
    return { ok: true, bytes: encoded.length };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return failure("invalid_argument", `a value of the request cannot be stored: ${error.message}`);
  }
}

function isWellFormed(value: unknown): boolean {
  if (typeof value === "string") return value.isWellFormed();
  return !Array.isArray(value) || value.every(isWellFormed);
}

function readVersion(fields: FieldReader): number {
  const version = fields.integer(1);
  if (version > commandVersion) throw new UnknownCommandError(`commands of version ${version}`);
  return version;
}

function readEnvelopes(fields: FieldReader): Envelope[] {
  return fields.list("envelopes", (item) => item.nested("envelope", readEnvelope));
}

function envelopeFields(envelope: Envelope): unknown[] {
  const { command, member, at, idempotencyKey, by, origin } = envelope;
  const fields = [member, at, idempotencyKey, by, commandToArray(command)];
  if (origin === undefined) return fields;
  const { protocol, address, person } = origin;
  return [...fields, protocol, address, ...(person === undefined ? [] : personFields(person))];
}

function readEnvelope(fields: FieldReader): Envelope {
  return {
    member: fields.text(),
    at: fields.integer(),
    idempotencyKey: fields.textOrNull(),
    by: fields.textOrNull(),
    command: fields.nested("command", readCommand),
    ...(fields.hasMore() && { origin: readOrigin(fields) }),
  };
}

function readOrigin(fields: FieldReader): Origin {
  return {
    protocol: fields.text(),
    address: fields.text(),
    ...(fields.hasMore() && { person: readPerson(fields) }),
  };
}

export function commandToArray(command: Command): unknown[] {
  return [kindNumbers[command.kind], ...commandFields(command)];
}

function commandFields(command: Command): readonly unknown[] {
  if (isAdministration(command)) return administrationFields(command);
  switch (command.kind) {
    case "register":
      return [
        keyFields(command),
        declarationFields(command.declared),
        command.session,
        command.ifAbsent,
        command.ifRevision,
        ...upToLastSet([
          command.health === undefined ? null : healthFields(command.health),
          command.monitoring === undefined ? null : monitoringFields(command.monitoring),
        ]),
      ];
    case "renew":
      return [command.incarnations, ...(command.loadPercents === undefined ? [] : [command.loadPercents])];
    case "renewOne":
      return [
        keyFields(command),
        command.incarnation,
        command.status,
        ...(command.loadPercent === undefined ? [] : [command.loadPercent]),
      ];
    case "patch":
      return [
        keyFields(command),
        patchFields(command.changes),
        command.incarnation,
        command.ifRevision,
        // Most patches have no reason.
        ...(command.reason === undefined ? [] : [command.reason]),
      ];
    case "deregister":
      return [
        keyFields(command),
        command.incarnation,
        ...upToLastSet([command.isDisconnect ?? null, command.afterMs ?? null, command.reason ?? null]),
      ];
    case "expire":
      return command.decisions === undefined ? [] : decisionsFields(command.decisions);
    case "noteTrouble": {
      const { cause, member, span } = command;
      return span === undefined ? [cause, member] : [cause, member, span.since, span.lastAt, span.namespace];
    }
    case "releaseHeld":
      return [command.namespace, command.service, command.ids];
    case "changeHolds":
      return [command.change];
    case "setOverride":
      return [
        keyFields(command),
        command.override === null ? null : givenOverrideFields(command.override),
        ...upToLastSet([command.ifRevision ?? null, command.keepsRest ?? null]),
      ];
    case "setSettings":
      return [
        command.namespace,
        command.service,
        thresholdNames.map((name) => command.changes[name] ?? null),
        ...laterSettingsFields(command),
      ];
    case "presence":
      return [
        command.change,
        command.instances.map((instance) => [...keyFields(instance), instance.incarnation]),
        command.connection,
        command.lingerMs,
      ];
    case "batch":
      return [command.operations.map(commandToArray)];
    case "removeService":
      return [command.namespace, command.service];
    case "reportChecks":
      return [
        command.reports.map((one) => [
          ...keyFields(one),
          one.incarnation,
          one.check,
          one.outcome,
          one.output,
        ]),
        command.voters,
        ...(command.unlessCritical ? [true] : []),
      ];
    case "transaction":
      return transactionFields(command);
    case "nodeWrites":
      return nodeWritesFields(command);
    case "grantLease":
      return leaseFields(command);
    case "renewLease":
      return [command.id];
    case "revokeLease":
      return revocationFields(command);
  }
}

export function readCommand(fields: FieldReader): Command {
  const number = fields.integer();
  switch (number) {
    case kindNumbers.register:
      return readRegister(fields);
    case kindNumbers.renew:
      return readRenew(fields);
    case kindNumbers.renewOne:
      return readRenewOne(fields);
    case kindNumbers.patch:
      return readPatch(fields);
    case kindNumbers.deregister:
      return readDeregister(fields);
    case kindNumbers.expire:
      return { kind: "expire", ...(fields.hasMore() && { decisions: readDecisions(fields) }) };
    case kindNumbers.noteTrouble:
      return {
        kind: "noteTrouble",
        ...readTrouble(fields),
        ...(fields.hasMore() && { span: readSpan(fields) }),
      };
    case kindNumbers.releaseHeld:
      return {
        kind: "releaseHeld",
        namespace: fields.text(),
        service: fields.text(),
        ids: fields.list("ids", (item) => item.text()),
      };
    case kindNumbers.changeHolds:
      return { kind: "changeHolds", change: fields.oneOf(["end", "off", "on"]) };
    case kindNumbers.setOverride:
      return readSetOverride(fields);
    case kindNumbers.setSettings:
      return readSetSettings(fields);
    case kindNumbers.presence:
      return readPresence(fields);
    case kindNumbers.batch:
      return readBatch(fields);
    case kindNumbers.removeService:
      return readRemoveService(fields);
    case kindNumbers.reportChecks:
      return readReportChecks(fields);
    case kindNumbers.transaction:
      return readTransaction(fields);
    case kindNumbers.nodeWrites:
      return readNodeWrites(fields);
    case kindNumbers.grantLease:
      return { kind: "grantLease", ...readLease(fields) };
    case kindNumbers.renewLease:
      return { kind: "renewLease", id: fields.text() };
    case kindNumbers.revokeLease:
      return readRevocation(fields);
    default: {
      const kind = administrationKinds.find((one) => kindNumbers[one] === number);
      if (kind === undefined) throw new UnknownCommandError(`a command of kind ${number}`);
      return readAdministration(kind, fields);
    }
  }
}

function readRegister(fields: FieldReader): Register {
  const { namespace, service, id } = fields.nested("key", readKey);
  return {
    kind: "register",
    namespace,
    service,
    id,
    declared: fields.nested("declaration", readDeclaration),
    session: fields.textOrNull(),
    ifAbsent: fields.boolean(),
    ifRevision: fields.integerOrNull(),
    ...(isSet(fields) && { health: fields.nested("health", readHealth) }),
    ...(isSet(fields) && { monitoring: fields.nested("monitoring", readMonitoring) }),
  };
}

/** Whether a field that may be absent or null at the end is there. Moves on if it is null. */
function isSet(fields: FieldReader): boolean {
  return fields.hasMore() && !fields.isNull();
}

function readReportChecks(fields: FieldReader): ReportChecks {
  return {
    kind: "reportChecks",
    reports: fields.list("reports", (item) =>
      item.nested("report", (report) => ({
        ...readKey(report),
        incarnation: report.integerOrNull(),
        check: report.text(),
        outcome: report.oneOf([...checkStatuses, ...noResponses]),
        output: report.text(),
      })),
    ),
    voters: fields.list("voters", (item) => item.text()),
    ...(fields.hasMore() && fields.boolean() && { unlessCritical: true }),
  };
}

function readRenew(fields: FieldReader): Renew {
  return {
    kind: "renew",
    incarnations: fields.list("incarnations", (item) => item.integer()),
    ...(fields.hasMore() ? { loadPercents: fields.list("loads", (item) => item.integerOrNull()) } : {}),
  };
}

function readRenewOne(fields: FieldReader): RenewOne {
  return {
    kind: "renewOne",
    ...fields.nested("key", readKey),
    incarnation: fields.integerOrNull(),
    status: fields.oneOfOrNull(instanceStatuses),
    ...(fields.hasMore() ? { loadPercent: fields.integer() } : {}),
  };
}

function readPatch(fields: FieldReader): Patch {
  return {
    kind: "patch",
    ...fields.nested("key", readKey),
    changes: fields.nested("patch", readPatchChanges),
    incarnation: fields.integerOrNull(),
    ifRevision: fields.integerOrNull(),
    ...(fields.hasMore() ? { reason: fields.text() } : {}),
  };
}

function readDeregister(fields: FieldReader): Deregister {
  return {
    kind: "deregister",
    ...fields.nested("key", readKey),
    incarnation: fields.integerOrNull(),
    ...(isSet(fields) && fields.boolean() && { isDisconnect: true }),
    ...(isSet(fields) && { afterMs: fields.integer(0) }),
    ...(isSet(fields) && { reason: fields.text() }),
  };
}

/** Reads one field of a patch. An array holds only the fields that the patch changes. */
const patchReaders: {
  readonly [Name in keyof Patch["changes"]]-?: (fields: FieldReader) => Patch["changes"][Name];
} = {
  host: (fields) => fields.text(),
  port: (fields) => fields.integer(),
  scheme: (fields) => fields.textOrNull(),
  version: (fields) => fields.textOrNull(),
  zone: (fields) => fields.textOrNull(),
  weight: (fields) => fields.integerOrNull(),
  tags: (fields) => fields.listOrNull("tags", (item) => item.text()),
  metadata: (fields) =>
    fields.listOrNull("metadata", (item) =>
      item.nested("pair", (pair): readonly [string, string | null] => [pair.text(), pair.textOrNull()]),
    ),
  status: (fields) => fields.oneOfOrNull(instanceStatuses),
  ttlMs: (fields) => fields.integerOrNull(),
  drained: (fields) => fields.boolean(),
  drainedUntil: (fields) => fields.oneOfOrNull(drainEnds),
};

const patchNames = Object.keys(patchReaders) as (keyof Patch["changes"])[];

/** Name, value, name, value: most patches change one field. */
function patchFields(changes: Patch["changes"]): unknown[] {
  const fields: unknown[] = [];
  for (const name of patchNames) {
    const change = changes[name];
    if (change !== undefined) fields.push(name, [change]);
  }
  return fields;
}

function readPatchChanges(fields: FieldReader): Patch["changes"] {
  const changes: [name: string, value: unknown][] = [];
  while (fields.hasMore()) {
    const name = fields.oneOf(patchNames);
    changes.push([name, fields.nested<unknown>(name, patchReaders[name])]);
  }
  return Object.fromEntries(changes) as Patch["changes"];
}

function givenOverrideFields(given: NonNullable<SetOverride["override"]>): unknown[] {
  return [given.weight, given.tags, given.status, given.reason, given.endsInMs];
}

function readSetOverride(fields: FieldReader): SetOverride {
  return {
    kind: "setOverride",
    ...fields.nested("key", readKey),
    override: fields.nestedOrNull("override", (given) => ({
      weight: given.integerOrNull(),
      tags: given.listOrNull("tags", (item) => item.text()),
      status: given.oneOfOrNull(instanceStatuses),
      reason: given.text(),
      endsInMs: given.integerOrNull(),
    })),
    ...(isSet(fields) && { ifRevision: fields.integer() }),
    ...(isSet(fields) && fields.boolean() && { keepsRest: true }),
  };
}

const thresholdNames = [
  "protectionMinInstances",
  "protectionMaxExpiredPercent",
  "protectionWindowMs",
  "protectionHoldMs",
] as const satisfies readonly (keyof ServiceSettings)[];

/** Null stands for no change. So a check is in a list, which has null if the check is removed. */
function laterSettingsFields({ changes: { trafficSplit, check }, ifSplit }: SetSettings): readonly unknown[] {
  return upToLastSet([
    trafficSplit ?? null,
    check === undefined ? null : [check && definitionFields(check)],
    ifSplit ?? null,
  ]);
}

function readSetSettings(fields: FieldReader): SetSettings {
  const namespace = fields.text();
  const service = fields.text();
  const values = fields.nested("settings", (inner) =>
    thresholdNames.map((name) => [name, inner.integerOrNull()] as const),
  );
  const changes: Partial<ServiceSettings> = {
    ...Object.fromEntries(values.filter(([, value]) => value !== null)),
    ...(isSet(fields) && { trafficSplit: readSplit(fields) }),
    ...(isSet(fields) && {
      check: fields.nested("change", (inner) => inner.nestedOrNull("check", readProbe)),
    }),
  };
  return {
    kind: "setSettings",
    namespace,
    service,
    changes,
    ...(isSet(fields) && { ifSplit: readSplit(fields) }),
  };
}

function readRemoveService(fields: FieldReader): RemoveService {
  return { kind: "removeService", namespace: fields.text(), service: fields.text() };
}

function readPresence(fields: FieldReader): PresenceChange {
  return {
    kind: "presence",
    change: fields.oneOf(["attach", "break"]),
    instances: fields.list("instances", (item) =>
      item.nested("instance", (instance) => ({ ...readKey(instance), incarnation: instance.integer() })),
    ),
    connection: fields.integer(),
    lingerMs: fields.integer(),
  };
}

/** Reads only commands that may be part of a batch, so that bytes cannot nest batches. */
function readOperation(fields: FieldReader): Batch["operations"][number] {
  const number = fields.integer();
  switch (number) {
    case kindNumbers.register:
      return readRegister(fields);
    case kindNumbers.renewOne:
      return readRenewOne(fields);
    case kindNumbers.patch:
      return readPatch(fields);
    case kindNumbers.deregister:
      return readDeregister(fields);
    default:
      return fields.refuse(`a command of kind ${number} may not be part of a batch`);
  }
}

function readBatch(fields: FieldReader): Batch {
  return {
    kind: "batch",
    operations: fields.list("operations", (item) => item.nested("operation", readOperation)),
  };
}

function decisionsFields({ ends, marks }: Decisions): readonly unknown[] {
  return [
    ends.map(({ kind, incarnation, dueAt, keepsInstances, replacedBy }) => [
      kind,
      incarnation,
      dueAt,
      keepsInstances,
      ...(replacedBy === undefined ? [] : [replacedBy]),
    ]),
    marks.map(({ incarnation, dueAt, hold }) => [incarnation, dueAt, hold && holdFields(hold)]),
  ];
}

function readDecisions(fields: FieldReader): Decisions {
  return {
    ends: fields.list("ends", (item) =>
      item.nested("end", (end) => ({
        kind: end.oneOf(dueKinds),
        incarnation: end.integer(),
        dueAt: end.integer(),
        keepsInstances: end.boolean(),
        ...(end.hasMore() && { replacedBy: end.integer() }),
      })),
    ),
    marks: fields.list("marks", (item) =>
      item.nested("mark", (mark) => ({
        incarnation: mark.integer(),
        dueAt: mark.integer(),
        hold: mark.nestedOrNull("hold", readHold),
      })),
    ),
  };
}

function readSpan(fields: FieldReader): Span {
  return { since: fields.integer(), lastAt: fields.integer(), namespace: fields.textOrNull() };
}
