import { PassThrough } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import type { Steps } from "../../../src/base/lib/steps.ts";
import { selectKeys } from "../../../src/protocols/common/keys/key-selection.ts";
import type { Caller } from "../../../src/serving/contract.ts";
import { selectServices, serviceOf } from "../../../src/serving/follow/selection.ts";
import { policies } from "../../../src/serving/policy.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { aToken } from "../../guarantees/world.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";
import { register } from "../../support/values/commands.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";

const web = { namespace: "default", service: "web" };
const all = { namespace: "default", prefix: "" };

/** Writes down each call of a sink without `lost`. */
function callsOf(caller: Caller, consumed: Parameters<typeof selectServices>[0], from?: number): string[] {
  const calls: string[] = [];
  const changed = (_: number, events: readonly Parameters<typeof serviceOf>[0][]): void =>
    void calls.push(events.map((event) => `${event.revision} ${serviceOf(event).service}`).join(", "));
  caller.follow(selectServices(consumed), { changed }, from);
  return calls;
}

test("followers of services get the changes of a turn together, each from its own revision", async () => {
  const { core, member } = localCore();
  const early = callsOf(core.own, [web]);
  member.commit(register("a"));
  const [late, past] = [callsOf(core.own, [web]), callsOf(core.own, [web], 1)];
  member.commit(register("b", {}, "webshop"));
  member.commit(register("c"));
  await member.awaitWatches(3, 30_000);
  expect([early, late, past]).toEqual([["1 web, 3 web"], ["3 web"], ["1 web, 3 web"]]);
});

test("a follower gets only what its token covers, and is a consumer until it is closed", async () => {
  const { core, member } = localCore({ tokens: [aToken("a", { read: ["services:a-"] })] });
  const caller = core.identify(aRequest(new PassThrough(), "a"), policies.listServices);
  expect(() => callsOf(caller, [web])).toThrow('may not read the service "default/web"');
  const own = { ...web, service: "a-web" };
  const following = caller.follow(selectServices([own]), { changed: () => {} });
  expect(core.clients.list(own)).toMatchObject([{ token: "a", isSubscribed: true }]);
  following.close();
  expect(core.clients.list(own)).toMatchObject([{ token: "a", isSubscribed: false }]);

  const [limited, unlimited] = [callsOf(caller, [all]), callsOf(core.own, [all])];
  for (const service of ["web", "a-web"]) member.commit(register("i", {}, service));
  await member.awaitWatches(2, 30_000);
  expect([limited, unlimited]).toEqual([["2 a-web"], ["1 web, 2 a-web"]]);
  expect(core.clients.list(web)).toEqual([]);
});

test("after a gap, a sink without lost is called and continues, and a watch of a later revision misses nothing", async () => {
  const { core, member } = localCore();
  const known = 2 ** 40 + 1;
  const [newest, later] = [callsOf(core.own, [web]), callsOf(core.own, [web], known)];
  const restored = Machine.load(member.registry.takeChanges().puts);
  restored.leapAhead();
  member.replaceRegistry(restored);
  for (const revision of [known, known + 1]) {
    member.commit(register(`i${revision}`));
    await member.awaitWatches(revision, 30_000);
  }
  expect(newest).toEqual(["", `${known + 1} web`]);
  expect(later).toEqual([`${known} web`, `${known + 1} web`]);
});

test("followers of keys are up to date while thousands of streams still wait for their batch", async () => {
  const { core, member } = localCore();
  const streams = Array.from({ length: 5_000 }, () => callsOf(core.own, [web]));
  const revisions: number[] = [];
  core.own.follow(selectKeys({ name: "a" }), { changed: (revision) => void revisions.push(revision) });
  member.commit(register("a"));
  await nextTurn();
  member.commit(transaction([put("a", "")]));
  await core.own.keysDelivered();
  expect([revisions, streams.at(-1)]).toEqual([[2], []]);
  expect(await member.awaitWatches(2, 30_000)).toEqual([]);
  expect(new Set(streams.map(String))).toEqual(new Set(["1 web"]));
});

test("followers of services get a change while followers of keys are still being notified of an earlier one", async () => {
  const { core, member } = localCore();
  const stream = callsOf(core.own, [web]);
  let isBusy = true;
  onTestFinished(() => void (isBusy = false));
  function* notifyMany(): Steps<void> {
    while (isBusy) yield;
  }
  core.own.follow(selectKeys({ name: "a" }), { changed: notifyMany });
  member.commit(transaction([put("a", "")]));
  await nextTurn();
  member.commit(register("a"));
  await expect.poll(() => stream).toEqual(["2 web"]);
  expect(await member.awaitWatches(2, 0)).not.toEqual([]);
  isBusy = false;
  expect(await member.awaitWatches(2, 30_000)).toEqual([]);
});

test("a stream collects nothing from a snapshot with more than missedChangesMax changes, and other followers get all", async () => {
  const { core, member } = localCore({ watchLimits: { missedChangesMax: 2 } });
  const seen: string[] = [];
  const changesIn = (): [] => (seen.push("collected"), []);
  core.own.follow(
    { ...selectServices([all]), changesIn },
    { changed: () => {}, lost: (from) => void seen.push(`lost before ${from}`) },
  );
  const feed = callsOf(core.own, [web]);
  const revisions: number[] = [];
  core.own.follow(selectKeys({ name: "a" }), {
    changed: (revision) => void revisions.push(revision),
    lost: () => void seen.push("lost a key"),
  });
  member.isSilent = true;
  member.commit(register("a"));
  member.commit(transaction([put("a", "")]));
  member.commit(register("b"));
  member.isSilent = false;
  member.tell([]);
  await member.awaitWatches(3, 30_000);
  expect([seen, feed, revisions]).toEqual([["lost before 4"], ["1 web, 3 web"], [2]]);
});

test("a gap during a long delivery does not count a change as delivered to followers that never got it", async () => {
  const { core, member } = localCore();
  const followers = Array.from({ length: 5_000 }, () => {
    const sink = {
      isNotified: false,
      changed: (): void => void (sink.isNotified = true),
      lost: (): void => void (sink.isNotified = true),
    };
    return { sink, following: core.own.follow(selectServices([web]), sink) };
  });
  member.commit(register("a"));
  await nextTurn();
  const restored = Machine.load(member.registry.takeChanges().puts);
  restored.leapAhead();
  member.replaceRegistry(restored);
  const last = followers.at(-1)!;
  while (last.following.deliveredRevision() === 0) await nextTurn();
  expect(last.sink.isNotified).toBe(true);
});
