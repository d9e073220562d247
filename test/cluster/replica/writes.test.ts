import { expect, test } from "vitest";
import { decodeCommands, encodeCommands } from "../../../src/state/machine/command-codec.ts";
import type { Input } from "../../../src/cluster/raft/io.ts";
import type { Command, CommandBatch } from "../../../src/state/machine/commands.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { AppliedWaiters } from "../../../src/cluster/replica/driver/applier.ts";
import type { Applier } from "../../../src/cluster/replica/driver/applier.ts";
import type { RaftDriver, TimelessInput } from "../../../src/cluster/replica/driver/raft-driver.ts";
import type { Upgrades } from "../../../src/cluster/replica/members/upgrades.ts";
import type { Capacity } from "../../../src/cluster/replica/leadership/capacity.ts";
import type { Health } from "../../../src/cluster/replica/leadership/health.ts";
import type { PeerNetwork, PeerOutcome, PeerResponse } from "../../../src/cluster/replica/ports.ts";
import type { ReplicaSettings } from "../../../src/cluster/replica/settings.ts";
import { Proposals } from "../../../src/cluster/replica/writes/proposals.ts";
import { ReceivedBatches, sendersMax } from "../../../src/cluster/replica/writes/received-batches.ts";
import { SentBatches } from "../../../src/cluster/replica/writes/sent-batches.ts";
import { labelIn } from "../../../src/state/machine/batch-label.ts";
import type { WriteResponse } from "../../../src/cluster/replica/writes/write-queue.ts";
import { Writes } from "../../../src/cluster/replica/writes/writes.ts";
import { deregister, register, renewOne } from "../../support/values/commands.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";
import { replicaOptions } from "../../support/clusters/replica-options.ts";
import { VirtualProcess, VirtualTime } from "../../support/time/virtual-time.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";

let processes = 0;

/** The writes of n1. A batch that was forwarded is answered by the test. */
function bench(leader: string | null, settings: Partial<ReplicaSettings> = {}) {
  const time = new VirtualTime();
  const forwarded: {
    readonly kinds: string[];
    readonly payload: Uint8Array;
    readonly answer: (outcome: PeerOutcome) => void;
  }[] = [];
  const withdrawals: ((outcome: PeerOutcome) => void)[] = [];
  const proposed: { readonly kinds: string[]; readonly priority: string | undefined }[] = [];
  const request: PeerNetwork["request"] = (_to, asked, _timeoutMs, answer) => {
    if (asked.kind === "propose")
      forwarded.push({ kinds: kindsIn(asked.payload), payload: asked.payload, answer });
    else withdrawals.push(answer);
  };
  const driver = {
    core: { leader, term: 2, status: { lastIndex: 7 } },
    uniqueId: () => `n1-${(processes += 1)}`,
    isLeader: leader === "n1",
    storageFailure: null,
    wake: () => {},
    step: (input: TimelessInput) => {
      const { payload, priority } = input as Extract<Input, { kind: "propose" }>;
      proposed.push({ kinds: kindsIn(payload), priority });
    },
  };
  const limits = { entryCommandsMax: 4, retryDelayMs: 10, ...settings };
  const options = replicaOptions(new VirtualProcess(time), { peers: { request } as PeerNetwork }, limits);
  const received = new ReceivedBatches(options.ports.clock, driver as unknown as RaftDriver, new Proposals());
  const batches = new SentBatches(options, driver as unknown as RaftDriver, received);
  const writes = new Writes(
    options,
    driver as unknown as RaftDriver,
    { appliedIndex: new AppliedWaiters(1_000), registry: new Machine() } as Applier,
    batches,
    { memberWithoutSpace: null } as Health,
    { shortage: null } as Capacity,
    { obstacleTo: () => null } as unknown as Upgrades,
  );
  const submit = (command: Command, timeoutMs = 1_000): WriteResponse[] => {
    const answers: WriteResponse[] = [];
    writes.submit(command, { timeoutMs, idempotencyKey: null, by: null }, (answer) => answers.push(answer));
    return answers;
  };
  /** The batches that a turn after the pause forwards. */
  const forwardedInTurn = (): readonly string[][] => {
    time.runFor(limits.retryDelayMs);
    const before = forwarded.length;
    writes.send();
    return forwarded.slice(before).map(({ kinds }) => kinds);
  };
  const pass = (ms: number, applied = { term: 2, index: 1 }): void => {
    time.runFor(ms);
    batches.tick(applied, time.nowMs);
    writes.expire(time.nowMs);
  };
  const apply = (payload: Uint8Array): void =>
    batches.applied({ kind: "command", term: 2, index: 2, clusterTime: 0, payload }, results);
  return {
    core: driver.core,
    received,
    withdrawals,
    apply,
    writes,
    submit,
    forwarded,
    forwardedInTurn,
    proposed,
    pass,
  };
}

