/**
 * The work for clients that wait, counted at two sizes and without a clock: the entries that a read visits, and the
 * waiters that a change wakes. The indexes that keep it small must equal a full scan.
 */

import { expect, test, vi } from "vitest";
import { changesForConsumers } from "../../src/protocols/common/keys/consumer-keys.ts";
import { selectKeys } from "../../src/protocols/common/keys/key-selection.ts";
import { RecentChanges } from "../../src/protocols/consul/keys/recent-changes.ts";
import { SessionWaits } from "../../src/protocols/consul/keys/session-lists.ts";
import { QueueIndex } from "../../src/protocols/etcd/queue-index.ts";
import { etcdServer } from "../../src/protocols/etcd/server.ts";
import { monitoringRoutes } from "../../src/protocols/native/endpoints.ts";
import { ChildChanges } from "../../src/protocols/zookeeper/child-changes.ts";
import { zooKeeperServer } from "../../src/protocols/zookeeper/server.ts";
import { allNodes, rpcxRange } from "../../src/protocols/zookeeper/tree.ts";
import { isWithin } from "../../src/state/keyspace/keys-before.ts";
import type { Key, KeyChange, KeyRange, Operation } from "../../src/state/keyspace/model.ts";
import { nodeName, parentOf, pathOf } from "../../src/state/keyspace/node-names.ts";
import { Machine } from "../../src/state/machine/machine.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { serve } from "../protocols/native/harness.ts";
import { put, transaction } from "../state/keyspace/keys.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { localCore } from "../support/clusters/local-core.ts";
import type { LocalMember } from "../support/clusters/local-member.ts";
import { seededRandom } from "../support/random.ts";
import { aKey, deregister, register } from "../support/values/commands.ts";

const anyPort = { host: "127.0.0.1", port: 0 };
const seeds = [1, 2, 3, 4, 5];
const range = (size: number): number[] => Array.from({ length: size }, (_, i) => i);
const remove = (name: string): Operation => ({ kind: "delete", name });
const below = (name: string): KeyRange => ({ name: `${name}/`, end: `${name}0` });
const nameOf = ({ before, after }: KeyChange): string => (after ?? before)!.name;

async function expectSameCost(costAt: (size: number) => Promise<number> | number): Promise<void> {
  const small = await costAt(10);
  expect(await costAt(100), "the work grows with the size").toBeLessThanOrEqual(small);
}

/** The keys and events that the state hands out during `work`. A look-up of a missing key counts too. */
async function visitsOf({ registry }: LocalMember, work: () => Promise<unknown>): Promise<number> {
  const [key, keys] = [vi.spyOn(registry, "key"), vi.spyOn(registry, "keys")];
  const events = vi.spyOn(registry, "eventsSince");
  await work();
  const lists = [
    ...keys.mock.results.map(({ value }) => (value as ReturnType<Machine["keys"]>)?.keys),
    ...events.mock.results.map(({ value }) => value as ReturnType<Machine["eventsSince"]>),
  ];
  const visits = lists.reduce((sum, list) => sum + (list?.length ?? 0), key.mock.calls.length);
  for (const spy of [key, keys, events]) spy.mockRestore();
  return visits;
}

const delivered = (member: LocalMember): Promise<unknown> =>
  member.awaitWatches(member.registry.revision, 60_000);

/** Returns a function that loads a copy of the present state from its records. */
function snapshotsOf(member: LocalMember): () => Machine {
  const records = new Map<string, Uint8Array>();
  return () => {
    const { puts, deletes } = member.registry.takeChanges();
    for (const name of deletes) records.delete(name);
    for (const [name, record] of puts) records.set(name, record);
    return Machine.load(records);
  };
}

function picker(seed: number): <Item>(items: readonly Item[]) => Item {
  const random = seededRandom(seed);
  return (items) => items[Math.floor(random() * items.length)]!;
}

// ------------------------------------------------------------------ etcd

const base64 = (text: string): string => Buffer.from(text).toString("base64");

