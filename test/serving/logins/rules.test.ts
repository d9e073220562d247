import { expect, test } from "vitest";
import { readIssuers } from "../../../src/base/config/read-issuers.ts";
import { matchingRules } from "../../../src/serving/logins/rules.ts";

test("a prefix matches only at the beginning of a claim", () => {
  const rules = [{ when: [{ claim: "sub", prefix: "repo:shop/" }], token: "shop" }];
  const issuers = [{ name: "ci", issuer: "https://ci.example", audience: "rollcall", rules }];
  const [issuer] = readIssuers({ path: "tokens.json", text: JSON.stringify({ issuers }) });
  expect(matchingRules({ sub: "repo:shop/web" }, issuer!)).toMatchObject([{ token: "shop" }]);
  expect(matchingRules({ sub: "repo:other/web:environment:repo:shop/" }, issuer!)).toEqual([]);
});
