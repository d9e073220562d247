/** Checks as arrays of fields, and back. */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import {
  checkStatuses,
  isProbe,
  probeKinds,
  type Check,
  type CheckDefinition,
  type DeclaredCheck,
  type ProbeCheck,
  type ProbeTls,
} from "./checks.ts";

/** A reach comes first, because each kind has optional fields of its own at the end. */
export function definitionFields(definition: CheckDefinition): readonly unknown[] {
  const reach = definition.reach?.map(({ namespace, prefix, isExact = false }) => [
    namespace,
    prefix,
    isExact,
  ]);
  return reach === undefined ? fieldsOfKind(definition) : ["reach", reach, ...fieldsOfKind(definition)];
}

function fieldsOfKind(definition: CheckDefinition): readonly unknown[] {
  const { kind, id, name, notes, deregisterAfterMs } = definition;
  const common = [kind, id, name, notes, deregisterAfterMs];
  if (isProbe(definition)) return [...common, ...probeFields(definition)];
  return definition.kind === "ttl" ? [...common, definition.ttlMs] : common;
}

function probeFields(probe: ProbeCheck): readonly unknown[] {
  const common = [
    probe.host,
    probe.port,
    probe.tls === null ? null : tlsFields(probe.tls),
    probe.intervalMs,
    probe.timeoutMs,
    probe.successesBeforePassing,
    probe.failuresBeforeWarning,
    probe.failuresBeforeCritical,
  ];
  if (probe.kind === "tcp") return probe.failsAtRefusal ? [...common, true] : common;
  if (probe.kind === "grpc") return [...common, probe.service];
  const later = probe.redirectTls === undefined ? [] : [tlsFields(probe.redirectTls)];
  return [...common, probe.path, probe.method, probe.headers, probe.body, probe.followsRedirects, ...later];
}

function tlsFields({ verify, serverName }: ProbeTls): readonly unknown[] {
  return [verify, serverName];
}

function readTls(fields: FieldReader): ProbeTls {
  return { verify: fields.boolean(), serverName: fields.textOrNull() };
}

export function readDefinition(fields: FieldReader): CheckDefinition {
  const first = fields.oneOf([...kinds, "reach"]);
  if (first !== "reach") return readKind(first, fields);
  const reach = fields.list("reach", (item) =>
    item.nested("names", (names) => ({
      namespace: names.textOrNull(),
      prefix: names.text(),
      ...(names.boolean() && { isExact: true as const }),
    })),
  );
  return { ...readKind(fields.oneOf(kinds), fields), reach };
}

const kinds = [...probeKinds, "ttl", "external"] as const;

function readKind(kind: CheckDefinition["kind"], fields: FieldReader): CheckDefinition {
  const common = {
    id: fields.text(),
    name: fields.text(),
    notes: fields.text(),
    deregisterAfterMs: fields.integerOrNull(),
  };
  if (kind === "external") return { kind, ...common };
  if (kind === "ttl") return { kind, ...common, ttlMs: fields.integer() };
  const probe = {
    ...common,
    host: fields.textOrNull(),
    port: fields.integerOrNull(),
    tls: fields.nestedOrNull("tls", readTls),
    intervalMs: fields.integer(),
    timeoutMs: fields.integer(),
    successesBeforePassing: fields.integer(),
    failuresBeforeWarning: fields.integer(),
    failuresBeforeCritical: fields.integer(),
  };
  if (kind === "tcp")
    return { kind, ...probe, ...(fields.hasMore() && fields.boolean() && { failsAtRefusal: true }) };
  if (kind === "grpc") return { kind, ...probe, service: fields.text() };
  return {
    kind,
    ...probe,
    path: fields.text(),
    method: fields.text(),
    headers: fields.list("headers", (item) =>
      item.nested("header", (header) => [header.text(), header.text()] as const),
    ),
    body: fields.text(),
    followsRedirects: fields.boolean(),
    ...(fields.hasMore() && { redirectTls: fields.nested("tls", readTls) }),
  };
}

export function readProbe(fields: FieldReader): ProbeCheck {
  const definition = readDefinition(fields);
  return isProbe(definition) ? definition : fields.refuse(`a ${definition.kind} check is not a probe`);
}

export function declaredCheckFields({ definition, initial }: DeclaredCheck): readonly unknown[] {
  return [definitionFields(definition), ...(initial === undefined ? [] : [initial.status, initial.output])];
}

export function readDeclaredCheck(fields: FieldReader): DeclaredCheck {
  const definition = fields.nested("definition", readDefinition);
  if (!fields.hasMore()) return { definition };
  return { definition, initial: { status: fields.oneOf(checkStatuses), output: fields.text() } };
}

export function checkFields({ definition, result }: Check): readonly unknown[] {
  const { status, output, member, since, sinceAt, silentFor, isHeld, abandonedAt } = result;
  const fields = [definitionFields(definition), status, output, member, since, sinceAt, silentFor, isHeld];
  return abandonedAt === undefined ? fields : [...fields, abandonedAt];
}

export function readCheck(fields: FieldReader): Check {
  return {
    definition: fields.nested("definition", readDefinition),
    result: {
      status: fields.oneOf(checkStatuses),
      output: fields.text(),
      member: fields.textOrNull(),
      since: fields.integer(),
      sinceAt: fields.integer(),
      silentFor: fields.list("members", (item) => item.text()),
      isHeld: fields.boolean(),
      ...(fields.hasMore() && { abandonedAt: fields.integer() }),
    },
  };
}
