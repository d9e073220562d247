import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Json } from "../../../src/api/types.ts";
import type { Reply } from "../../protocols/native/harness.ts";
import { TestIssuer } from "../../support/targets/issuer.ts";
import { fileWith, withIssuer, type WithIssuer } from "./harness.ts";

const redirectUrl = "http://127.0.0.1:50000/callback";

type Result = Json<"signIn">["pending"] & { readonly response: string };

function begin({ ask }: WithIssuer, changes: object = {}): Promise<Reply> {
  return ask("POST", "/v1/sign-in", { body: { issuer: "corp", redirectUrl, ...changes } });
}

async function signIn(world: WithIssuer, name?: string): Promise<Result> {
  const { url, pending } = (await begin(world)).json as Json<"signIn">;
  return { ...pending, response: (await world.issuer.signIn(url, name)).search };
}

function finish({ ask }: WithIssuer, result: Result): Promise<Reply> {
  return ask("POST", "/v1/login", { body: { signIn: result } });
}

test("one member begins a sign-in, and another one finishes it", async () => {
  const first = await withIssuer();
  const second = await withIssuer(first.issuer);
  expect((await first.get("/v1/sign-in")).json).toEqual({ issuers: ["corp"] });
  const { status, json } = await finish(second, await signIn(first));
  expect(status).toBe(201);
  expect(json).toMatchObject({ token: "shop", person: { id: "corp:ada", name: "ada@example.com" } });
  expect(await second.works(json.secret)).toBe(true);
});

test.each([
  ["state", 'unexpected "state"'],
  ["nonce", '"nonce"'],
  ["verifier", "invalid_grant"],
])("a wrong %s is refused", async (field, says) => {
  const world = await withIssuer();
  const { status, json } = await finish(world, { ...(await signIn(world)), [field]: "x".repeat(43) });
  expect([status, json.detail]).toEqual([401, expect.stringContaining(says)]);
  expect(world.member.registry.administration.logins.all()).toEqual([]);
});

test.each(["state", "nonce", "verifier"])("an empty %s does not turn its check off", async (field) => {
  const world = await withIssuer();
  expect((await finish(world, { ...(await signIn(world)), [field]: "" })).status).toBe(401);
});

test("a code works once, and no log line has a secret of the sign-in", async () => {
  const world = await withIssuer();
  const result = await signIn(world);
  const { secret } = (await finish(world, result)).json;
  const again = await finish(world, result);
  expect([again.status, again.json.detail]).toEqual([401, expect.stringContaining("invalid_grant")]);
  const log = JSON.stringify(world.logged);
  expect(log).toContain("invalid_grant");
  const code = new URLSearchParams(result.response).get("code")!;
  for (const one of [secret, code, result.verifier, result.nonce, result.state])
    expect(log).not.toContain(one);
});

test("a person whom no rule admits gets no login", async () => {
  const world = await withIssuer();
  const { status, json } = await finish(world, await signIn(world, "stranger"));
  const says = 'stranger@example.com (corp:stranger): the claim "groups" does not match';
  expect([status, json.detail]).toEqual([403, expect.stringContaining(says)]);
});

test("the browser is sent back only to a configured console, or to the command line", async () => {
  const world = await withIssuer(await TestIssuer.start({ consoleUrls: ["https://registry.example.com/"] }));
  const statusFor = async (url: string): Promise<number> => (await begin(world, { redirectUrl: url })).status;
  expect(await statusFor("https://registry.example.com/")).toBe(200);
  for (const url of [
    "https://registry.example.com.other.example/",
    "https://registry.example.com/other",
    "http://127.0.0.1:1@other.example/callback",
    "http://127.0.0.1:99999/callback",
  ])
    expect(await statusFor(url), url).toBe(400);
});

test("an issuer without signIn has no button, and takes no code", async () => {
  const world = await withIssuer();
  const result = await signIn(world);
  world.configure(world.issuer.entry({ signIn: undefined }));
  expect((await world.get("/v1/sign-in")).json).toEqual({ issuers: [] });
  expect((await begin(world)).status).toBe(404);
  expect((await finish(world, result)).status).toBe(404);
});

