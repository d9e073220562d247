/**
 * Health checks as data: what a check is, and what it found last. `src/member/probes/` runs the probes, and
 * `apply/checks.ts` records their results.
 */

import { coversName, type Grant } from "../../base/lib/access-token.ts";

/** An instance with a `warning` check is still up. */
export const checkStatuses = ["passing", "warning", "critical"] as const;
export type CheckStatus = (typeof checkStatuses)[number];

/**
 * Why a probe got no response. `silent`: nothing came back. `refused`: the connection was refused or reset. `skipped`:
 * the member could not try.
 */
export const noResponses = ["silent", "refused", "skipped"] as const;
export type NoResponse = (typeof noResponses)[number];

export const probeKinds = ["http", "tcp", "grpc"] as const;

/** The id of the check that a service's settings give to each of its instances. No other check may have it. */
export const serviceCheckId = "_service";

/** Some services, named as in the grants of a token. */
export type Reach = readonly Pick<Grant, "namespace" | "prefix" | "isExact">[];

export function reaches(
  reach: Reach | undefined,
  to: { readonly namespace: string; readonly service: string },
): boolean {
  return (
    reach?.some(
      (names) =>
        (names.namespace ?? to.namespace) === to.namespace &&
        coversName({ right: "write", on: "services", ...names }, { name: to.service }),
    ) ?? true
  );
}

interface CheckBase {
  /** Unique among the checks of one instance. */
  readonly id: string;
  /** For people. Both may be empty. */
  readonly name: string;
  readonly notes: string;
  /** The instance is removed when this check has been critical for so long; null for never. */
  readonly deregisterAfterMs: number | null;
  /** For a check of a node: the services that it applies to. Without it, all. */
  readonly reach?: Reach | undefined;
}

export interface ProbeTls {
  /** Whether the certificate must be valid. */
  readonly verify: boolean;
  /** Null for the host. */
  readonly serverName: string | null;
}

interface ProbeBase extends CheckBase {
  /** Null for the host, or the port, of the instance. An IPv6 address has no brackets. */
  readonly host: string | null;
  readonly port: number | null;
  /** Null for plain text. */
  readonly tls: ProbeTls | null;
  readonly intervalMs: number;
  /** May be longer than the interval: the probes of one check never overlap. */
  readonly timeoutMs: number;
  /** Consecutive results before the status changes, as in Consul. At least 1. The first result counts at once. */
  readonly successesBeforePassing: number;
  readonly failuresBeforeWarning: number;
  readonly failuresBeforeCritical: number;
}

/** 2xx is passing, 429 is a warning, and any other status is critical. */
export interface HttpCheck extends ProbeBase {
  readonly kind: "http";
  /** With the query. Begins with a slash. */
  readonly path: string;
  readonly method: string;
  /** A name may be repeated. The values may be secrets, so readers of the registry never get them. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly body: string;
  readonly followsRedirects: boolean;
  /** For a check in plain text that is redirected to https. Without it, the certificate must be valid for the host. */
  readonly redirectTls?: ProbeTls;
}

export interface TcpCheck extends ProbeBase {
  readonly kind: "tcp";
  /** As in Nacos, a refused connection does not wait for `failuresBeforeCritical`. */
  readonly failsAtRefusal?: true;
}

export interface GrpcCheck extends ProbeBase {
  readonly kind: "grpc";
  /** Empty for the server as a whole. */
  readonly service: string;
}

/** A check that members run. */
export type ProbeCheck = HttpCheck | TcpCheck | GrpcCheck;

/** The instance reports the result. The check becomes critical `ttlMs` after the last report. */
export interface TtlCheck extends CheckBase {
  readonly kind: "ttl";
  readonly ttlMs: number;
}

/** Another program reports the result, which stays until its next report. */
export interface ExternalCheck extends CheckBase {
  readonly kind: "external";
}

export type CheckDefinition = ProbeCheck | TtlCheck | ExternalCheck;

