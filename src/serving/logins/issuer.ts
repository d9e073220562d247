/** One issuer: finds its keys, and verifies its JWTs. This file and its imports are loaded only when there is one. */

import {
  decodeJwt,
  errors,
  jwtVerify,
  type JWTPayload,
  type JWTVerifyGetKey,
  type JWTVerifyOptions,
} from "jose";
import { LRUCache } from "lru-cache";
import * as openId from "openid-client";
import { shorten } from "../../base/lib/characters.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { IssuerSettings } from "../../base/lib/issuer.ts";
import { IssuerKeys, type KeySet } from "./issuer-keys.ts";
import { askIssuer, issuerUnavailable, reasonOf, textOfFile } from "./issuer-requests.ts";
import type { Claims } from "./rules.ts";

/** Only asymmetric ones. With HS256 anybody who knows the public key could sign. */
const algorithms = [
  "RS256",
  "RS384",
  "RS512",
  "PS256",
  "PS384",
  "PS512",
  "ES256",
  "ES384",
  "ES512",
  "EdDSA",
  "Ed25519",
];

/** How far the issuer's clock may be ahead. An expiry has no such allowance. */
export const clockToleranceSeconds = 60;

/** For keys and the discovery document. A key that the issuer has withdrawn works for at most this long. */
const keptMs = 600_000;

export class Issuer {
  readonly settings: IssuerSettings;
  readonly #keys: IssuerKeys;
  readonly #discovered = new LRUCache<"metadata", openId.ServerMetadata>({
    max: 1,
    ttl: keptMs,
    fetchMethod: () => discover(this.settings),
  });

  /** `loginsMax`: how many JWTs may wait for this issuer. */
  constructor(settings: IssuerSettings, loginsMax: number) {
    this.settings = settings;
    this.#keys = new IssuerKeys(() => this.#readKeys(), settings.keysFile === null ? keptMs : 0, loginsMax);
  }

  /** Rejects with `unavailable` if a login would fail now for want of the issuer, or of a file. */
  async check(): Promise<void> {
    const { signIn } = this.settings;
    try {
      await this.#keys.current();
      if (signIn !== null) await this.metadata();
      if (signIn?.clientSecretFile) await textOfFile(signIn.clientSecretFile);
    } catch (error) {
      throw issuerUnavailable(this.settings, error);
    }
  }

  /** Its discovery document. */
  metadata(): Promise<openId.ServerMetadata> {
    return this.#discovered.forceFetch("metadata");
  }

  /** Rejects with `unauthenticated` for a wrong JWT, and with `unavailable` if the keys cannot be had. */
  async verify(jwt: string): Promise<Claims> {
    const { issuer, audience } = this.settings;
    const options = {
      issuer,
      audience,
      algorithms,
      requiredClaims: ["exp", "sub"],
      clockTolerance: clockToleranceSeconds,
    };
    const claims = await this.#verify(jwt, options, () => this.#keys.current())
      .catch((error: unknown) => {
        // A file may be half written.
        const isFileAtFault = this.settings.keysFile !== null && error instanceof RollcallError;
        if (!isFileAtFault && !hasOtherKey(error)) throw error;
        return this.#verify(jwt, options, () => this.#keys.newest());
      })
      .catch((error: unknown) => {
        throw error instanceof RollcallError ? error : refusal(faultInWords(error, this.settings));
      });
    if (claims.exp! * 1_000 <= Date.now()) throw refusal(expired);
    return claims;
  }

  async #verify(jwt: string, options: JWTVerifyOptions, keys: () => Promise<KeySet>): Promise<JWTPayload> {
    const keyFor: JWTVerifyGetKey = async (header, token) => {
      try {
        return await (
          await keys()
        )(header, token);
      } catch (error) {
        const isOfJwt =
          error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWKSMultipleMatchingKeys;
        throw isOfJwt ? error : issuerUnavailable(this.settings, error);
      }
    };
    try {
      return (await jwtVerify(jwt, keyFor, options)).payload;
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
      // During a rotation, both keys fit a JWT that names no key.
      for await (const key of error) {
        const verified = await jwtVerify(jwt, key, options).catch((failure: unknown) => {
          if (!hasOtherKey(failure)) throw failure;
        });
        if (verified !== undefined) return verified.payload;
      }
      throw new errors.JWSSignatureVerificationFailed();
    }
  }

  async #readKeys(): Promise<string> {
    const { keysFile, keysUrl, keysTokenFile } = this.settings;
    if (keysFile !== null) return textOfFile(keysFile);
    const url = keysUrl ?? (await this.metadata()).jwks_uri;
    if (url === undefined) throw new Error("its discovery document has no jwks_uri");
    const headers = {
      accept: "application/json, application/jwk-set+json",
      ...(keysTokenFile !== null && { authorization: `Bearer ${await textOfFile(keysTokenFile)}` }),
    };
    return (await askIssuer(this.settings, url, { method: "GET", headers })).text();
  }
}

