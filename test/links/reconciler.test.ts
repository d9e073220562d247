/** The single rules. `simulation.test.ts` has them together. */

import { expect, test } from "vitest";
import { Failover, lastRank, recoveryMs, silenceMs } from "../../src/links/failover.ts";
import { instanceRules, type InstanceEntry, type LinkedInstance } from "../../src/links/instances.ts";
import {
  isShared,
  keyEntry,
  providerRules,
  sharedRules,
  unreadableKey,
  type Key,
} from "../../src/links/keys.ts";
import { Listing } from "../../src/links/listing.ts";
import { providerOf } from "../../src/links/provider-keys.ts";
import { Reconciler } from "../../src/links/reconciler.ts";
import { digestOf, type Durability, type Entry } from "../../src/links/side.ts";
import { recordedKeys } from "../protocols/common/keys/recorded-keys.ts";

const keepMs = 300_000;
const fit = (value: LinkedInstance) => ({ id: value.id, value, digest: digestOf(value) });

function entry(
  port: number,
  owner: InstanceEntry["owner"] = "original",
  more: Partial<LinkedInstance> = {},
): InstanceEntry {
  const value = {
    service: "web",
    id: `a${port}`,
    host: "h",
    port,
    weight: 1,
    tags: [],
    metadata: {},
    status: "up",
    ...more,
  } as const;
  return { ...fit(value), owner, version: digestOf(value) };
}
const copy = (port: number): InstanceEntry => entry(port, "this link");

/** Without a durability, it is the link's own cluster. */
function listing<Value>(entries: readonly Entry<Value>[] | null, durability?: Durability): Listing<Value> {
  const made = new Listing<Value>({ keepMs, isHome: !durability, durability: durability ?? "durable" }, 0);
  if (entries !== null) made.listed(entries, 0);
  return made;
}

function link(
  originals: readonly InstanceEntry[] | null,
  entries: readonly InstanceEntry[] | null,
  durability: Durability = "volatile",
) {
  const [source, target] = [listing(originals, durability), listing(entries)];
  const reconciler = new Reconciler(
    source,
    target,
    instanceRules({ fit }, ({ value }) => value),
  );
  return { source, target, reconciler, at: (now: number) => stepsOf(reconciler, now) };
}

function stepsOf<Value>(reconciler: Reconciler<Value>, now: number): readonly string[] | null {
  const plan = reconciler.plan(now);
  return (
    plan && [
      ...plan.puts.map((put) => `put ${put.copy.id}`),
      ...plan.removals.map(({ id }) => `remove ${id}`),
    ]
  );
}

test("nothing is planned before both lists are complete, or while the target cannot be read", () => {
  expect(link(null, [copy(1)]).at(keepMs)).toBeNull();
  expect(link([entry(1)], null).at(keepMs)).toBeNull();
  const { target, at } = link([entry(1)], []);
  target.failed("down", 1);
  expect(at(2)).toBeNull();
});

test("what the first list of a volatile source lacks is kept, but a removal that the source reports applies at once", () => {
  const { source, at } = link([entry(1), entry(2)], [copy(1), copy(2), copy(3)]);
  expect(at(1)).toEqual([]);
  source.changed([], ["a1"], 2);
  expect(at(3)).toEqual(["remove a1"]);
  expect(at(keepMs)).toEqual(["remove a3", "remove a1"]);
});

test("a list that has lost over half is kept, and a service can still become empty and return", () => {
  const { source, target, at } = link([entry(1), entry(2)], [copy(1), copy(2)]);
  source.listed([], keepMs);
  expect(at(2 * keepMs - 1)).toEqual([]);
  expect(at(2 * keepMs)).toEqual(["remove a2", "remove a1"]);
  target.changed([], ["a1", "a2"], 2 * keepMs);
  source.listed([entry(1)], 2 * keepMs);
  expect(at(2 * keepMs)).toEqual(["put a1"]);
});

test.for([
  ["volatile", [0, 0, 0, 0]],
  ["durable", [1, 0, 1, 0]],
  ["authoritative", [1, 3, 1, 3]],
] as const)(
  "a first list that lacks one or all of three originals, from a %s source",
  ([durability, removals]) => {
    const [all, copies] = [[1, 2, 3].map((port) => entry(port)), [1, 2, 3].map(copy)];
    const lists = [all.slice(1), []];
    const afterStart = lists.map((list) => link(list, copies, durability).at(1));
    const afterOutage = lists.map((list) => {
      const { source, at } = link(all, copies, durability);
      source.failed("down", keepMs);
      source.listed(list, keepMs);
      return at(keepMs);
    });
    expect([...afterStart, ...afterOutage].map((steps) => steps?.length)).toEqual(removals);
  },
);