const kindsIn = (payload: Uint8Array): string[] =>
  decodeCommands(payload)
    .envelopes.filter((envelope) => labelIn(envelope) === null)
    .map(({ command }) => command.kind);

function envelopeOf(command: Command): CommandBatch["envelopes"][number] {
  return { command, member: "n2", at: 0, idempotencyKey: null, by: null };
}

/** For one write and the label. */
const results = [
  { ok: true, kind: "deregister", revision: 1 },
  { ok: true, kind: "renew", ttlsMs: [] },
] as const;
const broken: PeerOutcome = { kind: "broken", reason: "connection reset" };
const reply = (answer: PeerResponse): PeerOutcome => ({ kind: "response", response: answer });
const overloaded = reply({ kind: "rejected", reason: "overloaded", leader: "n2" });
const committed = (index: number): PeerOutcome => reply({ kind: "committed", term: 2, index, results });

test("beyond forwardsInflightMax unanswered batches, writes wait", () => {
  const { submit, forwardedInTurn } = bench("n2", { forwardsInflightMax: 1 });
  for (let n = 0; n < 6; n += 1) submit(register(`a${n}`));
  expect(forwardedInTurn()).toEqual([["register", "register", "register", "register"]]);
});

test.each([
  { leader: "n2", waited: 70 },
  { leader: null, waited: 0 },
])("registrations wait for earlier ones, or for an election, which is no overload: $leader", (given) => {
  const { writes, submit, pass } = bench(given.leader, { ordinaryInFlightMax: 1 });
  for (const id of ["a", "b"]) submit(register(id));
  expect(writes.waitMs).toBe(0);
  writes.send();
  pass(70);
  expect(writes.waitMs).toBe(given.waited);
});

test("after the leader was overloaded, priority writes go in batches of their own, until an ordinary write is committed", () => {
  // Both batches go, although only one may be in flight.
  const { submit, forwarded, forwardedInTurn } = bench("n2", { forwardsInflightMax: 1 });
  for (const command of [register("a"), deregister("b")]) submit(command);
  expect(forwardedInTurn()).toEqual([["deregister", "register"]]);

  forwarded[0]!.answer(overloaded);
  expect(forwardedInTurn()).toEqual([["deregister"], ["register"]]);
  forwarded[1]!.answer(committed(1));
  forwarded[2]!.answer(overloaded);
  submit(renewOne("c"));
  expect(forwardedInTurn()).toEqual([["renewOne"], ["register"]]);

  forwarded[3]!.answer(overloaded);
  forwarded[4]!.answer(committed(2));
  submit(register("d"));
  expect(forwardedInTurn()).toEqual([["renewOne", "register"]]);
});

