// Namespaces, and the environments of a framework, never mix: neither in reads nor in watches.

import { expect, test } from "vitest";
import { readKeys } from "../../../../src/protocols/common/keys/consumer-keys.ts";
import { describedInstance } from "../../../../src/protocols/common/keys/described-instance.ts";
import { selectKeys } from "../../../../src/protocols/common/keys/key-selection.ts";
import type { KeyRange } from "../../../../src/state/keyspace/model.ts";
import { bytes, put, transaction } from "../../../state/keyspace/keys.ts";
import { deregister, register } from "../../../support/values/commands.ts";
import { servedMember, type ServedMember } from "./served-member.ts";

function below(folder: string): KeyRange {
  return { name: `${folder}/`, end: `${folder}0` };
}

/** The changes that a watch from the first revision on receives. */
function watch(member: ServedMember, range: KeyRange): readonly string[] {
  const received: string[] = [];
  member.core.own.follow(
    selectKeys(range),
    {
      changed: (_, changes) =>
        void received.push(
          ...changes.map(({ before, after }) => (after ? `+ ${after.name}` : `- ${before?.name}`)),
        ),
      lost: () => void received.push("lost"),
    },
    1,
  );
  return received;
}

function announce(member: ServedMember, key: string, value: string): void {
  member.commit({ kind: "grantLease", id: key, ttlMs: 9_000, atEnd: "delete", data: bytes("") });
  const instance = describedInstance(key, bytes(value));
  expect(instance).toBeDefined();
  member.commit(transaction([put(`etcd/${key}`, value, { lease: key, instance })]));
}

test.for([
  ["/rpcx_test/Arith/tcp@h:1", "", "/rpcx_prod/Arith"],
  ["staging/user.rpc/7", "h:1", "user.rpc"],
  ["/staging/cart/c1", `{"id":"c1","name":"cart","endpoints":["grpc://h:1"]}`, "/microservices/cart"],
  ["staging/echo/h:1", `{"network":"tcp","address":"h:1","weight":10}`, "kitex/registry-etcd/echo"],
  ["/test/micro/registry/a/a1", `{"name":"a","nodes":[{"id":"a1","address":"h:1"}]}`, "/micro/registry/a"],
] as const)("the provider %s is not shown in another environment", async ([key, value, folder]) => {
  const member = servedMember();
  const range = below(`etcd/${folder}`);
  const live = watch(member, range);
  announce(member, key, value);
  await member.core.own.keysDelivered();
  expect(readKeys(member.registry, range)?.keys).toEqual([]);
  member.commit({ kind: "revokeLease", id: key });
  const replayed = watch(member, range);
  await member.core.own.keysDelivered();
  expect([live, replayed]).toEqual([[], []]);
});

test("providers that mass-expiry protection keeps without their keys stay in their environment", () => {
  const member = servedMember();
  for (let i = 1; i <= 10; i += 1) announce(member, `staging/user.rpc/${i}`, `h:${i}`);
  member.advance(9_001);
  expect(member.registry.instances("default", "user.rpc").length).toBeGreaterThan(0);
  expect(readKeys(member.registry, below("etcd/user.rpc"))?.keys).toEqual([]);
});

test("a provider that an earlier release has stored stays in its environment", () => {
  const member = servedMember();
  const [key, value] = ["staging/user.rpc/7", "h:1"];
  member.commit({ kind: "grantLease", id: "l", ttlMs: 9_000, atEnd: "delete", data: bytes("") });
  const described = describedInstance(key, bytes(value))!;
  const instance = { ...described, declared: { ...described.declared, metadata: [] } };
  member.commit(transaction([put(`etcd/${key}`, value, { lease: "l", instance })]));
  expect(readKeys(member.registry, below("etcd/user.rpc"))?.keys).toEqual([]);
});

test("a provider is found in its environment through other protocols, and by other frameworks", () => {
  const member = servedMember();
  announce(member, "/rpcx_test/Arith/tcp@h:1", "");
  for (const folder of ["consul/rpcx_test/Arith", "zookeeper//rpcx_test/Arith", "etcd//microservices/Arith"])
    expect(readKeys(member.registry, below(folder))?.count).toBe(1);
});

test("instances of other namespaces reach neither reads nor watches", async () => {
  const member = servedMember();
  const range = below("etcd/hello.rpc");
  const received = watch(member, range);
  member.commit({ ...register("a1", {}, "hello.rpc"), namespace: "staging" });
  await member.core.own.keysDelivered();
  expect(readKeys(member.registry, range)?.keys).toEqual([]);
  member.commit({ ...deregister("a1", "hello.rpc"), namespace: "staging" });
  await member.core.own.keysDelivered();
  expect(received).toEqual([]);
});

test("Kitex consumers do not see an instance of weight 0, because they would read it as 10", async () => {
  const member = servedMember();
  const range = below("etcd/kitex/registry-etcd/hello");
  const received = watch(member, range);
  member.commit(register("a1", { host: "h", port: 1 }, "hello"));
  member.commit(register("a1", { host: "h", port: 1, weight: 0 }, "hello"));
  await member.core.own.keysDelivered();
  expect(readKeys(member.registry, range)?.keys).toEqual([]);
  expect(received).toEqual([`+ ${range.name}h:1`, `- ${range.name}h:1`]);
});
