/**
 * Compares this member's state with the others'. All members have equal state hashes at equal indexes. If one
 * differs, a bug or a broken machine has changed its state. The member ends before it spreads the error, and the others
 * report it until it is replaced.
 *
 * Members hash their states after the same entries: by number, and by cluster time where entries are few. A cluster
 * without any entries compares the state after the last one.
 *
 * The hash is kept up to date a little behind the state: encoding many changed records now and then costs less
 * than encoding each change, because leases change often.
 */

import type { ReadinessCheck } from "../../../api/types.ts";
import { stateChecks } from "../../../api/diagnosis/states.ts";
import { quorumSize } from "../../raft/quorum.ts";
import type { Entry, EntryId, Index, Member, NodeId } from "../../raft/types.ts";
import type { Machine } from "../../../state/machine/machine.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { Disagreement } from "../observer.ts";
import type { Checkpoint } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";
import { rollcall } from "../../../base/lib/own-command.ts";

/** Changed records that may gather before they are encoded. */
export const unencodedKept = 500;

/** The same during the replay after a start, when no hash is needed. */
export const unencodedKeptInReplay = 2_000_000;

/** Records that are encoded in one turn when there are more. */
export const encodedPerTurn = 2_000;

/** With more unencoded records than this, asking for the hash would hold up the event loop. */
const unencodedMax = 10_000;

/** How many checkpoints are kept and sent. Members are seldom further apart. */
const checkpointsMax = 8;

/** Enough for the hashes of several seconds. */
const recentMax = 256;

/** Members hash their states whenever cluster time passes a multiple of this, milliseconds. */
const hashEveryMs = 2_000;

/** A member with a wrong state ends after this many intervals of reports, so that the others have seen its hash. */
const intervalsBeforeEnd = 2;

export class StateHashes {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  /** The hashes after the entries at which all members take one. These are sent to the others. */
  #checkpoints: readonly Checkpoint[] = [];
  /** The newest applied entry. The state is that after this entry. */
  #last: { readonly index: Index; readonly registry: Machine } | null = null;
  /** Every recent hash by index, not only those of checkpoints: a member that differs stops between two checkpoints. */
  readonly #recent = new Map<Index, string>();
  /** Whether each member had this member's hash at the newest index that they have in common. */
  readonly #isSame = new Map<NodeId, boolean>();
  /** The newest index at which a disagreement was reported. */
  #reportedIndex: Index = 0;
  #isWrong = false;

  constructor(options: ReplicaOptions, driver: RaftDriver) {
    this.#options = options;
    this.#driver = driver;
  }

  /** Whether a quorum agrees on another state. This member then takes no more requests, and ends soon. */
  get isWrong(): boolean {
    return this.#isWrong;
  }