test("a confidential client shows its secret to the issuer", async () => {
  const [clientSecret, clientSecretFile] = ["s3cret+/= %", fileWith("outdated\n")];
  const world = await withIssuer(await TestIssuer.start({ clientSecret }));
  world.configure(world.issuer.entry({ signIn: { clientSecretFile } }));
  const { status, json } = await finish(world, await signIn(world));
  expect([status, json.detail]).toEqual([503, expect.stringMatching(/invalid_client.*clientSecretFile/)]);
  writeFileSync(clientSecretFile, `${clientSecret}\r\n`);
  expect((await finish(world, await signIn(world))).status).toBe(201);
  expect(JSON.stringify(world.logged)).not.toMatch(/s3cret|outdated/);
});

test("an issuer that fails after the person has signed in makes the login unavailable, not wrong", async () => {
  const world = await withIssuer();
  const result = await signIn(world);
  world.issuer.override = (_request, response) => void response.writeHead(502).end();
  const { status, json } = await finish(world, result);
  expect([status, json.detail]).toEqual([503, expect.stringContaining("/token: status 502")]);
});

test.each(["header", "body"] as const)(
  "an issuer that takes the secret only in the %s needs no setting, and refuses at most one request",
  async (secretIn) => {
    const world = await withIssuer(await TestIssuer.start({ clientSecret: "s3cret+/= %", secretIn }));
    world.configure(world.issuer.entry({ signIn: { clientSecretFile: fileWith("s3cret+/= %") } }));
    for (let i = 0; i < 3; i += 1) expect((await finish(world, await signIn(world))).status).toBe(201);
    expect(world.issuer.asked.filter((path) => path === "/token").length).toBeLessThanOrEqual(4);
  },
);

function userInfo({ issuer }: WithIssuer, status: number, claims: object): void {
  issuer.replace(
    "/me",
    (_request, response) =>
      void response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(claims)),
  );
}

test("UserInfo is not asked if the ID token has every claim that is needed", async () => {
  const world = await withIssuer(await TestIssuer.start({ hasFullIdTokens: true }));
  expect((await finish(world, await signIn(world))).status).toBe(201);
  expect(world.issuer.asked).not.toContain("/me");
});

test("the claims of UserInfo do not count if they are about another subject", async () => {
  const world = await withIssuer();
  userInfo(world, 200, { sub: "ada", groups: ["shop"] });
  const { status, json } = await finish(world, await signIn(world, "stranger"));
  expect([status, json.detail]).toEqual([503, expect.stringMatching(/UserInfo.*"sub"/)]);
});

test("UserInfo does not replace a claim of the ID token", async () => {
  const world = await withIssuer(await TestIssuer.start({ hasFullIdTokens: true }));
  world.configure(world.issuer.entry({ nameClaim: "nickname" }));
  userInfo(world, 200, { sub: "stranger", nickname: "Sam", groups: ["shop"] });
  const { status, json } = await finish(world, await signIn(world, "stranger"));
  expect([status, json.detail]).toEqual([403, expect.stringContaining("Sam (corp:stranger)")]);
});

test("while UserInfo fails, only a person whom the ID token admits gets a login", async () => {
  const world = await withIssuer();
  const rules = [
    { when: [{ claim: "groups", contains: "shop" }], token: "shop" },
    { when: [{ claim: "sub", equals: "ada" }], token: "shop" },
  ];
  world.configure(world.issuer.entry({ rules }));
  userInfo(world, 401, {});
  expect((await finish(world, await signIn(world))).json.person).toEqual({
    id: "corp:ada",
    name: "corp:ada",
  });
  expect(world.logged.map(({ line }) => line)).toContain("issuer's UserInfo failed");
  const { status, json } = await finish(world, await signIn(world, "bob"));
  expect([status, json.detail]).toEqual([503, expect.stringContaining("/me: status 401")]);
});
