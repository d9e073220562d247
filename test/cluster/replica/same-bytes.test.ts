/** All members apply the bytes of the log, also the member that proposed them. */

import { expect, test } from "vitest";
import { encodeCommands } from "../../../src/state/machine/command-codec.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import type { WriteResponse } from "../../../src/cluster/replica/writes/write-queue.ts";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import { checked, tcpCheck } from "../../support/values/checks.ts";
import { aKey, register } from "../../support/values/commands.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

const hugePort = Number("80808080808080808080");

function startCluster(): {
  cluster: VirtualCluster;
  leader: string;
  follower: string;
} {
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(7) });
  const leader = cluster.waitForLeader();
  cluster.time.runUntil(
    () => cluster.ids.every((id) => cluster.replica(id).registry.commandVersion === commandVersion),
    5_000,
    "the version is in force",
  );
  return { cluster, leader, follower: cluster.ids.find((id) => id !== leader)! };
}

const listed = (cluster: VirtualCluster, member: string): string[] =>
  cluster
    .replica(member)
    .registry.instances("default", "web")
    .map(({ id }) => id);

const unwritable: Readonly<Record<string, Command>> = {
  "half a character": checked("odd", [tcpCheck({ notes: "disk \ud83d" })]),
  "an integer beyond 2^53": checked("odd", [tcpCheck({ port: hugePort })]),
  "a fraction": register("odd", { weight: 0.5 }),
  infinity: register("odd", { ttlMs: Infinity }),
};

test.each(
  Object.keys(unwritable).flatMap((what) => [[what, "leader"] as const, [what, "follower"] as const]),
)("a command with %s is refused before the log at the %s, and the writes beside it succeed", (what, role) => {
  const { cluster, [role]: member } = startCluster();
  const answers = new Map<number, WriteResponse>();
  for (const [position, command] of [register("a"), unwritable[what]!, register("b")].entries()) {
    const options = { timeoutMs: 5_000, idempotencyKey: null, by: null };
    cluster.replica(member).writes.submit(command, options, (answer) => answers.set(position, answer));
  }
  cluster.time.runUntil(() => answers.size === 3, 6_000, "three answers");
  expect([0, 1, 2].map((position) => answers.get(position))).toMatchObject([
    { result: { ok: true } },
    { error: { code: "invalid_argument", outcome: "not_applied" } },
    { result: { ok: true } },
  ]);
  cluster.waitForAgreement();
  for (const id of cluster.ids) expect(listed(cluster, id)).toEqual(["a", "b"]);
});

test("the leader applies what it has stored, and not the object that it was given", () => {
  const { cluster, leader } = startCluster();
  cluster.mustSubmit(leader, register("a", { port: -0 }));
  cluster.waitForAgreement();
  for (const id of cluster.ids)
    expect(cluster.replica(id).registry.instance(aKey("a"))?.declared.port).toBe(0);
});

/** A batch as a member of an earlier release encodes it, without a check. */
function uncheckedBatch(version: number): Buffer {
  const commands = [register("a"), checked("odd", [tcpCheck({ port: hugePort })]), register("b")];
  const envelopes = commands.map((command) => ({
    command,
    member: "n1",
    at: 0,
    idempotencyKey: null,
    by: null,
  }));
  return encodeCommands({ version, envelopes });
}

test("an entry with a huge port that an earlier release has committed is applied, and only that command fails", () => {
  const version = versionBefore("checkedCommands");
  const { cluster, leader } = startCluster();
  const { core } = cluster.replica(leader);
  const payload = uncheckedBatch(version);
  core.step({ kind: "propose", nowMs: cluster.time.nowMs, ctx: -1, payload, ifTerm: null });
  cluster.time.runUntil(() => listed(cluster, leader).length > 0, 5_000, "the entry is applied");
  cluster.waitForAgreement();
  for (const id of cluster.ids) expect(listed(cluster, id)).toEqual(["a", "b"]);
});

test("such a batch is refused when a member forwards it", () => {
  const version = versionBefore("checkedCommands");
  const { cluster, leader, follower } = startCluster();
  const replica = cluster.replica(leader);
  const replies: unknown[] = [];
  const request = { term: replica.term(), budgetMs: 1_000, payload: uncheckedBatch(version) };
  replica.handleRequest(follower, { kind: "propose", ...request }, (reply) => replies.push(reply));
  cluster.time.runUntil(() => replies.length > 0, 2_000, "a reply");
  expect(replies).toMatchObject([{ kind: "rejected", reason: "malformed" }]);
});
