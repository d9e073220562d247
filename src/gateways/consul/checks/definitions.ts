/**
 * Translates the checks of a registration to the lease and the health rules of its instance. A check by TTL gives the
 * instance its lease. Without one, the cluster runs the other checks, and each time they pass it renews the lease.
 */

import { z } from "zod";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import { registryLimits } from "../../../registry/limits.ts";
import type { HealthRules, Instance } from "../../../registry/model.ts";
import { durationMs } from "../duration.ts";
import { durationField, fields, flagField, textField, textsField } from "../fields.ts";
import { checkStatuses, keptOf, type CheckStatus, type KeptCheck, type Result } from "../kept.ts";
import { seenFrom } from "../machine.ts";
import type { Target } from "./probe.ts";

export const check = fields({
  ID: textField,
  CheckID: textField,
  Name: textField,
  Notes: textField,
  ServiceID: textField,
  Status: z.enum(["", ...checkStatuses]).nullish(),
  TTL: durationField,
  HTTP: textField,
  Method: textField,
  Header: z.record(z.string(), z.array(z.string())).nullish(),
  Body: textField,
  TCP: textField,
  GRPC: textField,
  GRPCUseTLS: flagField,
  TLSSkipVerify: flagField,
  Interval: durationField,
  Timeout: durationField,
  DeregisterCriticalServiceAfter: durationField,
  Args: textsField,
  Script: textField,
  DockerContainerID: textField,
  UDP: textField,
  H2PING: textField,
  OSService: textField,
  AliasNode: textField,
  AliasService: textField,
});
export type Check = z.output<typeof check>;

/** A check with everything that is needed to run it. */
export interface Rule extends KeptCheck {
  /** Null: the program reports the results itself. */
  readonly target: Target | null;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** Until the first result. */
  readonly status: CheckStatus;
  /** From whoever runs the check, and registers it again with each result. */
  readonly result?: Result;
}

/** The checks that the leader runs for an instance. */
export interface ChecksToRun {
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** `check`: its id. Earlier releases wrote none. */
  readonly targets: readonly (Target & { readonly check?: string })[];
}

const limits = { checksMax: 16, intervalMsMin: 1_000, intervalMsMax: 3_600_000, timeoutMsMax: 10_000 };
const intervalMsDefault = 10_000;
/** As in Consul: a service that comes back within a minute must not have to register again. */
const removeAfterMsMin = 60_000;

interface Owner {
  /** The beginning of the ids of checks without one: `service:web-1`. */
  readonly prefix: string;
  readonly name: string;
  /** The machine that registers them. */
  readonly machine: string;
}

/** Those of a registration, which may have one and a list. */
export function checksIn<Given>({
  Check: one,
  Checks: list,
}: {
  readonly Check?: Given | null | undefined;
  readonly Checks?: readonly Given[] | null | undefined;
}): Given[] {
  return [...(one ? [one] : []), ...(list ?? [])];
}

/** Throws `invalid_argument` for checks that cannot work here. */
export function rulesOf(checks: readonly Check[], { prefix, name, machine }: Owner): Rule[] {
  const given = checks.filter(isMeant);
  return given.map((one, i) => {
    const ttlMs = durationMs(one.TTL, "/Check/TTL") ?? 0;
    const target = ttlMs > 0 ? null : targetOf(one, machine);
    const after = "DeregisterCriticalServiceAfter";
    const removeAfterMs = durationMs(one[after], `/Check/${after}`) ?? 0;
    const { ttlMsMin, ttlMsMax } = registryLimits;
    return {
      id: one.CheckID || one.ID || (given.length > 1 ? `${prefix}:${i + 1}` : prefix),
      name: one.Name || name,
      notes: one.Notes,
      type: target?.kind ?? "ttl",
      ...(ttlMs > 0 && { ttlMs: clamp(ttlMs, ttlMsMin, ttlMsMax) }),
      ...(removeAfterMs > 0 && { removeAfterMs: clamp(removeAfterMs, removeAfterMsMin, ttlMsMax) }),
      target,
      intervalMs: durationMs(one.Interval, "/Check/Interval") || intervalMsDefault,
      timeoutMs: durationMs(one.Timeout, "/Check/Timeout") || limits.timeoutMsMax,
      status: one.Status || "critical",
    };
  });
}

/** Go's clients may send a check without any content, which stands for none. */
function isMeant(given: Check): boolean {
  return Object.values(given).some((value) =>
    typeof value === "object" ? Object.keys(value ?? {}).length > 0 : Boolean(value),
  );
}

