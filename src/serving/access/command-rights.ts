/** The rights that a command needs. Every write of a limited token is checked here, whatever its protocol. */

import { consulMark, consulServiceMark } from "../../base/lib/reserved.ts";
import type { KeyRange, Operation, Put, TransactionParts } from "../../state/keyspace/model.ts";
import { transactionOf } from "../../state/keyspace/node-writes.ts";
import type { AccessRight } from "../../base/lib/access-token.ts";
import { linkMarks, linksNamespace } from "../../base/lib/link-marks.ts";
import type { Command } from "../../state/machine/commands.ts";
import { isProbe } from "../../state/registry/checks.ts";
import { isNode, type InstanceKey } from "../../state/registry/model.ts";
import type { Caller } from "../contract.ts";
import { rangeResource } from "./key-resources.ts";
import { servicesAt, servicesBeside } from "./provider-keys.ts";
import { allServices, clusterResource, serviceResource, type Resource } from "./rights.ts";

/** `see`: any right on the resource is enough. */
export type Need = readonly [right: AccessRight | "see", resource: Resource];

type Writer = Pick<Caller, "core" | "rights">;

/**
 * `onServices`: the right for changes of services. The request's policy chooses it, because protocols differ in who
 * may override an instance.
 */
export function needsOf(command: Command, onServices: AccessRight, by: Writer): readonly Need[] {
  return [...needsOfSubject(command, onServices, by), ...needsOfNodes(command, onServices)];
}

function needsOfSubject(command: Command, onServices: AccessRight, by: Writer): readonly Need[] {
  switch (command.kind) {
    case "register": {
      const service = serviceResource(command);
      const isProbed = command.monitoring?.checks.some(({ definition }) => isProbe(definition));
      const needs: Need[] = [[onServices, service], ...needsOfMetadata(by, command, command.declared)];
      // A probe makes members open connections.
      return isProbed ? [...needs, ["check", service]] : needs;
    }
    case "patch":
      return [[onServices, serviceResource(command)], ...needsOfMetadata(by, command, command.changes)];
    case "setSettings": {
      const rights = command.changes.check ? [onServices, "check" as const] : [onServices];
      return rights.map((right) => [right, serviceResource(command)]);
    }
    case "reportChecks":
      return command.reports.map((key) => [onServices, serviceResource(key)]);
    case "renewOne":
    case "deregister":
    case "releaseHeld":
    case "setOverride":
    case "removeService":
      return [[onServices, serviceResource(command)]];
    case "presence":
      return command.instances.map((key) => [onServices, serviceResource(key)]);
    case "batch":
      return command.operations.flatMap((operation) => needsOf(operation, onServices, by));
    case "transaction":
      return needsOfTransaction(by, command);
    case "nodeWrites":
      return command.writes.flatMap((write) => needsOfTransaction(by, transactionOf(command, write)));
    case "grantLease":
    case "renewLease":
    case "revokeLease":
      return [];
    case "addToken":
    case "rotateToken":
    case "changeToken":
    case "removeToken":
    case "addLogin":
    case "endLogins":
    case "expireLogins":
    case "renewLogins":
    case "setAnonymous":
      return [["admin", clusterResource]];
    case "changeHolds": {
      // Such a token can take any instance out of discovery anyway.
      const isOfServices = command.change === "end" && by.rights.may("operate", allServices);
      return [["operate", isOfServices ? allServices : clusterResource]];
    }
    case "setQuota":
    case "recordAction":
    case "renew":
    case "expire":
    case "noteTrouble":
      return [["operate", clusterResource]];
  }
}

/**
 * Any team's service may inherit the status and the address of a node. Consul's gateway decides what a limited token may
 * do to one, in `protocols/consul/access/node-rights.ts`.
 */
function needsOfNodes(command: Command, right: AccessRight): readonly Need[] {
  const subjects =
    command.kind === "reportChecks"
      ? command.reports
      : command.kind === "presence"
        ? command.instances
        : [command];
  return subjects.some((one) => "service" in one && isNode(one)) ? [[right, allServices]] : [];
}

type Metadata = readonly (readonly [string, string | null])[];

function needsOfMetadata(
  by: Writer,
  key: InstanceKey,
  { metadata }: { readonly metadata?: Metadata | null | undefined },
): readonly Need[] {
  return metadata ? [...needsOfAddress(key, metadata), ...needsOfConsulMarks(by, key, metadata)] : [];
}

const consulMarks: readonly string[] = [consulMark, consulServiceMark, linkMarks.consul];

/**
 * Consul's clients see an instance under any id and node that its marks name. Consul's gateway writes them after its own
 * checks, and a link writes that of its copies.
 */
function needsOfConsulMarks({ core }: Writer, key: InstanceKey, metadata: Metadata): readonly Need[] {
  const given = metadata.filter(([name, value]) => consulMarks.includes(name) && value !== null);
  if (given.length === 0) return [];
  // An edit, as in Nacos' console, sends the marks back unchanged.
  const present = new Map(core.own.view.instance(key)?.declared.metadata);
  const link = serviceResource({
    namespace: linksNamespace,
    service: new Map(metadata).get(linkMarks.origin) ?? "",
  });
  return given
    .filter(([name, value]) => value !== present.get(name))
    .map(([name]) => ["write", name === linkMarks.consul ? link : allServices]);
}

/** Eureka's clients find a service by these, and ignore case. */
const virtualAddresses = ["rollcall.eureka.vipAddress", "rollcall.eureka.secureVipAddress"];
/** No address. Spring Cloud sends `unknown` for a program without a name. */
const noAddresses = ["", "unknown"];

/** The other services whose consumers arrive at this instance's address. */
function needsOfAddress(key: InstanceKey, metadata: Metadata): readonly Need[] {
  return metadata
    .filter(([name]) => virtualAddresses.includes(name))
    .flatMap(([, addresses]) => (addresses ?? "").split(",").map((address) => folded(address.trim())))
    .filter((service) => !noAddresses.includes(service) && service !== folded(key.service))
    .map((service) => ["write", serviceResource({ namespace: key.namespace, service })]);
}

/** As Java compares them: some letters have the same capital. */
function folded(name: string): string {
  return name.toUpperCase().toLowerCase();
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