  /** The newest hashes of this member, oldest first. */
  get checkpoints(): readonly Checkpoint[] {
    const present = this.#present();
    const isNew = present !== null && present.index !== this.#checkpoints.at(-1)?.index;
    return isNew ? [...this.#checkpoints, present] : this.#checkpoints;
  }

  /** To be called when the state was loaded from a snapshot at this index. */
  loaded(index: Index, registry: Machine): void {
    this.#last = { index, registry };
  }

  /** To be called right after each entry was applied. `timeBefore`: the cluster time of the entry before it. */
  applied({ index, clusterTime }: Entry, timeBefore: number, registry: Machine): void {
    this.#last = { index, registry };
    const isDue =
      index % this.#options.settings.hashEveryEntries === 0 ||
      Math.floor(clusterTime / hashEveryMs) > Math.floor(timeBefore / hashEveryMs);
    if (isDue) this.#checkpoints = this.checkpoints.slice(-checkpointsMax);
  }

  #present(): Checkpoint | null {
    if (this.#last === null || this.#driver.isReplaying || !isHashCheap(this.#last.registry)) return null;
    const { index, registry } = this.#last;
    const hash = registry.stateHash();
    this.#recent.set(index, hash);
    if (this.#recent.size > recentMax) this.#recent.delete(this.#recent.keys().next().value!);
    return { index, hash };
  }

  /** Encodes some of the changed records. Once a turn. */
  tick(registry: Pick<Machine, "settle">): void {
    const kept = this.#driver.isReplaying ? unencodedKeptInReplay : unencodedKept;
    if (registry.settle(0) > kept && registry.settle(encodedPerTurn) > unencodedMax) this.#driver.wake();
  }

  /** `others`: the newest checkpoints of each member. */
  compare(others: ReadonlyMap<NodeId, readonly Checkpoint[]>): void {
    const { members, voters } = this.#driver.core.membership;
    const own = this.checkpoints;
    for (const [id, theirs] of others) {
      const common = theirs.findLast(({ index }) => this.#recent.has(index));
      if (common !== undefined) this.#isSame.set(id, this.#recent.get(common.index) === common.hash);
    }
    for (const id of this.#isSame.keys()) if (!members.some((one) => one.id === id)) this.#isSame.delete(id);

    const disagreement = disagreementOf(own, others, voters);
    if (disagreement === null || this.#isWrong) return;
    const { index, isOddOneOut } = disagreement;
    if (isOddOneOut) {
      const { own: hash, members: majority } = disagreement;
      const found = `the state after entry ${index} has the hash ${hash} here, and another one at ${majority.join(" and ")}`;
      return this.#withdraw(disagreement, found);
    }
    if (index > this.#reportedIndex) this.#options.observer.stateDiffers(disagreement);
    this.#reportedIndex = Math.max(this.#reportedIndex, index);
  }

  /** A majority has elected a leader without entries that this member has committed. No hash is needed to know that. */
  logConflicts(leader: NodeId, { index, term }: EntryId): void {
    if (this.#isWrong) return;
    const [own, others] = ["a committed entry", `an entry of term ${term}`];
    this.#withdraw(
      { index, own, others, members: [leader], isOddOneOut: true, isOfLog: true },
      `the log of the leader ${leader} conflicts with the committed entry ${index}, so the others have lost acknowledged writes`,
    );
  }

  #withdraw(disagreement: Disagreement, found: string): void {
    const { self, settings, ports, observer } = this.#options;
    const servers = this.#driver.core.membership.members.filter(({ id }) =>
      disagreement.members.includes(id),
    );
    observer.stateDiffers(disagreement);
    this.#isWrong = true;
    // It no longer leads or applies anything, but still sends its reports.
    this.#driver.stop();
    ports.scheduler.after(intervalsBeforeEnd * settings.reportIntervalMs, () =>
      this.#driver.fail(wrongState(self.id, found, servers)),
    );
  }

  checks(): readonly ReadinessCheck[] {
    const { id } = this.#options.self;
    const { members, voters } = this.#driver.core.membership;
    const differing = members.map((one) => one.id).filter((other) => this.#isSame.get(other) === false);
    const agreeing = voters.filter((voter) => voter === id || this.#isSame.get(voter) === true);
    const isConfirmed = agreeing.length >= quorumSize(voters.length);
    return stateChecks({ id, differing, isWithMajority: this.#isWrong ? false : isConfirmed || null });
  }
}

function wrongState(id: NodeId, found: string, majority: readonly Member[]): Error {
  const servers = majority.map(({ clientUrl }) => clientUrl);
  return new Error(
    `${found}: this member differs from the majority. Its next start sets its data aside for inspection. Start it, and run: ${rollcall} members replace ${id} --server ${servers.join(",")}`,
  );
}

/** Whether the hash can be asked for without holding up the event loop. */
export function isHashCheap(registry: Pick<Machine, "settle">): boolean {
  return registry.settle(0) <= unencodedMax;
}

/** The newest disagreement that concerns this member; null when there is none. */
export function disagreementOf(
  own: readonly Checkpoint[],
  others: ReadonlyMap<NodeId, readonly Checkpoint[]>,
  voters: readonly NodeId[],
): Disagreement | null {
  for (const { index, hash } of own.toReversed()) {
    const byHash = new Map<string, NodeId[]>();
    for (const [id, checkpoints] of others) {
      const theirs = checkpoints.find((checkpoint) => checkpoint.index === index)?.hash;
      if (theirs !== undefined && theirs !== hash) byHash.set(theirs, [...(byHash.get(theirs) ?? []), id]);
    }
    const [largest] = [...byHash].toSorted(([, a], [, b]) => b.length - a.length);
    if (largest === undefined) continue;
    const [theirs, members] = largest;
    const votersAmong = members.filter((id) => voters.includes(id)).length;
    const isOddOneOut = votersAmong >= quorumSize(voters.length);
    return { index, own: hash, others: theirs, members: members.toSorted(), isOddOneOut };
  }
  return null;
}
