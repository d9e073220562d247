import { expect, test } from "vitest";
import { readKeys } from "../../../../src/protocols/common/keys/consumer-keys.ts";
import { describedInstance } from "../../../../src/protocols/common/keys/described-instance.ts";
import { stillDrained } from "../../../../src/protocols/common/keys/drained-providers.ts";
import type { Sink } from "../../../../src/serving/follow/selection.ts";
import type { ListChange } from "../../../../src/protocols/common/keys/drained-providers.ts";
import { selectKeys } from "../../../../src/protocols/common/keys/key-selection.ts";
import { effective, type InstanceStatus } from "../../../../src/state/registry/model.ts";
import { servedMember, type ServedMember } from "./served-member.ts";
import { bytes, put, transaction } from "../../../state/keyspace/keys.ts";
import { recordedKeys } from "./recorded-keys.ts";

const list = { name: "etcd/", end: "etcd0" };

/** A provider that writes its key as the etcd gateway does. */
function provide(key: string, value: string) {
  const member = servedMember();
  const name = `etcd/${key}`;
  const described = describedInstance(key, bytes(value))!;
  const write = (text = value): void => {
    const instance = stillDrained(member.registry, name, describedInstance(key, bytes(text)));
    member.commit(transaction([put(name, text, { lease: "l", instance })]));
  };
  member.commit({ kind: "grantLease", id: "l", ttlMs: 9_000, atEnd: "delete", data: bytes("") });
  write();
  const patch = (status: InstanceStatus): void => {
    member.commit({ kind: "patch", ...described, changes: { status }, incarnation: null, ifRevision: null });
  };
  const override = (status: InstanceStatus, endsInMs: number): void => {
    const values = { weight: null, tags: null, status, reason: "", endsInMs };
    member.commit({ kind: "setOverride", ...described, override: values });
  };
  const listed = (): number => readKeys(member.registry, list)!.count;
  const status = () => effective(member.registry.instance(described)!).status;
  return { member, name, write, patch, override, listed, status };
}

/** What a watch is received, from the next revision on. */
function watch(
  member: ServedMember,
  range: { name: string; end?: string },
  from = member.registry.revision + 1,
) {
  const received: string[] = [];
  const changed: Sink<ListChange>["changed"] = (revision, changes) => {
    for (const { after } of changes)
      received.push(after === null ? `${revision} -` : `${revision} + ${after.modRevision}`);
  };
  member.core.own.follow(selectKeys(range), { changed, lost: () => {} }, from);
  return received;
}

const active = Object.entries(recordedKeys).filter(([, { value }]) => !value.includes("state=inactive"));

test.for(active)("%s: a drained provider is in no list until the drain ends", async ([, { key, value }]) => {
  const { member, name, write, patch, listed, status } = provide(key, value);
  const [ofConsumer, ofProvider] = [watch(member, list), watch(member, { name })];
  expect(listed()).toBe(1);

  patch("draining");
  const drainedAt = member.registry.revision;
  await member.core.own.keysDelivered();
  expect(listed()).toBe(0);
  expect(ofConsumer).toEqual([`${drainedAt} -`]);
  expect(readKeys(member.registry, { name })?.count).toBe(1);

  // As rpcx does every minute.
  write();
  await member.core.own.keysDelivered();
  expect(status()).toBe("draining");
  expect(ofConsumer).toHaveLength(1);
  expect(ofProvider).toHaveLength(1);

  patch("up");
  const { revision } = member.registry;
  await member.core.own.keysDelivered();
  expect(listed()).toBe(1);
  expect(ofConsumer).toEqual([`${drainedAt} -`, `${revision} + ${revision}`]);
  expect(ofProvider).toHaveLength(1);
});

test("an override takes a provider out of lists, and its end brings it back", async () => {
  const { member, override, listed } = provide("hello.rpc/7587891234567890123", "10.0.0.5:8080");
  const received = watch(member, list);
  override("down", 2_000);
  expect(listed()).toBe(0);
  member.advance(2_001);
  expect(listed()).toBe(1);
  await member.core.own.keysDelivered();
  expect(received).toEqual(["3 -", "4 + 4"]);
  // A consumer that was away learns it too.
  const later = watch(member, list, 3);
  await member.core.own.keysDelivered();
  expect(later).toEqual(received);
});

test("a provider of rpcx that says itself that it is inactive stays listed, and can change that", () => {
  const { write, listed, status } = provide("/rpcx/Arith/tcp@10.0.0.7:8972", "state=inactive");
  expect([listed(), status()]).toEqual([1, "draining"]);
  write("weight=7");
  expect([listed(), status()]).toEqual([1, "up"]);
});
