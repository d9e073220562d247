// The rights of a token that depend on the state are checked when its command is applied.

import { expect, test } from "vitest";
import { describedInstance } from "../../../src/protocols/common/keys/described-instance.ts";
import type { Operation } from "../../../src/state/keyspace/model.ts";
import { Harness } from "../machine/harness.ts";
import { bytes, put, transaction } from "./keys.ts";

const limits = { servicePrefixes: ["a-"], leaseOwners: ["a"] };
const asA = (...operations: readonly Operation[]) => ({ ...transaction(operations), limits });

/** The teams a and b each have a lease and a provider. */
function withTwoTeams(): Harness {
  const harness = new Harness();
  for (const team of ["a", "b"]) {
    harness.ok(
      { kind: "grantLease", id: team, ttlMs: 9_000, atEnd: "delete", data: bytes("") },
      { by: team },
    );
    const instance = describedInstance(`${team}-web/1`, bytes("h:1"), 1n);
    harness.ok(transaction([put(`${team}-web/1`, "h:1", { lease: team, instance })]));
  }
  return harness;
}

test("a key that announces another team's instance can be neither overwritten nor deleted", () => {
  const harness = withTwoTeams();
  expect(harness.fails(asA(put("b-web/1", "x"))).code).toBe("forbidden");
  expect(harness.fails(asA({ kind: "delete", name: "a", end: "c" })).code).toBe("forbidden");
  expect(harness.registry.instanceCount).toBe(2);
  harness.ok(asA({ kind: "delete", name: "a-web/1" }, put("b-web/notes", "x")));
  expect(harness.registry.instanceCount).toBe(1);
});

test("only its owner attaches keys to a lease, or revokes it", () => {
  const harness = withTwoTeams();
  expect(harness.fails(asA(put("x", "", { lease: "b" }))).code).toBe("forbidden");
  expect(harness.fails({ kind: "revokeLease", id: "b", owners: ["a", ""] }).code).toBe("forbidden");
  harness.ok(asA(put("x", "", { lease: "a" })));
  harness.ok({ kind: "revokeLease", id: "a", owners: ["a"] });
});
