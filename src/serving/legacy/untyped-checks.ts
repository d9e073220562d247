/**
 * Checks as releases before the rule `typedChecks` stored them, translated in both directions.
 *
 * There an instance has one lease for all its checks, and its declared status is their result. The targets of probes
 * are JSON in `health.checks`. Consul's services also have their list of checks, and the results, in metadata.
 */

import { unescape } from "node:querystring";
import { z } from "zod";
import { permanentMark, consulMark } from "../../base/lib/reserved.ts";
import { hostAndPort, hostOfUrl } from "../../base/lib/host-and-port.ts";
import {
  checkStatuses,
  isProbe,
  probeDefaults,
  type Check,
  type CheckDefinition,
  type CheckResult,
  type ProbeCheck,
} from "../../state/registry/checks.ts";
import type { Monitoring, Register } from "../../state/registry/commands.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import type { Declaration, Instance, InstanceStatus } from "../../state/registry/model.ts";
import { parseStored } from "../input/json.ts";

export const marks = {
  consul: consulMark,
  service: "rollcall.consul.service",
  results: "rollcall.consul.results",
  /** Before the rule `consulCheckList`: `CHECK@NODE`, for the only check. */
  check: "rollcall.consul.check",
} as const;

export type Results = ReadonlyMap<string, Pick<CheckResult, "status" | "output">>;

/** What the untyped form has no place for. Earlier releases ignore it, and it counts again after the upgrade. */
const laterFields = z.object({
  tls: z.object({ verify: z.boolean(), serverName: z.string().nullable() }).nullable(),
  intervalMs: z.number(),
  timeoutMs: z.number(),
  successesBeforePassing: z.number(),
  failuresBeforeWarning: z.number(),
  failuresBeforeCritical: z.number(),
  followsRedirects: z.boolean().default(true),
});

const named = { check: z.string().optional(), later: laterFields.optional() };
const url = z.string().refine((text) => URL.canParse(text));
const target = z.discriminatedUnion("kind", [
  z.object({ ...named, kind: z.literal("tcp"), host: z.string(), port: z.number() }),
  z.object({ ...named, kind: z.literal("grpc"), origin: url, service: z.string(), verify: z.boolean() }),
  z.object({
    ...named,
    kind: z.literal("http"),
    url,
    method: z.string(),
    headers: z.record(z.string(), z.array(z.string())),
    body: z.string(),
    verify: z.boolean(),
  }),
]);
type Target = z.output<typeof target>;

const probes = z.object({ intervalMs: z.number(), timeoutMs: z.number(), targets: z.array(target) });
type Probes = z.output<typeof probes>;

const listedCheck = z.object({
  id: z.string(),
  name: z.string(),
  notes: z.string(),
  type: z.string(),
  ttlMs: z.number().optional(),
  removeAfterMs: z.number().optional(),
});
type ListedCheck = z.output<typeof listedCheck>;

const consulService = z.looseObject({ node: z.string(), checks: z.array(listedCheck).default([]) });
const storedResults = z.record(z.string(), z.tuple([z.enum(checkStatuses), z.string()]));

/** Metadata can be written through the HTTP API too, so it may be anything. */
function parse<Value>(schema: z.ZodType<Value>, text: string | undefined): Value | undefined {
  return text === undefined || text === "" ? undefined : parseStored(text, schema);
}

export function markOf({ metadata }: Pick<Declaration, "metadata">, mark: string): string | undefined {
  return metadata.find(([key]) => key === mark)?.[1];
}

export function isUntyped({ hasLease, health, declared }: Instance): boolean {
  if (!hasLease) return false;
  if (health !== null && health.checks !== "") return true;
  if (markOf(declared, marks.consul) === undefined) return false;
  return (
    health !== null || (markOf(declared, marks.service) ?? markOf(declared, permanentMark[0])) !== undefined
  );
}

// ------------------------------------------------------------------ reading