test("copies that have expired at a durable source are no sign that it has lost its data", () => {
  const source = listing([entry(1), entry(2), copy(3), copy(4)], "durable");
  source.failed("down", 1);
  source.listed([entry(1)], 2);
  expect(source.isDoubted(2)).toBe(false);
});

test("a silent source removes nothing, however long, and creates nothing", () => {
  const { source, at } = link([entry(1)], [copy(2)]);
  source.failed("down", 1);
  expect(at(100 * keepMs)).toEqual([]);
});

test("an original beats a copy at its address, even a kept one, unless only the copy is up", () => {
  const moved = entry(1, "original", { id: "moved" });
  expect(link([entry(1)], [moved, copy(1)]).at(1)).toEqual(["remove a1"]);
  expect(link([], [moved, copy(1)]).at(1)).toEqual(["remove a1"]);
  expect(link([entry(1)], [entry(1, "original", { id: "left behind", status: "down" })]).at(1)).toEqual([
    "put a1",
  ]);
});

test("a kept copy goes as soon as its provider has a copy under a new id", () => {
  const again = { id: "again" };
  expect(link([entry(1, "original", again)], [copy(1)]).at(1)).toEqual(["put again"]);
  expect(link([entry(1, "original", again)], [copy(1), entry(1, "this link", again)]).at(1)).toEqual([
    "remove a1",
  ]);
});

test("an original or another link's copy with the same id is left alone", () => {
  const others = [
    entry(8, "original", { id: "a1" }),
    entry(9, "another link", { id: "a2" }),
    entry(3, "another link"),
  ];
  expect(link([entry(1), entry(2)], others).at(keepMs)).toEqual([]);
});

test("a refused write is reported, and repeated after a minute or when its original changes", () => {
  const { source, reconciler, at } = link([entry(1)], []);
  reconciler.putDone(reconciler.plan(0)!.puts[0]!, "too large", 0);
  expect(reconciler.plan(1)).toMatchObject({
    puts: [],
    pending: 0,
    skipped: [{ id: "a1", why: "too large" }],
  });
  source.changed([entry(1, "original", { weight: 2 })], [], 2);
  expect(at(3)).toEqual(["put a1"]);
  source.changed([entry(1)], [], 4);
  expect([at(59_999), at(60_000)]).toEqual([[], ["put a1"]]);
});

function key(name: string, text: string): Entry<Key> {
  return keyEntry(
    { name, bytes: Buffer.from(text), facts: "", isLeased: false },
    { version: text, mayAnnounce: true },
  );
}

test.for([
  ["/web.rpc/12", "stays"],
  ["/web.rpc", "stays"],
  ["/web.rpc/1", "goes"],
  ["/web", "goes"],
] as const)("when the link may not read %s, the copy of the provider /web.rpc/12 %s", ([name, outcome]) => {
  const source = listing([unreadableKey(name, "the link may not read it")]);
  const target = listing<Key>([{ ...key("/web.rpc/12", "10.0.0.1:80"), owner: "this link" }]);
  const rules = providerRules({ isProvider: () => true, isCopiedKey: () => false }, target);
  expect(stepsOf(new Reconciler(source, target, rules), keepMs)).toEqual(
    outcome === "stays" ? [] : ["remove /web.rpc/12"],
  );
});

test("Dubbo's metadata follows the side that has changed it, and is reported if both have", () => {
  const name = "/dubbo/metadata/org.example.Greeter/provider/shop";
  const [old, home, agreed] = [listing([key(name, "1")]), listing([key(name, "1")]), new Map()];
  const flows = [
    new Reconciler(old, home, sharedRules(agreed)),
    new Reconciler(home, old, sharedRules(agreed)),
  ];
  const counts = () =>
    flows.map((flow) => flow.plan(0)!).map(({ puts, skipped }) => [puts.length, skipped.length].join());
  expect(counts()).toEqual(["0,0", "0,0"]);
  old.changed([key(name, "2")], [], 0);
  expect(counts()).toEqual(["1,0", "0,0"]);
  home.changed([key(name, "3")], [], 0);
  expect(counts()).toEqual(["0,1", "0,1"]);
});

test("Dubbo's mappings are united, and missing metadata is added", () => {
  const source = listing([
    key("/dubbo/mapping/Greeter", "a,b"),
    key("/dubbo/metadata/x", "1"),
    key("/dubbo/metadata/y", "1"),
  ]);
  const target = listing([
    key("/dubbo/mapping/Greeter", "c,a"),
    key("/dubbo/metadata/x", "2"),
    key("/dubbo/metadata/z", "1"),
  ]);
  const { puts, removals } = new Reconciler(source, target, sharedRules()).plan(keepMs)!;
  expect(puts.map(({ copy: { id, value } }) => `${id} ${value.bytes.toString()}`)).toEqual([
    "/dubbo/mapping/Greeter c,a,b",
    "/dubbo/metadata/y 1",
  ]);
  expect(removals).toEqual([]);
});

