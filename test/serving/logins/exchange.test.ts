import { generateKeyPairSync } from "node:crypto";
import type { ServerResponse } from "node:http";
import { decodeJwt, decodeProtectedHeader, SignJWT, UnsecuredJWT } from "jose";
import { expect, test } from "vitest";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { TestIssuer } from "../../support/targets/issuer.ts";
import { fewSlots, fileWith, withIssuer } from "./harness.ts";

test("a JWT becomes a login with the grants of the stored token, and is no token itself", async () => {
  const { issuer, exchange, as, works, member } = await withIssuer();
  const jwt = await issuer.jwt();
  const { status, json, headers } = await exchange(jwt);
  expect([status, headers["cache-control"]]).toEqual([201, "no-store"]);
  expect(Date.parse(json.expiresAt) - Date.now()).toBeCloseTo(8 * 3_600_000, -6);
  const person = { id: "corp:ada", name: "ada@example.com" };
  expect((await as(json.secret, "GET", "/v1/whoami")).json).toMatchObject({
    name: "shop",
    login: { person },
  });
  const register = async (service: string): Promise<number> =>
    (await as(json.secret, "PUT", `/v1/services/${service}/instances/a`, { host: "10.0.0.1", port: 80 }))
      .status;
  expect([await register("shop-web"), await register("bank")]).toEqual([201, 403]);
  expect(await works(jwt)).toBe(false);
  expect(JSON.stringify(member.submitted)).not.toContain(json.secret);
});

test.each<[string, Record<string, unknown>, string]>([
  ["another issuer", { iss: "https://other.example" }, '"iss" is "https://other.example"'],
  ["no issuer", { iss: undefined }, '"iss" is missing'],
  ["another audience", { aud: ["other"] }, '"aud" does not have "rollcall"'],
  ["no audience", { aud: undefined }, '"aud" is missing'],
  ["no expiry", { exp: undefined }, '"exp" is missing'],
  ["a past expiry", { exp: 1_000 }, '"exp" is in the past'],
  ["an expiry that has just passed", { exp: Math.floor(Date.now() / 1_000) }, '"exp" is in the past'],
  ["a start in the future", { nbf: 2 ** 32 }, '"nbf" is in the future'],
  ["no subject", { sub: undefined }, '"sub" is missing'],
  ["a line break in its subject", { sub: "a\nb" }, '"sub"'],
])("a JWT with %s is refused", async (_what, claims, says) => {
  const { issuer, exchange, logged } = await withIssuer();
  const jwt = await issuer.jwt(claims);
  const { status, json } = await exchange(jwt);
  expect([status, json.detail]).toEqual([401, expect.stringContaining(says)]);
  expect(logged).toContainEqual(expect.objectContaining({ reason: json.detail }));
  for (const part of jwt.split(".").slice(1)) expect(JSON.stringify(logged)).not.toContain(part);
});

test("a JWT without a signature, with a symmetric one, or with that of another key is refused", async () => {
  const { issuer, exchange } = await withIssuer();
  const genuine = await issuer.jwt();
  const [claims, header] = [decodeJwt(genuine), decodeProtectedHeader(genuine)];
  const signed = (alg: string, key: Parameters<SignJWT["sign"]>[0]): Promise<string> =>
    new SignJWT(claims).setProtectedHeader({ ...header, alg }).sign(key);
  const publicKeys = Buffer.from(await (await fetch(`${issuer.url}/jwks`)).text());
  for (const [jwt, says] of [
    [new UnsecuredJWT(claims).encode(), "its algorithm is none of"],
    [await signed("HS256", publicKeys), "its algorithm is none of"],
    [await signed("ES256", generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey), "signature"],
    ["not a JWT", "three parts"],
  ] as const) {
    const { status, json } = await exchange(jwt);
    expect([status, json.detail]).toEqual([401, expect.stringContaining(says)]);
  }
});

