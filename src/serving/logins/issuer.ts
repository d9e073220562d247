/** One issuer: finds its keys, and verifies its JWTs. This file and its imports are loaded only when there is one. */

import {
  createLocalJWKSet,
  createRemoteJWKSet,
  customFetch,
  decodeJwt,
  errors,
  jwtVerify,
  type JSONWebKeySet,
  type JWTVerifyGetKey,
  type RemoteJWKSet,
} from "jose";
import { LRUCache } from "lru-cache";
import * as openId from "openid-client";
import { shorten } from "../../base/lib/characters.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { IssuerSettings } from "../../base/lib/issuer.ts";
import { askIssuer, issuerLimits, issuerUnavailable, reasonOf, textOfFile } from "./issuer-requests.ts";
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

/** A JWT with an unknown key makes the member fetch the keys, but not more often than this. */
const refetchMs = 5_000;

export class Issuer {
  readonly settings: IssuerSettings;
  #remote: { readonly url: string; readonly keys: RemoteJWKSet } | null = null;
  readonly #discovered = new LRUCache<"metadata", openId.ServerMetadata>({
    max: 1,
    ttl: keptMs,
    fetchMethod: () => discover(this.settings),
  });

  constructor(settings: IssuerSettings) {
    this.settings = settings;
  }

  /** Rejects with `unavailable` if a login would fail now for want of the issuer, or of a file. */
  async check(): Promise<void> {
    const { signIn } = this.settings;
    try {
      const keys = await this.#keys();
      if ("reload" in keys) await keys.reload();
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
    const { payload } = await jwtVerify(jwt, this.#keyFor, options).catch((error: unknown) => {
      throw error instanceof RollcallError ? error : refusal(faultInWords(error, this.settings));
    });
    if (payload.exp! * 1_000 <= Date.now()) throw refusal(expired);
    return payload;
  }

  readonly #keyFor: JWTVerifyGetKey = async (header, jwt) => {
    try {
      return await (
        await this.#keys()
      )(header, jwt);
    } catch (error) {
      const isOfJwt =
        error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWKSMultipleMatchingKeys;
      throw isOfJwt ? error : issuerUnavailable(this.settings, error);
    }
  };

  async #keys(): Promise<ReturnType<typeof createLocalJWKSet> | RemoteJWKSet> {
    const { keysFile, keysUrl } = this.settings;
    if (keysFile !== null) return createLocalJWKSet(JSON.parse(await textOfFile(keysFile)) as JSONWebKeySet);
    const url = keysUrl ?? (await this.metadata()).jwks_uri;
    if (url === undefined) throw new Error("its discovery document has no jwks_uri");
    if (this.#remote?.url !== url) this.#remote = { url, keys: remoteKeys(this.settings, url) };
    return this.#remote.keys;
  }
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

function remoteKeys(settings: IssuerSettings, url: string): RemoteJWKSet {
  const { keysTokenFile } = settings;
  return createRemoteJWKSet(new URL(url), {
    cacheMaxAge: keptMs,
    cooldownDuration: refetchMs,
    timeoutDuration: issuerLimits.timeoutMs,
    [customFetch]: async (_url, request) => {
      if (keysTokenFile !== null)
        request.headers.set("authorization", `Bearer ${await textOfFile(keysTokenFile)}`);
      return askIssuer(settings, url, request);
    },
  });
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
  if (error instanceof errors.JWKSNoMatchingKey)
    return `the issuer "${name}" has no key for it. If the key is new, try again in ${refetchMs / 1_000} s`;
  return shorten(200, reasonOf(error));
}

function refusal(why: string): RollcallError {
  return new RollcallError("unauthenticated", `The JWT is refused: ${why}.`);
}
