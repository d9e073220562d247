/**
 * Writes, from submission to response. They wait in a queue, and go to the leader in batches.
 *
 * The writes of a batch that was certainly not applied go back into the queue, and find the next leader while they have
 * time left.
 */

import { versionToWrite } from "../../../state/common/versions.ts";
import { measureEnvelope } from "../../../state/machine/command-codec.ts";
import { Bag } from "../../../base/lib/bag.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { must } from "../../../base/lib/assert.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Command, CommandResult } from "../../../state/machine/commands.ts";
import type { Upgrades } from "../members/upgrades.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { Capacity } from "../leadership/capacity.ts";
import type { Health } from "../leadership/health.ts";
import type { WriteOptions } from "../registry-member.ts";
import type { WriteOutcome } from "../observer.ts";
import type { ReplicaOptions } from "../settings.ts";
import {
  addsAnything,
  faultOf,
  hasPriority,
  isGrowth,
  nameOf,
  originFor,
  withShortOutputs,
} from "../../../state/machine/command-facts.ts";
import type { BatchOutcome, SentBatches } from "./sent-batches.ts";
import {
  byPriority,
  isPlainRenewal,
  WriteQueue,
  type PendingWrite,
  type WriteResponse,
} from "./write-queue.ts";
import { rollcall } from "../../../base/lib/own-command.ts";

/**
 * Members send each other at most 8 MiB in one message. A larger entry would stay in the leader's log forever, and hold
 * up all later ones.
 */
const commandBytesMax = 6 * 1024 * 1024;

export interface SubmitOptions extends WriteOptions {
  /** False for the member's own writes, such as a batch of renewals. See PendingWrite. */
  readonly isClientWrite?: boolean;
}

export class Writes {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #batches: SentBatches;
  readonly #health: Health;
  readonly #capacity: Capacity;
  readonly #upgrades: Upgrades;
  readonly #queue: WriteQueue;
  /** Writes that were proposed or forwarded, and have no response yet. */
  readonly #sent = new Bag<PendingWrite>();
  /** The last time at which writes had to wait for an election. */
  #electionAtMs = -Infinity;
  /** After a refusal nothing is sent until then, so that retries do not flood the leader. */
  #pausedUntilMs = 0;
  /**
   * The leader has refused a batch as overloaded, and no ordinary write was committed since. Meanwhile
   * priority writes go in batches of their own, which the leader still accepts.
   */
  #isLeaderOverloaded = false;

