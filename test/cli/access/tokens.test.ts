import { createHash } from "node:crypto";
import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readTokensFile } from "../../../src/base/config/read-file.ts";
import { rollcall } from "../commands.ts";

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-tokens-test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Whose tokens a member that reads the file would accept. */
function accepted(file: string, ...tokens: readonly string[]): readonly (string | undefined)[] {
  const known = readTokensFile(file).tokens;
  const digest = (token: string): string => createHash("sha256").update(token).digest("hex");
  return tokens.map(
    (token) => known.find(({ sha256 }) => Buffer.from(sha256).toString("hex") === digest(token))?.name,
  );
}

test("a token is added, rotated and removed, and is printed only once", async () => {
  const file = join(newFolder(), "tokens.json");
  const at = ["--file", file];
  const added = await rollcall("tokens", "add", "deploy", "--rights", "read,write", ...at);
  expect(added.status).toBe(0);
  expect(added.noted).toContain("Copy it to every other member");
  const first = added.printed.trim();
  expect(accepted(file, first)).toEqual(["deploy"]);
  expect(readFileSync(file, "utf8")).not.toContain(first);

  const second = (await rollcall("tokens", "rotate", "deploy", ...at)).printed.trim();
  expect(accepted(file, first, second)).toEqual(["deploy-old", "deploy"]);
  const again = await rollcall("tokens", "rotate", "deploy", ...at);
  expect(again).toMatchObject({ status: 4, printed: "" });
  expect(again.noted).toContain("tokens remove deploy-old");

  expect((await rollcall("tokens", "remove", "deploy-old", ...at)).status).toBe(0);
  expect(accepted(file, first, second)).toEqual([undefined, "deploy"]);
  expect((await rollcall("tokens", "remove", "deploy", ...at)).noted).toContain("the only token");
  expect(accepted(file, second)).toEqual(["deploy"]);
});

test("the list shows what each may do, and no digest", async () => {
  const at = ["--file", join(newFolder(), "tokens.json")];
  await rollcall("tokens", "add", "ops", "--rights", "operate,read", ...at);
  const limits = ["--only-namespace", "team-a", "--service-prefix", "web-"];
  await rollcall("tokens", "add", "web", "--rights", "write", ...limits, ...at);
  expect((await rollcall("tokens", "list", "--no-headings", ...at)).printed).toBe(
    "ops\tread,operate\t\t\nweb\twrite\tteam-a\tweb-*\n",
  );
  expect((await rollcall("tokens", "list", "-o", "json", ...at)).printed).not.toContain("sha256");
});

test("--namespace limits a token, and the command says what the token may do", async () => {
  const file = join(newFolder(), "tokens.json");
  const { noted } = await rollcall(
    "tokens",
    "add",
    "a",
    "--rights",
    "read,write",
    "--namespace",
    "team-a",
    "--file",
    file,
  );
  expect(noted).toContain(
    "It may read team-a/services, team-a/configurations; write team-a/services, team-a/configurations.",
  );
  const grants = ["read", "write"].map((right) => ({ right, on: "configurations", namespace: "team-a" }));
  expect(readTokensFile(file).tokens).toMatchObject([{ namespace: "team-a", grants }]);
  expect(Object.keys(JSON.parse(readFileSync(file, "utf8")).tokens[0])).toEqual([
    "name",
    "sha256",
    "rights",
    "namespace",
    "grants",
  ]);
});

test("one command gives a token the right to read all services, and to write its own and its keys", async () => {
  const file = join(newFolder(), "tokens.json");
  const grants = ["--read", "services", "--write", "services:shop-", "keys:shop/*"];
  const { noted } = await rollcall("tokens", "add", "shop", ...grants, "--file", file);
  expect(noted).toContain("It may read services, keys:shop/; write services:shop-, keys:shop/.");
  expect(JSON.parse(readFileSync(file, "utf8")).tokens[0].grants).toEqual({
    read: ["services"],
    write: ["services:shop-", "keys:shop/"],
  });
  for (const wrong of [
    [],
    ["--read", "team-a/keys"],
    ["--write", "service"],
    ["--read", "keys", "--service-prefix", "a"],
  ])
    expect((await rollcall("tokens", "add", "b", ...wrong, "--file", file)).status, String(wrong)).toBe(2);
});

test("the file keeps its mode and its links, and what is wrong leaves it as it was", async () => {
  const folder = newFolder();
  const [file, link] = [join(folder, "tokens.json"), join(folder, "link.json")];
  await rollcall("tokens", "add", "a", "--rights", "read", "--file", file);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  chmodSync(file, 0o640);
  symlinkSync(file, link);
  await rollcall("tokens", "add", "b", "--rights", "read", "--file", link);
  expect(statSync(file).mode & 0o777).toBe(0o640);
  expect(readTokensFile(file).tokens).toHaveLength(2);

  const before = readFileSync(file, "utf8");
  const refused = [
    [4, /There is a token a already/, "add", "a", "--rights", "read"],
    [2, /must be a list such as read,write/, "add", "c", "--rights", "everything"],
    [3, /There is no token deploi. There are: a, b/, "rotate", "deploi"],
    [2, /<name> is empty/, "add", "", "--rights", "read"],
    [1, /name must be 1 to 128/, "add", "c".repeat(129), "--rights", "read"],
  ] as const;
  for (const [status, words, ...command] of refused) {
    const ended = await rollcall("tokens", ...command, "--file", file);
    expect(ended).toMatchObject({ status, printed: "" });
    expect(ended.noted).toMatch(words);
  }
  writeFileSync(`${file}.new`, "");
  expect((await rollcall("tokens", "remove", "a", "--file", file)).noted).toContain("another command");
  expect(readFileSync(file, "utf8")).toBe(before);
});

test.each([
  ['"name": "Müller"', "is not UTF-8"],
  ['"name": "a", "name": "b"', '"name" is repeated further down'],
])("a token file with %s in Windows-1252 is not rewritten", async (name, says) => {
  const file = join(newFolder(), "tokens.json");
  const bytes = Buffer.from(
    `{"tokens": [{${name}, "sha256": "${"0".repeat(64)}", "rights": ["read"]}]}`,
    "latin1",
  );
  writeFileSync(file, bytes);
  const added = await rollcall("tokens", "add", "deploy", "--rights", "read", "--file", file);
  expect(added).toMatchObject({ status: 1, noted: expect.stringContaining(says) });
  expect(readFileSync(file)).toEqual(bytes);
});

test("a token file that members accept is listed, also with a comment in Windows-1252", async () => {
  const file = join(newFolder(), "tokens.json");
  const token = `{"name": "deploy", "sha256": "${"0".repeat(64)}", "rights": ["read"]}`;
  writeFileSync(file, `// für CI\n{"tokens": [${token}]}`, "latin1");
  expect(await rollcall("tokens", "list", "--file", file)).toMatchObject({
    status: 0,
    printed: expect.stringContaining("deploy"),
    noted: expect.stringContaining("in line 1: a character is not UTF-8"),
  });
});

test("a change of the tokens keeps the issuers of the file", async () => {
  const file = join(newFolder(), "tokens.json");
  await rollcall("tokens", "add", "admin", "--rights", "admin", "--file", file);
  const rules = [{ when: [{ claim: "sub", equals: "ada" }], token: "shop" }];
  const issuers = [{ name: "corp", issuer: "https://id.example.com", audience: "rollcall", rules }];
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), issuers }));
  await rollcall("tokens", "add", "ops", "--rights", "read", "--file", file);
  expect(JSON.parse(readFileSync(file, "utf8"))).toMatchObject({ tokens: [{}, {}], issuers });
});