async function serveLocks() {
  const { member, server } = await serve();
  const port = await server.openProtocol(anyPort, (shared) => etcdServer(shared, monitoringRoutes));
  const send = (path: string, body: object): Promise<Response> =>
    fetch(`http://127.0.0.1:${port}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  const post = async (path: string, body: object) =>
    (await (await send(path, body)).json()) as { readonly key?: string; readonly error?: string };
  const follows = vi.spyOn(QueueIndex.prototype, "follow");
  follows.mockClear();
  const untilWaiting = (count: number) =>
    expect.poll(() => follows.mock.calls.length, { interval: 1 }).toBe(count);
  const lock = async (lease: number) => {
    await post("lease/grant", { ID: lease, TTL: 600 });
    return post("lock/lock", { name: base64("l"), lease });
  };
  return { member, send, post, lock, untilWaiting };
}

test("an etcd lock passes on with the same work, however many clients wait", () =>
  expectSameCost(async (size) => {
    const { member, post, lock, untilWaiting } = await serveLocks();
    const { key } = await lock(1);
    const next = lock(2);
    await untilWaiting(1);
    for (const i of range(size)) lock(3 + i).catch(() => {});
    await untilWaiting(1 + size);
    await delivered(member);
    return visitsOf(member, async () => {
      await post("lock/unlock", { key });
      expect((await next).key).toBe(base64("l/2"));
      await delivered(member);
    });
  }));

test("a new candidate of an etcd election wakes neither the other candidates nor the observers", () =>
  expectSameCost(async (size) => {
    const { member, send, lock, untilWaiting } = await serveLocks();
    await lock(1);
    const observers = await Promise.all(
      range(size).map(() => send("election/observe", { name: base64("l") })),
    );
    for (const i of range(size)) lock(2 + i).catch(() => {});
    await untilWaiting(2 * size);
    await delivered(member);
    const visits = await visitsOf(member, async () => {
      lock(1_000).catch(() => {});
      await untilWaiting(2 * size + 1);
      await delivered(member);
    });
    await Promise.all(observers.map(({ body }) => body!.cancel()));
    return visits;
  }));

test("a waiter whose key was deleted and created again does not get the lock beside its next holder", async () => {
  const { member, lock, untilWaiting } = await serveLocks();
  await lock(1);
  const second = lock(2);
  await untilWaiting(1);
  const third = lock(3);
  await untilWaiting(2);
  member.commit(transaction([remove("etcd/l/1"), remove("etcd/l/2")]));
  member.commit(transaction([put("etcd/l/2", "")]));
  expect([(await second).error, (await third).key]).toEqual([
    expect.stringMatching(/expired/),
    base64("l/3"),
  ]);
});

test.for(seeds)(
  "the index of an etcd queue equals a full scan, and wakes whom it must (seed %i)",
  async (seed) => {
    const { core, member } = localCore();
    const [pick, snapshot, index, queue] = [
      picker(seed),
      snapshotsOf(member),
      core.shared(QueueIndex),
      below("etcd/q"),
    ];
    const keys = (): readonly Key[] => member.registry.keys(queue)!.keys;
    const scan = (): Key | undefined => keys().toSorted((a, b) => a.createRevision - b.createRevision)[0];
    const inWords = (key: Key | undefined) => key && `${key.name} ${key.createRevision} ${key.modRevision}`;
    const stateOf = ({ name, createRevision }: Key): string => {
      if (member.registry.key(name)?.createRevision !== createRevision) return "gone";
      return scan()!.createRevision === createRevision ? "first" : "waiting";
    };
    const names = [...range(8).map((i) => `etcd/q/${i}`), "etcd/q", "etcd/q0"];
    const waiting = new Set<Key>();
    let observed: string | undefined;
    let backup: Machine | undefined;
    index.follow(queue, "leader", () => (observed = inWords(index.first(queue))));
    for (const step of range(400)) {
      const changed = new Set([pick(names), ...pick([[], [], [pick(names)]])]);
      member.commit(transaction([...changed].map((name) => pick([put(name, "v"), remove(name)]))));
      if (step % 50 === 10) member.replaceRegistry(snapshot());
      if (step === 200) backup = snapshot();
      if (step === 390) {
        backup!.leapAhead();
        member.replaceRegistry(backup!);
        member.tell([]);
      }
      // A read also repairs the index, so most steps have none.
      const first = pick([true, false, false]) ? index.first(queue) : scan();
      expect(inWords(first)).toBe(inWords(scan()));
      const key = member.registry.key(pick(names.slice(0, 8)));
      if (key !== null && stateOf(key) === "waiting") {
        const place = { ...key, name: key.name, createRevision: key.createRevision };
        waiting.add(place);
        const unfollow = index.follow(queue, key.createRevision, () => {
          if (stateOf(place) !== "waiting" && waiting.delete(place)) unfollow();
        });
      }
      // In between, the index is behind the state.
      if (pick([true, true, false])) continue;
      await delivered(member);
      expect([...waiting].filter((place) => stateOf(place) !== "waiting")).toEqual([]);
      expect(observed).toBe(inWords(scan()) ?? observed);
    }
  },
);

// ------------------------------------------------------------------ ZooKeeper

async function serveZooKeeper() {
  const { member, server } = await serve();
  const port = await server.openProtocol(anyPort, zooKeeperServer);
  const connect = (): Promise<ZooKeeperClient> => new ZooKeeperClient(port).start(300_000);
  /** The events that a client gets at once when it renews its watches of children. */
  const watchAgain = async (seen: bigint, paths: readonly string[]): Promise<readonly string[]> => {
    const again = await connect();
    await again.ask("setWatches", (request) =>
      request
        .long(seen)
        .int(0)
        .int(0)
        .list(paths, (path) => request.text(path)),
    );
    return again.events;
  };
  return { member, client: await connect(), watchAgain };
}

test("a ZooKeeper client renews a watch with the same work, however many writes it has missed", () =>
  expectSameCost(async (size) => {
    const { member, client, watchAgain } = await serveZooKeeper();
    for (const path of ["/quiet", "/busy"]) await client.create(path);
    const { seen } = client;
    for (const i of range(size)) await client.create(`/busy/${i}`);
    expect(await watchAgain(seen, ["/quiet", "/busy"])).toEqual(["children changed /busy"]);
    return visitsOf(member, async () => expect(await watchAgain(seen + 1n, ["/quiet"])).toEqual([]));
  }));

test("a ZooKeeper client that renews a watch learns of a drain that it has missed", async () => {
  const { member, client, watchAgain } = await serveZooKeeper();
  const [list, id] = ["/services/greeter", "10.0.0.5:20880"];
  for (const path of ["/services", list]) await client.create(path);
  const value = JSON.stringify({ name: "greeter", id, address: "10.0.0.5", port: 20880 });
  await client.create(`${list}/${id}`, value, flags.ephemeral);
  for (const status of ["draining", "up"] as const) {
    const seen = BigInt(member.registry.revision);
    expect(await watchAgain(seen, [list])).toEqual([]);
    member.commit({
      kind: "patch",
      ...aKey(id, "greeter"),
      changes: { status },
      incarnation: null,
      ifRevision: null,
    });
    expect(await watchAgain(seen, ["/services", list])).toEqual([`children changed ${list}`]);
  }
});

test.for(seeds)("the index of ZooKeeper's changed children equals a full scan (seed %i)", async (seed) => {
  const { core, member } = localCore();
  const [pick, snapshot, index] = [picker(seed), snapshotsOf(member), core.shared(ChildChanges)];
  const paths = ["/a", "/b", "/a/1", "/a/2", "/b/1", "/b/1/x", "/ä", "/ä/ö"];
  const scan = (path: string, seen: number): boolean =>
    member.registry.eventsSince(seen)?.some((event) => {
      if (event.type !== "keys")
        return changesForConsumers(member.registry, rpcxRange(path) ?? allNodes, event).length > 0;
      const moves = event.changes.filter(({ before, after }) => before === null || after === null);
      return moves.some((change) => parentOf(pathOf(nameOf(change))) === path);
    }) ?? true;
  for (const step of range(400)) {
    const [name, id] = [nodeName(pick(paths)), pick(["x", "y"])];
    const commands = [transaction([put(name, "v")]), transaction([remove(name)])];
    member.commit(pick([...commands, ...commands, register(id), deregister(id), register(id, {}, "other")]));
    if (step % 50 === 10) member.replaceRegistry(snapshot());
    if (step === 370) member.registry.leapAhead();
    if (pick([true, false, false])) await index.catchUp();
    if (pick([true, true, false])) continue;
    const seen = member.registry.revision - pick(range(12));
    for (const path of ["/", ...paths, "/rpcx_test/web"])
      expect(index.hasChanged(path, seen), `${path} at step ${step}`).toBe(scan(path, seen));
  }
});

// ------------------------------------------------------------------ Consul

test("a Consul query with an old index visits no deletions outside its prefix", () =>
  expectSameCost((size) => {
    const { core, member } = localCore();
    for (const name of range(size).flatMap((i) => [`consul/a/${i}`, `consul/z/${i}`]))
      for (const operation of [put(name, "v"), remove(name)]) member.commit(transaction([operation]));
    let visits = 0;
    const counted = {
      name: "consul/m/",
      get end() {
        visits += 1;
        return "consul/m0";
      },
    };
    expect(core.shared(RecentChanges).hasListChanged(counted, 0)).toBe(false);
    return visits;
  }));

test.for(seeds)("the index of Consul's deleted keys equals a full scan (seed %i)", (seed) => {
  const { core, member } = localCore();
  const [pick, snapshot, index] = [picker(seed), snapshotsOf(member), core.shared(RecentChanges)];
  const names = ["a", "a/1", "a/2", "a0", "b/1", "b/1/x", "c"].map((name) => `consul/${name}`);
  const ranges = [...names.map((name) => ({ name })), ...names.map(below), below("consul")];
  const scan = (one: KeyRange, seen: number): boolean =>
    member.registry
      .eventsSince(seen)
      ?.flatMap((event) => (event.type === "keys" ? event.changes : []))
      .some((change) => change.after === null && isWithin(one, nameOf(change))) ?? true;
  for (const step of range(400)) {
    const name = pick([...names, "etcd/a"]);
    member.commit(transaction([pick([put(name, "v"), remove(name)])]));
    if (step % 50 === 10) member.replaceRegistry(snapshot());
    if (step === 370) member.registry.leapAhead();
    if (pick([true, true, false])) continue;
    const seen = member.registry.revision - pick(range(12));
    for (const one of ranges) expect(index.hasListChanged(one, seen)).toBe(scan(one, seen));
  }
});

test("a Consul query learns of a deletion that has too many keys to remember", () => {
  const { core, member } = localCore();
  const index = core.shared(RecentChanges);
  member.commit(transaction(range(10_001).map((i) => put(`consul/a/${i}`, ""))));
  const seen = member.registry.revision;
  expect(member.commit(transaction([{ kind: "delete", ...below("consul/a") }])).ok).toBe(true);
  const changed = [seen, seen + 1].map((revision) => index.hasListChanged({ name: "consul/a/0" }, revision));
  expect([changed, index.storeRevision]).toEqual([[true, false], seen + 1]);
});

test("a new Consul session ends only the waits for its own node, with one read for all the others", async () => {
  const size = 100;
  const { member, ask } = await serveConsul();
  await ask("PUT", "/catalog/register", { Node: "Own", Address: "10.0.0.1" });
  const adds = vi.spyOn(SessionWaits.prototype, "add").mockClear();
  const { index } = await ask("GET", "/session/node/own");
  const ended: number[] = [];
  for (const i of range(size))
    ask("GET", `/session/node/n${i}?index=${index}`).then(
      () => ended.push(i),
      () => {},
    );
  const own = ask("GET", `/session/node/own?index=${index}`);
  await expect.poll(() => adds.mock.calls.length).toBe(size + 1);
  await ask("PUT", "/session/create", { Node: "Own", NodeChecks: [] });
  const reads = vi.spyOn(member.registry, "leases");
  expect([(await own).json, ended]).toEqual([[expect.objectContaining({ Node: "Own" })], []]);
  expect(reads.mock.calls.length).toBeLessThan(size / 10);
});

// ------------------------------------------------------------------ all protocols

test("the follower of one key is shown only its own change of a large transaction", () =>
  expectSameCost(async (size) => {
    const { core, member } = localCore();
    const names = range(size).map((i) => `etcd/${i}/key`);
    const got: string[] = [];
    let shownMax = 0;
    for (const name of names) {
      const selection = selectKeys({ name });
      const changesIn: typeof selection.changesIn = (event, ...more) => {
        if (event.type === "keys") shownMax = Math.max(shownMax, event.changes.length);
        return selection.changesIn(event, ...more);
      };
      core.own.follow(
        { ...selection, changesIn },
        { changed: (_, changes) => void got.push(...changes.map(nameOf)) },
      );
    }
    member.commit(transaction(names.map((name) => put(name, "v"))));
    await delivered(member);
    expect(got.toSorted()).toEqual(names.toSorted());
    return shownMax;
  }));