  constructor(
    options: ReplicaOptions,
    driver: RaftDriver,
    applier: Applier,
    batches: SentBatches,
    health: Health,
    capacity: Capacity,
    upgrades: Upgrades,
  ) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#batches = batches;
    this.#health = health;
    this.#capacity = capacity;
    this.#upgrades = upgrades;
    this.#queue = new WriteQueue(options.settings);
  }

  /** Writes that were accepted and have no response yet. */
  get openCount(): number {
    return this.#queue.openWrites;
  }

  /** How long the next ordinary write has waited for other writes, milliseconds. An election does not count. */
  get waitMs(): number {
    const sinceMs = this.#queue.oldestOrdinaryMs;
    if (sinceMs === null || this.#driver.core.leader === null) return 0;
    return this.#options.ports.clock.monotonicMs() - Math.max(sinceMs, this.#electionAtMs);
  }

  // ------------------------------------------------------------------ submission

  /** `respond` is called once, at the latest when `timeoutMs` is over. */
  submit(given: Command, options: SubmitOptions, respond: (response: WriteResponse) => void): void {
    const command =
      given.kind === "reportChecks" && this.#capacity.shortage?.isExhausted === true
        ? withShortOutputs(given)
        : given;
    const { self, ports } = this.#options;
    const { idempotencyKey, by } = options;
    const startedMs = ports.clock.monotonicMs();
    const { registry } = this.#applier;
    // First, because an invalid command may be nested too deep to be walked or encoded.
    const fault = faultOf(command, versionToWrite(registry));
    const origin = fault === null ? originFor(command, options.origin, registry) : undefined;
    const envelope = { command, member: self.id, at: ports.clock.wallMs(), idempotencyKey, by, origin };
    const measured = fault ?? measureEnvelope(envelope);
    const write: PendingWrite = {
      envelope,
      bytes: measured.ok ? measured.bytes : 0,
      startedMs,
      deadlineMs: startedMs + options.timeoutMs,
      isClientWrite: options.isClientWrite ?? true,
      isAbandoned: options.isAbandoned,
      mayBeApplied: false,
      place: -1,
      respond,
    };
    const refusal = measured.ok ? this.#refusalOf(write) : new RollcallError(measured.code, measured.detail);
    if (refusal !== null) this.#finish(write, { kind: "error", error: refusal });
    else if (this.#queue.add(write)) this.#driver.wake();
    else this.#finish(write, { kind: "error", error: overloaded(this.openCount) });
  }

  #refusalOf({ envelope: { command }, bytes }: PendingWrite): RollcallError | null {
    if (this.#driver.storageFailure !== null) return closed("this member's disk failed");
    if (bytes > commandBytesMax) return tooLarge(command, bytes);
    const fullMember = this.#health.memberWithoutSpace;
    if (fullMember !== null && isGrowth(command, this.#applier.registry))
      return storageFull(command, fullMember);
    const shortage = hasPriority(command) ? null : this.#capacity.shortage;
    if (
      shortage !== null &&
      (shortage.isExhausted ? addsAnything : isGrowth)(command, this.#applier.registry)
    )
      return memoryFull(command, shortage.member);
    const obstacle = this.#upgrades.obstacleTo(command);
    return obstacle === null ? null : notUpgraded(command, obstacle);
  }

  // ------------------------------------------------------------------ to the leader

  /** Sends as many waiting writes as possible. Once a turn. */
  send(): void {
    const { leader } = this.#driver.core;
    const nowMs = this.#options.ports.clock.monotonicMs();
    // Writes that the last leader has lost must go first. Otherwise they would overwrite newer writes.
    const isElectionOver = leader !== null && !this.#batches.hasEarlierTerm;
    if (!isElectionOver) this.#electionAtMs = nowMs;
    if (leader === null || nowMs < this.#pausedUntilMs) return;
    this.#endExpiredInQueue(nowMs);
    while (this.#queue.length > 0 && this.#batches.maySend(nowMs)) {
      const writes = isElectionOver ? this.#queue.takeBatch() : this.#queue.takeRenewals();
      if (writes.length === 0) return;
      for (const batch of this.#isLeaderOverloaded ? apart(writes) : [writes])
        this.#sendBatch(batch, leader, nowMs);
    }
  }

  #sendBatch(writes: readonly PendingWrite[], leader: NodeId, nowMs: number): void {
    for (const write of writes) this.#sent.add(write);
    let waiting = writes;
    // Repeatable writes need not wait for the log, in which this member may be far behind.
    const unanswered = (): void => {
      waiting = this.#repeatSafeOnes(waiting);
    };
    const decided = (outcome: BatchOutcome): void => {
      if (outcome.kind === "committed") this.#committed(writes, outcome.results, outcome.index);
      else if (outcome.kind === "refused") this.#refused(waiting, outcome.reason);
      else if (outcome.kind === "lost") this.#sendAgainIfWanted(waiting);
      else this.#unknown(waiting, outcome.reason);
      if (this.#queue.length > 0) this.#driver.wake();
    };
    const version = versionToWrite(this.#applier.registry);
    const batch = { version, envelopes: writes.map((write) => write.envelope) };
    this.#batches.send(leader, batch, { deadlineMs: latestDeadline(writes), unanswered, decided }, nowMs);
  }

  // ------------------------------------------------------------------ what became of a batch

  #committed(writes: readonly PendingWrite[], results: readonly CommandResult[], index: number): void {
    if (this.#isLeaderOverloaded)
      this.#isLeaderOverloaded = writes.every(({ envelope }) => hasPriority(envelope.command));
    const respond = (isClientWrite: boolean): void => {
      writes.forEach((write, position) => {
        const result = must(results[position], "each write of a committed batch has a result");
        if (write.isClientWrite === isClientWrite) this.#respondToSent(write, { kind: "result", result });
      });
    };
    respond(false);
    // Clients read their own writes here. A write that this member applies too late ends at its deadline.
    this.#applier.appliedIndex.wait(index, latestDeadline(writes), (isReached) => {
      if (isReached) respond(true);
    });
  }

  /** Certainly without effect: the writes wait a moment and are tried again. */
  #refused(writes: readonly PendingWrite[], reason: string): void {
    const open = writes.filter((write) => this.#sent.delete(write));
    if (reason === "malformed") {
      const why = "the leader could not read it; do all members run the same version?";
      for (const write of open) {
        const detail = `the ${nameOf(write.envelope.command)} was not applied: ${why}`;
        this.#respondUnapplied(write, new RollcallError("internal", detail));
      }
      return;
    }
    if (reason === "overloaded") this.#isLeaderOverloaded = true;
    this.#queue.putBack(open);
    const { ports, settings } = this.#options;
    this.#pausedUntilMs = ports.clock.monotonicMs() + settings.retryDelayMs;
    ports.scheduler.after(settings.retryDelayMs, () => this.#driver.wake());
  }

  /** A client that has given up may have written at another member since, and its old write must not undo that. */
  #sendAgainIfWanted(writes: readonly PendingWrite[]): void {
    const wanted: PendingWrite[] = [];
    for (const write of writes) {
      if (!this.#sent.delete(write)) continue;
      if (write.isAbandoned?.() === true) this.#respondUnapplied(write, abandoned(write));
      else wanted.push(write);
    }
    this.#queue.putBack(wanted);
  }

  #unknown(writes: readonly PendingWrite[], why: string): void {
    for (const write of this.#repeatSafeOnes(writes))
      this.#respondToSent(write, { kind: "error", error: unknownOutcome(write, why) });
  }

  /** Puts the writes that may safely happen twice back into the queue. Returns the others. */
  #repeatSafeOnes(writes: readonly PendingWrite[]): readonly PendingWrite[] {
    const repeated = writes.filter(isRepeatable);
    for (const write of repeated) write.mayBeApplied = true;
    this.#sendAgainIfWanted(repeated);
    return writes.filter((write) => !isRepeatable(write));
  }

  // ------------------------------------------------------------------ responses

  /** Ends writes whose time is over. */
  expire(nowMs: number): void {
    this.#endExpiredInQueue(nowMs);
    for (const write of this.#sent) {
      if (write.deadlineMs > nowMs) continue;
      const error = unknownOutcome(write, "this member has not applied it in time");
      this.#respondToSent(write, { kind: "error", error });
    }
  }

  /** Ends all writes. `why`: as in "this member is stopping". */
  close(why: string): void {
    for (const write of this.#queue.takeAll()) this.#respondUnapplied(write, closed(why));
    for (const write of this.#sent)
      this.#respondToSent(write, { kind: "error", error: unknownOutcome(write, why) });
  }

  #endExpiredInQueue(nowMs: number): void {
    const hasLeader = this.#driver.core.leader !== null;
    for (const write of this.#queue.takeExpired(nowMs))
      this.#respondUnapplied(
        write,
        write.deadlineMs > nowMs ? abandoned(write) : notAcceptedInTime(write, nowMs, hasLeader),
      );
  }

  /** This attempt was not applied. The response also depends on the attempts before it. */
  #respondUnapplied(write: PendingWrite, error: RollcallError): void {
    this.#respond(write, {
      kind: "error",
      error: write.mayBeApplied ? unknownOutcome(write, error.message) : error,
    });
  }

  /** Responds to a write that was sent, unless its time was over before. */
  #respondToSent(write: PendingWrite, response: WriteResponse): void {
    if (this.#sent.delete(write)) this.#respond(write, response);
  }

  #respond(write: PendingWrite, response: WriteResponse): void {
    this.#queue.release(write);
    if (this.#queue.length > 0) this.#driver.wake();
    this.#finish(write, response);
  }

  #finish(write: PendingWrite, response: WriteResponse): void {
    const { observer, ports } = this.#options;
    const { command } = write.envelope;
    if (write.isClientWrite)
      observer.writeEnded(command.kind, outcomeOf(response), ports.clock.monotonicMs() - write.startedMs);
    write.respond(response);
  }
}

/** Whether doing it twice is the same as doing it once. */
function isRepeatable(write: PendingWrite): boolean {
  return write.envelope.idempotencyKey !== null || isPlainRenewal(write);
}

/** Ordinary writes are sent as well, or they would starve where only one batch may be in flight. */
function apart(writes: readonly PendingWrite[]): readonly (readonly PendingWrite[])[] {
  const { priority, ordinary } = byPriority(writes);
  return [priority, ordinary].filter(({ length }) => length > 0);
}

function latestDeadline(writes: readonly PendingWrite[]): number {
  return Math.max(...writes.map((write) => write.deadlineMs));
}

function outcomeOf(response: WriteResponse): WriteOutcome {
  if (response.kind === "result") return response.result.ok ? "committed" : "failed";
  return response.error.outcome === "unknown" ? "unknown" : "rejected";
}

// ------------------------------------------------------------------ errors

function unknownOutcome(write: PendingWrite, why: string): RollcallError {
  const detail = `the ${nameOf(write.envelope.command)} may still take effect: ${why}. Retry with the same Idempotency-Key, or read the current state`;
  return new RollcallError("commit_timeout", detail, { outcome: "unknown" });
}

function closed(why: string): RollcallError {
  return new RollcallError("unavailable", `${why}; ask another member`, { retryAfterMs: 100 });
}

function abandoned({ envelope }: PendingWrite): RollcallError {
  const detail = `the ${nameOf(envelope.command)} was dropped, because its client no longer waits`;
  return new RollcallError("unavailable", detail);
}

function overloaded(openCount: number): RollcallError {
  const detail = `${openCount} writes are in progress on this member already; try again later or at another member`;
  return new RollcallError("overloaded", detail, { retryAfterMs: 1000 });
}

function tooLarge(command: Command, bytes: number): RollcallError {
  const detail = `the ${nameOf(command)} takes ${bytes} bytes, more than ${commandBytesMax}; split it`;
  return new RollcallError("too_large", detail);
}

function storageFull(command: Command, fullMember: NodeId): RollcallError {
  const detail = `the disk of ${fullMember} has too little free space, so the ${nameOf(command)} was refused; free some space there. Deregistrations, renewals, and registrations of instances that are listed still work`;
  return new RollcallError("storage_full", detail);
}

function memoryFull(command: Command, fullMember: NodeId): RollcallError {
  const detail = `the memory of ${fullMember} is full, so the ${nameOf(command)} was refused; remove instances or keys, or give ${fullMember} more memory. ${rollcall} doctor names the largest users. Renewals, reads and removals still work`;
  return new RollcallError("storage_full", detail);
}

function notUpgraded(command: Command, obstacle: string): RollcallError {
  const detail = `the ${nameOf(command)} was not applied: it needs a newer release on all members, and ${obstacle}`;
  return new RollcallError("unavailable", detail);
}

function notAcceptedInTime(write: PendingWrite, nowMs: number, hasLeader: boolean): RollcallError {
  const waited = `the ${nameOf(write.envelope.command)} waited ${Math.round(nowMs - write.startedMs)} ms`;
  if (hasLeader) {
    const detail = `${waited} on this member without being accepted by the leader; it was not applied, try again`;
    return new RollcallError("unavailable", detail, { retryAfterMs: 500 });
  }
  const detail = `${waited} and no leader was found; it was not applied, try again when a majority of members is up`;
  return new RollcallError("no_leader", detail, { retryAfterMs: 1000 });
}
