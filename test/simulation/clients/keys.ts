/**
 * Transactions and leases of keys, as requests about "instances" of a service of their own.
 *
 * Each stable one is a pair of keys that are always written together, with the name of the write as their
 * value. So it has the history of a single value, and a reader notices half of a transaction. Each leased one
 * is a lease with a key of the same name.
 */

import { declarationDefaults } from "../../../src/state/registry/declaration.ts";
import type { Command, CommandResult } from "../../../src/state/machine/commands.ts";
import type { Comparison, Operation as KeyOperation } from "../../../src/state/keyspace/model.ts";
import type { InstanceKey } from "../../../src/state/registry/model.ts";
import type { MachineView } from "../../../src/state/machine/view.ts";
import type { Operation } from "../linearizability/operation.ts";
import type { Random } from "../random.ts";
import type { Violate } from "../violation.ts";

export const keyService = "keys";

/** Always the same for one lease: it may be granted again while an old renewal is still on its way. */
const leaseTtlMs = 1500;

export function isOfKeyspace({ service }: InstanceKey): boolean {
  return service === keyService;
}

export function nameOfLease({ id }: InstanceKey): string {
  return `etcd/${id}`;
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

export function keyCommand(
  random: Random,
  key: InstanceKey,
  kind: "register" | "patch" | "deregister",
  name: string,
): Command {
  if (key.id.startsWith("leased")) return leaseCommand(random, key, kind, name);
  const names = [`etcd/${key.id}/a`, `etcd/${key.id}/b`];
  const exists: Comparison = { name: random.pick(names), target: "version", is: ">", value: 0 };
  const write = names.map((one): KeyOperation =>
    kind === "deregister" ? { kind: "delete", name: one } : { kind: "put", name: one, value: bytes(name) },
  );
  // Now and then a check fails after the writes, which must then have no effect.
  const isUndone = random.chance(0.2);
  const never: KeyOperation = { kind: "check", comparisons: [{ ...exists, name: "etcd/never" }] };
  return {
    kind: "transaction",
    compare: kind === "register" ? [] : [exists],
    success: isUndone ? [...write, never] : write,
    failure: [],
  };
}

function leaseCommand(
  random: Random,
  key: InstanceKey,
  kind: "register" | "patch" | "deregister",
  name: string,
): Command {
  const id = nameOfLease(key);
  if (kind === "deregister") return { kind: "revokeLease", id };
  const atEnd = random.chance(0.8) ? "delete" : "release";
  if (random.chance(0.4)) return { kind: "grantLease", id, ttlMs: leaseTtlMs, atEnd, data: bytes(name) };
  const declared = { host: name, port: 80, ...declarationDefaults, ttlMs: leaseTtlMs };
  const instance = { ...key, declared };
  const put: KeyOperation = { kind: "put", name: id, value: bytes(name), lease: id };
  const success = [kind === "patch" ? { ...put, instance } : put];
  return { kind: "transaction", compare: [], success, failure: [] };
}

/** What a transaction did to a pair, as the linearizability checker knows it; null for nothing. */
export function pairOperation(
  command: Command,
  result: CommandResult | null,
): (Pick<Operation, "input" | "output"> & { readonly key: InstanceKey }) | null {
  if (command.kind !== "transaction") return null;
  const [first, , check] = command.success;
  const [, id = ""] = first !== undefined && "name" in first ? first.name.split("/") : [];
  if (!id.startsWith("stable") || check !== undefined || result?.ok === false) return null;
  const key = { namespace: "default", service: keyService, id };
  const isDone = result?.kind === "transaction" && result.succeeded;
  const output = result === null ? null : isDone ? "done" : "absent";
  if (first?.kind !== "put") return { key, input: { kind: "remove" }, output };
  const value = new TextDecoder().decode(first.value);
  return { key, input: { kind: command.compare.length === 0 ? "set" : "change", value }, output };
}

/** The value that both keys of a pair have. */
export function readPair(registry: MachineView, { id }: InstanceKey, violate: Violate): string | null {
  const found = registry.keys({ name: `etcd/${id}/`, end: `etcd/${id}0` })?.keys ?? [];
  const values = found.map(({ value }) => new TextDecoder().decode(value));
  if (found.length > 0 && (found.length !== 2 || values[0] !== values[1]))
    violate("transactions", `${id} has half of a transaction: ${values.join(" and ")}`);
  return values[0] ?? null;
}

/** A key has a lease that exists and knows it, or none. */
export function checkLeases(registry: MachineView, violate: Violate): void {
  for (const { name, lease } of registry.keys({ name: "", end: "~" })?.keys ?? [])
    if (lease !== "" && registry.lease(lease)?.keys().includes(name) !== true)
      violate("leases of keys", `${name} outlives its lease ${lease}`);
}