test("a JWT with 200 groups works", async () => {
  const { issuer, exchange } = await withIssuer();
  const others = Array.from(
    { length: 199 },
    (_, i) => `00000000-0000-4000-8000-${String(i).padStart(12, "0")}`,
  );
  const jwt = await issuer.jwt({ groups: [...others, "shop"] });
  expect(jwt.length).toBeGreaterThan(10_000);
  expect((await exchange(jwt)).status).toBe(201);
});

test.each<[object, Record<string, unknown>, string | null]>([
  [{ claim: "groups", contains: "shop" }, { groups: "shop" }, null],
  [{ claim: "groups", contains: "shop" }, { groups: "not-shop" }, 'the claim "groups" does not match'],
  [{ claim: "groups", contains: "shop" }, { groups: undefined }, 'the claim "groups" is missing'],
  [
    { claim: "groups", contains: "shop" },
    { groups: undefined, _claim_names: { groups: "a" } },
    "too many values",
  ],
  [{ claim: "groups", equals: "shop" }, {}, "must use contains"],
  [{ claim: "sub", prefix: "repo:shop/" }, { sub: "repo:shop/web" }, null],
  [{ claim: "sub", prefix: "repo:shop/" }, { sub: "repo:shopping/web" }, 'the claim "sub" does not match'],
  [
    { claim: ["kubernetes.io", "namespace"], equals: "shop" },
    { "kubernetes.io": { namespace: "shop" } },
    null,
  ],
  [{ claim: ["sub", "length"], equals: "3" }, {}, "is missing"],
  [{ claim: "email", equals: "ada@example.com" }, { email_verified: true }, null],
  [
    { claim: "email", equals: "ada@example.com" },
    { email_verified: undefined },
    '"email_verified" is not true',
  ],
  [
    { claim: "email", equals: "ada@example.com" },
    { email_verified: false },
    'the claim "email" is not verified',
  ],
])("the condition %j on the claims %j gives the refusal %s", async (condition, claims, says) => {
  const { issuer, exchange, configure } = await withIssuer();
  configure(issuer.entry({ rules: [{ when: [condition], token: "shop" }] }));
  const { status, json } = await exchange(await issuer.jwt(claims));
  expect(status).toBe(says === null ? 201 : 403);
  expect(json.detail ?? json.token).toContain(says ?? "shop");
});

test("all conditions of a rule must hold, and a person chooses among the rules that match", async () => {
  const { issuer, exchange, configure, as } = await withIssuer();
  await as("admin", "POST", "/v1/tokens", { name: "reader", grants: { read: ["services"] } });
  const [inShop, isAda] = [
    { claim: "groups", contains: "shop" },
    { claim: "sub", equals: "ada" },
  ];
  configure(
    issuer.entry({
      rules: [
        { when: [inShop, isAda], token: "shop" },
        { when: [inShop], token: "reader" },
      ],
    }),
  );
  const [ada, bob] = [await issuer.jwt(), await issuer.jwt({ sub: "bob" })];
  expect((await exchange(ada)).json).toMatchObject({ token: "shop", tokens: ["shop", "reader"] });
  expect((await exchange(ada, "reader")).json.token).toBe("reader");
  expect((await exchange(bob)).json).toMatchObject({ token: "reader", tokens: ["reader"] });
  expect((await exchange(bob, "shop")).status).toBe(403);
});

test("a rule cannot name a token of the token file", async () => {
  const { issuer, exchange, configure } = await withIssuer();
  configure(issuer.entry({ rules: [{ when: [{ claim: "sub", equals: "ada" }], token: "admin" }] }));
  expect((await exchange(await issuer.jwt())).json.detail).toContain("admin is not stored in the cluster");
});

