import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  accessRights,
  defaultNamespaceOf,
  grantsOf,
  parseSelector,
  parseSelectors,
  resourceKinds,
  selectorOf,
  typedGrants,
  type GrantsJson,
} from "../../../src/base/lib/access-token.ts";
import { servicesAt } from "../../../src/serving/access/provider-keys.ts";
import { Rights } from "../../../src/serving/access/rights.ts";
import { checkProperty } from "../../support/property.ts";

test("a token in the short form has its rights on everything, or with a limit only on those services", async () => {
  const token = fc.record({
    rights: fc.subarray([...accessRights], { minLength: 1 }),
    namespace: fc.constantFrom(null, "a", "b"),
    servicePrefix: fc.constantFrom(null, "w", "web-"),
  });
  const resource = fc.record({
    kind: fc.constantFrom(...resourceKinds),
    namespace: fc.constantFrom("a", "b"),
    name: fc.constantFrom("w", "web-1", "db"),
  });
  const cases = fc.tuple(token, resource, fc.constantFrom("read", "write", "operate"));
  await checkProperty("serving/access/rights", 500, cases, ([given, asked, right]) => {
    const isLimited = given.namespace !== null || given.servicePrefix !== null;
    const isWithin =
      asked.kind === "services" &&
      (given.namespace ?? asked.namespace) === asked.namespace &&
      asked.name.startsWith(given.servicePrefix ?? "");
    expect(new Rights(grantsOf(given)).may(right, asked)).toBe(
      given.rights.includes(right) && (!isLimited || isWithin),
    );
  });
});

test.each(accessRights.filter((right) => right !== "read"))(
  "the right to %s everything lets a token with grants read only those",
  (right) => {
    const grants = [{ right: "write", on: "services", namespace: null, prefix: "a-" }] as const;
    const rights = new Rights(grantsOf({ rights: [right], namespace: null, servicePrefix: null, grants }));
    expect([rights.isLimited, rights.sees({ kind: "keys", namespace: null, name: "b/password" })]).toEqual([
      true,
      false,
    ]);
  },
);

test.each([
  "services",
  "services:a-",
  "team-a/services:a/b",
  "keys:a/services",
  "keys:a:b",
  "t/configurations",
  "cluster",
  "services=web",
  "t/configurations=a:b",
])("%s is read as it is written", (text) => expect(selectorOf(parseSelector(text)!)).toBe(text));

test.each([
  "",
  "service",
  "team-a/keys",
  "cluster:a",
  "/services",
  "a b/services",
  "keys=a",
  "services=",
  "services=a*",
])("%j is no selector", (text) => expect(parseSelector(text)).toBeNull());

test.each([
  ["services:shop-, keys:shop/", ["services:shop-", "keys:shop/"]],
  [" services=a  keys:a/,cluster,", ["services=a", "keys:a/", "cluster"]],
  ["keys:my app/", ["keys:my app/"]],
  ["services:a-,b-", undefined],
  ["services:a- b-", undefined],
  ["keys:a/, b/", undefined],
  ["keys:a b/ services", undefined],
  [" ", undefined],
])("%j, as a person types it, is %j", (text, items) =>
  expect(parseSelectors(text)?.map(selectorOf)).toEqual(items),
);

function rightsOf(grants: GrantsJson): Rights {
  return new Rights(
    grantsOf({ rights: [], namespace: null, servicePrefix: null, grants: typedGrants(grants) }),
  );
}

test.each([
  ["services=db", ["db"]],
  ["services:db", ["db", "db2"]],
  ["services:G@@db", ["G@@db", "G@@db2"]],
  ["services=*@@db", ["db", "G@@db"]],
  ["services:*@@db", ["db", "db2", "G@@db", "G@@db2"]],
])("%s covers %j", (selector, covered) => {
  const rights = rightsOf({ write: [selector] });
  const names = ["", "d", "db", "db2", "G@@db", "G@@db2", "G@@web"];
  expect(names.filter((name) => rights.may("write", { kind: "services", namespace: "a", name }))).toEqual(
    covered,
  );
});

test("rights that include others allow everything that the others allow, and no grant is lost as redundant (long)", async () => {
  const selector = fc
    .tuple(
      fc.constantFrom("", "a/", "rollcall.links/", "rollcall.consul/"),
      fc.constantFrom("", ":d", ":db", "=db", "=d", ":*@@d", "=*@@db", ":G@@d", ":G", ":*@", ":n", ":nodes"),
    )
    .map(([namespace, names]) => `${namespace}services${names}`);
  const selectors = fc.array(fc.oneof({ arbitrary: selector, weight: 5 }, fc.constant("cluster")), {
    maxLength: 2,
  });
  const grants = fc.record({ read: selectors, write: selectors });
  const resources = ["a", "b", "rollcall.links", "rollcall.consul"].flatMap((namespace) =>
    ["d", "db", "db2", "G@@db", "H@@db", "nodes"].map(
      (name) => ({ kind: "services", namespace, name }) as const,
    ),
  );
  await checkProperty("serving/access/rights", 3_000, fc.tuple(grants, grants), ([first, second]) => {
    const [one, other] = [rightsOf(first), rightsOf(second)];
    const both = rightsOf({
      read: [...first.read, ...second.read],
      write: [...first.write, ...second.write],
    });
    const exceeds = (right: "read" | "write", wide: Rights): boolean =>
      resources.some((resource) => other.may(right, resource) && !wide.may(right, resource));
    expect(one.includes(other) && (exceeds("read", one) || exceeds("write", one))).toBe(false);
    expect(one.seesAllOf(other, "services") && exceeds("read", one)).toBe(false);
    expect([exceeds("read", both), exceeds("write", both), both.includes(other)]).toEqual([
      false,
      false,
      true,
    ]);
  });
});

test.each<[GrantsJson, string]>([
  [{ read: ["services"], write: ["services:n", "services:shop-"] }, "read nodes"],
  [{ write: ["services:nodes"] }, "read nodes, write nodes"],
  [{ read: ["services", "cluster"] }, "read links, read nodes"],
  [{ write: ["services"] }, "read links, write links, read nodes, write nodes"],
  [{ write: ["rollcall.links/services:shop-"] }, "read links, write links"],
])("of our own records, %j may %s", (grants, allowed) => {
  const records = { links: ["rollcall.links", "shop-consul"], nodes: ["rollcall.consul", "nodes"] } as const;
  const found = Object.entries(records).flatMap(([title, [namespace, name]]) =>
    (["read", "write"] as const)
      .filter((right) => rightsOf(grants).may(right, { kind: "services", namespace, name }))
      .map((right) => `${right} ${title}`),
  );
  expect(found.join(", ")).toBe(allowed);
});

test("a token that was stored without a default namespace keeps the one that it has used", () => {
  const before = { grants: typedGrants({ read: ["services"], write: ["a/services"] }) };
  const grants = [...before.grants, ...typedGrants({ write: ["keys:a/"] })];
  expect([defaultNamespaceOf(grants, before), defaultNamespaceOf(grants, null)]).toEqual(["default", "a"]);
});

test("a go-micro value whose name is hidden behind a null needs the right on all services", () => {
  const value = Buffer.from('{"name":"pay","name":null}');
  const needed = servicesAt({ name: "etcd//micro/registry/shop/x", value });
  expect(needed.map(({ name }) => name)).toEqual(["shop", ""]);
});
