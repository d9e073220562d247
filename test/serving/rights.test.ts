import fc from "fast-check";
import { expect, test } from "vitest";
import {
  accessRights,
  grantsOf,
  parseSelector,
  resourceKinds,
  selectorOf,
} from "../../src/base/lib/access-token.ts";
import { Rights } from "../../src/serving/rights.ts";
import { checkProperty } from "../support/property.ts";

test("a token in the short form has its rights on everything, or with a limit only on those services", () => {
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
  checkProperty("serving/rights", 500, cases, ([given, asked, right]) => {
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
])("%s is read as it is written", (text) => expect(selectorOf(parseSelector(text)!)).toBe(text));

test.each(["", "service", "team-a/keys", "cluster:a", "/services", "a b/services"])(
  "%j is no selector",
  (text) => expect(parseSelector(text)).toBeNull(),
);
