import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { silentLogger } from "../../../src/base/observability/logger.ts";
import { Feeds, type FeedSubscriber, type Topic } from "../../../src/serving/follow/feeds.ts";
import { policies } from "../../../src/serving/policy.ts";
import { aToken } from "../../guarantees/world.ts";
import { register } from "../../support/values/commands.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";

/** The ids of a service, as text. */
function idsOf(service: string, gatherMs = 0, onRead = (): void => {}): Topic<string> {
  const read: Topic<string>["read"] = (registry) => {
    onRead();
    return String(registry.instances("default", service).map(({ id }) => id));
  };
  return { namespace: "default", service, variant: "", gatherMs, read };
}

function aSubscriber(): FeedSubscriber<string> & { readonly heard: string[] } {
  const heard: string[] = [];
  return { heard, changed: (value) => void heard.push(value), lost: () => void heard.push("lost") };
}

test("a change is read once for all subscribers, and changes of other services not at all", async () => {
  const { core, member } = localCore();
  const feeds = new Feeds<string>();
  let reads = 0;
  const subscribers = [aSubscriber(), aSubscriber()];
  for (const one of subscribers)
    feeds.subscribe(
      core.own,
      idsOf("web", 0, () => void (reads += 1)),
      one,
    );
  member.commit(register("x", {}, "other"));
  await member.awaitWatches(1, 30_000);
  member.commit(register("a"));
  await member.awaitWatches(2, 30_000);
  expect([reads, ...subscribers.map(({ heard }) => heard)]).toEqual([2, ["a"], ["a"]]);
});

test("a drain waits for a change that is being gathered, and a new subscriber starts with it", async () => {
  const { core, member } = localCore();
  const feeds = new Feeds<string>();
  const subscriber = aSubscriber();
  feeds.subscribe(core.own, idsOf("web", 600_000), subscriber);
  member.commit(register("a"));
  expect(await member.awaitWatches(1, 30_000)).toEqual([]);
  member.commit(register("b"));
  expect(await member.awaitWatches(2, 50)).toEqual(["n1"]);
  expect(feeds.subscribe(core.own, idsOf("web"), aSubscriber()).value).toBe("a,b");
  expect(subscriber.heard).toEqual(["a"]);
});

test("a subscriber that throws is the only one that is lost", async () => {
  const bugs: unknown[] = [];
  const { core, member } = localCore({
    logger: { ...silentLogger, error: (fields: object) => void bugs.push(fields) },
  });
  const feeds = new Feeds<string>();
  const [broken, sound] = [aSubscriber(), aSubscriber()];
  broken.changed = () => {
    throw new Error("broken");
  };
  for (const one of [broken, sound]) feeds.subscribe(core.own, idsOf("web"), one);
  for (const id of ["a", "b"])
    await member.awaitWatches(member.commit(register(id)).ok ? member.registry.revision : 0, 30_000);
  expect([broken.heard, sound.heard, bugs.length]).toEqual([["lost"], ["a", "a,b"], 1]);
});

test("a token cannot join the feed of a service that it does not cover", () => {
  const { core } = localCore({ tokens: [aToken("a", { read: ["services:a-"] })] });
  const feeds = new Feeds<string>();
  feeds.subscribe(core.own, idsOf("web"), aSubscriber());
  const caller = core.identify(aRequest(new PassThrough(), "a"), policies.readService);
  expect(() => feeds.subscribe(caller, idsOf("web"), aSubscriber())).toThrow(
    'may not read the service "default/web"',
  );
});

test("a long read is not begun twice at a time, and a drain waits for one that has the change", async () => {
  const { core, member } = localCore();
  const ends: (() => void)[] = [];
  const quick = idsOf("web");
  const read: Topic<Promise<string>>["read"] = (registry) => {
    const ids = quick.read(registry, null);
    return new Promise((resolve) => ends.push(() => resolve(ids)));
  };
  const subscriber = aSubscriber();
  const feed = new Feeds<Promise<string>>().subscribe(core.own, { ...quick, read }, subscriber);
  member.commit(register("a"));
  expect(await member.awaitWatches(1, 50)).toEqual(["n1"]);
  const first = feed.value;
  expect(ends).toHaveLength(1);

  ends[0]!();
  expect(await first).toBe("");
  await expect.poll(() => ends.length).toBe(2);
  expect(await member.awaitWatches(1, 50)).toEqual(["n1"]);
  ends[1]!();
  expect(await member.awaitWatches(1, 30_000)).toEqual([]);
  expect(subscriber.heard).toEqual(["a"]);
});
