/**
 * Reads checks as releases before the rule `typedChecks` stored them.
 *
 * There an instance has one lease for all its checks, and its declared status is their result. The targets of probes
 * are JSON in `health.checks`. Consul's services also have their list of checks, and the results, in metadata.
 */

import { unescape } from "node:querystring";
import { z } from "zod";
import { hostOfUrl } from "../../../base/lib/host-and-port.ts";
import { parseStored } from "../../../base/lib/parse-stored.ts";
import { consulMark, consulServiceMark, markOf } from "../../../base/lib/reserved.ts";
import {
  checkStatuses,
  probeDefaults,
  type Check,
  type CheckDefinition,
} from "../../../state/registry/checks.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import type { Instance } from "../../../state/registry/model.ts";

export const untypedMarks = {
  results: "rollcall.consul.results",
  /** Before the rule `consulCheckList`: `CHECK@NODE`, for the only check. */
  check: "rollcall.consul.check",
} as const;

/** What the untyped form has no place for. Later releases added it while they ran beside such a release. */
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

/** The checks and the node of an untyped instance. */
export function readUntyped(instance: Instance): { readonly checks: Check[]; readonly node: string | null } {
  const run = parse(probes, instance.health?.checks);
  const { node, checks: listed } = listOf(instance, run);
  const stored = new Map(
    Object.entries(parse(storedResults, markOf(instance.declared, untypedMarks.results)) ?? {}),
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
  const kept = parse(consulService, markOf(declared, consulServiceMark));
  if (kept !== undefined) return kept;
  const type = run?.targets[0]?.kind ?? "ttl";
  if (markOf(declared, consulMark) === undefined)
    return { node: null, checks: [{ id: type, name: "", notes: "", type }] };
  // Before the rule `consulCheckList`, some ids have the machine behind them.
  const [, plain = id, machine = declared.host] = /^(.*)@([^@]+)$/s.exec(id) ?? [];
  const own = [service, `${service}-${declared.port}`, `${service}:${declared.port}`].includes(plain)
    ? plain
    : id;
  const [, check, node = machine] =
    /^(.*?)(?:@([\d.]+|[^@]*:[^@]*))?$/s.exec(markOf(declared, untypedMarks.check) ?? "") ?? [];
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
