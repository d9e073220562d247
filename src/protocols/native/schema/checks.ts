/** Health checks in requests and responses. Our API probes only the instance's own host, and follows no redirects. */

import { z } from "zod";
import type { CheckState, ServiceCheckJson } from "../../../api/types.ts";
import { hostAndPort } from "../../../base/lib/host-and-port.ts";
import {
  isProbe,
  probeDefaults,
  probeKinds,
  serviceCheckId,
  type Check,
  type ProbeCheck,
} from "../../../state/registry/checks.ts";
import type { Register } from "../../../state/registry/commands.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { ownHold, type Declaration, type Instance } from "../../../state/registry/model.ts";
import { integer, listOf, oneOf, pairs, pattern, strict, text } from "../../../serving/input/schema-parts.ts";

const flag = z.boolean({ error: "must be true or false" });
const threshold = integer(1, registryLimits.checkThresholdMax);
const pathChars = 4_096;

const probeFields = {
  kind: oneOf(probeKinds).describe(
    "`http` passes with 2xx and warns with 429. `grpc` uses the standard health service.",
  ),
  port: integer(1, 65_535).optional().describe("Default: the port of the instance."),
  path: pattern(/^\/[!-~]*$/, "must begin with a slash, and be percent-encoded")
    .max(pathChars, { error: `must have at most ${pathChars} characters` })
    .optional()
    .describe("For `http`, with the query. Default: `/`."),
  headers: pairs(text(registryLimits.metadataValueChars, 0))
    .optional()
    .describe("For `http`. They are never shown."),
  grpcService: text(pathChars).optional().describe("For `grpc`. Default: the server as a whole."),
  tls: flag.default(false).describe("Whether the probe uses TLS."),
  serverName: text(registryLimits.hostChars)
    .optional()
    .describe("With `tls`. Default: the host of the instance."),
  skipVerify: flag.optional().describe("With `tls`: accept any certificate."),
  intervalMs: integer(registryLimits.checkIntervalMsMin, registryLimits.checkIntervalMsMax, "milliseconds")
    .default(probeDefaults.intervalMs)
    .describe("The time between two probes."),
  timeoutMs: integer(1, registryLimits.checkTimeoutMsMax, "milliseconds")
    .default(probeDefaults.timeoutMs)
    .describe("A probe fails after this time."),
  successesBeforePassing: threshold.default(1).describe("Successes in a row until the check passes."),
  failuresBeforeWarning: threshold
    .optional()
    .describe("Failures in a row until the check warns. Default: `failuresBeforeCritical`."),
  failuresBeforeCritical: threshold.default(1).describe("Failures in a row until the check is critical."),
  deregisterAfterMs: integer(1_000, registryLimits.checkTimeMsMax, "milliseconds")
    .optional()
    .describe("The instance is removed when the check has been critical for so long. Default: never."),
};
type GivenProbe = z.output<z.ZodObject<typeof probeFields>>;

/** A field that has no effect is a mistake of the client. */
function refuseIdleFields(given: GivenProbe, context: z.RefinementCtx): void {
  const conditions = [
    ["path", given.kind === "http", "kind is http"],
    // A generated Java client sends an empty map for every kind.
    ["headers", given.kind === "http" || Object.keys(given.headers ?? {}).length === 0, "kind is http"],
    ["grpcService", given.kind === "grpc", "kind is grpc"],
    ["serverName", given.tls, "tls is true"],
    ["skipVerify", given.tls, "tls is true"],
  ] as const;
  for (const [field, holds, condition] of conditions) {
    if (given[field] !== undefined && !holds)
      context.addIssue({ code: "custom", path: [field], message: `may be given only if ${condition}` });
  }
}

export const serviceCheck = strict(probeFields).superRefine(refuseIdleFields).meta({ id: "ServiceCheck" });

const instanceCheck = strict({
  id: text(registryLimits.checkIdChars)
    .optional()
    .describe("Default: the kind, and a number from the second one on."),
  ...probeFields,
})
  .superRefine(refuseIdleFields)
  .meta({ id: "Check" });

/** The fields of a registration. */
export const monitoring = {
  checks: listOf(instanceCheck, 0, registryLimits.checksPerInstance)
    .optional()
    .describe(
      "Health checks that the members run. The instance is `up` only while none is critical. Needs the right `check`.",
    ),
  heartbeats: flag
    .optional()
    .describe(
      "`false`: the instance has no lease, and stays until it is deregistered, or removed by a check.",
    ),
};

