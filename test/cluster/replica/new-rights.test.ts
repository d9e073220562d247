// When a change of rights is acknowledged.

import { hash } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { parseGrants } from "../../../src/base/lib/access-token.ts";
import { policies } from "../../../src/serving/policy.ts";
import { noOutput } from "../../../src/serving/request.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualCluster } from "../../support/clusters/virtual-cluster.ts";

const grants = parseGrants({ read: ["services", "keys"] })!;
const widen: Command = { kind: "changeToken", name: "job", grants, lifetime: null, endsPrevious: false };

function aCluster() {
  const cluster = new VirtualCluster({ members: 3, random: seededRandom(5) });
  const leader = cluster.waitForLeader();
  const [asked = "", other = ""] = cluster.ids.filter((id) => id !== leader);
  cluster.time.runFor(2_000);
  cluster.mustSubmit(leader, {
    kind: "addToken",
    name: "job",
    digest: hash("sha256", "job"),
    grants: parseGrants({ read: ["services"] })!,
    lifetimeMs: null,
  });
  cluster.waitForAgreement();
  /** Resolves with the milliseconds until the acknowledgement. */
  const acknowledged = async (command: Command): Promise<number> => {
    const written = cluster.replica(asked).submit(command, {
      timeoutMs: 5_000,
      idempotencyKey: null,
      by: null,
      origin: { protocol: "native", address: "10.0.0.9" },
    });
    let ms = 0;
    for (; (await Promise.race([written, nextTurn(null)])) === null; ms += 5) cluster.time.runFor(5);
    expect(await written).toMatchObject({ ok: true });
    return ms;
  };
  return { cluster, other, acknowledged };
}

test.each<Command>([
  widen,
  { kind: "addToken", name: "new", digest: hash("sha256", "new"), grants, lifetimeMs: null },
  { kind: "rotateToken", name: "job", digest: hash("sha256", "new"), overlapMs: 0 },
  { kind: "setAnonymous", grants, networks: [] },
])("$kind is acknowledged when a slow member has applied it too", async (command) => {
  const { cluster, other, acknowledged } = aCluster();
  const { tokens } = cluster.replica(other).registry.administration;
  const before = tokens.edition;
  cluster.slowDown(other, 100);
  expect(await acknowledged(command)).toBeLessThan(1_000);
  expect(tokens.edition).not.toBe(before);
});

test("a lost member holds up a change for at most a second, and not once the leader has noticed", async () => {
  const { cluster, other, acknowledged } = aCluster();
  cluster.isolate(other);
  expect(await acknowledged(widen)).toBeLessThan(1_100);
  cluster.time.runFor(5_000);
  expect(await acknowledged(widen)).toBeLessThan(100);
});

test("an open connection at another member has a new grant when it is acknowledged", async () => {
  const { cluster, other, acknowledged } = aCluster();
  const { core } = localCore({ tokens: [] });
  core.setMember(cluster.replica(other));
  const caller = core.identify(aRequest(noOutput, "job"), policies.anyToken);
  caller.subscribe().adoptsGrantsIf(() => true);
  await acknowledged(widen);
  expect(caller.rights.has("read", "keys")).toBe(true);
});
