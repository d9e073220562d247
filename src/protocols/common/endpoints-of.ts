/**
 * Programs of kratos and brpc can have several addresses, such as `grpc://10.0.0.7:9000` and `http://10.0.0.7:8000`.
 * The first is that of the instance. If there are others, all of them are in its metadata.
 */

import { hostAndPort } from "../../base/lib/host-and-port.ts";
import type { Declaration } from "../../state/registry/model.ts";

export function endpointsMetadata(endpoints: readonly string[]): { readonly endpoints?: string } {
  return endpoints.length > 1 ? { endpoints: endpoints.join(" ") } : {};
}

export function endpointsOf(declared: Declaration): readonly string[] {
  return storedEndpoints(declared) ?? [usualEndpoint(declared)];
}

/** Null if the metadata has none. To a program of another protocol, `endpoints` may mean something else. */
export function storedEndpoints({ metadata }: Pick<Declaration, "metadata">): readonly string[] | null {
  const all = metadata.find(([key]) => key === "endpoints")?.[1].split(" ");
  return all?.every(isEndpoint) === true ? all : null;
}

export function usualEndpoint({ scheme, host, port }: Pick<Declaration, "scheme" | "host" | "port">): string {
  return `${scheme ?? "grpc"}://${hostAndPort({ host, port })}`;
}

/** A URL, or a host and a port with anything after them. */
export function isEndpoint(text: string): boolean {
  return /^(?:[a-z][a-z0-9+.-]*:\/\/\S+|[^\s/?]+:\d{1,5}(?:[/?]\S*)?)$/i.test(text);
}