export function toMonitoring({
  checks = [],
  heartbeats = true,
}: z.output<z.ZodObject<typeof monitoring>>): Pick<Register, "monitoring"> {
  if (checks.length === 0 && heartbeats) return {};
  const declared = checks.map((given, position) => {
    const number = checks.slice(0, position + 1).filter(({ kind }) => kind === given.kind).length;
    return {
      definition: toProbe(given, given.id ?? (number === 1 ? given.kind : `${given.kind}-${number}`)),
    };
  });
  return { monitoring: { checks: declared, hasLease: heartbeats, node: null } };
}

export function toProbe(given: GivenProbe, id = serviceCheckId): ProbeCheck {
  const { kind, intervalMs, timeoutMs, successesBeforePassing, failuresBeforeCritical } = given;
  const probe = {
    ...probeDefaults,
    id,
    port: given.port ?? null,
    tls: given.tls ? { verify: given.skipVerify !== true, serverName: given.serverName ?? null } : null,
    intervalMs,
    timeoutMs,
    successesBeforePassing,
    failuresBeforeWarning: given.failuresBeforeWarning ?? failuresBeforeCritical,
    failuresBeforeCritical,
    deregisterAfterMs: given.deregisterAfterMs ?? null,
  };
  if (kind === "tcp") return { kind, ...probe };
  if (kind === "grpc") return { kind, ...probe, service: given.grpcService ?? "" };
  const headers = Object.entries(given.headers ?? {});
  return {
    kind,
    ...probe,
    path: given.path ?? "/",
    method: "GET",
    headers,
    body: "",
    followsRedirects: false,
  };
}

// ------------------------------------------------------------------ responses

export function checksJson(instance: Instance): readonly CheckState[] {
  const held = heldChecks(instance);
  return instance.checks.map((check) => checkJson(check, instance.declared, held.includes(check)));
}

/** The mark of an instance names no check. Among TTL checks, the shortest runs out first when a provider falls silent. */
function heldChecks(instance: Instance): readonly Check[] {
  if (ownHold(instance) === null) return [];
  const working = instance.checks.filter(({ result }) => result.status !== "critical");
  const silent = working.filter(({ result }) => result.silentFor.length > 0);
  if (silent.length > 0 || instance.hasLease) return silent;
  const ttlOf = ({ definition }: Check): number => (definition.kind === "ttl" ? definition.ttlMs : Infinity);
  const shortest = Math.min(...working.map(ttlOf));
  return working.filter((check) => check.definition.kind === "ttl" && ttlOf(check) === shortest);
}

function checkJson({ definition, result }: Check, declared: Declaration, isOverdue: boolean): CheckState {
  const { id, name, kind } = definition;
  const { status, output, sinceAt, member, silentFor, isHeld } = result;
  return {
    id,
    name: name === "" ? undefined : name,
    kind,
    target: isProbe(definition) ? targetOf(definition, declared) : undefined,
    intervalMs: isProbe(definition) ? definition.intervalMs : undefined,
    ttlMs: definition.kind === "ttl" ? definition.ttlMs : undefined,
    status,
    output,
    since: new Date(sinceAt).toISOString(),
    member: member ?? undefined,
    silentFor: silentFor.length > 0 ? silentFor : undefined,
    held: isHeld || isOverdue ? true : undefined,
  };
}

const tlsSchemes = { http: "https", tcp: "tls", grpc: "grpcs" } as const;

function targetOf(probe: ProbeCheck, { host, port }: Declaration): string {
  const scheme = probe.tls === null ? probe.kind : tlsSchemes[probe.kind];
  const origin = `${scheme}://${hostAndPort({ host: probe.host ?? host, port: probe.port ?? port })}`;
  if (probe.kind === "http") return origin + withoutQuery(probe.path);
  return probe.kind === "grpc" && probe.service !== "" ? `${origin}/${probe.service}` : origin;
}

/** A query may have a secret, as headers may. */
function withoutQuery(path: string): string {
  return path.split("?", 1)[0]!;
}

export function serviceCheckJson(probe: ProbeCheck): ServiceCheckJson {
  const { kind, port, tls, intervalMs, timeoutMs, deregisterAfterMs } = probe;
  const { successesBeforePassing, failuresBeforeWarning, failuresBeforeCritical } = probe;
  return {
    kind,
    port: port ?? undefined,
    path: probe.kind === "http" ? withoutQuery(probe.path) : undefined,
    headerNames: probe.kind === "http" ? probe.headers.map(([name]) => name) : undefined,
    grpcService: probe.kind === "grpc" && probe.service !== "" ? probe.service : undefined,
    tls: tls !== null,
    skipVerify: tls === null ? undefined : !tls.verify,
    serverName: tls?.serverName ?? undefined,
    intervalMs,
    timeoutMs,
    successesBeforePassing,
    failuresBeforeWarning,
    failuresBeforeCritical,
    deregisterAfterMs: deregisterAfterMs ?? undefined,
  };
}
