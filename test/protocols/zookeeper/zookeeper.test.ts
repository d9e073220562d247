/** ZooKeeper's protocol. test/compatibility/zookeeper runs real clients. */

import { createHash } from "node:crypto";
import { connect } from "node:net";
import { expect, test } from "vitest";
import { continueSession } from "../../../src/protocols/zookeeper/continued-sessions.ts";
import { removeEmptyContainers } from "../../../src/protocols/zookeeper/containers.ts";
import { operations } from "../../../src/protocols/zookeeper/operations.ts";
import { zooKeeperServer } from "../../../src/protocols/zookeeper/server.ts";
import { sessionLimits, sessionName } from "../../../src/protocols/zookeeper/tree.ts";
import { keyspaceLimits } from "../../../src/state/keyspace/limits.ts";
import { linkSessionsPath } from "../../../src/base/lib/link-marks.ts";
import { serve, serveNothing, type Served, type ServeOptions } from "../native/harness.ts";
import { transaction } from "../../state/keyspace/keys.ts";
import { aKey } from "../../support/values/commands.ts";
import { localCore } from "../../support/clusters/local-core.ts";
import { restart, restLong } from "../../support/clusters/long-rest.ts";
import { flags, writeCreate, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

interface ServedZooKeeper extends Served {
  readonly zooKeeperPort: number;
  readonly client: ZooKeeperClient;
}

async function serveZooKeeper(options: ServeOptions = {}): Promise<ServedZooKeeper> {
  const served = await serve(options);
  const zooKeeperPort = await served.server.openProtocol({ host: "127.0.0.1", port: 0 }, zooKeeperServer);
  return { ...served, zooKeeperPort, client: await new ZooKeeperClient(zooKeeperPort).start() };
}

test("nodes form a tree, and each refusal says which rule it would break", async () => {
  const { client } = await serveZooKeeper();
  await expect(client.create("/a/b")).rejects.toThrow("noNode");
  expect(await client.create("/a", "1")).toBe("/a");
  await expect(client.create("/a")).rejects.toThrow("nodeExists");
  await client.create("/a/b", "2");
  await client.create("/a/b/c");
  expect([await client.children("/"), await client.children("/a")]).toEqual([["a", "zookeeper"], ["b"]]);
  expect(await client.data("/a/b")).toBe("2");
  await expect(client.delete("/a")).rejects.toThrow("notEmpty");
  await client.set("/a", "new", 0);
  await expect(client.set("/a", "newer", 0)).rejects.toThrow("badVersion");
  await expect(client.delete("/none")).rejects.toThrow("noNode");
  await expect(client.create("a//b")).rejects.toThrow("badArguments");
  await expect(client.create("/a/\u001e")).rejects.toThrow("badArguments");
  await client.create("/a/e", "", flags.ephemeral);
  await expect(client.create("/a/e/x")).rejects.toThrow("noChildrenForEphemerals");
});

test("sequential nodes count all that were created before them", async () => {
  const { client } = await serveZooKeeper();
  await client.create("/locks");
  expect(await client.create("/locks/n-", "", flags.sequential)).toBe("/locks/n-0000000000");
  await client.create("/locks/other");
  await client.delete("/locks/n-0000000000");
  expect(await client.create("/locks/n-", "", flags.ephemeralSequential)).toBe("/locks/n-0000000002");
  const stat = await client.ask("exists", (request) => request.text("/locks").boolean(false));
  const longs = [stat.long(), stat.long(), stat.long(), stat.long()];
  expect(longs[0]).toBe(longs[1]);
  // version, cversion: three children were created and one was deleted.
  expect([stat.int(), stat.int()]).toEqual([0, 4]);
});

test("ephemeral nodes go with their session, which outlives its connection", async () => {
  const { client, member, zooKeeperPort } = await serveZooKeeper();
  await client.create("/e", "", flags.ephemeral);
  client.disconnect();
  member.advance(3_000);
  const again = await new ZooKeeperClient(zooKeeperPort).start(4_000, client);
  expect(again.session.id).toBe(client.session.id);
  member.advance(3_000);
  expect(await again.children("/")).toEqual(["e", "zookeeper"]);
  again.disconnect();
  member.advance(5_000);
  const tooLate = await new ZooKeeperClient(zooKeeperPort).start(4_000, client);
  expect(tooLate.session).toMatchObject({ id: 0n, timeoutMs: 0 });
  await tooLate.closed();
  const other = await new ZooKeeperClient(zooKeeperPort).start();
  expect(await other.children("/")).toEqual(["zookeeper"]);
});

test("a session that is continued at another member writes nothing more over its old connection", async () => {
  const { client, member } = await serveZooKeeper();
  const other = await serveNothing();
  other.core.setMember(member);
  const otherPort = await other.server.openProtocol({ host: "127.0.0.1", port: 0 }, zooKeeperServer);
  const moved = await new ZooKeeperClient(otherPort).start(4_000, client);
  expect(moved.session.id).toBe(client.session.id);
  // It may still read, as in ZooKeeper.
  expect(await client.children("/")).toEqual(["zookeeper"]);
  await expect(client.create("/late")).rejects.toThrow("disconnected");
  await moved.create("/e", "", flags.ephemeral);
  const again = await new ZooKeeperClient(otherPort).start(4_000, moved);
  await again.create("/again");
  expect(await again.children("/")).toEqual(["again", "e", "zookeeper"]);
});

test("sessions that are continued together are one event, and each connection has a number of its own", async () => {
  const { core, member } = localCore();
  const sessions = Array.from({ length: 100 }, (_, i) => sessionName(BigInt(i)));
  for (const id of sessions.slice(1))
    member.commit({ kind: "grantLease", id, ttlMs: 9_000, atEnd: "delete", data: new Uint8Array() });
  const { revision } = member.registry;
  const connections = [...sessions.slice(1), ...sessions.slice(1, 3)];
  const numbers = await Promise.all(connections.map((session) => continueSession(core, session)));
  expect([numbers.slice(0, 3), numbers.slice(-2)]).toEqual([
    [1, 1, 1],
    [2, 2],
  ]);
  expect(member.registry.revision).toBeLessThan(revision + 5);
  // One that has ended does not harm the others.
  const mixed = sessions.slice(0, 4).map((session) => continueSession(core, session));
  expect((await Promise.allSettled(mixed)).map(({ status }) => status)).toEqual([
    "rejected",
    "fulfilled",
    "fulfilled",
    "fulfilled",
  ]);
});

test("a session continues even if there is no space for another key", async () => {
  const { client, member, zooKeeperPort } = await serveZooKeeper();
  const lease = sessionName(client.session.id);
  const value = new Uint8Array(keyspaceLimits.leaseBytes / 2 - 300);
  const puts = ["a", "b"].map((name) => ({ kind: "put", name, value, lease }) as const);
  expect(member.commit(transaction(puts))).toMatchObject({ ok: true });
  const again = await new ZooKeeperClient(zooKeeperPort).start(4_000, client);
  expect(again.session.id).toBe(client.session.id);
  await again.create("/a");
});

test("a session and its watches that were idle for longer than any time limit continue after a restart (long)", async () => {
  const first = await serveZooKeeper();
  const client = await new ZooKeeperClient(first.zooKeeperPort).start(sessionLimits.timeoutMsMax);
  for (const path of ["/a", "/a/1"]) await client.create(path);
  await client.create("/e", "", flags.ephemeral);
  await client.children("/a", true);
  restLong(first.member, sessionName(client.session.id));
  const restarted = await serveZooKeeper();
  restart(first.member, restarted.member);
  const again = await new ZooKeeperClient(restarted.zooKeeperPort).start(1, client);
  expect(again.session).toEqual(client.session);
  await again.ask("setWatches", (request) => {
    const write = (path: string) => request.text(path);
    return request.long(client.seen).list(["/a/1", "/e"], write).list(["/b"], write).list(["/a"], write);
  });
  expect(again.events).toEqual([]);
  await again.set("/a/1", "x");
  await again.create("/a/2");
  expect(again.events).toEqual(["data changed /a/1", "children changed /a"]);
});

test("a container goes after its last child, and not before its first", async () => {
  const { client, core } = await serveZooKeeper();
  await client.create("/locks", "", flags.container);
  await client.create("/locks/a", "", flags.container);
  await removeEmptyContainers(core.own);
  await client.create("/locks/a/1");
  await removeEmptyContainers(core.own);
  expect(await client.children("/locks/a")).toEqual(["1"]);
  await client.delete("/locks/a/1");
  await removeEmptyContainers(core.own);
  expect(await client.children("/locks")).toEqual([]);
  await removeEmptyContainers(core.own);
  expect(await client.children("/")).toEqual(["zookeeper"]);
  // What has the same name later is no container.
  for (const path of ["/locks", "/locks/a"]) await client.create(path);
  await client.delete("/locks/a");
  await removeEmptyContainers(core.own);
  expect(await client.children("/")).toEqual(["locks", "zookeeper"]);
});

test("nobody continues the session of another client without its password", async () => {
  const { client, zooKeeperPort } = await serveZooKeeper();
  const thief = new ZooKeeperClient(zooKeeperPort);
  thief.session = { ...client.session, password: Buffer.alloc(16) };
  expect((await thief.start()).session.id).toBe(0n);
  expect(await client.children("/")).toEqual(["zookeeper"]);
});

test("a watch is told once, before the answer that shows the change", async () => {
  const { client } = await serveZooKeeper();
  await client.create("/a");
  await client.children("/a", true);
  await client.data("/a", true);
  await expect(client.ask("exists", (request) => request.text("/b").boolean(true))).rejects.toThrow("noNode");
  await client.create("/a/1");
  expect(client.events).toEqual(["children changed /a"]);
  await client.create("/a/2");
  await client.set("/a", "x");
  await client.create("/b");
  await client.delete("/b");
  expect(client.events).toEqual(["children changed /a", "data changed /a", "created /b"]);
});

test("a client that connects again hears what its watches have missed", async () => {
  const { client, zooKeeperPort } = await serveZooKeeper();
  for (const path of ["/a", "/a/1", "/b", "/c"]) await client.create(path);
  client.disconnect();
  const other = await new ZooKeeperClient(zooKeeperPort).start();
  await other.delete("/a/1");
  await other.set("/b", "x");
  const again = await new ZooKeeperClient(zooKeeperPort).start(4_000, client);
  await again.ask("setWatches", (request) =>
    request
      .long(client.seen)
      .list(["/b", "/c"], (path) => request.text(path))
      .list(["/d"], (path) => request.text(path))
      .list(["/a", "/"], (path) => request.text(path)),
  );
  expect(again.events).toEqual(["data changed /b", "children changed /a"]);
  await other.create("/d");
  await other.set("/c", "x");
  await again.ask("ping");
  expect(again.events.slice(2)).toEqual(["created /d", "children changed /", "data changed /c"]);
});

test("persistent watches are told of every change below them", async () => {
  const { client } = await serveZooKeeper();
  await client.create("/a");
  const isRecursive = 1;
  const added = await client.ask("addWatch", (request) => request.text("/a").int(isRecursive));
  expect(added.int()).toBe(0);
  await client.create("/a/b");
  await client.create("/a/b/c");
  await client.set("/a/b/c", "x");
  await client.delete("/a/b/c");
  expect(client.events).toEqual(["created /a/b", "created /a/b/c", "data changed /a/b/c", "deleted /a/b/c"]);
  const any = 3;
  await client.ask("removeWatches", (request) => request.text("/a").int(any));
  await expect(client.ask("checkWatches", (request) => request.text("/a").int(any))).rejects.toThrow(
    "noWatcher",
  );
});

test("of several writes together all are done, or none", async () => {
  const { client } = await serveZooKeeper();
  const together = (...writes: readonly [operation: number, path: string][]) =>
    client.ask("multi", (request) => {
      for (const [operation, path] of writes) {
        request.int(operation).boolean(false).int(-1);
        if (operation === operations.create) writeCreate(request, path, "", flags.persistent);
        else request.text(path).int(-1);
      }
      return request.int(-1).boolean(true).int(-1);
    });
  const done = await together([operations.create, "/a"], [operations.create, "/a/b"]);
  expect([done.int(), done.boolean(), done.int(), done.text()]).toEqual([1, false, 0, "/a"]);
  const failed = await together(
    [operations.delete, "/a/b"],
    [operations.delete, "/none"],
    [operations.delete, "/a"],
  );
  const errors = [0, 0, 0].map(() => [failed.int(), failed.boolean(), failed.int(), failed.int()].at(-1));
  expect(errors).toEqual([0, -101, -2]);
  expect(await client.children("/a")).toEqual(["b"]);
});

test("several reads together each have their own result", async () => {
  const { client } = await serveZooKeeper();
  await client.create("/a", "1");
  const answer = await client.ask("multiRead", (request) => {
    for (const path of ["/none", "/a"])
      request.int(operations.getData).boolean(false).int(-1).text(path).boolean(false);
    return request.int(-1).boolean(true).int(-1);
  });
  expect([answer.int(), answer.boolean(), answer.int(), answer.int()]).toEqual([-1, false, -101, -101]);
  expect([answer.int(), answer.boolean(), answer.int(), answer.text()]).toEqual([4, false, 0, "1"]);
});

test("without tokens, an access list says who may use a node", async () => {
  const { client, zooKeeperPort } = await serveZooKeeper();
  const create = (path: string, scheme: string, id: string) =>
    client.ask("create", (request) =>
      request
        .text(path)
        .text("secret")
        .list([31], (rights) => request.int(rights).text(scheme).text(id))
        .int(flags.persistent),
    );
  await expect(create("/mine", "auth", "")).rejects.toThrow("invalidAcl");
  const identify = (one: ZooKeeperClient) =>
    one.ask("auth", (request) => request.int(0).text("digest").text("me:password"));
  await identify(client);
  await create("/mine", "auth", "");
  await create("/near", "ip", "127.0.0.0/8");
  await create("/far", "ip", "10.0.0.1");
  await client.create("/mine/below");
  expect(await client.data("/mine")).toBe("secret");

  const other = await new ZooKeeperClient(zooKeeperPort).start();
  await expect(other.data("/mine")).rejects.toThrow("noAuth");
  await expect(other.set("/mine", "x")).rejects.toThrow("noAuth");
  await expect(other.create("/mine/x")).rejects.toThrow("noAuth");
  await expect(other.delete("/mine/below")).rejects.toThrow("noAuth");
  expect(await other.data("/near")).toBe("secret");
  await expect(other.data("/far")).rejects.toThrow("noAuth");
  await identify(other);
  expect(await other.data("/mine")).toBe("secret");

  const setOpen = (version: number) =>
    client.ask("setAcl", (request) =>
      request
        .text("/mine")
        .list([31], (rights) => request.int(rights).text("world").text("anyone"))
        .int(version),
    );
  await expect(setOpen(1)).rejects.toThrow("badVersion");
  await setOpen(0);
  await expect(setOpen(0)).rejects.toThrow("badVersion");
  const third = await new ZooKeeperClient(zooKeeperPort).start();
  expect(await third.data("/mine")).toBe("secret");
});

test("a monitor learns the state of the member from commands of four letters", async () => {
  const { client, zooKeeperPort } = await serveZooKeeper();
  await client.create("/a", "", flags.ephemeral);
  const tell = (command: string): Promise<string> =>
    new Promise((resolve) => {
      let answer = "";
      const socket = connect(zooKeeperPort, "127.0.0.1", () => socket.write(command));
      socket.on("data", (data) => (answer += data.toString())).on("close", () => resolve(answer));
    });
  expect(await tell("ruok")).toBe("imok");
  expect(await tell("srvr")).toMatch(/^Zookeeper version: 3.*Connections: 1.*Mode: leader.*Node count: 6/s);
  expect(await tell("stat")).toMatch(/^Zookeeper version.*\nClients:\n\nLatency/);
  expect(await tell("mntr")).toMatch(/zk_server_state\tleader.*zk_ephemerals_count\t1/s);
  // One follower has lost entries, and the observer is down.
  expect(await tell("mntr")).toContain(
    "zk_quorum_size\t3\nzk_learners\t2\nzk_followers\t2\nzk_synced_followers\t1\nzk_synced_observers\t0\n",
  );
  expect(await tell("envi")).toMatch(/^zookeeper.version=3\.\d+\.\d+/m);
  expect(await tell("dump")).toMatch("not in the whitelist");
});

test("a provider of rpcx is an instance, and every instance is found by consumers of rpcx", async () => {
  const { client, get, member, register } = await serveZooKeeper();
  await client.create("/rpcx");
  await client.create("/rpcx/Arith");
  await client.create("/rpcx/Arith/tcp@10.0.0.7:8972", "weight=7", flags.ephemeral);
  const { json } = await get("/v1/services/Arith/instances");
  expect(json.instances).toMatchObject([{ host: "10.0.0.7", port: 8972, weight: 7 }]);

  expect(await client.children("/rpcx/Arith", true)).toEqual(["tcp@10.0.0.7:8972"]);
  await register("a1", { host: "10.0.0.8", port: 80 }, "Arith");
  expect(await client.children("/rpcx/Arith")).toEqual(["tcp@10.0.0.7:8972", "tcp@10.0.0.8:80"]);
  expect(client.events).toEqual(["children changed /rpcx/Arith"]);
  expect(await client.data("/rpcx/Arith/tcp@10.0.0.8:80")).toBe("weight=1");
  member.advance(5_000);
  expect((await get("/v1/services/Arith/instances")).json.instances).toMatchObject([{ id: "a1" }]);
});

test("a drained provider is no child for consumers, and its own session still finds it", async () => {
  const { client, member } = await serveZooKeeper();
  const path = "/services/greeter/10.0.0.5:20880";
  const value = `{"name":"greeter","id":"10.0.0.5:20880","address":"10.0.0.5","port":20880}`;
  await client.create("/services");
  await client.create("/services/greeter");
  await client.create(path, value, flags.ephemeral);
  expect(await client.children("/services/greeter", true)).toEqual(["10.0.0.5:20880"]);

  const key = aKey("10.0.0.5:20880", "greeter");
  const status = (to: "draining" | "up") =>
    member.commit({ kind: "patch", ...key, changes: { status: to }, incarnation: null, ifRevision: null });
  status("draining");
  expect(await client.children("/services/greeter", true)).toEqual([]);
  expect(await client.data(path)).toBe(value);
  status("up");
  expect(await client.children("/services/greeter")).toEqual(["10.0.0.5:20880"]);
  expect(client.events).toEqual(["children changed /services/greeter", "children changed /services/greeter"]);
});

test("with tokens, a client names one as its password", async () => {
  const sha256 = createHash("sha256").update("secret").digest();
  const reader = { name: "reader", sha256, rights: ["read"], namespace: null, servicePrefix: null } as const;
  const { client, zooKeeperPort } = await serveZooKeeper({ tokens: [reader] });
  await expect(client.children("/")).rejects.toThrow("noAuth");
  await client.ask("ping");
  const authenticate = (token: string, one = client) =>
    one.ask("auth", (request) => request.int(0).text("digest").text(`me:${token}`));
  await authenticate("secret");
  expect(await client.children("/")).toEqual(["zookeeper"]);
  await expect(client.create("/a")).rejects.toThrow("noAuth");
  const other = await new ZooKeeperClient(zooKeeperPort).start();
  await expect(authenticate("wrong", other)).rejects.toThrow("authFailed");
  await other.closed();
});

test("a request that makes no sense ends its connection, and harms nobody else", async () => {
  const { client, zooKeeperPort } = await serveZooKeeper();
  for (const garbage of ["GET / HTTP/1.1\r\n\r\n", Buffer.alloc(64, 0xff), Buffer.from([0, 0, 0, 2, 1, 1])]) {
    const broken = new ZooKeeperClient(zooKeeperPort);
    broken.send(garbage);
    await broken.closed();
  }
  expect(await client.children("/")).toEqual(["zookeeper"]);
});

test("a client with the session and the zxid of another cluster is told that its session has expired", async () => {
  const { client, zooKeeperPort } = await serveZooKeeper();
  client.seen = 0x3_0000_0042n;
  client.session = { ...client.session, id: 0x1_0000_0abc_0001n };
  expect((await new ZooKeeperClient(zooKeeperPort).start(4_000, client)).session.timeoutMs).toBe(0);
  client.session = { ...client.session, id: 0n };
  const anew = await new ZooKeeperClient(zooKeeperPort).start(4_000, client);
  await anew.create("/a");
  await anew.ask("setWatches", (request) => request.long(client.seen).int(1).text("/a").int(0).int(0));
  expect(anew.events).toEqual(["data changed /a"]);
});

test("removing one kind of watch leaves the others, and an unknown kind is refused", async () => {
  const { client } = await serveZooKeeper();
  const ask = (operation: "addWatch" | "removeWatches", kind: number) =>
    client.ask(operation, (request) => request.text("/").int(kind));
  await client.children("/", true);
  await ask("addWatch", 1);
  await expect(ask("removeWatches", 4)).rejects.toThrow("noWatcher");
  await ask("removeWatches", 5);
  await expect(ask("addWatch", 2)).rejects.toThrow("badArguments");
  await client.create("/a");
  expect(client.events).toEqual(["children changed /"]);
});

test("a path that is not UTF-8 is refused", async () => {
  const { client } = await serveZooKeeper();
  const path = Buffer.from("/\xc4\xe3", "latin1");
  const created = client.ask("create", (request) =>
    request.buffer(path).text("").int(1).int(31).text("world").text("anyone").int(0),
  );
  await expect(created).rejects.toThrow("badArguments");
});

test("a provider's node replaces the copy that a link holds, and no node of another client", async () => {
  const { client: link, zooKeeperPort } = await serveZooKeeper();
  const provider = await new ZooKeeperClient(zooKeeperPort).start();
  await link.create("/a", "copy", flags.ephemeral);
  await expect(provider.create("/a", "own", flags.ephemeral)).rejects.toThrow("nodeExists");
  await link.create(linkSessionsPath);
  await link.create(`${linkSessionsPath}/old`, "", flags.ephemeral);
  await provider.create("/a", "own", flags.ephemeral);
  await expect(link.create("/a", "copy", flags.ephemeral)).rejects.toThrow("nodeExists");
  await link.ask("closeSession");
  expect(await provider.data("/a")).toBe("own");
});

test("an ACL keeps each entry once", async () => {
  const { client } = await serveZooKeeper();
  await client.ask("create", (request) =>
    request
      .text("/a")
      .text("")
      .list([31, 1, 31], (bits) => request.int(bits).text("world").text("anyone"))
      .int(flags.persistent),
  );
  expect(await client.acl("/a")).toEqual(["31 world:anyone", "1 world:anyone"]);
});
