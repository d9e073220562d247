import { expect, test } from "vitest";
import { readIssuers } from "../../../src/base/config/read-issuers.ts";

const rule = { when: [{ claim: "groups", contains: "shop" }], token: "shop" };
const issuer = { name: "corp", issuer: "https://id.example.com", audience: "rollcall", rules: [rule] };

function read(...issuers: readonly unknown[]): ReturnType<typeof readIssuers> {
  return readIssuers({
    path: "/etc/rollcall/tokens.json",
    text: JSON.stringify({ tokens: [], issuers }, null, 2),
  });
}

test("paths are relative to the token file, a console's address ends with a slash, and a login lasts eight hours", () => {
  const signIn = { consoleUrls: ["https://Registry.example.com/rollcall"], clientSecretFile: "secret" };
  expect(read({ ...issuer, signIn })).toMatchObject([
    {
      signIn: {
        consoleUrls: ["https://registry.example.com/rollcall/"],
        clientSecretFile: "/etc/rollcall/secret",
      },
      rules: [{ lifetimeMs: 8 * 3_600_000 }],
    },
  ]);
});

test.each<[string, object, string]>([
  ["a rule without conditions", { rules: [{ token: "shop" }] }, "a rule needs a condition"],
  ["a rule with an empty list of conditions", { rules: [{ ...rule, when: [] }] }, "a rule needs a condition"],
  [
    "a rule on the audience alone",
    { rules: [{ ...rule, when: [{ claim: "aud", equals: "rollcall" }] }] },
    "other than iss and aud",
  ],
  ["an empty prefix", { rules: [{ ...rule, when: [{ claim: "sub", prefix: "" }] }] }, "not empty"],
  [
    "two comparisons in one condition",
    { rules: [{ ...rule, when: [{ claim: "sub", prefix: "a", equals: "b" }] }] },
    "exactly one",
  ],
  ["a lifetime above a week", { rules: [{ ...rule, lifetime: "8d" }] }, "lifetime must be"],
  ["no rule", { rules: [] }, "at least one rule"],
  ["no audience", { audience: undefined }, "audience must be"],
  ["no TLS", { issuer: "http://id.example.com" }, "must begin with https://"],
  ["keys without TLS", { keysUrl: "http://127.0.0.1.example.com/keys" }, "must begin with https://"],
  ["a misspelt field", { keyFile: "keys.json" }, '"keyFile" is not known'],
])("an issuer with %s is refused, and the error names the line", (_what, changes, says) => {
  expect(() => read({ ...issuer, ...changes })).toThrow(says);
  expect(() => read({ ...issuer, ...changes })).toThrow(/in line \d+: /);
});

test("two issuers cannot have one name", () => {
  expect(() => read(issuer, issuer)).toThrow('two issuers have the name "corp"');
});

test.each<[object, string]>([
  [{ issuer: "https://id.example.com " }, "in line 6: issuer begins or ends with a space"],
  [{ audience: "rollcall\n" }, "in line 7: audience begins or ends with a space"],
  [{ issuer: "https://id.example.com/.well-known/openid-configuration" }, "Remove /.well-known/"],
])("an issuer with %j, which no JWT matches, is read with a warning", (changes, says) => {
  const doubts: string[] = [];
  const text = JSON.stringify({ tokens: [], issuers: [{ ...issuer, ...changes }] }, null, 2);
  expect(readIssuers({ path: "tokens.json", text, doubt: (one) => void doubts.push(one) })).toHaveLength(1);
  expect(doubts).toEqual([expect.stringContaining(says)]);
});
