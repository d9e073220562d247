/**
 * Results as arrays of fields, and back, for responses to other members and for results that are kept for
 * repeated writes.
 */

import { withQuotaSubcode } from "../legacy/common/quota-failures-before-11.ts";
import { codedFailure, failureNames } from "../common/wording.ts";
import type { RegistryResult } from "../registry/commands.ts";
import type { TransactionResult } from "../keyspace/commands.ts";
import type { CommandResult, Success } from "./commands.ts";
import type { Failure } from "../common/failure.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import { operationResultFields, readOperationResults } from "../keyspace/codec.ts";
import { readSettings, readWholeInstance, settingsFields, wholeInstanceFields } from "../registry/codec.ts";
import { administrationKinds, isAdministrationKind } from "../administration/commands.ts";

const failureCodes = [
  "not_registered",
  "not_found",
  "superseded",
  "conflict",
  "precondition_failed",
  "storage_full",
  "invalid_argument",
  "too_large",
  "forbidden",
] as const satisfies readonly Failure["code"][];

const kinds = [
  "register",
  "renew",
  "renewOne",
  "patch",
  "deregister",
  "expire",
  "setOverride",
  "setSettings",
  "presence",
  "batch",
  "removeService",
  "transaction",
  "nodeWrites",
  "grantLease",
  "renewLease",
  "revokeLease",
  "reportChecks",
  "noteTrouble",
  "changeHolds",
  "releaseHeld",
  ...administrationKinds,
] as const satisfies readonly Success["kind"][];

export function resultToArray(result: CommandResult): unknown[] {
  if (!result.ok) return failureToArray(result);
  // A kind that `kinds` lacks could be written but not read, so it does not compile.
  return [result.kind satisfies (typeof kinds)[number], ...successFields(result)];
}

function failureToArray({ code, detail, revision, coded }: Failure): unknown[] {
  return coded === undefined
    ? ["failure", code, detail, revision]
    : ["codedFailure", coded.name, coded.values, revision];
}

function successFields(result: Success): readonly unknown[] {
  if (isAdministrationKind(result.kind)) return [];
  switch (result.kind) {
    case "register":
      return [wholeInstanceFields(result.instance), result.revision, result.created, result.changed];
    case "renew":
      return [result.ttlsMs];
    case "renewOne":
      return [result.incarnation, result.ttlMs, wholeInstanceFields(result.instance), result.changed];
    case "patch":
    case "setOverride":
      return [wholeInstanceFields(result.instance), result.revision, result.changed];
    case "deregister":
    case "removeService":
    case "grantLease":
    case "revokeLease":
      return [result.revision];
    case "transaction": {
      const { revision, succeeded, results, failedCheck } = result;
      return [revision, succeeded, results.map(operationResultFields), failedCheck];
    }
    case "noteTrouble":
    case "changeHolds":
      return [];
    case "nodeWrites":
      return [result.results.map(resultToArray)];
    case "renewLease":
      return [result.incarnation, result.ttlMs];
    case "releaseHeld":
      return [result.released];
    case "expire":
      return [result.expired, result.suspected];
    case "setSettings":
      return [settingsFields(result.settings), result.revision];
    case "presence":
      return [result.connection, result.attached];
    case "reportChecks":
      return [result.accepted, result.revision];
    case "batch":
      return [result.results.map(resultToArray), result.revision];
  }
}

export function readResult(fields: FieldReader): CommandResult {
  const kind = fields.oneOf(["failure", "codedFailure", ...kinds]);
  if (kind === "failure") return withQuotaSubcode(readFailure(fields));
  if (kind === "codedFailure") return readCodedFailure(fields);
  return readSuccess(kind, fields);
}

function readFailure(fields: FieldReader): Failure {
  return {
    ok: false,
    code: fields.oneOf(failureCodes),
    detail: fields.text(),
    revision: fields.integerOrNull(),
  };
}

function readCodedFailure(fields: FieldReader): Failure {
  const name = fields.oneOf(failureNames);
  const values = fields.list("values", (item) => item.text());
  return codedFailure(name, values, fields.integerOrNull());
}

function readSuccess(kind: Success["kind"], fields: FieldReader): Success {
  const ok = true;
  if (isAdministrationKind(kind)) return { ok, kind };
  switch (kind) {
    case "register": {
      const instance = fields.nested("instance", readWholeInstance);
      const revision = fields.integer();
      return { ok, kind, instance, revision, created: fields.boolean(), changed: fields.boolean() };
    }
    case "renew":
      return { ok, kind, ttlsMs: fields.list("ttlsMs", (item) => item.integer()) };
    case "renewOne": {
      const incarnation = fields.integer();
      const ttlMs = fields.integer();
      const instance = fields.nested("instance", readWholeInstance);
      return { ok, kind, incarnation, ttlMs, instance, changed: fields.boolean() };
    }
    case "patch":
    case "setOverride": {
      const instance = fields.nested("instance", readWholeInstance);
      return { ok, kind, instance, revision: fields.integer(), changed: fields.boolean() };
    }
    case "deregister":
    case "removeService":
    case "grantLease":
    case "revokeLease":
      return { ok, kind, revision: fields.integer() };
    case "transaction":
      return {
        ok,
        kind,
        revision: fields.integer(),
        succeeded: fields.boolean(),
        results: readOperationResults(fields),
        failedCheck: fields.integerOrNull(),
      };
    case "noteTrouble":
    case "changeHolds":
      return { ok, kind };
    case "nodeWrites": {
      const results = fields.list("results", (item) => item.nested("result", readResult));
      return { ok, kind, results: results as TransactionResult[] };
    }
    case "renewLease":
      return { ok, kind, incarnation: fields.integer(), ttlMs: fields.integer() };
    case "releaseHeld":
      return { ok, kind, released: fields.list("released", (item) => item.text()) };
    case "expire":
      return { ok, kind, expired: fields.integer(), suspected: fields.integer() };
    case "setSettings":
      return { ok, kind, settings: fields.nested("settings", readSettings), revision: fields.integer() };
    case "presence": {
      const connection = fields.integer();
      return { ok, kind, connection, attached: fields.list("attached", (item) => item.boolean()) };
    }
    case "reportChecks":
      return {
        ok,
        kind,
        accepted: fields.list("accepted", (item) => item.boolean()),
        revision: fields.integer(),
      };
    case "batch": {
      const results = fields.list("results", (item) => item.nested("result", readResult)) as RegistryResult[];
      return { ok, kind, results, revision: fields.integer() };
    }
  }
}
