/**
 * The facts that Consul has about a service or a node, and that an instance has no field for. They are kept as JSON
 * in the metadata of the instance.
 */

import { effective, type Instance, type InstanceStatus } from "../../registry/model.ts";

/** The open-source Consul has no others. */
export const namespace = "default";

/** The nodes that have checks, or that were registered by themselves, are instances of one service. */
export const nodesPlace = { namespace: "rollcall.consul", service: "nodes" } as const;

/**
 * Keys of metadata. Instances have the first if they were registered through Consul's API; its value is
 * `TaggedAddresses`.
 */
export const marks = {
  consul: "rollcall.consul",
  service: "rollcall.consul.service",
  results: "rollcall.consul.results",
  /** Earlier releases: the id of its only check, unless that is `service:ID`. */
  check: "rollcall.consul.check",
} as const;

export interface KeptCheck {
  readonly id: string;
  readonly name: string;
  readonly notes: string;
  /** `ttl`, `http`, `tcp`, `grpc`, or empty if somebody else runs it. */
  readonly type: string;
  /** For `ttl`. */
  readonly ttlMs?: number | undefined;
  /** `DeregisterCriticalServiceAfter`. */
  readonly removeAfterMs?: number | undefined;
}

export interface ConsulFacts {
  /** As the client registered it. The id of the instance may also have the machine. */
  readonly id: string;
  readonly node: string;
  readonly checks: readonly KeptCheck[];
  /** It gave no address, so clients take that of the node. */
  readonly isAtNode?: boolean | undefined;
  readonly tagOverride?: boolean | undefined;
  readonly warningWeight?: number | undefined;
  readonly region?: string | undefined;
  readonly socketPath?: string | undefined;
  /** A node without an agent: `catalog/register`. */
  readonly isExternal?: boolean | undefined;
}

export const checkStatuses = ["passing", "warning", "critical"] as const;
export type CheckStatus = (typeof checkStatuses)[number];

export interface Result {
  readonly status: CheckStatus;
  readonly output: string;
}

export function isOfAgent(instance: Instance): boolean {
  return markOf(instance, marks.consul) !== undefined;
}

export function markOf({ declared }: Instance, mark: string): string | undefined {
  return declared.metadata.find(([key]) => key === mark)?.[1];
}

/** Instances never change, and every list needs this for each. */
const known = new WeakMap<Instance, ConsulFacts>();

export function keptOf(instance: Instance): ConsulFacts {
  const found = known.get(instance) ?? readKept(instance);
  known.set(instance, found);
  return found;
}

function readKept(instance: Instance): ConsulFacts {
  const { id, service, declared } = instance;
  const { host, port } = declared;
  const kept = readJson(markOf(instance, marks.service)) as Partial<ConsulFacts>;
  if (typeof kept.id === "string" && typeof kept.node === "string" && Array.isArray(kept.checks))
    return kept as ConsulFacts;
  // Registered in another way. So its id may be that of another service, too.
  if (!isOfAgent(instance)) return { id: `${service}:${id}`, node: host, checks: [] };
  // Registered through an earlier release, which wrote the machine behind some ids.
  const [, plain = id, machine = host] = /^(.*)@([^@]+)$/s.exec(id) ?? [];
  const own = [service, `${service}-${port}`, `${service}:${port}`].includes(plain) ? plain : id;
  const [, check = `service:${own}`, node = machine] =
    /^(.*?)(?:@([\d.]+|[^@]*:[^@]*))?$/s.exec(markOf(instance, marks.check) ?? "") ?? [];
  const type = instance.health?.checks ? "http" : "ttl";
  const isChecked = instance.health !== null;
  const only = { id: check || `service:${own}`, name: `Service '${service}' check`, notes: "", type };
  return { id: own, node, checks: isChecked ? [{ ...only, ttlMs: declared.ttlMs }] : [] };
}

/** Metadata can be written through the HTTP API too, so it may be anything. */
export function readJson(text = "{}"): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
  } catch {
    return {};
  }
}

/** The last result of each check. A check without a result of its own follows the status of the instance. */
export function resultsOf(instance: Instance): ReadonlyMap<string, Result> {
  const { checks } = keptOf(instance);
  const status = instance.lapsed ? "down" : instance.declared.status;
  const stored = readJson(markOf(instance, marks.results));
  const isExplained = Object.values(stored).some((result) => isResult(result) && result[0] === "critical");
  const isCritical = status !== "up" && status !== "draining" && !isExplained;
  const isExpired = instance.suspect && status === "down";
  // If the program sends heartbeats, the cluster runs no other checks.
  const hasBeats = checks.some(({ ttlMs }) => ttlMs !== undefined);
  return new Map(
    checks.map(({ id, type, ttlMs }) => {
      const result = stored[id];
      const isLive = hasBeats ? ttlMs !== undefined : type !== "";
      if (isExpired && isLive) return [id, { status: "critical", output: "TTL expired" }];
      if (isResult(result)) return [id, { status: result[0], output: result[1] }];
      return [id, { status: isCritical && (isLive || type === "") ? "critical" : "passing", output: "" }];
    }),
  );
}

/** The same for readers: an operator's override counts more than the checks. */
export function shownResults(instance: Instance): ReadonlyMap<string, Result> {
  const results = resultsOf(instance);
  const status = instance.override?.status ?? "draining";
  if (status === "draining") return results;
  const result = { status: status === "up" ? "passing" : "critical", output: "set by an operator" } as const;
  return new Map([...results.keys()].map((id) => [id, result]));
}

function isResult(value: unknown): value is readonly [CheckStatus, string] {
  return (
    Array.isArray(value) && checkStatuses.includes(value[0] as CheckStatus) && typeof value[1] === "string"
  );
}

/** The status of an instance with these results, and the value of its metadata; null for none. */
export function asDeclared(
  results: ReadonlyMap<string, Result>,
  before: InstanceStatus,
): { readonly status: InstanceStatus; readonly stored: string | null } {
  const all = [...results];
  const isCritical = all.some(([, { status }]) => status === "critical");
  const bad = before === "starting" ? "starting" : "down";
  // An operator who drains an instance does not want it back with the next heartbeat.
  const status = before === "draining" ? before : isCritical ? bad : "up";
  const usual = isCritical ? "critical" : "passing";
  const isUsual = all.every(([, result]) => result.status === usual && result.output === "");
  const stored = Object.fromEntries(all.map(([id, { status: of, output }]) => [id, [of, output]]));
  return { status, stored: isUsual ? null : JSON.stringify(stored) };
}

export function isInMaintenance(instance: Instance): boolean {
  return effective({ ...instance, inherited: null }).status === "draining";
}
