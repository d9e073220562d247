/**
 * A lease of keys, which is also a session of ZooKeeper and Consul, belongs to the token that was granted it. Only that
 * token or an operator ends it.
 */

import { anyGroup, type Grant } from "../../base/lib/access-token.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import type { WriterLimits } from "../../state/keyspace/commands.ts";
import type { Command } from "../../state/machine/commands.ts";
import type { Caller } from "../contract.ts";
import { allKeysResource } from "./key-resources.ts";
import { serviceResource } from "./rights.ts";

type Writer = Pick<Caller, "name" | "ownNames" | "rights">;

/** A running program that is given a token keeps the leases that it got without one. */
function usableOwners({ ownNames }: Pick<Writer, "ownNames">): readonly string[] {
  return [...ownNames, anonymousName];
}

export function isKeysOperator({ rights }: Pick<Writer, "rights">): boolean {
  return rights.may("operate", allKeysResource);
}

/** Whether the token may renew a lease of this owner. A token that may write all keys could keep them alive anyway. */
export function mayUseLease(writer: Writer, owner: string | null): boolean {
  if (owner === null || writer.name === null || usableOwners(writer).includes(owner)) return true;
  return isKeysOperator(writer) || writer.rights.may("write", allKeysResource);
}

/** Undefined for a token that may write all keys and all services, or no keys. */
export function writerLimitsOf({ name, ownNames, rights }: Writer): WriterLimits | undefined {
  if (name === null || !rights.has("write", "keys")) return undefined;
  // Keys announce instances only in this namespace.
  const services = (service: string) => serviceResource({ namespace: "default", service });
  if (rights.may("write", allKeysResource) && rights.may("write", services(""))) return undefined;
  const writing = rights.grants.filter(
    ({ right, on, namespace }) =>
      right === "write" && on === "services" && (namespace ?? "default") === "default",
  );
  const namesOf = (grants: readonly Grant[]): string[] => [
    ...new Set(
      grants.map(({ prefix }) => (prefix.startsWith(anyGroup) ? prefix.slice(anyGroup.length) : prefix)),
    ),
  ];
  const serviceNames = namesOf(writing.filter(({ isExact }) => isExact));
  return {
    servicePrefixes: namesOf(writing.filter(({ isExact }) => !isExact)),
    leaseOwners: usableOwners({ ownNames }),
    ...(serviceNames.length > 0 && { serviceNames }),
  };
}

/** Adds the rights that only the state machine can check. */
export function withWriterLimits(command: Command, caller: Writer): Command {
  if (command.kind === "transaction") {
    const limits = writerLimitsOf(caller);
    return limits === undefined ? command : { ...command, limits };
  }
  if (command.kind !== "revokeLease" || caller.name === null || isKeysOperator(caller)) return command;
  const owners = caller.ownNames;
  if (caller.name !== anonymousName && !caller.rights.may("write", allKeysResource))
    return { ...command, owners };
  // Leases from before the upgrade, and from a time without tokens, have no owner.
  return { ...command, owners: [...usableOwners(caller), ""] };
}