/** The checks and the node of an untyped instance. */
export function readUntyped(instance: Instance): { readonly checks: Check[]; readonly node: string | null } {
  const run = parse(probes, instance.health?.checks);
  const { node, checks: listed } = listOf(instance, run);
  const stored = new Map(
    Object.entries(parse(storedResults, markOf(instance.declared, marks.results)) ?? {}),
  );
  const { status } = instance.declared;
  const isOverdue = instance.lapsed || (instance.suspect && status === "down");
  const isExplained = [...stored.values()].some(([of]) => of === "critical");
  const isCritical = status !== "up" && status !== "draining" && !isExplained;
  const checks = listed.map((one, position): Check => {
    const definition = definitionOf(one, run, position);
    const isRun = definition.kind !== "external";
    const usual = isCritical && (isRun || one.type === "") ? "critical" : "passing";
    const overdue = definition.kind === "ttl" ? "TTL expired" : "the check has not passed in time";
    const [of, output] =
      isOverdue && isRun ? (["critical", overdue] as const) : (stored.get(one.id) ?? [usual, ""]);
    const unknown = { member: null, since: 0, sinceAt: instance.registeredAt, silentFor: [], isHeld: false };
    return { definition, result: { status: of, output, ...unknown } };
  });
  return { checks, node };
}

function listOf(instance: Instance, run: Probes | undefined): { node: string | null; checks: ListedCheck[] } {
  const { id, service, declared, health } = instance;
  const kept = parse(consulService, markOf(declared, marks.service));
  if (kept !== undefined) return kept;
  const type = run?.targets[0]?.kind ?? "ttl";
  if (markOf(declared, marks.consul) === undefined)
    return { node: null, checks: [{ id: type, name: "", notes: "", type }] };
  // Before the rule `consulCheckList`, some ids have the machine behind them.
  const [, plain = id, machine = declared.host] = /^(.*)@([^@]+)$/s.exec(id) ?? [];
  const own = [service, `${service}-${declared.port}`, `${service}:${declared.port}`].includes(plain)
    ? plain
    : id;
  const [, check, node = machine] =
    /^(.*?)(?:@([\d.]+|[^@]*:[^@]*))?$/s.exec(markOf(declared, marks.check) ?? "") ?? [];
  if (health === null) return { node, checks: [] };
  const only = { id: check || `service:${own}`, name: `Service '${service}' check`, notes: "", type };
  const removal = health.keepDownMs > 0 && health.keepDownMs < registryLimits.ttlMsMax;
  const times = {
    ttlMs: run ? undefined : declared.ttlMs,
    removeAfterMs: removal ? health.keepDownMs : undefined,
  };
  return { node, checks: [{ ...only, ...times }] };
}

/** A probe beside a TTL check was never run, and its target was not kept. So it becomes an external check. */
function definitionOf(listed: ListedCheck, run: Probes | undefined, position: number): CheckDefinition {
  const { id, name, notes, ttlMs, removeAfterMs = null } = listed;
  const common = { id, name, notes, deregisterAfterMs: removeAfterMs };
  if (ttlMs !== undefined) return { kind: "ttl", ...common, ttlMs };
  const found = run?.targets.find(({ check }, i) => check === id || (check === undefined && i === position));
  if (run === undefined || found === undefined) return { kind: "external", ...common };
  const { followsRedirects = true, ...later } = found.later ?? {};
  const probe = { ...probeDefaults, ...common, intervalMs: run.intervalMs, timeoutMs: run.timeoutMs };
  if (found.kind === "tcp")
    return { kind: "tcp", ...probe, host: found.host, port: found.port || null, ...later };
  const address = new URL(found.kind === "http" ? found.url : found.origin);
  const isTls = address.protocol === "https:";
  const endpoint = {
    host: hostOfUrl(address),
    port: Number(address.port || (isTls ? 443 : 80)) || null,
    tls: isTls ? { verify: found.verify, serverName: null } : null,
  };
  if (found.kind === "grpc") return { kind: "grpc", ...probe, ...endpoint, service: found.service, ...later };
  const headers = Object.entries(found.headers).flatMap(([of, values]) =>
    values.map((one) => [of, one] as const),
  );
  const request = { path: address.pathname + address.search, method: found.method, body: found.body };
  return {
    kind: "http",
    ...probe,
    ...endpoint,
    ...request,
    headers: [...headers, ...loginOf(address)],
    followsRedirects,
    ...(!isTls && !found.verify && { redirectTls: { verify: false, serverName: null } }),
    ...later,
  };
}

function loginOf({ username, password }: URL): (readonly [string, string])[] {
  if (username === "" && password === "") return [];
  const login = Buffer.from(unescape(`${username}:${password}`));
  return [["Authorization", `Basic ${login.toString("base64")}`]];
}

// ------------------------------------------------------------------ writing

