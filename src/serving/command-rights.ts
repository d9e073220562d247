/** The rights that a command needs. Every write of a limited token is checked here, whatever its protocol. */

import type { KeyRange, Operation, TransactionParts } from "../state/keyspace/model.ts";
import type { AccessRight } from "../base/lib/access-token.ts";
import type { Command } from "../state/machine/commands.ts";
import { isProbe } from "../state/registry/checks.ts";
import { rangeResource } from "./key-resources.ts";
import { clusterResource, serviceResource, type Resource } from "./rights.ts";

/** `see`: any right on the resource is enough. */
export type Need = readonly [right: AccessRight | "see", resource: Resource];

/**
 * `onServices`: the right for changes of services. The request's policy chooses it, because protocols differ in who
 * may override an instance.
 */
export function needsOf(command: Command, onServices: AccessRight): readonly Need[] {
  switch (command.kind) {
    case "register": {
      const service = serviceResource(command);
      const isProbed =
        command.monitoring?.checks.some(({ definition }) => isProbe(definition)) ??
        Boolean(command.health?.checks);
      // A probe makes members open connections.
      return isProbed
        ? [
            [onServices, service],
            ["check", service],
          ]
        : [[onServices, service]];
    }
    case "setSettings": {
      const rights = command.changes.check ? [onServices, "check" as const] : [onServices];
      return rights.map((right) => [right, serviceResource(command)]);
    }
    case "reportChecks":
      return command.reports.map((key) => [onServices, serviceResource(key)]);
    case "renewOne":
    case "patch":
    case "deregister":
    case "setOverride":
    case "removeService":
      return [[onServices, serviceResource(command)]];
    case "presence":
      return command.instances.map((key) => [onServices, serviceResource(key)]);
    case "batch":
      return command.operations.flatMap((operation) => needsOf(operation, onServices));
    case "transaction":
      return needsOfTransaction(command);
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

/** The rights that both branches need, whichever is taken. */
function needsOfTransaction({ compare, success, failure }: TransactionParts): readonly Need[] {
  return [...onKeys("see", compare), ...[...success, ...failure].flatMap(needsOfOperation)];
}

function needsOfOperation(operation: Operation): readonly Need[] {
  switch (operation.kind) {
    case "branch":
      return needsOfTransaction(operation);
    case "check":
      return onKeys("see", operation.comparisons);
    case "read":
      return onKeys("see", [operation]);
    case "delete":
      return onKeys("write", [operation]);
    case "put": {
      const { instance } = operation;
      const onKey = onKeys("write", [operation]);
      return instance === undefined ? onKey : [...onKey, ["write", serviceResource(instance)]];
    }
  }
}

function onKeys(right: Need[0], ranges: readonly KeyRange[]): readonly Need[] {
  return ranges.flatMap((range): Need[] => {
    const resource = rangeResource(range);
    return resource === null ? [] : [[right, resource]];
  });
}
