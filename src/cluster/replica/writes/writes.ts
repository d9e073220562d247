/**
 * Writes, from submission to response: proposed here when this member leads, forwarded to the leader as one
 * batch when another member does, and kept waiting while there is no leader.
 *
 * A batch that was certainly not applied goes back into the queue and finds the next leader while its writes
 * have time left. When it is unknown whether a batch was applied, only those of its writes are tried again
 * that may safely happen twice.
 */

import { decodeCommands, encodeCommands, measureEnvelope } from "../../../state/machine/command-codec.ts";
import { Bag } from "../../../base/lib/bag.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { NodeId, Term } from "../../raft/types.ts";
import type { Command, CommandBatch, CommandResult } from "../../../state/machine/commands.ts";
import type { Upgrades } from "../members/upgrades.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { Capacity } from "../leadership/capacity.ts";
import type { Health } from "../leadership/health.ts";
import type { WriteOptions } from "../registry-member.ts";
import type { WriteOutcome } from "../observer.ts";
import type { PeerOutcome, PeerResponse, PeerRequest } from "../ports.ts";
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
import type { ProposalOutcome, Proposals } from "./proposals.ts";
import { byPriority, WriteQueue, type PendingWrite, type WriteResponse } from "./write-queue.ts";
import { rollcall } from "../../../base/lib/own-command.ts";

/**
 * Members send each other at most 8 MiB in one message. A larger entry would stay in the leader's log forever, and hold
 * up all later ones.
 */
const commandBytesMax = 6 * 1024 * 1024;

/**
 * Beyond `forwardsInflightMax`, a batch goes this often. Otherwise a renewal on slow disks would wait for an earlier commit
 * and then for its own. `inflightMax` is below the transport's limit of requests.
 */
const lateForwards = { everyMs: 150, inflightMax: 56 };

export interface SubmitOptions extends WriteOptions {
  /** False for the member's own writes, such as a batch of renewals. See PendingWrite. */
  readonly isClientWrite?: boolean;
}