test.each([
  ["/prod/mapping/com.example.Greeter", "a,b", true],
  ["/chroot/dubbo/mapping/Main$Greeter", "a", true],
  ["/prod/metadata/shop/0123456789abcdef0123456789abcdef", "{}", true],
  ["/prod/metadata/com.example.Greeter/1.0/blue/provider/shop", "{}", true],
  ["/search/mapping/users.json", "strict", false],
  ["/orm/mapping/com.example.User", '{"table":"users"}', false],
  ["/pulsar/metadata/topics/orders", "{}", false],
])("under another root, %s with %s is Dubbo's: %s", (name, text, isDubbos) => {
  expect(isShared(key(name, text).value)).toBe(isDubbos);
});

test.each(Object.entries(recordedKeys))(
  "the key that a gateway reads as an instance is a provider's: %s",
  (_, recorded) => {
    expect(
      providerOf({ name: recorded.key, bytes: Buffer.from(recorded.value), isLeased: true }),
    ).not.toBeNull();
  },
);

test.each([
  ["/locks/db/694d7a5e3c0a1b05", "", true],
  ["/election/694d7a5e3c0a1b05", "10.0.0.1:80", true],
  ["/leader/_c_0a1b-latch-0000000007", "10.0.0.1:80", true],
  ["/queue/0000000007", "10.0.0.1:80", true],
  ["/service/db/leader", "10.0.0.1:5432", true],
  ["/kafka/controller", '{"version":1,"brokerid":1}', true],
  ["/settings/shards/1", "10.0.0.1:3306", false],
  ["/odd/a", '{"id":"a","nodes":[null],"endpoints":7}', true],
])("%s is no provider's key", (name, text, isLeased) => {
  expect(providerOf({ name, bytes: Buffer.from(text), isLeased })).toBeNull();
});

function failover(locals: readonly InstanceEntry[], rank = 1) {
  const [region, local] = [listing<LinkedInstance>([]), listing(locals)];
  const gate = new Failover(
    { region: "west", rank, minimums: new Map([["web", 2]]) },
    { region, local },
    { fit },
  );
  const rankAt = (now: number): number | undefined => {
    gate.decide(now);
    const wanted = gate.rules.copyOf(copy(9));
    return wanted !== null && "value" in wanted ? wanted.value.failoverRank : undefined;
  };
  return { region, local, rankAt };
}

test("a service fails over at once when too few are up, and returns after a healthy while", () => {
  const { local, rankAt } = failover([entry(1), entry(2)]);
  expect(rankAt(0)).toBeUndefined();
  local.changed([entry(2, "original", { isSuspect: true })], [], 1);
  expect(rankAt(1)).toBe(1);
  local.changed([entry(2)], [], 2);
  expect([rankAt(recoveryMs), rankAt(1 + recoveryMs)]).toEqual([1, undefined]);
});

test("a region waits for those with a better rank, and not for worse ones", () => {
  const others = (failoverRank: number) =>
    [1, 2].map((port) => entry(port, "another link", { failoverRank }));
  expect([failover(others(1), 2).rankAt(0), failover(others(3), 2).rankAt(0)]).toEqual([undefined, 2]);
});

test("a silent region is used only while no local instance is up", () => {
  const { region, local, rankAt } = failover([entry(1)]);
  expect(rankAt(0)).toBe(1);
  region.failed("down", 0);
  expect([rankAt(silenceMs - 1), rankAt(silenceMs)]).toEqual([1, undefined]);
  local.changed([], ["a1"], silenceMs);
  expect(rankAt(silenceMs)).toBe(lastRank);
  local.changed([entry(1)], [], silenceMs);
  expect(rankAt(silenceMs)).toBeUndefined();
});

test("no failover begins beside a local instance while the region does not respond", () => {
  const { region, rankAt } = failover([entry(1)]);
  region.failed("down", 0);
  expect(rankAt(1)).toBeUndefined();
  region.changed([], [], 2);
  expect(rankAt(2)).toBe(1);
});

test("a silent region stays in use until another region has stepped in", () => {
  const { region, local, rankAt } = failover([]);
  region.failed("down", 0);
  expect([rankAt(1), rankAt(silenceMs)]).toEqual([1, lastRank]);
  local.changed([entry(1, "another link", { failoverRank: 2 })], [], silenceMs);
  expect(rankAt(silenceMs)).toBeUndefined();
});