test.each([
  { commands: [renewOne("a"), deregister("b")], priority: "high" },
  { commands: [renewOne("a"), register("b")], priority: undefined },
])("a batch has priority if all its writes have, whichever member took them: $priority", (given) => {
  const { commands, priority } = given;
  const { writes, received, submit, proposed } = bench("n1");
  for (const command of commands) submit(command);
  writes.send();
  const payload = encodeCommands({ version: commandVersion, envelopes: commands.map(envelopeOf) });
  received.propose({ kind: "propose", term: 2, budgetMs: 1_000, payload }, () => {});
  const proposal = { kinds: commands.map(({ kind }) => kind), priority };
  expect(proposed).toEqual([proposal, proposal]);
});

test("a write that members could not send each other is refused", () => {
  const { submit } = bench("n1");
  const names = Array.from({ length: 900 }, (_, n) => `etcd/${"ü".repeat(4_000)}${n}`);
  const answers = submit(transaction(names.map((name) => put(name, ""))));
  expect(answers).toMatchObject([{ kind: "error", error: { code: "too_large", outcome: "not_applied" } }]);
});

test("beyond pendingWritesMax a write is refused as overloaded", () => {
  const { submit } = bench(null, { pendingWritesMax: 1 });
  expect(submit(deregister("a"))).toEqual([]);
  expect(submit(deregister("b"))).toMatchObject([
    { kind: "error", error: { code: "overloaded", outcome: "not_applied", retryAfterMs: 1000 } },
  ]);
});

test.each([
  { leader: null, code: "no_leader" },
  { leader: "n2", code: "unavailable" },
])("a write that waited in vain was not applied, and its client reads why ($code)", ({ leader, code }) => {
  const { submit, pass } = bench(leader);
  const answers = submit(renewOne("a"), 500);
  pass(499);
  expect(answers).toEqual([]);
  pass(1);
  const message = expect.stringMatching(/^the renewal waited 500 ms/) as string;
  expect(answers).toMatchObject([{ kind: "error", error: { code, outcome: "not_applied", message } }]);
});

test("a write that may have been applied before is never called not applied", () => {
  const { submit, forwarded, forwardedInTurn, pass } = bench("n2");
  const answers = submit(renewOne("a"));
  forwardedInTurn();
  forwarded[0]!.answer(broken);
  pass(1_000);
  expect(answers).toMatchObject([{ kind: "error", error: { code: "commit_timeout", outcome: "unknown" } }]);
});

test("a member that stops answers every write: those that wait were not applied, those that were sent may be", () => {
  const { writes, submit, forwardedInTurn } = bench("n2");
  const sent = submit(register("a"));
  forwardedInTurn();
  const waiting = submit(register("b"));
  writes.close("this member is stopping");
  expect(sent).toMatchObject([{ kind: "error", error: { code: "commit_timeout", outcome: "unknown" } }]);
  expect(waiting).toMatchObject([{ kind: "error", error: { code: "unavailable", outcome: "not_applied" } }]);
});

test("equal writes of the same millisecond do not get each other's result, also across a restart", () => {
  const [before, after] = [bench("n2"), bench("n2", { entryCommandsMax: 1 })];
  before.submit(deregister("a"));
  before.forwardedInTurn();
  const answers = [after.submit(deregister("a")), after.submit(deregister("a"))];
  after.forwardedInTurn();
  after.apply(before.forwarded[0]!.payload);
  expect(answers).toEqual([[], []]);
  after.apply(after.forwarded[1]!.payload);
  expect(answers).toEqual([[], [{ kind: "result", result: results[0] }]]);
});

test("after a broken connection, a renewal goes again at once, and a registration when the log lacks it", () => {
  const { submit, forwarded, forwardedInTurn, withdrawals, pass } = bench("n2", { forwardsInflightMax: 1 });
  for (const command of [renewOne("a"), register("b")]) submit(command);
  forwardedInTurn();
  forwarded[0]!.answer(broken);
  expect(forwardedInTurn()).toEqual([["renewOne"]]);
  pass(200);
  withdrawals[0]!(reply({ kind: "done", index: 7 }));
  pass(1, { term: 2, index: 6 });
  expect(forwardedInTurn()).toEqual([]);
  pass(1, { term: 2, index: 7 });
  expect(forwardedInTurn()).toEqual([["register"]]);
});

