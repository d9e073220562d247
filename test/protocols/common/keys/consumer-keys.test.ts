// Consumers of frameworks find instances that were registered in any other way.

import { expect, test } from "vitest";
import { describedInstance } from "../../../../src/protocols/common/keys/described-instance.ts";
import type { Sink } from "../../../../src/serving/follow/selection.ts";
import type { ListChange } from "../../../../src/protocols/common/keys/drained-providers.ts";
import { selectKeys } from "../../../../src/protocols/common/keys/key-selection.ts";
import { readKeys } from "../../../../src/protocols/common/keys/consumer-keys.ts";
import type { Command } from "../../../../src/state/machine/commands.ts";
import { deregister, register } from "../../../support/values/commands.ts";
import { servedMember, type ServedMember } from "./served-member.ts";
import { bytes, inWords, put, transaction } from "../../../state/keyspace/keys.ts";

/** What a consumer of the service Arith reads and watches. */
const range = { name: "etcd//rpcx_test/Arith", end: "etcd//rpcx_test/Ariti" };

function withInstances(): ServedMember {
  const member = servedMember();
  member.commit(register("a1", { host: "10.0.0.7", port: 9999, metadata: [["group", "test"]] }, "Arith"));
  member.commit(register("a2", { host: "::1", port: 80, scheme: "http" }, "Arith"));
  member.commit(register("a3", { status: "draining" }, "Arith"));
  member.commit(register("b", {}, "Other"));
  return member;
}

test("instances are read as keys of rpcx, and a real key of the same name counts", () => {
  const { registry } = withInstances();
  const found = readKeys(registry, range)!;
  const first = "etcd//rpcx_test/Arith/tcp@10.0.0.7:9999";
  expect(inWords(found.keys)).toEqual([
    "etcd//rpcx_test/Arith/http@[::1]:80=weight=1",
    `${first}=weight=1&group=test`,
  ]);
  expect(readKeys(registry, { name: first })?.keys).toEqual([found.keys[1]]);
  expect(readKeys(registry, range, { limit: 0 })).toEqual({ keys: [], count: 2 });

  const member = withInstances();
  member.commit(transaction([put(first, "real")]));
  expect(inWords(readKeys(member.registry, range)!.keys)).toContain(`${first}=real`);
});

const other = { host: "10.0.0.7", port: 9999, scheme: "grpc", metadata: [["group", "test"]] } as const;

test.for([
  ["go-zero", "hello.rpc", "hello.rpc/", "a1", "10.0.0.7:9999"],
  [
    "Kitex",
    "hello",
    "kitex/registry-etcd/hello/",
    "10.0.0.7:9999",
    `{"network":"tcp","address":"10.0.0.7:9999","weight":1,"tags":{"group":"test"}}`,
  ],
  [
    "go-micro",
    "hello",
    "/micro/registry/hello/",
    "a1",
    `{"name":"hello","version":"latest","metadata":null,"endpoints":[],"nodes":[{"id":"a1","address":"10.0.0.7:9999","metadata":{"protocol":"grpc","group":"test"}}]}`,
  ],
  [
    "kratos",
    "hello",
    "/microservices/hello/",
    "a1",
    `{"id":"a1","name":"hello","version":"","metadata":{"group":"test"},"endpoints":["grpc://10.0.0.7:9999"]}`,
  ],
])("consumers of %s find an instance, and see it go", async ([, service, base, id, value]) => {
  const member = servedMember();
  const name = `etcd/${base}`;
  const list = { name, end: `${name.slice(0, -1)}0` };
  const received: string[] = [];
  const watcher: Sink<ListChange> = {
    changed: (_, changes) => {
      for (const { before, after } of changes)
        received.push(after === null ? `- ${before?.name}` : `+ ${after.name}`);
    },
    lost: () => {},
  };
  member.core.own.follow(selectKeys(list), watcher, 1);
  member.commit(register("a1", other, service));
  await member.core.own.keysDelivered();
  expect(inWords(readKeys(member.registry, list)!.keys)).toEqual([`${name}${id}=${value}`]);
  member.commit(deregister("a1", service));
  await member.core.own.keysDelivered();
  expect(readKeys(member.registry, list)!.count).toBe(0);
  expect(received).toEqual([`+ ${name}${id}`, `- ${name}${id}`]);
});

