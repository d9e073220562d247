/** The bugs to plant, by kind. README.md says what each kind would break. */

import type { Mutant } from "./mutant.ts";

export const mutants: readonly Mutant[] = [
  // Fault tolerance.
  {
    name: "only open connections count for fault tolerance",
    file: "cluster/replica/leadership/peer-probes.ts",
    find: `if (failure === null) probing.result = "passed";`,
    replace: `if (failure === null || probing.isConnected) probing.result = "passed";`,
    unitTest: {
      file: "test/cluster/replica/tolerance.test.ts",
      only: "3 members, seed [1-6] ",
      error: /writes stop without n/,
    },
  },
  {
    name: "a probe that has failed is not repeated when the member is back",
    file: "cluster/replica/leadership/peer-probes.ts",
    find: `probing?.isConnected === connected &&`,
    replace: `probing !== undefined && (connected || !probing.isConnected) &&`,
    unitTest: {
      file: "test/cluster/replica/tolerance.test.ts",
      only: "a healthy cluster",
      error: /the number of a healthy cluster/,
    },
  },

  // Elections.
  {
    name: "a vote is not written",
    file: "cluster/raft/voting.ts",
    find: `node.setHardState({ term: node.term, vote: message.from });`,
    replace: `void 0;`,
  },
  {
    name: "a vote is given to any log",
    file: "cluster/raft/voting.ts",
    find: `const granted = isFree && node.mayVote && node.log.isUpToDate(message.last);`,
    replace: `const granted = isFree && node.mayVote;`,
  },
  {
    name: "a vote is given twice in a term",
    file: "cluster/raft/voting.ts",
    find: `const isFree = node.vote === null ? node.leader === null : node.vote === message.from;`,
    replace: `const isFree = node.leader === null && node.vote !== node.id;`,
  },
  {
    name: "a majority of an even number is half of it",
    file: "cluster/raft/quorum.ts",
    find: `return Math.floor(voterCount / 2) + 1;`,
    replace: `return Math.ceil(voterCount / 2);`,
  },
  {
    name: "messages leave before their term is durable",
    file: "cluster/raft/node.ts",
    find: `this.outbox.send(message, Math.max(afterSeq, this.#hardStateSeq));`,
    replace: `this.outbox.send(message, afterSeq);`,
  },
  {
    name: "a member that has lost its log votes",
    file: "cluster/raft/node.ts",
    find: `return !this.isStorageFailed && !this.recovery.isRecovering;`,
    replace: `return !this.isStorageFailed;`,
  },
  {
    name: "a member that has lost its log counts again after an entry from before its return",
    file: "cluster/raft/leader.ts",
    find: `peer.forget(this.#node.log.lastIndex);`,
    replace: `peer.forget(this.#node.log.commitIndex);`,
    unitTest: {
      file: "test/cluster/raft/raft-core.test.ts",
      error: /id: 'n3'.* to match object \{ recovering: true \}/,
    },
  },
  {
    name: "members campaign without a pre-vote",
    file: "cluster/raft/raft-core.ts",
    find: `  becomePreCandidate(): void {`,
    replace: `  becomePreCandidate(): void { if (this.#node.term >= 0) return this.becomeCandidate({ transfer: false });`,
  },
  // Replication and commit.
  {
    name: "entries of earlier terms are committed by counting",
    file: "cluster/raft/leader.ts",
    find: `if (index <= log.commitIndex || log.termAt(index) !== term) return;`,
    replace: `if (index <= log.commitIndex) return;`,
  },
  {
    name: "a shorter append that matches truncates the log",
    file: "cluster/raft/follower.ts",
    find: `const first = entries.find((entry) => !log.has(entry));`,
    replace: `const first = entries[0];`,
  },
  {
    name: "an append is acknowledged before it is durable",
    file: "cluster/raft/follower.ts",
    find: `hintTerm: 0, recovering, }, seq,`,
    replace: `hintTerm: 0, recovering, }, 0,`,
  },
  {
    name: "a leader counts entries that it has not written",
    file: "cluster/raft/replication.ts",
    find: `return id === this.#node.id ? this.#node.log.durableIndex : (this.#counting(id)?.matchIndex ?? 0);`,
    replace: `return id === this.#node.id ? this.#node.log.lastIndex : (this.#counting(id)?.matchIndex ?? 0);`,
  },
  {
    name: "a truncation of the log is not written",
    file: "cluster/raft/outbox.ts",
    find: `persist.truncateAfter = Math.min(persist.truncateAfter ?? truncateAfter, truncateAfter);`,
    replace: `void 0;`,
  },
  {
    name: "a probe that got lost is never repeated",
    file: "cluster/raft/replication.ts",
    find: `    peer.resume();`,
    replace: ``,
  },
  // Snapshots.
  {
    name: "a snapshot that was not synced lets the log go",
    file: "cluster/replica/snapshots/snapshot-writer.ts",
    find: `    if (sync) {
      this.#syncedIndex = index;`,
    replace: `    if (true) {
      this.#syncedIndex = index;`,
  },
  {
    name: "a snapshot deletes the matching end of the log",
    file: "cluster/raft/node.ts",
    find: `if (this.log.has(base.last)) this.#skipTo(base.last.index);`,
    replace: `if (base.last.index <= this.log.commitIndex) this.#skipTo(base.last.index);`,
  },
  {
    name: "a follower that needs a snapshot never gets one",
    file: "cluster/raft/replication.ts",
    find: `if (!peer.isRecentlyActive) return peer.becomePaused();`,
    replace: `return peer.becomePaused();`,
  },
  {
    name: "leases are missing from the snapshot",
    file: "state/common/leases.ts",
    find: `    this.#changed.put(this.#block(blockOf(holder.slot)));`,
    replace: ``,
  },
  // Membership.
  {
    name: "learners count as voters",
    file: "cluster/raft/quorum.ts",
    find: `const incoming = majorityValue(voters.voters, valueOf);`,
    replace: `const incoming = majorityValue([...voters.voters, ...voters.learners], valueOf);`,
  },
  {
    name: "a truncated membership stays in force",
    file: "cluster/raft/log.ts",
    find: `    this.#memberships.truncateAfter(index);`,
    replace: ``,
  },
  {
    name: "only the new half of a joint membership decides",
    file: "cluster/raft/quorum.ts",
    find: `: Math.min(incoming, majorityValue(voters.outgoing, valueOf));`,
    replace: `: incoming;`,
  },
  // Reads.
  {
    name: "a leader answers reads without asking anybody",
    file: "cluster/raft/leader.ts",
    find: `this.heartbeats.addRead({ kind: "local", ctx });`,
    replace: `this.#node.outbox.push({ kind: "readReady", ctx, index: this.#node.log.commitIndex });`,
  },
  {
    name: "a heartbeat sent before the read confirms it",
    file: "cluster/raft/read-index.ts",
    find: `const proof = { broadcast, index: this.#node.log.commitIndex };`,
    replace: `const proof = { broadcast: broadcast - 1, index: this.#node.log.commitIndex };`,
  },
  {
    name: "a confirmed read does not wait for the state machine",
    file: "cluster/replica/reads.ts",
    find: `this.#applier.appliedIndex.wait(index, read.deadlineMs, (isReached) => {`,
    replace: `this.#applier.appliedIndex.wait(0, read.deadlineMs, (isReached) => {`,
  },
  {
    name: "a heartbeat that waited in the socket of a paused process counts as fresh",
    file: "cluster/replica/driver/raft-driver.ts",
    find: `this.core.step({ kind: "message", nowMs, unreadSinceMs: this.#previousTurnMs, message });`,
    replace: `this.core.step({ kind: "message", nowMs, message });`,
    unitTest: {
      file: "test/cluster/replica/replica.test.ts",
      error: /expected \d+ to be greater than or equal to 1900/,
    },
  },
  // Leases.
  {
    name: "cluster time jumps with a new leader",
    file: "cluster/raft/cluster-clock.ts",
    find: `this.#countedToMs = options.nowMs + options.graceMs;`,
    replace: `this.#countedToMs = options.nowMs - 900;`,
  },
  {
    name: "a lease runs out half a second early",
    file: "state/machine/renew-and-expire.ts",
    find: `expiring(context, state.now)`,
    replace: `expiring(context, state.now + 500)`,
  },
  {
    name: "a leader removes expired leases only once",
    file: "cluster/replica/writes/leader-proposal.ts",
    find: `        this.#isUndecided = false;`,
    replace: ``,
  },
  // Writes and their outcome.
  {
    name: "a write that timed out is called not applied",
    file: "cluster/replica/writes/proposals.ts",
    find: `if (isOver(proposal)) this.#decide(proposal, { kind: "unknown" });`,
    replace: `if (isOver(proposal)) this.#decide(proposal, { kind: "rejected", reason: "notLeader" });`,
  },
  {
    name: "a write with an unknown outcome is repeated without an idempotency key",
    file: "cluster/replica/writes/writes.ts",
    find: `return write.envelope.idempotencyKey !== null || isPlainRenewal(write);`,
    replace: `return true;`,
  },
  {
    name: "a leader proposes a batch that was withdrawn",
    file: "cluster/replica/writes/received-batches.ts",
    find: ` || this.#isWithdrawn(batch)`,
    replace: ``,
    unitTest: {
      file: "test/cluster/replica/failover.test.ts",
      only: "the leader stays",
      error: /must not be repeated/,
    },
  },
  {
    name: "a batch is sent again as soon as a new term begins",
    file: "cluster/replica/writes/sent-batches.ts",
    find: `applied.term > batch.term`,
    replace: `this.#driver.core.term > batch.term`,
    unitTest: {
      file: "test/cluster/replica/failover.test.ts",
      only: "the leader is killed",
      error: /must not be repeated/,
    },
  },
  {
    name: "a batch gets the results of another one of the same size",
    file: "cluster/replica/writes/sent-batches.ts",
    find: ` && Buffer.compare(one, other) === 0`,
    replace: ``,
    unitTest: {
      file: "test/cluster/replica/failover.test.ts",
      only: "the leader is killed",
      error: /but the result in the log is/,
    },
  },
  {
    name: "a write is answered before this member has applied it",
    file: "cluster/replica/writes/writes.ts",
    find: `respond(false);`,
    replace: `respond(false);
    respond(true);`,
  },
  {
    name: "a write whose time is over stays in the queue",
    file: "cluster/replica/writes/write-queue.ts",
    find: `this.#ordinary = this.#ordinary.filter((write) => !isExpired(write));`,
    replace: ``,
  },
  {
    name: "an idempotency key is not looked up",
    file: "state/machine/apply.ts",
    find: `  if (kept !== null) {`,
    replace: `  if (kept !== null && kept.key === "") {`,
  },
  // Disks.
  {
    name: "the log is never synced",
    file: "cluster/storage/wal/write-ahead-log.ts",
    find: `    yield* wait((done) => file.sync(done));
    segment.bytes += bytes.length;`,
    replace: `    segment.bytes += bytes.length;`,
  },
  {
    name: "a new segment's name is not synced",
    file: "cluster/storage/wal/write-ahead-log.ts",
    find: `    yield* wait((done) => disk.syncFolder("wal", done));
    // Everything in the old file`,
    replace: `    // Everything in the old file`,
  },
  {
    name: "checksums are not checked",
    file: "cluster/storage/wal/format.ts",
    find: `if (checksum !== crc32(segment.subarray(position + 4, end))) return null;`,
    replace: ``,
  },
  {
    name: "a log that ends before its watermark counts as complete",
    file: "cluster/storage/recovery.ts",
    find: `if (scan.shape !== null && watermark.group > scan.lastGroup) {`,
    replace: `if (false) {`,
  },
  {
    name: "the damage is forgotten with the next start",
    file: "cluster/storage/recovery.ts",
    find: `const earlier = findings.watermark.watermark?.damage ?? null;`,
    replace: `const earlier = null;`,
  },
  // Health checks.
  {
    name: "the timeout of one member takes an instance down",
    file: "state/registry/apply/checks.ts",
    find: `isConfirmedAt(commandVersion, silentFor, voters)`,
    replace: `true`,
  },
  {
    name: "a refused connection needs no confirmation",
    file: "member/probes/runner.ts",
    find: `seen.isRefused ? "refused"`,
    replace: `false ? "refused"`,
    unitTest: { file: "test/member/probes/simulation.test.ts", error: /a healthy target was taken down/ },
  },
  {
    name: "a pause of the member counts against the target",
    file: "member/probes/runner.ts",
    find: `const lagMs = 2 * tickMs;`,
    replace: `const lagMs = Infinity;`,
    unitTest: { file: "test/member/probes/simulation.test.ts", error: /a healthy target was taken down/ },
  },
  {
    name: "a slow probe keeps its place among the healthy ones",
    file: "member/probes/runner.ts",
    find: `const slowMs = 1_000;`,
    replace: `const slowMs = Infinity;`,
    unitTest: { file: "test/member/probes/runner.test.ts", error: /new instances that are up/ },
  },
  {
    name: "hanging probes keep the connections that other groups need",
    file: "member/probes/fair-queue.ts",
    find: `most.open > least.open + 1`,
    replace: `false`,
    unitTest: { file: "test/member/probes/simulation.test.ts", error: /was not seen/ },
  },
  {
    name: "the first success leaves the interval long",
    file: "member/probes/streak.ts",
    find: `return this.#successes > 0;`,
    replace: `return false;`,
    unitTest: { file: "test/member/probes/simulation.test.ts", error: /a recovery was not seen/ },
  },
  {
    name: "a stale voter keeps its checks",
    file: "member/probes/voters.ts",
    find: `appliedIndex >= dueIndex`,
    replace: `true`,
    unitTest: { file: "test/member/probes/simulation.test.ts", error: /was not seen/ },
  },
  {
    name: "the deadlines of checks are not loaded",
    file: "state/machine/load.ts",
    find: `this.state.registry.noteCheckDeadlines(registration);`,
    replace: ``,
  },
  // Holds of expiry.
  {
    name: "a silent namespace is taken for dead",
    file: "cluster/replica/expiry/census.ts",
    find: `silentShare = 0.4`,
    replace: `silentShare = 2`,
    unitTest: {
      file: "test/cluster/replica/bad-days.test.ts",
      only: "all clients are cut off",
      error: /a living provider was lost/,
    },
  },
  {
    name: "connections that break together are taken for deaths",
    file: "cluster/replica/expiry/recent-breaks.ts",
    find: `return isUnusual ?`,
    replace: `return false ?`,
    unitTest: {
      file: "test/cluster/replica/bad-days.test.ts",
      only: "report it late",
      error: /a living provider was lost/,
    },
  },
  {
    name: "the trouble of a member holds nothing",
    file: "cluster/replica/expiry/own-trouble.ts",
    find: `this.#health.troubledMembers`,
    replace: `([] as NodeId[])`,
    unitTest: {
      file: "test/cluster/replica/bad-days.test.ts",
      only: "a follower is",
      error: /a living provider was lost/,
    },
  },
  {
    name: "the overload of one member gives no time back",
    file: "cluster/replica/expiry/lost-time.ts",
    find: `isHit ? this.#withOverloads`,
    replace: `false ? this.#withOverloads`,
    unitTest: {
      file: "test/cluster/replica/overloaded-days.test.ts",
      only: "keeps trying",
      error: /a living provider was lost/,
    },
  },
  {
    name: "the clients of a restarted member cost another member's providers their place",
    file: "cluster/replica/expiry/lost-time.ts",
    find: `this.#isCrowded(wait) ||`,
    replace: ``,
    unitTest: {
      file: "test/cluster/replica/overloaded-days.test.ts",
      only: "of another member",
      error: /a living provider was lost/,
    },
  },
  {
    name: "the overload of one member holds every provider",
    file: "cluster/replica/expiry/lost-time.ts",
    find: `isHit ? this.#withOverloads`,
    replace: `true ? this.#withOverloads`,
    unitTest: {
      file: "test/cluster/replica/overloaded-days.test.ts",
      only: "short of CPU",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "providers that are back count as heard all along",
    file: "cluster/replica/expiry/census.ts",
    find: `if (own !== null) count.interrupted += 1;`,
    replace: `if (own?.endedAt === Infinity) count.interrupted += 1;`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "only their namespace is cut off: etcd",
      error: /a living provider was lost/,
    },
  },
  {
    name: "the end of a hold also ends the next one",
    file: "cluster/replica/expiry/rule.ts",
    find: `silence.missedAt <= view.endedAt`,
    replace: `silence.heardAt <= view.endedAt + 60_000`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "ended the holds: etcd",
      error: /a living provider was lost/,
    },
  },
  {
    name: "a provider that died alone is held",
    file: "cluster/replica/expiry/census.ts",
    find: `areMany && silent.size > 1`,
    replace: `silent.size > 0 || areMany && silent.size > 1`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "died alone, even.*etcd",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "one namespace holds another's dead",
    file: "cluster/replica/expiry/rule.ts",
    find: `census.ofNamespace(instance.namespace, silence);\n    // The next`,
    replace: `census.ofNamespace("staging", silence);\n    // The next`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "only another namespace.*etcd",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "the held dead are evidence for the next hold",
    file: "cluster/replica/expiry/census.ts",
    find: `(areTogether(own, silence) ||`,
    replace: `(true ||`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "long after most.*etcd",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "a service that is half heard is held",
    file: "cluster/replica/expiry/rule.ts",
    find: `return isFew ? 0 :`,
    replace: `return false ? 0 :`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "blue-green switch: nacos",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "a failed member holds its dead for long",
    file: "cluster/replica/expiry/lost-time.ts",
    find: `heardAt + 2 * ttlMs`,
    replace: `heardAt + 20 * ttlMs`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "died with its member.*etcd",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "each pause gives a new TTL",
    file: "cluster/replica/expiry/lost-time.ts",
    find: `longTroubleMs = 10_000`,
    replace: `longTroubleMs = 0`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "pauses of the cluster: etcd",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "a hold does not end",
    file: "cluster/replica/expiry/hold-times.ts",
    find: `longestMs = 300_000`,
    replace: `longestMs = 400_000`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "whole namespace has died: etcd",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "a hold goes on although its service is heard",
    file: "cluster/replica/expiry/hold-times.ts",
    find: `returnMs = 60_000`,
    replace: `returnMs = 600_000`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "a few of its service are heard: etcd",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "a held address stays after another service took it",
    file: "cluster/replica/expiry/newcomers.ts",
    find: `if (instance.declared.port === 0) return undefined;`,
    replace: `return undefined;`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "takes its address: nacos",
      error: /a dead provider is still listed/,
    },
  },
  {
    name: "a held provider keeps its lock",
    file: "cluster/replica/expiry/evaluation.ts",
    find: `mayHaveLocks = hasLocks ||`,
    replace: `mayHaveLocks = false ||`,
    unitTest: {
      file: "test/cluster/replica/ordinary-days.test.ts",
      only: "lock passes on.* 0 ms",
      error: /the lock has not passed on/,
    },
  },
  {
    name: "the loss of the snapshot's log file goes unnoticed",
    file: "cluster/storage/snapshot/level-files.ts",
    find: `? [] : [logFile]`,
    replace: `? [] : []`,
    unitTest: {
      file: "test/member/lost-files.test.ts",
      only: "any one file",
      error: /silent loss of state\.1\/\d+\.log/,
    },
  },
  // The replicated state.
  {
    name: "a watch that is resumed skips a change",
    file: "state/machine/events.ts",
    find: `this.#events.slice(this.#events.length - missed)`,
    replace: `this.#events.slice(this.#events.length - missed + 1)`,
  },
  {
    name: "a transaction keeps what it did before a check failed",
    file: "state/keyspace/transaction.ts",
    find: `    changes.undo();`,
    replace: ``,
  },
];
