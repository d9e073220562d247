/** Applies random entries, and shows all of the resulting state, for properties that compare two members. */

import { keyRoots } from "../../../src/state/keyspace/model.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import type { Machine } from "../../../src/state/machine/machine.ts";
import { everything, type Harness } from "./harness.ts";
import type { RandomEntry } from "./random-commands.ts";

export function apply(harness: Harness, one: RandomEntry): unknown {
  harness.now += one.passMs;
  return harness.entry(
    ...one.envelopes.map((envelope) => ({ ...envelope, command: aimed(harness, envelope.command) })),
  );
}

/** Lets most incarnations and connections of a random command meet what there is. */
function aimed(harness: Harness, command: Command): Command {
  const { registry } = harness;
  const listed = registry
    .namespaces()
    .flatMap(({ name }) =>
      ["web", "api"].flatMap((service) => registry.instances(name, service, everything)),
    );
  if (command.kind === "renew") {
    const incarnations = command.incarnations.map((incarnation) =>
      incarnation % 3 === 0
        ? incarnation
        : (listed[incarnation % (listed.length + 1)]?.incarnation ?? incarnation),
    );
    return { ...command, incarnations };
  }
  if (command.kind !== "presence") return command;
  const instances = command.instances.map((key) => {
    const isAimed = key.incarnation % 4 !== 0;
    return { ...key, incarnation: (isAimed ? registry.instance(key)?.incarnation : null) ?? key.incarnation };
  });
  const newest = harness.connections;
  return { ...command, instances, connection: Math.max(0, newest - (command.connection >> 1)) };
}

const byName = (left: { readonly name: string }, right: { readonly name: string }): number =>
  left.name.localeCompare(right.name);

/** Everything that a member can be asked. */
export function answers(registry: Machine): unknown {
  return {
    revision: registry.revision,
    clusterTime: registry.clusterTime,
    instanceCount: registry.instanceCount,
    nextDeadline: registry.nextDeadline(),
    events: registry.eventsSince(registry.compactedRevision),
    namespaces: registry.namespaces(),
    services: registry.namespaces().flatMap(({ name: namespace }) =>
      registry.services(namespace, { prefix: "", after: null, limit: 99 }).map((summary) => {
        const instances = registry.instances(namespace, summary.name, everything);
        return {
          summary,
          instances,
          deadlines: instances.map((instance) => registry.deadline(instance)),
          owners: instances.map((instance) => registry.ownerOf(instance)),
          keys: instances.map((instance) => registry.keyNamesOf(instance)),
          spellings: registry.spellings(namespace, summary.name),
          settings: registry.settings(namespace, summary.name),
          history: registry.history(namespace, summary.name, { id: null, beforeRevision: null, limit: 999 }),
        };
      }),
    ),
    tokens: [...registry.administration.tokens.all()].toSorted(byName),
    quotas: registry.quotas().toSorted(byName),
    audit: registry.administration.audit({ limit: 999 }),
    accounts: [...registry.usage.accounts("token")].toSorted(byName),
    historyBytes: registry.usage.historyBytes,
    keyspace: registry.keyspaceUse,
    heapBytes: registry.heapBytes,
    unknown: registry.service("default", "unknown"),
    keys: registry.keys({ name: "", end: "~" }),
    leases: new Map(
      Object.values(keyRoots)
        .flatMap((root) => registry.leases(root))
        .map((lease) => [lease.id, { ...lease, keys: lease.keys() }]),
    ),
  };
}
