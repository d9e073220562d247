/**
 * State machine safety: members that have applied the same index have the same state, and all members report
 * the same changes.
 *
 * This applies the committed log once more and compares every member with the result.
 */

import { decodeCommands } from "../../../src/state/machine/command-codec.ts";
import type { Entry, Index } from "../../../src/cluster/raft/types.ts";
import type { CommandResult, Envelope, RegistryEvent } from "../../../src/state/machine/commands.ts";
import type { KeyChange } from "../../../src/state/keyspace/model.ts";
import { eventLimits } from "../../../src/state/machine/events.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";

const checker = "state machine safety";

/** Hashing the whole state is expensive, so it is only compared at every nth index. */
const hashEvery = 199;

export interface AgreedChange {
  readonly index: Index;
  readonly clusterTime: number;
  readonly envelopes: readonly Envelope[];
  readonly results: readonly CommandResult[];
  readonly events: readonly RegistryEvent[];
}

export class AgreedState {
  readonly registry = new Machine();
  readonly #violate: Violate;
  /** By index. */
  readonly #revisions: number[] = [0];
  readonly #clusterTimes: number[] = [0];
  readonly #hashes = new Map<Index, string>();
  /** By revision: the change that every member must report. */
  readonly #events: string[] = [];

  constructor(violate: Violate) {
    this.#violate = violate;
  }

  get index(): Index {
    return this.#revisions.length - 1;
  }

  revisionAt(index: Index): number {
    return this.#revisions[index] ?? 0;
  }

  /**
   * The change that every member must report for this revision. Undefined if the revision is not committed
   * yet.
   */
  eventAt(revision: number): string | undefined {
    return this.#events[revision];
  }

  /** Whether a member must still be able to tell a watch every change after this revision. */
  mustBeKnownAfter(revision: number): boolean {
    return this.registry.revision - revision <= eventLimits.kept;
  }

  committed(entry: Entry): AgreedChange {
    const change = this.#apply(entry);
    this.#revisions[entry.index] = this.registry.revision;
    this.#clusterTimes[entry.index] = entry.clusterTime;
    for (const event of change.events) {
      this.#events[event.revision] = describe(event);
    }
    if (entry.index % hashEvery === 0) this.#hashes.set(entry.index, this.registry.stateHash());
    return change;
  }

  applied(member: SimMember, index: Index): void {
    const registry = member.replica?.registry;
    if (registry === undefined) return;
    const { revision, clusterTime } = registry;
    if (index > this.index)
      return this.#violate(checker, `${member.id} applied ${index}, but only ${this.index} is committed`);
    if (revision !== this.#revisions[index])
      this.#violate(
        checker,
        `${member.id} has revision ${revision} at index ${index}, not ${this.#revisions[index]}`,
      );
    if (clusterTime !== this.#clusterTimes[index])
      this.#violate(
        checker,
        `${member.id} has cluster time ${clusterTime} at index ${index}, not ${this.#clusterTimes[index]}`,
      );
    const hash = this.#hashes.get(index);
    if (hash !== undefined && hash !== registry.stateHash())
      this.#violate(checker, `${member.id} has another state than the others at index ${index}`);
  }

  /** Call this at the end of a run: compares the whole state at the newest index. */
  compareAll(member: SimMember, index: Index): void {
    if (index !== this.index || member.replica === null) return;
    if (member.replica.registry.stateHash() !== this.registry.stateHash())
      this.#violate(checker, `${member.id} has another state than the others at the last index, ${index}`);
  }

  reported(who: string, events: readonly RegistryEvent[]): void {
    for (const event of events) {
      const agreed = this.#events[event.revision];
      if (agreed === describe(event)) continue;
      this.#violate(
        checker,
        `${who} reports "${describe(event)}" for revision ${event.revision}, but the others report "${agreed ?? "nothing"}"`,
      );
    }
  }

  #apply(entry: Entry): AgreedChange {
    const { index, clusterTime } = entry;
    if (entry.kind !== "command") {
      this.registry.advance(clusterTime);
      return { index, clusterTime, envelopes: [], results: [], events: [] };
    }
    const batch = decodeCommands(entry.payload);
    const { results, events } = this.registry.apply(batch, clusterTime);
    return { index, clusterTime, envelopes: batch.envelopes, results, events };
  }
}

function inWords({ before, after }: KeyChange): string {
  const sides = [before, after].map((key) =>
    key === null
      ? "none"
      : `${key.modRevision} ${key.version} ${key.lease} ${Buffer.from(key.value).toString()}`,
  );
  return `${(after ?? before)?.name} ${sides.join(" -> ")}`;
}

/** Everything that distinguishes one change from another, in one line. */
export function describe(event: RegistryEvent): string {
  switch (event.type) {
    case "put": {
      const { service, id, incarnation, declared, suspect, override } = event.instance;
      const { host, weight, status, ttlMs, tags, metadata } = declared;
      return `put ${service}/${id} ${incarnation} ${host} ${weight} ${status} ${ttlMs} ${tags.join("+")} ${metadata.join("+")} ${suspect} ${override?.reason ?? ""}`;
    }
    case "delete":
      return `delete ${event.service}/${event.id} ${event.reason}`;
    case "service":
      return `service ${event.service} ${event.protected}`;
    case "keys":
      return `keys ${event.changes.map(inWords).join(", ")}`;
  }
}
