// Seeded fuzzing of the keys of frameworks. Any key can be stored, and all consumers can read what it announces.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { changesForConsumers, readKeys } from "../../../../src/protocols/common/keys/consumer-keys.ts";
import { describedInstance } from "../../../../src/protocols/common/keys/described-instance.ts";
import { bytes, transaction } from "../../../state/keyspace/keys.ts";
import { register } from "../../../support/values/commands.ts";
import { LocalMember } from "../../../support/clusters/local-member.ts";
import { checkProperty, damaged } from "../../../support/property.ts";
import { recordedKeys } from "./recorded-keys.ts";

const file = "keys-fuzz";

const bases = ["/rpcx_test/", "", "kitex/registry-etcd/", "/micro/registry/", "/microservices/"];

function readAsAllConsumers({ registry }: LocalMember, service: string): void {
  for (const base of bases) {
    const range = { name: `etcd/${base}${service}/`, end: `etcd/${base}${service}0` };
    expect(readKeys(registry, range)).not.toBeNull();
    for (const event of registry.eventsSince(0) ?? [])
      if (event.type !== "keys") changesForConsumers(registry, range, event);
  }
}

/** Replaces one value within JSON. Other text stays as it is. */
function withOddField(text: string, position: number, value: unknown): string {
  if (!text.startsWith("{")) return text;
  let count = 0;
  return JSON.stringify(JSON.parse(text), (_, present: unknown) => (count++ === position ? value : present));
}

const oddValue = fc.oneof(
  fc.constantFrom(-1, 0.5, 65_536, 1e30, "", "\ud800", "[", "h:99999", { ["__proto__"]: "x" }),
  fc.jsonValue({ maxDepth: 2 }),
);

const oddKey = fc.constantFrom(...Object.values(recordedKeys)).chain(({ key, value }) =>
  fc.record({
    key: fc.oneof(fc.constant(bytes(key)), damaged(fc.constant(bytes(key)))),
    value: fc.oneof(
      damaged(fc.constant(bytes(value))),
      fc.tuple(fc.nat(12), oddValue).map(([position, odd]) => bytes(withOddField(value, position, odd))),
    ),
  }),
);

test("a damaged key of a framework is an ordinary key, or it registers a valid instance (long)", async () => {
  await checkProperty(file, 800, oddKey, ({ key, value }) => {
    const member = new LocalMember();
    const name = Buffer.from(key).toString("latin1");
    const instance = describedInstance(name, value);
    member.commit({ kind: "grantLease", id: "l", ttlMs: 9_000, atEnd: "delete", data: bytes("") });
    const put = { kind: "put", name: `etcd/${name}`, value, lease: "l", instance } as const;
    expect(member.commit(transaction([put])).ok).toBe(true);
    expect(member.registry.instanceCount).toBe(instance === undefined ? 0 : 1);
    if (instance !== undefined) readAsAllConsumers(member, instance.service);
  });
});

test("consumers of all frameworks can read an instance with any metadata", async () => {
  const name = fc.constantFrom("endpoints", "weight", "protocol", "__proto__", "rollcall.environment");
  const metadata = fc.uniqueArray(fc.tuple(name, fc.string({ unit: "binary" })), {
    selector: ([key]) => key,
  });
  await checkProperty(file, 300, metadata, (pairs) => {
    const member = new LocalMember();
    member.commit(register("a1", { metadata: pairs }, "hello.rpc"));
    expect(() => readAsAllConsumers(member, "hello.rpc")).not.toThrow();
  });
});