test("with a leader that knows no withdrawals, a lost write is not sent again, and ends as unknown", () => {
  const { submit, forwarded, forwardedInTurn, withdrawals, pass } = bench("n2");
  const answers = submit(register("a"));
  forwardedInTurn();
  forwarded[0]!.answer(broken);
  for (let turn = 0; turn < 100; turn += 1) {
    pass(10, { term: 2, index: 100 });
    withdrawals.shift()?.({ kind: "notSent", reason: "the request cannot be read" });
    expect(forwardedInTurn()).toEqual([]);
  }
  expect(answers).toMatchObject([{ kind: "error", error: { outcome: "unknown" } }]);
  pass(1_000);
  expect(withdrawals).toEqual([]);
});

test("after an election, only renewals go before the lost writes, and the wait is no overload", () => {
  const { core, writes, submit, forwardedInTurn, pass } = bench("n2");
  submit(register("a"), 5_000);
  forwardedInTurn();
  pass(1_900);
  Object.assign(core, { leader: "n3", term: 3 });
  for (const command of [deregister("a"), renewOne("c")]) submit(command);
  expect(forwardedInTurn()).toEqual([["renewOne"]]);
  pass(5, { term: 3, index: 2 });
  expect(writes.waitMs).toBe(5);
  expect(forwardedInTurn()).toEqual([["register", "deregister"]]);
});

test("a leader confirms withdrawals only in its own term, and for a bounded number of processes", () => {
  const { core, received } = bench("n1");
  const withdraw = (sender: string, term = 2) =>
    received.withdraw({ kind: "withdraw", term, sender, number: 1 });
  expect(withdraw("p0", 1)).toMatchObject({ reason: "termChanged" });
  for (let n = 0; n < sendersMax; n += 1) withdraw(`p${n}`);
  expect(withdraw("p0")).toEqual({ kind: "done", index: 7 });
  expect(withdraw("further")).toMatchObject({ reason: "overloaded" });
  core.term = 3;
  expect(withdraw("further", 3)).toEqual({ kind: "done", index: 7 });
});

test.each([
  ["is dropped if its client has given up", register("a"), true, 500, false],
  ["is sent if its client waits", register("a"), false, 500, true],
  ["is sent if its client has left without waiting", deregister("a"), true, 0, true],
  ["is sent without its client if it only renews", renewOne("a"), true, 500, true],
])("a queued write %s", (_, command, isGone, waitMs, isSent) => {
  const { writes, forwardedInTurn, pass } = bench("n2");
  const answers: WriteResponse[] = [];
  const options = { timeoutMs: 1_000, idempotencyKey: null, by: null, isAbandoned: () => isGone };
  writes.submit(command, options, (answer) => answers.push(answer));
  pass(waitMs);
  expect(forwardedInTurn()).toEqual(isSent ? [[command.kind]] : []);
  expect(answers).toMatchObject(isSent ? [] : [{ error: { outcome: "not_applied" } }]);
});

test.each([false, true])(
  "a write with an idempotency key is repeated only for a waiting client: gone %s",
  (isGone) => {
    const { writes, forwarded, forwardedInTurn } = bench("n2");
    const answers: WriteResponse[] = [];
    const options = { timeoutMs: 1_000, idempotencyKey: "k", by: null, isAbandoned: () => isGone };
    writes.submit(register("a"), options, (answer) => answers.push(answer));
    forwardedInTurn();
    forwarded[0]!.answer(broken);
    expect(forwardedInTurn()).toEqual(isGone ? [] : [["register"]]);
    expect(answers).toMatchObject(isGone ? [{ error: { outcome: "unknown" } }] : []);
  },
);
