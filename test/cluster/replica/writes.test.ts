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
import type { WriteResponse } from "../../../src/cluster/replica/writes/write-queue.ts";
import { Writes } from "../../../src/cluster/replica/writes/writes.ts";
import { deregister, register, renewOne } from "../../support/commands.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";
import { replicaOptions } from "../../support/replica-options.ts";
import { VirtualProcess, VirtualTime } from "../../support/virtual-time.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";

/** The writes of n1. A batch that was forwarded is answered by the test. */
function bench(leader: string | null, settings: Partial<ReplicaSettings> = {}) {
  const time = new VirtualTime();
  const forwarded: { readonly kinds: string[]; readonly answer: (outcome: PeerOutcome) => void }[] = [];
  const proposed: { readonly kinds: string[]; readonly priority: string | undefined }[] = [];
  const request: PeerNetwork["request"] = (_to, asked, _timeoutMs, answer) => {
    if (asked.kind === "propose") forwarded.push({ kinds: kindsIn(asked.payload), answer });
  };
  const driver = {
    core: { leader, term: 2 },
    isLeader: leader === "n1",
    storageFailure: null,
    wake: () => {},
    step: (input: TimelessInput) => {
      const { payload, priority } = input as Extract<Input, { kind: "propose" }>;
      proposed.push({ kinds: kindsIn(payload), priority });
    },
  };
  const limits = { entryCommandsMax: 4, retryDelayMs: 10, ...settings };
  const writes = new Writes(
    replicaOptions(new VirtualProcess(time), { peers: { request } as PeerNetwork }, limits),
    driver as unknown as RaftDriver,
    { appliedIndex: new AppliedWaiters(1_000), registry: new Machine() } as Applier,
    new Proposals(),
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
  const pass = (ms: number): void => {
    time.runFor(ms);
    writes.expire(time.nowMs);
  };
  return { writes, submit, forwarded, forwardedInTurn, proposed, pass };
}

const kindsIn = (payload: Uint8Array): string[] =>
  decodeCommands(payload).envelopes.map(({ command }) => command.kind);

function envelopeOf(command: Command): CommandBatch["envelopes"][number] {
  return { command, member: "n2", at: 0, idempotencyKey: null, by: null };
}

const deregistered = { ok: true, kind: "deregister", revision: 1 } as const;
const reply = (answer: PeerResponse): PeerOutcome => ({ kind: "response", response: answer });
const overloaded = reply({ kind: "rejected", reason: "overloaded", leader: "n2" });
const committed = (index: number): PeerOutcome =>
  reply({ kind: "committed", term: 2, index, results: [deregistered] });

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
  const { writes, submit, proposed } = bench("n1");
  for (const command of commands) submit(command);
  writes.send();
  const payload = encodeCommands({ version: commandVersion, envelopes: commands.map(envelopeOf) });
  writes.proposeForwarded({ kind: "propose", term: 2, budgetMs: 1_000, payload }, () => {});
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
  forwarded[0]!.answer({ kind: "broken", reason: "connection reset" });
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
