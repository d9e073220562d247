/**
 * Finds the token that a client has shown. Without configured tokens every client may do everything, which is the
 * default for a trusted network.
 *
 * A member stores only the SHA-256 of a token. A fast hash is enough, because tokens are random.
 */

import { hash } from "node:crypto";
import { grantsOf, type AccessToken } from "../lib/access-token.ts";
import { RollcallError } from "../lib/errors.ts";
import { Rights } from "./rights.ts";

/** What a client has shown, wherever its protocol carries it. A token wins over a certificate. */
export interface Credentials {
  readonly token: string | null;
  /** The common name of a client certificate from the CA in --tls-ca-file. It stands for the token with this name. */
  readonly certificateName: string | null;
}

export interface Identity {
  /** Null without tokens, for a request that needs none, and for the member itself. */
  readonly token: AccessToken | null;
  readonly rights: Rights;
}

export const unlimited: Identity = { token: null, rights: Rights.all };
export const anonymous: Identity = { token: null, rights: Rights.none };

/**
 * After this many wrong tokens from one address within the window, further wrong ones get 429. A valid token always
 * works. Otherwise one client with an old token would lock out all others behind the same proxy.
 */
export const failureLimits = { failuresMax: 20, windowMs: 60_000, addressesMax: 10_000 } as const;

export class Tokens {
  #isOpen = true;
  #byDigest = new Map<string, Identity>();
  #byName = new Map<string, Identity>();
  #failures = new Map<string, number>();
  #windowEndsMs = 0;

  /** Null: no tokens are configured. */
  set(tokens: readonly AccessToken[] | null): void {
    const known = (tokens ?? []).map((token) => ({ token, rights: new Rights(grantsOf(token)) }));
    this.#isOpen = tokens === null;
    this.#byDigest = new Map(known.map((one) => [digestOf(one.token), one]));
    this.#byName = new Map(known.map((one) => [one.token.name, one]));
  }

  /** Whether everybody may do everything. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Throws `unauthenticated`, or `rate_limited` after too many wrong tokens from the address. */
  identify({ token, certificateName }: Credentials, address: string): Identity {
    const found = token === null ? this.#byName.get(certificateName ?? "") : this.#withSecret(token);
    if (found !== undefined) return found;
    if (token === null)
      throw new RollcallError("unauthenticated", "This needs a token: send `Authorization: Bearer TOKEN`.");
    this.#countFailure(address);
    throw new RollcallError("unauthenticated", "This cluster does not know the token.");
  }

  /** Whether the token is still known, with the same rights. It may have another name after a rotation. */
  isValid({ token, rights }: Identity): boolean {
    return token === null || this.#byDigest.get(digestOf(token))?.rights.words === rights.words;
  }

  /**
   * The time of this lookup tells about digests only, and so nothing about tokens. `echo TOKEN | sha256sum` makes the
   * digest of a token and a line break.
   */
  #withSecret(secret: string): Identity | undefined {
    const find = (ending: string): Identity | undefined =>
      this.#byDigest.get(hash("sha256", secret + ending));
    return find("") ?? find("\n") ?? find("\r\n");
  }

  #countFailure(address: string): void {
    const nowMs = performance.now();
    if (nowMs >= this.#windowEndsMs) {
      this.#failures = new Map();
      this.#windowEndsMs = nowMs + failureLimits.windowMs;
    }
    const failures = this.#failures.get(address) ?? 0;
    if (failures >= failureLimits.failuresMax)
      throw new RollcallError("rate_limited", `Too many wrong tokens came from ${address}.`, {
        retryAfterMs: Math.ceil(this.#windowEndsMs - nowMs),
      });
    // Further addresses are not counted, so that the map cannot grow without bound.
    if (failures > 0 || this.#failures.size < failureLimits.addressesMax)
      this.#failures.set(address, failures + 1);
  }
}

function digestOf({ sha256 }: AccessToken): string {
  return Buffer.from(sha256).toString("hex");
}
