// What the consumers of frameworks see of a provider that announces itself under two base paths.

import { expect, test } from "vitest";
import { readKeys } from "../../../../src/protocols/common/keys/consumer-keys.ts";
import { describedByKey } from "../../../../src/protocols/common/keys/described-instance.ts";
import { listChanges } from "../../../../src/protocols/common/keys/drained-providers.ts";
import { prefixRange } from "../../../../src/state/keyspace/model.ts";
import { bytes, put, transaction } from "../../../state/keyspace/keys.ts";
import { Harness } from "../../../state/machine/harness.ts";
import { aKey } from "../../../support/values/commands.ts";

const bases = ["etcd//rpcx_prod/web/", "etcd//rpcx_test/web/"] as const;
const id = "tcp@10.0.0.1:80";

function announced(...values: readonly [string, string]): Harness {
  const harness = new Harness();
  harness.ok({ kind: "grantLease", id: "l", ttlMs: 10_000, atEnd: "delete", data: bytes("") });
  for (const [i, value] of values.entries()) {
    const name = bases[i] + id;
    harness.ok(
      transaction([
        put(name, value, { lease: "l", instance: describedByKey({ name, value: bytes(value) }) }),
      ]),
    );
  }
  return harness;
}

const listed = ({ registry }: Harness): number[] =>
  bases.map((base) => readKeys(registry, prefixRange(base))!.count);

test("a drain takes the provider out of both lists, and tells the watchers of both", () => {
  const harness = announced("", "");
  const { instance } = harness.ok({
    kind: "patch",
    ...aKey(id),
    changes: { drained: true },
    incarnation: null,
    ifRevision: null,
  });
  expect(listed(harness)).toEqual([0, 0]);
  expect(listChanges(harness.registry, prefixRange("etcd/"), instance)).toMatchObject(
    bases.map((base) => ({ before: { name: base + id }, after: null })),
  );
});

test("a provider that leaves one base path is listed only under the other", () => {
  const harness = announced("", "");
  harness.ok(transaction([{ kind: "delete", name: bases[1] + id }]));
  expect([listed(harness), harness.ids()]).toEqual([[1, 0], [id]]);
});

test("a provider that is inactive under one base path stays listed under the other", () => {
  expect(listed(announced("", "state=inactive"))).toEqual([1, 1]);
});