test("a program that keeps its own keys below the name of a service sees no others", () => {
  const { registry } = withInstances();
  expect(readKeys(registry, { name: "etcd/Arith/", end: "etcd/Arith0" })?.count).toBe(0);
});

test("a watch of such keys reports when instances come and go", async () => {
  const member = withInstances();
  const received: string[] = [];
  member.core.own.follow(
    selectKeys(range),
    {
      changed: (_, changes) => {
        received.push(
          ...changes.map(({ before, after }) => (after === null ? `- ${before?.name}` : `+ ${after.name}`)),
        );
      },
      lost: () => {
        received.push("lost");
      },
    },
    5,
  );
  member.commit(register("a4", { host: "h", port: 1 }, "Arith"));
  member.commit(register("b2", {}, "Other"));
  member.commit(deregister("a4", "Arith"));
  await member.core.own.keysDelivered();
  expect(received).toEqual(["+ etcd//rpcx_test/Arith/tcp@h:1", "- etcd//rpcx_test/Arith/tcp@h:1"]);

  received.length = 0;
  const name = "etcd//rpcx_test/Arith/tcp@h:2";
  member.commit({ kind: "grantLease", id: "l", ttlMs: 9_000, atEnd: "delete", data: bytes("") });
  const instance = describedInstance(name, bytes(""));
  member.commit(transaction([put(name, "", { lease: "l", instance })]));
  member.advance(9_001);
  await member.core.own.keysDelivered();
  expect(received).toEqual([`+ ${name}`, `- ${name}`]);
});

/** Applies each command, and returns the changes of a watch as `+ NAME=VALUE` or `- NAME=VALUE`, without the base. */
async function changesOf(base: string, commands: readonly Command[]): Promise<readonly string[]> {
  const member = servedMember();
  const name = `etcd/${base}`;
  const received: string[] = [];
  const changed: Sink<ListChange>["changed"] = (_, changes) => {
    for (const { before, after } of changes)
      received.push(`${after === null ? "-" : "+"} ${inWords([(after ?? before)!])[0]!.slice(name.length)}`);
  };
  member.core.own.follow(selectKeys({ name, end: `${name.slice(0, -1)}0` }), { changed, lost: () => {} }, 1);
  for (const command of commands) {
    member.commit(command);
    await member.core.own.keysDelivered();
  }
  return received;
}

test("a deletion has the value that go-micro has cached, because it looks for the node under its version", async () => {
  const changes = await changesOf("/micro/registry/web/", [
    register("a", { version: "1" }),
    register("a", { version: "2" }),
    deregister("a"),
  ]);
  const [first = "", , second = ""] = changes;
  expect([first, second]).toMatchObject(
    [/^\+.*"version":"1"/, /^\+.*"version":"2"/].map((one) => expect.stringMatching(one)),
  );
  expect(changes).toEqual([first, first.replace("+", "-"), second, second.replace("+", "-")]);
});

test("a new address deletes the old key first, and another change only repeats the key", async () => {
  const commands = [{ port: 1 }, { port: 1, version: "2" }, { port: 2 }].map((one) =>
    register("a", one, "web.rpc"),
  );
  expect(await changesOf("web.rpc/", commands)).toEqual([
    "+ a=10.0.0.1:1",
    "+ a=10.0.0.1:1",
    "- a=10.0.0.1:1",
    "+ a=10.0.0.1:2",
  ]);
});

test("a key that is named by an address stays until the last instance at that address has left", async () => {
  const commands = [register("old"), register("new", { weight: 2 }), deregister("old"), deregister("new")];
  expect(await changesOf("/rpcx/web/", commands)).toEqual([
    "+ tcp@10.0.0.1:8080=weight=1",
    "+ tcp@10.0.0.1:8080=weight=2",
    "+ tcp@10.0.0.1:8080=weight=2",
    "- tcp@10.0.0.1:8080=weight=2",
  ]);
});