/** The checks that an instance has. */
export function rulesIn(instance: Instance): Rule[] {
  const checks = instance.health?.checks ?? "";
  const { targets, intervalMs, timeoutMs } =
    checks === "" ? { targets: [], intervalMs: 0, timeoutMs: 0 } : (JSON.parse(checks) as ChecksToRun);
  return keptOf(instance).checks.map((kept, i) => {
    const target = targets.find(({ check: id }) => id === kept.id) ?? targets[i] ?? null;
    return { ...kept, target, intervalMs, timeoutMs, status: "critical" };
  });
}

/** The lease of an instance with these checks. Null: none of them can end, so it stays until it is deregistered. */
export function upkeepOf(
  rules: readonly Rule[],
): { readonly ttlMs: number; readonly health: HealthRules } | null {
  if (rules.length > limits.checksMax) throw wrong(`may be at most ${limits.checksMax}`);
  const { ttlMsMax } = registryLimits;
  // Consul keeps a service that has no such time forever. Here it is a day.
  const keepDownMs = Math.min(...rules.map(({ removeAfterMs }) => removeAfterMs ?? ttlMsMax), ttlMsMax);
  const ttlMs = Math.max(...rules.map((rule) => rule.ttlMs ?? 0), 0);
  if (ttlMs > 0) return { ttlMs, health: { keepDownMs, checks: "" } };
  const toRun = rules.filter(({ target }) => target !== null);
  if (toRun.length === 0) return null;
  const { intervalMsMin, intervalMsMax, timeoutMsMax } = limits;
  const intervalMs = clamp(Math.min(...toRun.map((rule) => rule.intervalMs)), intervalMsMin, intervalMsMax);
  const timeoutMs = clamp(
    Math.min(...toRun.map((rule) => rule.timeoutMs)),
    1,
    Math.min(intervalMs, timeoutMsMax),
  );
  const targets = toRun.map(({ target, id }) => ({ ...target!, check: id }));
  const checks = JSON.stringify({ intervalMs, timeoutMs, targets } satisfies ChecksToRun);
  // One check may fail, and a new leader needs time to begin.
  return { ttlMs: 2 * intervalMs + toRun.length * timeoutMs + 5_000, health: { keepDownMs, checks } };
}

/** Checks that only an agent on the same machine could run. */
const kindsElsewhere = [
  "Args",
  "Script",
  "DockerContainerID",
  "UDP",
  "H2PING",
  "OSService",
  "AliasNode",
  "AliasService",
] as const;

function targetOf(given: Check, machine: string): Target {
  const verify = !given.TLSSkipVerify;
  if (given.HTTP !== "") {
    const url = parseUrl(given.HTTP, machine);
    if (!/^https?:$/.test(url.protocol)) throw wrong("must have an HTTP address with http://");
    const { Method, Header, Body: body } = given;
    return { kind: "http", url: url.href, method: Method || "GET", headers: Header ?? {}, body, verify };
  }
  if (given.TCP !== "") {
    const { hostname, port } = parseUrl(`tcp://${given.TCP}`, machine);
    if (port === "") throw wrong("must have a TCP address of the form HOST:PORT");
    return { kind: "tcp", host: hostname.replaceAll(/[[\]]/g, ""), port: Number(port) };
  }
  if (given.GRPC === "") {
    const kind = kindsElsewhere.find((name) => given[name].length > 0);
    const why = kind === undefined ? "" : `: the members run no checks by ${kind}`;
    throw wrong(`must have one of TTL, HTTP, TCP and GRPC${why}`);
  }
  const [address = "", service = ""] = given.GRPC.split(/\/(.*)/s);
  const { origin } = parseUrl(`${given.GRPCUseTLS ? "https" : "http"}://${address}`, machine);
  if (service.length > 100) throw wrong("may name a gRPC service of at most 100 characters");
  return { kind: "grpc", origin, service, verify };
}

function parseUrl(url: string, machine: string): URL {
  // Fabio writes an IPv4 address in brackets, and Go accepts that.
  const parsed = URL.parse(url.replace(/^(\w+:\/\/)\[([\d.]+)\]/, "$1$2"));
  if (parsed === null) throw wrong(`has an address that is not valid: ${url.slice(0, 100)}`);
  return seenFrom(parsed, machine);
}

function wrong(detail: string): Error {
  return invalidArgument([{ pointer: "/Check", detail }]);
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(Math.max(value, min), max);
}