export class Writes {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #proposals: Proposals;
  readonly #health: Health;
  readonly #capacity: Capacity;
  readonly #upgrades: Upgrades;
  readonly #queue: WriteQueue;
  /** Writes that were proposed or forwarded, and have no response yet. */
  readonly #sent = new Bag<PendingWrite>();
  #forwardsInflight = 0;
  #forwardedAtMs = 0;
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
    proposals: Proposals,
    health: Health,
    capacity: Capacity,
    upgrades: Upgrades,
  ) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#proposals = proposals;
    this.#health = health;
    this.#capacity = capacity;
    this.#upgrades = upgrades;
    this.#queue = new WriteQueue(options.settings);
  }

  /** Writes that were accepted and have no response yet. */
  get openCount(): number {
    return this.#queue.openWrites;
  }

  /**
   * How long the ordinary write that goes next has waited, milliseconds. 0 without a leader: writes then wait
   * for an election, and not for other writes.
   */
  get waitMs(): number {
    const sinceMs = this.#queue.oldestOrdinaryMs;
    if (sinceMs === null || this.#driver.core.leader === null) return 0;
    return this.#options.ports.clock.monotonicMs() - sinceMs;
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
    const fault = faultOf(command, registry.commandVersion);
    const origin = fault === null ? originFor(command, options.origin, registry) : undefined;
    const envelope = { command, member: self.id, at: ports.clock.wallMs(), idempotencyKey, by, origin };
    const measured = fault ?? measureEnvelope(envelope);
    const write: PendingWrite = {
      envelope,
      bytes: measured.ok ? measured.bytes : 0,
      startedMs,
      deadlineMs: startedMs + options.timeoutMs,
      isClientWrite: options.isClientWrite ?? true,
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
    const { leader, term } = this.#driver.core;
    const nowMs = this.#options.ports.clock.monotonicMs();
    if (leader === null || nowMs < this.#pausedUntilMs) return;
    this.#endExpiredInQueue(nowMs);
    const isForwarding = leader !== this.#options.self.id;
    for (;;) {
      if (isForwarding && !this.#mayForward(nowMs)) return;
      const writes = this.#queue.takeBatch();
      if (writes.length === 0) return;
      for (const batch of this.#isLeaderOverloaded ? apart(writes) : [writes]) {
        for (const write of batch) this.#sent.add(write);
        if (isForwarding) this.#forward(batch, leader, term);
        else this.#propose(batch);
      }
    }
  }

  #mayForward(nowMs: number): boolean {
    const isLate = nowMs - this.#forwardedAtMs >= lateForwards.everyMs;
    return (
      this.#forwardsInflight <
      (isLate ? lateForwards.inflightMax : this.#options.settings.forwardsInflightMax)
    );
  }

  #propose(writes: readonly PendingWrite[]): void {
    const batch = this.#batchOf(writes);
    const ctx = this.#proposals.open({
      deadlineMs: latestDeadline(writes),
      batch,
      decided: (outcome) => this.#proposalDecided(writes, outcome),
    });
    const payload = encodeCommands(batch);
    this.#driver.step({ kind: "propose", ctx, payload, ifTerm: null, ...priorityOf(batch) });
  }

  #forward(writes: readonly PendingWrite[], leader: NodeId, term: Term): void {
    const { clock, peers } = this.#options.ports;
    // Each write ends at its own deadline. The batch gets the latest of these deadlines.
    const budgetMs = latestDeadline(writes) - clock.monotonicMs();
    const payload = encodeCommands(this.#batchOf(writes));
    this.#forwardsInflight += 1;
    this.#forwardedAtMs = clock.monotonicMs();
    peers.request(leader, { kind: "propose", term, budgetMs, payload }, budgetMs, (outcome) => {
      this.#forwardsInflight -= 1;
      this.#forwardEnded(writes, leader, outcome);
      this.#driver.wake();
    });
  }

  #batchOf(writes: readonly PendingWrite[]): CommandBatch {
    const { commandVersion: version } = this.#applier.registry;
    return { version, envelopes: writes.map((write) => write.envelope) };
  }

  /** Proposes a batch that another member has forwarded to this one. Only from within a turn. */
  proposeForwarded(
    { term, budgetMs, payload }: Extract<PeerRequest, { kind: "propose" }>,
    respond: (response: PeerResponse) => void,
  ): void {
    const { core, isLeader } = this.#driver;
    const { leader } = core;
    const reject = (reason: "notLeader" | "termChanged" | "expired" | "malformed"): void =>
      respond({ kind: "rejected", reason, leader });
    if (!isLeader) return reject("notLeader");
    if (core.term !== term) return reject("termChanged");
    if (budgetMs <= 0) return reject("expired");
    const batch = this.#decode(payload);
    if (batch === null) return reject("malformed");
    const ctx = this.#proposals.open({
      deadlineMs: this.#options.ports.clock.monotonicMs() + budgetMs,
      batch,
      decided: (outcome) => respond(responseTo(outcome, leader)),
    });
    this.#driver.step({ kind: "propose", ctx, payload, ifTerm: term, ...priorityOf(batch) });
  }

  #decode(payload: Uint8Array): CommandBatch | null {
    try {
      return decodeCommands(payload);
    } catch {
      return null;
    }
  }

  // ------------------------------------------------------------------ what became of a batch

  #proposalDecided(writes: readonly PendingWrite[], outcome: ProposalOutcome): void {
    if (outcome.kind === "committed") this.#committed(writes, outcome.results, outcome.entry.index);
    else if (outcome.kind === "rejected") this.#notApplied(writes, outcome.reason);
    else this.#unknown(writes, "its leader lost touch with the majority before it was committed");
  }

  #forwardEnded(writes: readonly PendingWrite[], leader: NodeId, outcome: PeerOutcome): void {
    if (outcome.kind === "notSent") return this.#notApplied(writes, outcome.reason);
    if (outcome.kind === "broken")
      return this.#unknown(writes, `the connection to the leader ${leader} broke: ${outcome.reason}`);
    const { response } = outcome;
    const isWhole = response.kind === "committed" && response.results.length === writes.length;
    if (isWhole) return this.#committed(writes, response.results, response.index);
    if (response.kind === "rejected") return this.#notApplied(writes, response.reason);
    this.#unknown(writes, `the leader ${leader} could not tell whether it was committed`);
  }

  #committed(writes: readonly PendingWrite[], results: readonly CommandResult[], index: number): void {
    if (this.#isLeaderOverloaded)
      this.#isLeaderOverloaded = writes.every(({ envelope }) => hasPriority(envelope.command));
    const respond = (isClientWrite: boolean): void => {
      writes.forEach((write, position) => {
        const result = results[position];
        if (result === undefined) throw new Error(`entry ${index} has too few results`);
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
  #notApplied(writes: readonly PendingWrite[], reason: string): void {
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

  #unknown(writes: readonly PendingWrite[], why: string): void {
    const open = writes.filter((write) => this.#sent.delete(write));
    const repeatable = open.filter(isRepeatable);
    for (const write of repeatable) write.mayBeApplied = true;
    this.#queue.putBack(repeatable);
    for (const write of open)
      if (!isRepeatable(write)) this.#respond(write, { kind: "error", error: unknownOutcome(write, why) });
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
      this.#respondUnapplied(write, notAcceptedInTime(write, nowMs, hasLeader));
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
  const { command, idempotencyKey } = write.envelope;
  const isPlainRenewal = command.kind === "renew" || (command.kind === "renewOne" && command.status === null);
  return idempotencyKey !== null || isPlainRenewal;
}

/** Ordinary writes are sent as well, or they would starve where only one batch may be in flight. */
function apart(writes: readonly PendingWrite[]): readonly (readonly PendingWrite[])[] {
  const { priority, ordinary } = byPriority(writes);
  return [priority, ordinary].filter(({ length }) => length > 0);
}

function latestDeadline(writes: readonly PendingWrite[]): number {
  return Math.max(...writes.map((write) => write.deadlineMs));
}

function priorityOf({ envelopes }: CommandBatch): { readonly priority?: "high" } {
  return envelopes.every(({ command }) => hasPriority(command)) ? { priority: "high" } : {};
}

function responseTo(outcome: ProposalOutcome, leader: NodeId | null): PeerResponse {
  if (outcome.kind === "committed") {
    const { entry, results } = outcome;
    return { kind: "committed", term: entry.term, index: entry.index, results };
  }
  if (outcome.kind === "rejected") return { kind: "rejected", reason: outcome.reason, leader };
  return { kind: "unknown" };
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