function hasOtherKey(error: unknown): boolean {
  return error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed;
}

/** The issuer that the JWT claims to come from. Throws `unauthenticated` if there is none. */
export function issuerOf(jwt: string, issuers: readonly Issuer[]): Issuer {
  const { iss, aud } = unverifiedClaims(jwt);
  const named = issuers.filter(({ settings }) => settings.issuer === iss);
  const found = named.find(({ settings }) => [aud].flat().includes(settings.audience)) ?? named[0];
  if (found !== undefined) return found;
  const given =
    typeof iss === "string"
      ? `is ${JSON.stringify(shorten(200, iss))}, which is no issuer of this cluster`
      : "is missing";
  throw refusal(`its claim "iss" ${given}`);
}

function unverifiedClaims(jwt: string): Claims {
  try {
    return decodeJwt(jwt);
  } catch {
    throw refusal("it is not three parts of base64url with dots between them");
  }
}

async function discover(settings: IssuerSettings): Promise<openId.ServerMetadata> {
  // With this address the library does not compare the issuer. Its own refusal names neither value.
  const address = `${settings.issuer.replace(/\/$/, "")}/.well-known/openid-configuration`;
  const configuration = await openId.discovery(new URL(address), settings.audience, undefined, undefined, {
    [openId.customFetch]: (url, request) => askIssuer(settings, url, request),
    // `askIssuer` allows plain HTTP only on loopback.
    execute: [openId.allowInsecureRequests],
  });
  const metadata = configuration.serverMetadata();
  if (metadata.issuer === settings.issuer) return metadata;
  const found = JSON.stringify(shorten(200, metadata.issuer));
  throw new Error(
    `its discovery document has the issuer ${found}, and the token file has "${settings.issuer}"`,
  );
}

const expired = 'its claim "exp" is in the past';

function faultInWords(error: unknown, { name, issuer, audience }: IssuerSettings): string {
  if (error instanceof errors.JWTExpired) return expired;
  if (error instanceof errors.JWTClaimValidationFailed) {
    const { claim, reason } = error;
    if (reason === "missing") return `its claim "${claim}" is missing`;
    if (claim === "iss") return `its claim "iss" is not ${JSON.stringify(issuer)}`;
    if (claim === "aud") return `its claim "aud" does not have ${JSON.stringify(audience)}`;
    return claim === "nbf" && reason === "check_failed"
      ? 'its claim "nbf" is in the future'
      : `its claim "${claim}" is wrong`;
  }
  if (error instanceof errors.JOSEAlgNotAllowed) return `its algorithm is none of ${algorithms.join(", ")}`;
  if (error instanceof errors.JWKSNoMatchingKey) return `the issuer "${name}" has no key for it`;
  return shorten(200, reasonOf(error));
}

function refusal(why: string): RollcallError {
  return new RollcallError("unauthenticated", `The JWT is refused: ${why}.`);
}
