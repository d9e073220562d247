import { expect, test } from "vitest";
import { withLargestUsers } from "../../../src/api/diagnosis/usage.ts";
import type { Verdict } from "../../../src/api/diagnosis/verdict.ts";
import { finish } from "../../../src/base/lib/steps.ts";
import { largest } from "../../../src/protocols/native/routes/usage.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { rollcall } from "../../cli/commands.ts";
import { servedMember } from "../../cli/served-member.ts";
import { put, transaction } from "../../state/keyspace/keys.ts";
import { Harness } from "../../state/machine/harness.ts";
import { deregister, register } from "../../support/values/commands.ts";

const accounts = ({ usage }: Machine): object => ({
  namespaces: [...usage.accounts("namespace")],
  tokens: [...usage.accounts("token")].toSorted((left, right) => left.name.localeCompare(right.name)),
});

test("instances and keys count for the token that stored them last, also after a restart, until they are gone", () => {
  const harness = new Harness();
  harness.ok(register("a1"), { by: "a" });
  harness.ok(register("a2"), { by: "a" });
  harness.ok(register("a2", { tags: ["blue"] }), { by: "b" });
  harness.ok(transaction([put("etcd/k", "12345"), put("zookeeper/created/x", "")]), { by: "a" });
  harness.ok(transaction([put("nacos/default/G/d", "")]), { by: "b" });
  const expected = {
    namespaces: [{ name: "default", instances: 2, bytes: 1024 + 1060 + 290 }],
    tokens: [
      { name: "a", instances: 1, bytes: 1024 + 273 + 294 },
      { name: "b", instances: 1, bytes: 1060 + 290 },
    ],
  };
  expect(accounts(harness.registry)).toEqual(expected);
  harness.restart();
  expect(accounts(harness.registry)).toEqual(expected);

  harness.ok(deregister("a1"));
  harness.ok(deregister("a2"));
  harness.ok({ kind: "removeService", namespace: "default", service: "web" });
  harness.ok(transaction([{ kind: "delete", name: "", end: "~" }]));
  harness.restart();
  expect(accounts(harness.registry)).toEqual(accounts(new Machine()));
  expect(harness.registry.heapBytes).toBe(0);
});

test("rollcall usage lists the largest first, and keys by the first part of their path", async () => {
  const { url, member } = await servedMember();
  const options = { timeoutMs: 1_000, idempotencyKey: null, by: "shop" };
  await member.submit(register("a1"), options);
  const keys = Array.from({ length: 4_500 }, (_, i) => put(`etcd//jobs/${1_000 + i}`, ""));
  await member.submit(transaction([...keys, put("zookeeper/2/dubbo/x", ""), put("members/x", "")]), options);
  expect((await rollcall("usage", "-s", url)).printed.trimEnd().split("\n")).toEqual([
    "KIND\tNAME\tINSTANCES\tKEYS\tSIZE",
    "namespace\tdefault\t1\t\t1 KiB",
    "token\tshop\t1\t\t1.2 MiB",
    "service\tdefault/web\t1\t\t1 KiB",
    "etcd\t/jobs/*\t\t4500\t1.2 MiB",
    "zookeeper\t/dubbo/*\t\t1\t294 B",
    "history\t*\t\t\t320 B",
  ]);
});

test("equal sizes are listed by name, in whichever order a member holds them", () => {
  const services = Array.from({ length: 12 }, (_, i) => ({ namespace: "n", name: `s${10 + i}`, bytes: 1 }));
  expect(finish(largest(services.toReversed()))).toEqual(services.slice(0, 10));
});

test("a warning about memory names the history if it is among the largest users", () => {
  const verdict = { code: "memory_low", problem: "Low." } as Verdict;
  const services = [{ namespace: "default", name: "web", instances: 1, bytes: 1024 }];
  const usage = { instanceBytes: 1024, keyBytes: 0, namespaces: [], tokens: [], services, keys: [] };
  const pools = {
    leases: [],
    deletedConfigurations: [],
    emptyServices: [],
    retainedOverrides: [],
    idempotencyResults: [],
  };
  expect(withLargestUsers(verdict, { ...usage, pools, historyBytes: 2048 }).problem).toBe(
    "Low. The largest users: the history of all services (2 KiB), 1 instance of web in namespace default (1 KiB).",
  );
});