export interface CheckResult {
  readonly status: CheckStatus;
  /** The reason. For a probe it never contains what the target sent, apart from a status code. */
  readonly output: string;
  /** The member that probed, or that took the report. Null until the first result. */
  readonly member: string | null;
  /** Cluster time since when the check has this status, or of the registration that restored its interval. */
  readonly since: number;
  /** Since when it has this status, for people: the wall clock, ms since 1970. */
  readonly sinceAt: number;
  /** Members whose probes get no response. Their own network may be broken, so see `isConfirmed`. */
  readonly silentFor: readonly string[];
  /** The check is silent, and mass-expiry protection keeps it from becoming critical for now. */
  readonly isHeld: boolean;
  /** For a silent check of a node: it does not apply to instances that registered after this revision. */
  readonly abandonedAt?: number | undefined;
}

export interface Check {
  readonly definition: CheckDefinition;
  readonly result: CheckResult;
}

/** A check in a registration. */
export interface DeclaredCheck {
  readonly definition: CheckDefinition;
  /**
   * The result until the first real one; without it the check is critical. A check that the instance has already
   * keeps its result, unless it is `external`.
   */
  readonly initial?: Pick<CheckResult, "status" | "output">;
}

/** Spread it into a probe, and override what the user gave. */
export const probeDefaults = {
  name: "",
  notes: "",
  deregisterAfterMs: null,
  host: null,
  port: null,
  tls: null,
  intervalMs: 10_000,
  timeoutMs: 2_000,
  successesBeforePassing: 1,
  failuresBeforeWarning: 1,
  failuresBeforeCritical: 1,
} as const satisfies Omit<ProbeBase, "id">;

export function isProbe(definition: CheckDefinition): definition is ProbeCheck {
  return definition.kind !== "ttl" && definition.kind !== "external";
}

/** Whether the check is critical only because it has no result yet. */
export function isPending({ result }: Check): boolean {
  return result.status === "critical" && result.member === null;
}

export function isFailing({ result }: Pick<Check, "result">): boolean {
  return result.status === "critical" && result.member !== null;
}

/** Whether all voters get no response, so that the fault lies with the target. */
export function isConfirmed(silentFor: readonly string[], voters: readonly string[]): boolean {
  return voters.every((id) => silentFor.includes(id));
}

export const slowestIntervalMs = 60_000;

/**
 * The interval of a failing check grows to a thirtieth of its time in failure, so that long-dead instances cost little.
 * The state machine asks this too, so a change needs a command version.
 */
export function intervalOf({ intervalMs }: ProbeCheck, result: CheckResult, clusterTime: number): number {
  const failedMs = isFailing({ result }) ? clusterTime - result.since : 0;
  // Whole multiples keep the check at its place within the interval.
  return intervalMs * Math.max(1, Math.floor(Math.min(failedMs / 30, slowestIntervalMs) / intervalMs));
}

/** The characters of all texts in a definition. */
export function definitionLength(definition: CheckDefinition): number {
  const named = definition.id.length + definition.name.length + definition.notes.length;
  if (!isProbe(definition)) return named;
  const addressed = named + (definition.host?.length ?? 0) + (definition.tls?.serverName?.length ?? 0);
  if (definition.kind === "tcp") return addressed;
  if (definition.kind === "grpc") return addressed + definition.service.length;
  const { path, method, body, headers, redirectTls } = definition;
  const request = path.length + method.length + body.length + headers.flat().join("").length;
  return addressed + request + (redirectTls?.serverName?.length ?? 0);
}

/** About how much memory the checks take: the same on every member. */
export function checksBytes(checks: readonly Check[]): number {
  let bytes = 0;
  for (const { definition, result } of checks) {
    bytes += 384 + definitionLength(definition) + result.output.length;
    for (const { prefix } of definition.reach ?? []) bytes += 128 + prefix.length;
  }
  return bytes;
}
