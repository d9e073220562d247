/** Applies random entries, and shows all of the resulting state, for properties that compare two members. */

import { keyRoots } from "../../../src/state/keyspace/model.ts";
import type { Command, Envelope } from "../../../src/state/machine/commands.ts";
import type { Machine } from "../../../src/state/machine/machine.ts";
import { everything, type Harness } from "./harness.ts";
import { isInForce } from "../../../src/state/common/versions.ts";
import type { Overdue } from "../../../src/state/machine/expiry-view.ts";
import type { RandomEntry } from "./random-commands.ts";

export function apply(harness: Harness, one: RandomEntry): unknown {
  harness.now += one.passMs;
  const envelopes = one.envelopes.map((envelope) => ({
    ...envelope,
    command: aimed(harness, envelope.command),
  }));
  const decides = isInForce("leaderDecides", { commandVersion: harness.version });
  return harness.entry(...(decides ? withDecisions(envelopes, harness.registry, harness.now) : envelopes));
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

/**
 * Gives each `expire` the decisions of a whimsical leader, which holds a third of what is due. Unlike the real rule, it
 * reads only what is in the records, so a restarted member gets the same.
 */
export function withDecisions(envelopes: readonly Envelope[], registry: Machine, now: number): Envelope[] {
  const overdue = registry.expiry.overdue(now).deadlines;
  const isHeld = ({ incarnation, wait }: Overdue): boolean =>
    wait !== null && (incarnation + now / 100) % 3 === 0;
  const hold = { cause: "silence", member: null, heardAt: 0, until: now + 5_000, locksUntil: now } as const;
  const decisions = {
    ends: overdue
      .filter((due) => !isHeld(due))
      .map(({ kind, incarnation, dueAt }) => ({ kind, incarnation, dueAt, keepsInstances: dueAt % 7 === 0 })),
    marks: overdue
      .filter(isHeld)
      .flatMap(({ providers }) =>
        providers.map(({ instance, dueAt }) => ({ incarnation: instance.incarnation, dueAt, hold })),
      )
      .sort((left, right) => left.incarnation - right.incarnation),
  };
  return envelopes.map((one) =>
    one.command.kind === "expire" ? { ...one, command: { decisions, ...one.command } } : one,
  );
}
