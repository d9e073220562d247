/** Maps Nacos' names of namespaces, groups and services to the registry's. */

import { RollcallError } from "../../base/lib/errors.ts";
import { isName, isServiceName, nameRule, serviceNameRule } from "../../base/lib/names.ts";
import type { InstanceKey } from "../../state/registry/model.ts";
import type { Caller } from "../../serving/contract.ts";
import { preview } from "../../serving/input/invalid.ts";

/** The group of services that name none. */
export const defaultGroup = "DEFAULT_GROUP";

const separator = "@@";

/** As clients name it. */
export interface NacosService {
  readonly group: string;
  readonly name: string;
}

/** A service in its namespace. */
export interface Place {
  readonly namespace: string;
  readonly service: NacosService;
}

type Token = Pick<Caller, "namespace">;

/**
 * Clients without a namespace send `public`, or nothing. They get the default namespace of their token. In Nacos, `default`
 * is an id like any other, so it throws `invalid_argument` where it would mean the same as `public`.
 */
export function namespaceOf(token: Token, given: string): string {
  if (given === "default" && token.namespace === "default")
    throw new RollcallError(
      "invalid_argument",
      'The namespace id "default" is reserved, because Rollcall stores "public" under that name. Write "public" for the same data, or choose another id for a separate namespace.',
    );
  return given === "" || given === "public" ? token.namespace : given;
}

/** The same, for a namespace that is to be written to. Throws `invalid_argument`. */
export function readNamespace(token: Token, given: string): string {
  return checkedNamespace(namespaceOf(token, given));
}

function checkedNamespace(namespace: string): string {
  if (isName(namespace)) return namespace;
  throw new RollcallError("invalid_argument", `The namespace ${preview(namespace)} must have ${nameRule}.`);
}

/** How the API for configurations writes a namespace. */
export function tenantOf(token: Token, namespace: string): string {
  return namespace === "default" && token.namespace === "default" ? "" : namespace;
}

/** How the API for services, and all of the admin API, write a namespace. */
export function namespaceIdOf(token: Token, namespace: string): string {
  return tenantOf(token, namespace) || "public";
}

export function placeOf(token: Token, namespace: string, serviceName: string, groupName: string): Place {
  return { namespace: namespaceOf(token, namespace), service: readService(serviceName, groupName) };
}

export function registryPlace({ namespace, service }: Place): Pick<InstanceKey, "namespace" | "service"> {
  return { namespace, service: registryServiceName(service) };
}

/** Throws `invalid_argument` unless the registry could have this service. */
export function checkPlace({ namespace, service }: Place): void {
  checkedNamespace(namespace);
  if (!isServiceName(registryServiceName(service)))
    throw new RollcallError("invalid_argument", `The service name must have ${serviceNameRule}.`);
}

/** Clients may write the group before the name, as `GROUP@@name`. Then `group` is ignored. */
export function readService(given: string, group: string): NacosService {
  const at = given.indexOf(separator);
  if (at < 0) return { group: group || defaultGroup, name: given };
  return { group: given.slice(0, at) || defaultGroup, name: given.slice(at + separator.length) };
}

export function groupedName({ group, name }: NacosService): string {
  return group + separator + name;
}

/** The name in the registry. The default group is left out, so that clients of all protocols find the service. */
export function registryServiceName(service: NacosService): string {
  return service.group === defaultGroup ? service.name : groupedName(service);
}
