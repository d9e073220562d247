/** The rights that a command needs. Every write of a limited token is checked here, whatever its protocol. */

import { isDeepStrictEqual } from "node:util";
import type { KeyRange, Operation, Put, TransactionParts } from "../state/keyspace/model.ts";
import type { AccessRight } from "../base/lib/access-token.ts";
import type { Command } from "../state/machine/commands.ts";
import { isProbe, type DeclaredCheck } from "../state/registry/checks.ts";
import { isNode, nodesPlace, type InstanceKey } from "../state/registry/model.ts";
import type { Caller } from "./contract.ts";
import { rangeResource } from "./key-resources.ts";
import { checksOf } from "./legacy/any-version.ts";
import { marks } from "./legacy/untyped-checks.ts";
import { servicesAt, servicesBeside } from "./provider-keys.ts";
import { clusterResource, serviceResource, type Resource } from "./rights.ts";

/** `see`: any right on the resource is enough. */
export type Need = readonly [right: AccessRight | "see", resource: Resource];

type Writer = Pick<Caller, "core" | "rights">;

/**
 * `onServices`: the right for changes of services. The request's policy chooses it, because protocols differ in who
 * may override an instance.
 */
export function needsOf(command: Command, onServices: AccessRight, by: Writer): readonly Need[] {
  return [...needsOfSubject(command, onServices, by), ...needsOfNodes(command, onServices, by)];
}

function needsOfSubject(command: Command, onServices: AccessRight, by: Writer): readonly Need[] {
  switch (command.kind) {
    case "register": {
      const service = serviceResource(command);
      const isProbed =
        command.monitoring?.checks.some(({ definition }) => isProbe(definition)) ??
        Boolean(command.health?.checks);
      const needs: Need[] = [[onServices, service], ...needsOfAddress(by, command, command.declared)];
      // A probe makes members open connections.
      return isProbed ? [...needs, ["check", service]] : needs;
    }
    case "patch":
      return [[onServices, serviceResource(command)], ...needsOfAddress(by, command, command.changes)];
    case "setSettings": {
      const rights = command.changes.check ? [onServices, "check" as const] : [onServices];
      return rights.map((right) => [right, serviceResource(command)]);
    }
    case "reportChecks":
      return command.reports.map((key) => [onServices, serviceResource(key)]);
    case "renewOne":
    case "deregister":
    case "setOverride":
    case "removeService":
      return [[onServices, serviceResource(command)]];
    case "presence":
      return command.instances.map((key) => [onServices, serviceResource(key)]);
    case "batch":
      return command.operations.flatMap((operation) => needsOf(operation, onServices, by));
    case "transaction":
      return needsOfTransaction(by, command);
    case "grantLease":
    case "renewLease":
    case "revokeLease":
      return [];
    case "addToken":
    case "rotateToken":
    case "changeToken":
    case "removeToken":
    case "setAnonymous":
      return [["admin", clusterResource]];
    case "setQuota":
    case "recordAction":
    case "renew":
    case "expire":
      return [["operate", clusterResource]];
  }
}

/** Services inherit the status of their node. So a write that can take a node down needs the right on each of them. */
function needsOfNodes(command: Command, right: AccessRight, by: Writer): readonly Need[] {
  if (command.kind === "reportChecks")
    return command.reports.flatMap((one) => (isHealthy(one.outcome) ? [] : onNode(by, right, one)));
  if (command.kind === "presence") return command.instances.flatMap((one) => onNode(by, right, one));
  if (command.kind === "setSettings") {
    // The check of a service runs on each of its instances.
    if (!command.changes.check || !isNode({ ...command, id: "" })) return [];
    const nodes = by.core.own.view.instances(nodesPlace.namespace, nodesPlace.service);
    return nodes.flatMap((node) => onNode(by, right, node));
  }
  if (
    command.kind === "register" &&
    command.monitoring?.hasLease === false &&
    command.declared.status === "up"
  )
    return needsOfChecks(by, command, command.monitoring.checks);
  return "service" in command && "id" in command ? onNode(by, right, command) : [];
}

/**
 * The services that these checks can take down, if `key` is a node. A check that the node has already needs no right, so
 * a program can repeat its registration after another team has come to its machine.
 */