/** A registration in the untyped form. `results` are its check results, and `before` is its previous status. */
export function writeUntyped(
  { monitoring, ...command }: Register & { readonly monitoring: Monitoring },
  results: Results,
  before: InstanceStatus,
): Register {
  const definitions = monitoring.checks.map(({ definition }) => definition);
  const upkeep = upkeepOf(definitions, command.declared);
  const idle = upkeep?.health.checks ? [] : definitions.filter(isProbe);
  const passing = idle.map(({ id }) => [id, { status: "passing", output: "" }] as const);
  const { status, stored } = declaredResults(new Map([...results, ...passing]), before);
  const metadata = new Map(command.declared.metadata);
  const service = parse(consulService, metadata.get(marks.service));
  if (service !== undefined) {
    metadata.set(marks.service, JSON.stringify({ ...service, checks: definitions.map(listedCheckOf) }));
    if (stored === null) metadata.delete(marks.results);
    else metadata.set(marks.results, stored);
  }
  if (upkeep === null) metadata.set(...permanentMark);
  else metadata.delete(permanentMark[0]);
  const ttlMs = upkeep?.ttlMs ?? registryLimits.ttlMsMax;
  const declared = { ...command.declared, metadata: [...metadata], status, ttlMs };
  return { ...command, declared, ...(upkeep !== null && { health: upkeep.health }) };
}

/** The declared status of an instance with these results, and the value of `marks.results`; null for none. */
export function declaredResults(
  results: Results,
  before: InstanceStatus,
): { readonly status: InstanceStatus; readonly stored: string | null } {
  const all = [...results];
  const isCritical = all.some(([, { status }]) => status === "critical");
  const bad = before === "starting" ? "starting" : "down";
  const status = before === "draining" ? before : isCritical ? bad : "up";
  const usual = isCritical ? "critical" : "passing";
  const isUsual = all.every(([, result]) => result.status === usual && result.output === "");
  const stored = Object.fromEntries(all.map(([id, result]) => [id, [result.status, result.output]]));
  return { status, stored: isUsual ? null : JSON.stringify(stored) };
}

function listedCheckOf(definition: CheckDefinition): ListedCheck {
  const { id, name, notes, kind, deregisterAfterMs } = definition;
  const ttlMs = definition.kind === "ttl" ? definition.ttlMs : undefined;
  return {
    id,
    name,
    notes,
    type: kind === "external" ? "" : kind,
    ttlMs,
    removeAfterMs: deregisterAfterMs ?? undefined,
  };
}

/** TTL checks give the instance its lease. Without one, the leader renews it when all probes pass. */
function upkeepOf(
  definitions: readonly CheckDefinition[],
  declared: Declaration,
): { readonly ttlMs: number; readonly health: NonNullable<Register["health"]> } | null {
  const { ttlMsMin, ttlMsMax } = registryLimits;
  const keepDownMs = Math.min(ttlMsMax, ...definitions.map((one) => one.deregisterAfterMs ?? ttlMsMax));
  const ttls = definitions.flatMap((one) => (one.kind === "ttl" ? one.ttlMs : []));
  if (ttls.length > 0)
    return { ttlMs: Math.min(Math.max(ttlMsMin, ...ttls), ttlMsMax), health: { keepDownMs, checks: "" } };
  const toRun = definitions.filter(isProbe);
  if (toRun.length === 0) return null;
  const intervalMs = Math.min(3_600_000, ...toRun.map((one) => one.intervalMs));
  const timeoutMs = Math.max(...toRun.map((one) => one.timeoutMs));
  const targets = toRun.map((one) => targetOf(one, declared));
  const checks = JSON.stringify({ intervalMs, timeoutMs, targets } satisfies Probes);
  // One round may fail, and a new leader needs time to begin.
  return { ttlMs: 2 * intervalMs + toRun.length * timeoutMs + 5_000, health: { keepDownMs, checks } };
}

function targetOf(check: ProbeCheck, declared: Declaration): Target {
  const address = { host: check.host ?? declared.host, port: check.port ?? declared.port };
  const common = { check: check.id, later: laterFields.parse(check) };
  if (check.kind === "tcp") return { kind: "tcp", ...address, ...common };
  const origin = `${check.tls === null ? "http" : "https"}://${hostAndPort(address)}`;
  const verify = (check.tls ?? (check.kind === "http" ? check.redirectTls : null))?.verify ?? true;
  if (check.kind === "grpc") return { kind: "grpc", origin, service: check.service, verify, ...common };
  const grouped = [...Map.groupBy(check.headers, ([name]) => name)];
  const headers = Object.fromEntries(grouped.map(([name, pairs]) => [name, pairs.map(([, value]) => value)]));
  const { method, body } = check;
  return { kind: "http", url: origin + check.path, method, headers, body, verify, ...common };
}
