/** Logins whose odd values are claims, because only those reach the state. */

import { generateKeyPairSync } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { CompactSign } from "jose";
import { http, type Write } from "./senders.ts";
import { textOf } from "./variants.ts";

const { publicKey, privateKey } = generateKeyPairSync("ed25519");
const [issuer, audience, token] = ["of-odd-values", "rollcall", "people"];

export function addIssuer(tokenFile: string): void {
  const keysFile = `${tokenFile}.keys`;
  writeFileSync(keysFile, JSON.stringify({ keys: [publicKey.export({ format: "jwk" })] }));
  const rules = [{ when: [{ claim: "team", equals: "shop" }], token }];
  const issuers = [{ name: "corp", issuer, audience, keysFile, rules }];
  writeFileSync(tokenFile, JSON.stringify({ ...JSON.parse(readFileSync(tokenFile, "utf8")), issuers }));
}

export function loginWrites(): readonly Write[] {
  const addToken = http("native", "POST /v1/tokens", {
    body: { name: token, grants: { read: ["services"] } },
  });
  const withClaims = http(
    "native",
    "POST /v1/login",
    { body: { sub: "1", email: "a@example.com" } },
    addToken,
  );
  const logIn: Write = {
    ...withClaims,
    send: async (at, { body = "" }) => {
      const claims = `{"iss": "${issuer}", "aud": "${audience}", "exp": 4e9, "team": "shop", ${textOf(body).slice(1)}`;
      const jwt = await new CompactSign(Buffer.from(claims))
        .setProtectedHeader({ alg: "EdDSA" })
        .sign(privateKey);
      return withClaims.send(at, { body: { jwt } });
    },
  };
  return [logIn, http("native", "DELETE /v1/logins/{person}", { names: { person: "corp:1" } }, logIn)];
}