export function needsOfChecks(
  by: Writer,
  key: InstanceKey,
  checks: readonly DeclaredCheck[],
): readonly Need[] {
  if (!isNode(key)) return [];
  const node = by.core.own.view.instance(key);
  const present = new Map((node === null ? [] : checksOf(node)).map((one) => [one.definition.id, one]));
  const isHarmless = ({ definition, initial }: DeclaredCheck): boolean => {
    const before = present.get(definition.id);
    if (definition.kind !== "external") return isDeepStrictEqual(definition, before?.definition);
    const isCritical = before?.definition.kind === "external" && before.result.status === "critical";
    return isCritical || isHealthy(initial?.status);
  };
  return checks.every(isHarmless) ? [] : onNode(by, "write", key);
}

function isHealthy(status: string | undefined): boolean {
  return status === "passing" || status === "warning";
}

function onNode({ core }: Pick<Writer, "core">, right: AccessRight, key: InstanceKey): readonly Need[] {
  return isNode(key) ? core.own.view.instancesOn(key.id).map((one) => [right, serviceResource(one)]) : [];
}

/** Eureka's clients find a service by these, and ignore case. */
const virtualAddresses = ["rollcall.eureka.vipAddress", "rollcall.eureka.secureVipAddress"];
/** No address. Spring Cloud sends `unknown` for a program without a name. */
const noAddresses = ["", "unknown"];

/** The other services whose consumers arrive at this instance's address. */
export function needsOfAddress(
  { core }: Writer,
  key: InstanceKey,
  {
    host,
    metadata,
  }: {
    readonly host?: string | undefined;
    readonly metadata?: readonly (readonly [string, string | null])[] | null | undefined;
  },
): readonly Need[] {
  const needs = (metadata ?? [])
    .filter(([name]) => virtualAddresses.includes(name))
    .flatMap(([, addresses]) => (addresses ?? "").split(",").map((address) => folded(address.trim())))
    .filter((service) => !noAddresses.includes(service) && service !== folded(key.service))
    .map((service): Need => ["write", serviceResource({ namespace: key.namespace, service })]);
  const { view } = core.own;
  if (!isNode(key) || host === undefined || view.instance(key)?.declared.host === host) return needs;
  // The probes of a node follow its address, and may fail there.
  if (view.instance(key)?.checks.some(({ definition }) => isProbe(definition)))
    return [...needs, ...onNode({ core }, "write", key)];
  // A Consul service without an address of its own has that of its node.
  const moved = view
    .instancesOn(key.id)
    .filter(({ declared }) => declared.host !== host && declared.metadata.some(isAtNode));
  return [...needs, ...moved.map((one): Need => ["write", serviceResource(one)])];
}

/** As Java compares them: some letters have the same capital. */
function folded(name: string): string {
  return name.toUpperCase().toLowerCase();
}

function isAtNode([key, facts]: readonly [string, string]): boolean {
  return key === marks.service && facts.includes('"isAtNode":true');
}

/** The rights that both branches need, whichever is taken. */
function needsOfTransaction(by: Writer, { compare, success, failure }: TransactionParts): readonly Need[] {
  return [...onKeys("see", compare), ...[...success, ...failure].flatMap((one) => needsOfOperation(by, one))];
}

function needsOfOperation(by: Writer, operation: Operation): readonly Need[] {
  switch (operation.kind) {
    case "branch":
      return needsOfTransaction(by, operation);
    case "check":
      return onKeys("see", operation.comparisons);
    case "read":
      return onKeys("see", [operation]);
    case "delete":
    case "put":
      return [...onKeys("write", [operation]), ...needsOfProviderKey(by, operation)];
  }
}

/** The services whose consumers read a key that is written or deleted. */
export function needsOfProviderKey(
  by: Writer,
  key: Pick<Put, "name" | "value" | "instance">,
): readonly Need[] {
  const announced = key.instance === undefined ? [] : [serviceResource(key.instance)];
  const atPath = servicesAt(key);
  const read = atPath.length > 0 ? atPath : servicesBeside(by, key);
  return [...announced, ...read].map((service) => ["write", service]);
}

function onKeys(right: Need[0], ranges: readonly KeyRange[]): readonly Need[] {
  return ranges.flatMap((range): Need[] => {
    const resource = rangeResource(range);
    return resource === null ? [] : [[right, resource]];
  });
}