test("while the issuer hangs, few logins wait for it, and everything else works", async () => {
  const { issuer, exchange, logIn, works, configure } = await withIssuer(undefined, fewSlots);
  const secret = await logIn();
  const held: ServerResponse[] = [];
  issuer.override = (_request, response) => void held.push(response);
  configure(issuer.entry({ nameClaim: "sub" }));
  const jwt = await issuer.jwt();
  const logins = Array.from({ length: 65 }, () => exchange(jwt));
  expect((await Promise.race(logins)).json.detail).toMatch(
    /64 logins wait for the issuer|no response in 5 s/,
  );
  expect([await works(secret), await works("admin")]).toEqual([true, true]);
  issuer.override = (_request, response) => void response.destroy();
  for (const response of held) response.destroy();
  for (const { status } of await Promise.all(logins)) expect(status).toBe(503);
  issuer.override = null;
  expect((await exchange(jwt)).status).toBe(201);
});

test("sign-ins that wait for a hanging issuer are bounded, and keep out no JWT", async () => {
  const { issuer, ask, exchange, configure } = await withIssuer(undefined, fewSlots);
  const held: ServerResponse[] = [];
  issuer.replace("/.well-known/openid-configuration", (_request, response) => void held.push(response));
  configure(issuer.entry({ keysUrl: `${issuer.url}/jwks` }));
  const body = { issuer: "corp", redirectUrl: "http://127.0.0.1:50000/callback" };
  const signIns = Array.from({ length: 65 }, () => ask("POST", "/v1/sign-in", { body }));
  expect((await Promise.race(signIns)).json.detail).toContain("64 sign-ins wait");
  expect((await exchange(await issuer.jwt())).status).toBe(201);
  for (const response of held) response.destroy();
  await Promise.all(signIns);
});

test("an issuer that is down at the start is logged, and tried again at the next login", async () => {
  const issuer = await TestIssuer.start();
  issuer.override = (_request, response) => void response.writeHead(200).end("<html>a secret");
  const { exchange, logged } = await withIssuer(issuer);
  await expect.poll(() => logged.map(({ line }) => line)).toContain("issuer cannot be used");
  expect((await exchange(await issuer.jwt())).status).toBe(503);
  expect(JSON.stringify(logged)).not.toContain("a secret");
  issuer.override = null;
  expect((await exchange(await issuer.jwt())).status).toBe(201);
});

test("an issuer that differs from its discovery document is logged with both values", async () => {
  const { issuer, configure, logged } = await withIssuer();
  configure(issuer.entry({ issuer: `${issuer.url}/` }));
  await expect
    .poll(() => logged.find(({ line }) => line === "issuer cannot be used")?.["reason"])
    .toContain(`has the issuer "${issuer.url}", and the token file has "${issuer.url}/"`);
});

test("an issuer with TLS needs a trusted certificate", async () => {
  const certificates = certificatesFor("issuer");
  const { issuer, exchange, configure } = await withIssuer(
    await TestIssuer.start({ tls: certificates.of("issuer") }),
  );
  const { status, json } = await exchange(await issuer.jwt());
  expect([status, json.detail]).toEqual([503, expect.stringContaining("unknown CA: name it in caFile")]);
  configure(issuer.entry({ caFile: certificates.file("ca.crt") }));
  expect((await exchange(await issuer.jwt())).status).toBe(201);
});

test("the keys may be in a file, or at an address that wants a token", async () => {
  const { issuer, exchange, configure } = await withIssuer();
  const keys = await (await fetch(`${issuer.url}/jwks`)).text();
  issuer.override = ({ headers }, response) =>
    void response.writeHead(headers.authorization === "Bearer of-the-pod" ? 200 : 403).end(keys);
  const keysUrl = `${issuer.url}/openid/v1/jwks`;
  const statusWith = async (source: object): Promise<number> => {
    configure(issuer.entry({ signIn: undefined, ...source }));
    return (await exchange(await issuer.jwt())).status;
  };
  expect(await statusWith({ keysFile: fileWith(keys) })).toBe(201);
  expect(await statusWith({ keysUrl })).toBe(503);
  expect(await statusWith({ keysUrl, keysTokenFile: fileWith("of-the-pod\n") })).toBe(201);
});
