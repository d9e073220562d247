import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { SignJWT } from "jose";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { IssuerKeys } from "../../../src/serving/logins/issuer-keys.ts";
import { defaultAdmissionLimits } from "../../../src/serving/overload/admission.ts";
import type { ServeOptions } from "../../protocols/native/harness.ts";
import { audience } from "../../support/targets/issuer.ts";
import { fewSlots, fileWith, withIssuer } from "./harness.ts";

afterEach(() => void vi.useRealTimers());

function newKey(kid?: string) {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const id = kid === undefined ? {} : { kid };
  return { id, privateKey, jwk: { ...publicKey.export({ format: "jwk" }), ...id } };
}

type Key = ReturnType<typeof newKey>;

async function start(source: "keysUrl" | "keysFile", first: Key, options: ServeOptions = {}) {
  const world = await withIssuer(undefined, options);
  const { issuer } = world;
  const keysFile = fileWith("");
  const publish = (...keys: readonly Key[]): void => {
    const text = JSON.stringify({ keys: keys.map(({ jwk }) => jwk) });
    writeFileSync(keysFile, text);
    issuer.replace("/keys", (_request, response) => void response.end(text));
  };
  publish(first);
  world.configure(issuer.entry({ [source]: source === "keysFile" ? keysFile : `${issuer.url}/keys` }));
  const logInWith = async ({ id, privateKey }: Key) => {
    const jwt = new SignJWT({ iss: issuer.url, aud: audience, sub: "job", groups: ["shop"] });
    return world.exchange(
      await jwt
        .setExpirationTime("1h")
        .setProtectedHeader({ alg: "ES256", ...id })
        .sign(privateKey),
    );
  };
  return { ...world, keysFile, publish, logInWith };
}

describe.each(["keysUrl", "keysFile"] as const)("with %s", (source) => {
  test.each([
    ["an id of its own", "1", "2"],
    ["the id of the old key", "1", "1"],
    ["no id", undefined, undefined],
  ])(
    "a new key with %s works at once, and the old key until it is withdrawn",
    async (_what, oldId, newId) => {
      const [old, next] = [newKey(oldId), newKey(newId)];
      const { publish, works, ...world } = await start(source, old);
      // Skips the pause between two loads of the keys. The last two tests wait for it.
      const now = performance.now.bind(performance);
      let skippedMs = 0;
      vi.spyOn(performance, "now").mockImplementation(() => now() + skippedMs);
      const logInWith = (key: Key) => {
        skippedMs += 1_000;
        return world.logInWith(key);
      };
      const { secret } = (await logInWith(old)).json;
      publish(old, next);
      expect([(await logInWith(next)).status, (await logInWith(old)).status]).toEqual([201, 201]);
      publish(next);
      if (source === "keysUrl") vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + 600_000 });
      expect([(await logInWith(old)).status, (await logInWith(next)).status]).toEqual([401, 201]);
      expect(await works(secret)).toBe(true);
    },
  );
});

test("a login that meets a half-written file of keys gets the whole file", async () => {
  const key = newKey();
  const { keysFile, publish, logInWith } = await start("keysFile", key);
  expect((await logInWith(key)).status).toBe(201);
  writeFileSync(keysFile, '{"keys": [');
  const newest = vi.spyOn(IssuerKeys.prototype, "newest").mockImplementationOnce(function (this: IssuerKeys) {
    publish(key);
    return this.newest();
  });
  onTestFinished(() => newest.mockRestore());
  expect((await logInWith(key)).status).toBe(201);
  writeFileSync(keysFile, "");
  expect((await logInWith(key)).status).toBe(503);
});

test("many JWTs with an unknown key cause one fetch a second, and keep out no JWT with a known key", async () => {
  const [known, unknown] = [newKey("1"), newKey("2")];
  const { issuer, logInWith } = await start("keysUrl", known, fewSlots);
  await logInWith(known);
  // The request for the discovery document may still be under way.
  const fetches = () => issuer.asked.filter((path) => path === "/keys").length;
  const [before, startMs] = [fetches(), performance.now()];
  const refused = Array.from({ length: 60 }, () => logInWith(unknown));
  await Promise.race(refused);
  expect((await logInWith(known)).status).toBe(201);
  for (const { json } of await Promise.all(refused))
    expect(json.detail).toMatch(/has no key for it|wait for new keys/);
  expect(fetches() - before).toBeLessThanOrEqual(1 + (performance.now() - startMs) / 1_000);
});

test("150 logins that arrive together all wait for a new key, and succeed", async () => {
  const [old, next] = [newKey("1"), newKey("2")];
  // A busy machine must not cause a refusal.
  const admissionLimits = { ...defaultAdmissionLimits, servedAnyway: 1_000 };
  const { publish, logInWith } = await start("keysUrl", old, { admissionLimits });
  await logInWith(old);
  publish(next);
  const logins = await Promise.all(Array.from({ length: 150 }, () => logInWith(next)));
  expect(logins.filter(({ status }) => status !== 201)).toEqual([]);
});

test("a person signs in right after the issuer has replaced its only key", async () => {
  const { issuer, ask, logIn, works } = await withIssuer();
  const secret = await logIn();
  issuer.rotateKey();
  const body = { issuer: "corp", redirectUrl: "http://127.0.0.1:50000/callback" };
  const { url, pending } = (await ask("POST", "/v1/sign-in", { body })).json;
  const signIn = { ...pending, response: (await issuer.signIn(url)).search };
  expect((await ask("POST", "/v1/login", { body: { signIn } })).status).toBe(201);
  expect(await works(secret)).toBe(true);
});
