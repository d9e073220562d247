/**
 * Members that cannot reach each other, or are paused, while clients reach all of them. A leader that was cut
 * off must not answer as if it still led, and messages that arrive late must change nothing.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { MemberProcess } from "../../../test/support/clusters/member-process.ts";
import { Lab } from "./lab.ts";
import { LeaseClients } from "./lease-clients.ts";
import { compareAtTimes, goesOn, type Run } from "./runs.ts";
import type { Tally } from "./tally.ts";

/** The longest fault: several election timeouts. */
const faultMs = 4_000;
const successorMs = 60_000;
const slowestMs = 150;
/**
 * After a leader is deposed, the others write this much before it comes back, so that it knows less than they
 * do.
 */
const writesMissed = 20;
/** Enough time for a request to arrive and to be answered. */
const arrivalMs = 200;
const killedShare = 0.2;

interface Scene {
  readonly lab: Lab;
  readonly leader: MemberProcess;
  readonly follower: MemberProcess;
  readonly others: (member: MemberProcess) => readonly MemberProcess[];
}

interface Fault {
  readonly name: string;
  /** Whether another member has to lead before it ends. */
  readonly deposes: boolean;
  readonly begin: (scene: Scene) => void;
}

const faults: readonly Fault[] = [
  {
    name: "the leader is isolated",
    deposes: true,
    begin: ({ lab, leader, others }) => isolate(lab, leader, others(leader)),
  },
  {
    name: "nobody hears the leader",
    deposes: true,
    begin: ({ lab, leader, others }) => {
      for (const other of others(leader)) lab.links.cut(leader.id, other.id);
    },
  },
  {
    name: "the leader hears nobody",
    deposes: true,
    begin: ({ lab, leader, others }) => {
      for (const other of others(leader)) lab.links.cut(other.id, leader.id);
    },
  },
  { name: "the leader is paused", deposes: true, begin: ({ leader }) => leader.pause() },
  {
    name: "the leader is paused, and isolated when it continues",
    deposes: true,
    begin: ({ lab, leader, others }) => {
      leader.pause();
      isolate(lab, leader, others(leader));
    },
  },
  {
    name: "a follower is isolated",
    deposes: false,
    begin: ({ lab, follower, others }) => isolate(lab, follower, others(follower)),
  },
  {
    name: "a follower hears nobody",
    deposes: false,
    begin: ({ lab, follower, others }) => {
      for (const other of others(follower)) lab.links.cut(other.id, follower.id);
    },
  },
  {
    name: "the leader and a follower do not reach each other",
    deposes: false,
    begin: ({ lab, leader, follower }) => isolate(lab, leader, [follower]),
  },
  {
    name: "each member hears only one other",
    deposes: false,
    begin: ({ lab }) => {
      lab.members.forEach((member, i) => {
        const next = lab.members[(i + 1) % lab.members.length];
        if (next !== undefined) lab.links.cut(member.id, next.id);
      });
    },
  },
  {
    name: "every member is isolated",
    deposes: false,
    begin: ({ lab, others }) => {
      for (const member of lab.members) isolate(lab, member, others(member));
    },
  },
  {
    name: "everything is slow",
    deposes: false,
    begin: ({ lab }) => lab.links.slow(() => lab.random() * slowestMs),
  },
  {
    name: "all members are paused",
    deposes: false,
    begin: ({ lab }) => {
      for (const member of lab.members) member.pause();
    },
  },
];

export const networkFaults: Run = async (options, tally) => {
  const lab = await Lab.start({ ...options, hasRelays: true, writeMs: 1_000 });
  const leases = new LeaseClients(lab.members, (what) => lab.fault(what));
  leases.start(4);
  let next: Fault[] = [];
  try {
    for (let round = 1; goesOn(tally, options); round += 1) {
      await lab.pause(1_500);
      // Each kind once before any comes again.
      if (next.length === 0) next = lab.shuffled(faults);
      const fault = next.pop();
      if (fault !== undefined) await breakNetwork(lab, tally, fault);
      await compareAtTimes(tally, lab, round);
    }
    await tally.compare(lab);
    options.say(
      `leases: ${leases.renewed} renewals acknowledged, ${leases.found} found, ${leases.ranOut} ran out`,
    );
  } finally {
    await leases.stop();
    await lab.end();
  }
};

async function breakNetwork(lab: Lab, tally: Tally, fault: Fault): Promise<void> {
  const leader = (await lab.leader()) ?? lab.pick(lab.members);
  const others = (member: MemberProcess): readonly MemberProcess[] =>
    lab.members.filter((one) => one !== member);
  fault.begin({ lab, leader, others, follower: lab.pick(others(leader)) });
  await lab.pause(faultMs);
  const isNoticed = !fault.deposes || (await lab.leaderOtherThan(leader, successorMs));
  if (!isNoticed) lab.fault(`no other member led within ${successorMs} ms when ${fault.name}`);
  if (fault.deposes) await lab.acknowledges(writesMissed);
  const isKilled = lab.random() < killedShare;
  // A leader that was deposed must stay up, to be asked.
  const killed = lab.pick(fault.deposes ? others(leader) : lab.members);
  if (isKilled) await killed.kill();
  // Requests wait at a leader that is paused. When it continues, it answers them before it can know that it was
  // deposed.
  const reads = leader.isRunning ? lab.readAll(leader) : null;
  await sleep(arrivalMs);
  for (const member of lab.members) if (member.isRunning) member.resume();
  await sleep(arrivalMs);
  lab.links.heal(lab.pick(["arrives", "is lost"] as const));
  if (isKilled) killed.start();
  await reads;
  await lab.ready(lab.members);
  tally.done += 1;
  if (isNoticed) tally.noticed += 1;
  tally.healed += 1;
  tally.note(`${fault.name}${isKilled ? ", and one is killed" : ""}`);
}

function isolate(lab: Lab, member: MemberProcess, from: readonly MemberProcess[]): void {
  for (const other of from) {
    lab.links.cut(member.id, other.id);
    lab.links.cut(other.id, member.id);
  }
}
