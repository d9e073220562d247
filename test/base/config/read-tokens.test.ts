import { expect, test } from "vitest";
import { readTokens } from "../../../src/base/config/read-tokens.ts";

const sha256 = "ab".repeat(32);
const read = (text: unknown): ReturnType<typeof readTokens> =>
  readTokens({ path: "tokens.json", text: typeof text === "string" ? text : JSON.stringify(text) });

test("tokens have a name, a digest and rights, and may be limited", () => {
  const [all, web] = read({
    tokens: [
      { name: "ci", sha256, rights: ["read", "operate"] },
      { name: "web", sha256: "cd".repeat(32), rights: ["write"], namespace: "prod", servicePrefix: "web-" },
    ],
  });
  expect(all).toEqual({
    name: "ci",
    sha256: Buffer.from(sha256, "hex"),
    rights: ["read", "operate"],
    namespace: null,
    servicePrefix: null,
  });
  expect(web).toMatchObject({ namespace: "prod", servicePrefix: "web-" });
});

test("digests in capitals, rights as a text, and comments are understood", () => {
  const entry = `"name": "ci", "sha256": "${sha256.toUpperCase()}", "rights": "read, write"`;
  expect(read(`{"tokens": [ // for CI\n {${entry}}, ]}`)).toEqual(
    read({ tokens: [{ name: "ci", sha256, rights: ["read", "write"] }] }),
  );
});

const good = { name: "ci", sha256, rights: ["read"] };
const wrong: readonly [title: string, given: unknown, says: RegExp][] = [
  ["no JSON", "{\nsecret", /there is an error in line 2: a string must be in/],
  ["no tokens", { tokens: [] }, /at least one token/],
  ["another shape", [good], /must have the form/],
  ["no name", { tokens: [{ ...good, name: "" }] }, /token 1 in line 1: name must be/],
  ["a token instead of its digest", { tokens: [{ ...good, sha256: "hunter2" }] }, /64 hexadecimal digits/],
  ["unknown rights", { tokens: [{ ...good, rights: ["everything"] }] }, /any of read, write, operate/],
  [
    "no rights",
    { tokens: [{ ...good, rights: [] }] },
    /token 1 in line 1: rights must be a list with any of read, write, operate/,
  ],
  ["a field that is not known", { tokens: [{ ...good, namespaces: ["x"] }] }, /namespaces is not known/],
  ["a limit that is no text", { tokens: [{ ...good, servicePrefix: 7 }] }, /servicePrefix must be/],
  ["two of one name", { tokens: [good, { ...good, sha256: "cd".repeat(32) }] }, /token 2 has the name/],
  [
    "one digest twice",
    { tokens: [good, { ...good, name: "b", sha256: sha256.toUpperCase() }] },
    /token 2 has the sha256/,
  ],
];

test.each(wrong)(
  "a token file with %s is refused in a sentence that shows no secret",
  (_title, given, says) => {
    expect(() => read(given)).toThrow(says);
    expect(() => read(given)).not.toThrow(/hunter2|secret/);
  },
);

test.for(["a-, keys", "a- keys:a/", "a-,b-"])(
  "a list that was written as one grant is named as a mistake: services:%s",
  (prefix) => {
    const doubts: string[] = [];
    const text = JSON.stringify({
      tokens: [{ name: "a", sha256, grants: { write: [`services:${prefix}`] } }],
    });
    const [token] = readTokens({ path: "tokens.json", text, doubt: (one) => doubts.push(one) });
    expect(token?.grants).toMatchObject([{ on: "services", prefix }]);
    expect(doubts).toEqual([expect.stringContaining(`"services:${prefix}" as one grant of the token a`)]);
  },
);

test("a grant may name a service or a key that has a space", () => {
  const doubts: string[] = [];
  const grants = { write: ["services=Order Service", "keys:my keys/"] };
  const text = JSON.stringify({ tokens: [{ name: "a", sha256, grants }] });
  const [token] = readTokens({ path: "tokens.json", text, doubt: (one) => doubts.push(one) });
  expect(token?.grants).toMatchObject([{ prefix: "Order Service" }, { prefix: "my keys/" }]);
  expect(doubts).toEqual([]);
});

test("grants beside the list that reach no token are named with their line", () => {
  const doubts: string[] = [];
  const grants = JSON.stringify({ read: ["keys"] });
  const text = `{"tokens": [{"name": "a", "sha256": "${sha256}", "grants": {"read": ["services"]}}], "note": "ours",
    "grants": {"a": ${grants},
      "b": ${grants}},
    "grant": {"a": ${grants}}}`;
  const [token] = readTokens({ path: "t.json", text, doubt: (one) => doubts.push(one) });
  expect(token?.grants).toMatchObject([{ on: "services" }]);
  expect(doubts).toEqual([
    't.json in line 2: the grants of "a" must be moved into that token, because it has grants of its own',
    't.json in line 4: "grant" must be removed, because the file has only tokens, grants and issuers',
    't.json in line 3: the grants of "b" are ignored, because no token has this name',
  ]);
});
