/** Paths and query strings of the HTTP API. */

import type { DiscoverQuery, Revision, WatchQuery } from "../types.ts";

export interface InstanceName {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
}

/** An instance as a program has named it. Without a namespace, it is in the default namespace of the token. */
export interface GivenName extends Omit<InstanceName, "namespace"> {
  readonly namespace: string | undefined;
}

/** For the library, where `default` is a namespace like any other. */
export function exactInstancesPath(namespace: string | undefined, service: string): string {
  return `${exactServicesPath(namespace)}/${encodeURIComponent(service)}/instances`;
}

export function exactInstancePath(name: GivenName): string {
  return `${exactInstancesPath(name.namespace, name.service)}/${encodeURIComponent(name.id)}`;
}

export function exactServicesPath(namespace: string | undefined): string {
  return namespace === undefined
    ? "/v1/services"
    : `/v1/namespaces/${encodeURIComponent(namespace)}/services`;
}

/** In commands, links and the console, `default` stands for the token's namespace. The next four paths follow that. */
export function namedNamespace(namespace: string | undefined): string | undefined {
  return namespace === "default" ? undefined : namespace;
}

export function servicesPath(namespace: string): string {
  return exactServicesPath(namedNamespace(namespace));
}

export function servicePath(namespace: string, service: string): string {
  return `${servicesPath(namespace)}/${encodeURIComponent(service)}`;
}

export function instancesPath(namespace: string, service: string): string {
  return `${servicePath(namespace, service)}/instances`;
}

export function instancePath(name: InstanceName): string {
  return `${instancesPath(name.namespace, name.service)}/${encodeURIComponent(name.id)}`;
}

/** A revision with the name of its cluster, so that no other cluster takes it for one of its own. */
export function revisionOf(cluster: string, revision: number): Revision {
  return cluster === "" ? revision : `${cluster}:${revision}`;
}

type Parameter = string | number | readonly string[] | undefined;

/** Empty, or with its question mark. A list repeats its parameter. Undefined parameters are left out. */
export function queryString(parameters: Readonly<Record<string, Parameter>>): string {
  const pairs = Object.entries(parameters).flatMap(([name, value]) => {
    if (value === undefined) return [];
    const values = Array.isArray(value) ? (value as readonly string[]) : [String(value)];
    return values.map((one) => `${encodeURIComponent(name)}=${encodeURIComponent(one)}`);
  });
  return pairs.length === 0 ? "" : `?${pairs.join("&")}`;
}

/**
 * The member gives up after this share of the client's timeout, so that the client gets its response instead of a
 * timeout.
 */
const memberShareOfTimeout = 0.9;
const memberTimeoutMsMax = 60_000;

/** The path of a write, with the time that the member has for it. `timeoutMs`: how long the client waits. */
export function withTimeout(path: string, timeoutMs: number): string {
  const memberMs = Math.max(1, Math.min(Math.floor(timeoutMs * memberShareOfTimeout), memberTimeoutMsMax));
  return `${path}${path.includes("?") ? "&" : "?"}timeoutMs=${memberMs}`;
}

/** Passes on what it does not know: the registry refuses it, and says what was probably meant. */
export function discoverParameters(query: DiscoverQuery): Readonly<Record<string, Parameter>> {
  const {
    namespace: _namespace,
    signal: _signal,
    timeoutMs: _timeoutMs,
    tags,
    metadata = {},
    ...others
  } = query;
  const pairs = Object.entries(metadata).map(([key, value]) => [`meta.${key}`, value]);
  return { tag: tags, ...(Object.fromEntries(pairs) as Record<string, string>), ...others };
}

export function watchPath({ signal: _signal, services, prefixes, ...others }: WatchQuery): string {
  return `/v1/watch${queryString({ service: services, prefix: prefixes, ...others })}`;
}
