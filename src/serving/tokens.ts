/**
 * Finds the token that a client has shown, in the token file or else in the replicated state. Without a token file
 * every client may do everything, which is the default for a trusted network.
 *
 * A member stores only the SHA-256 of a token. A fast hash is enough, because tokens are random.
 */

import { hash } from "node:crypto";
import { grantsOf, type AccessToken } from "../base/lib/access-token.ts";
import { RollcallError } from "../base/lib/errors.ts";
import { Rights } from "./rights.ts";
import { hasExpired, type Secret, type Token, type TokensView } from "../state/administration/view.ts";
import { unknownStaleMs, type RegistryMember } from "../cluster/replica/registry-member.ts";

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

/** A client of a protocol without tokens, such as DNS. */
export const reader: Identity = {
  token: null,
  rights: new Rights(grantsOf({ rights: ["read"], namespace: null, servicePrefix: null })),
};

/**
 * After this many wrong tokens from one address within the window, further wrong ones get 429. A valid token always
 * works. Otherwise one client with an old token would lock out all others behind the same proxy.
 */
export const failureLimits = { failuresMax: 20, windowMs: 60_000, addressesMax: 10_000 } as const;

type Member = Pick<RegistryMember, "registry" | "staleMs">;

export class Tokens {
  readonly #member: () => Member | null;
  /** Made at the first use of a stored secret, and dropped with it. */
  readonly #stored = new WeakMap<Token, Map<Secret, Identity>>();
  /** The stored tokens as `haveChanged` saw them last, and when the next of their secrets expires. */
  #seen: { readonly edition: object | null; readonly nextExpiryMs: number } = {
    edition: null,
    nextExpiryMs: 0,
  };
  inFile: readonly AccessToken[] = [];
  #isOpen = true;
  #byDigest = new Map<string, Identity>();
  #byName = new Map<string, Identity>();
  #failures = new Map<string, number>();
  #windowEndsMs = 0;

  /** `member`: null until it runs. */
  constructor(member: () => Member | null) {
    this.#member = member;
  }

  /** The tokens of the file. Null: there is none. */
  set(tokens: readonly AccessToken[] | null): void {
    const known = (tokens ?? []).map((token) => ({ token, rights: new Rights(grantsOf(token)) }));
    this.inFile = tokens ?? [];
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
    const found = token === null ? this.#withName(certificateName ?? "") : this.#withSecret(token);
    if (found !== undefined) return found;
    const member = this.#member();
    // Clients give up after a refusal, and this member may not have the stored tokens yet.
    if ((token ?? certificateName) !== null && (member === null || member.staleMs() === unknownStaleMs))
      throw new RollcallError(
        "unavailable",
        "This member is starting, and does not know all tokens yet. Ask another member.",
        { outcome: "not_applied" },
      );
    if (token === null)
      throw new RollcallError("unauthenticated", "This needs a token: send `Authorization: Bearer TOKEN`.");
    this.#countFailure(address);
    const expired = this.#storedTokens?.withDigest(hash("sha256", token)) ?? null;
    const why =
      expired === null
        ? "This cluster does not know the token."
        : `This secret of the token "${expired.name}" has expired.`;
    throw new RollcallError("unauthenticated", why);
  }

  /** Whether the token is still known, with the same rights. It may have another name after a rotation. */
  isValid({ token, rights }: Identity): boolean {
    return token === null || this.#withDigest(digestOf(token))?.rights.words === rights.words;
  }

  /** Whether a stored token has changed or expired since the last call. */
  haveChanged(): boolean {
    const stored = this.#storedTokens;
    const nowMs = Date.now();
    if (stored === null || (stored.edition === this.#seen.edition && nowMs < this.#seen.nextExpiryMs))
      return false;
    let nextExpiryMs = Infinity;
    for (const { secret, previous } of stored.all())
      for (const one of [secret, previous])
        if (one !== null && !hasExpired(one, nowMs))
          nextExpiryMs = Math.min(nextExpiryMs, one.expiresAt ?? Infinity);
    this.#seen = { edition: stored.edition, nextExpiryMs };
    return true;
  }

  get #storedTokens(): TokensView | null {
    return this.#member()?.registry.administration.tokens ?? null;
  }

  #withName(name: string): Identity | undefined {
    const stored = this.#storedTokens?.named(name) ?? null;
    return this.#byName.get(name) ?? (stored === null ? undefined : this.#identityOf(stored, stored.secret));
  }

  #withDigest(digest: string): Identity | undefined {
    const inFile = this.#byDigest.get(digest);
    if (inFile !== undefined) return inFile;
    const stored = this.#storedTokens?.withDigest(digest) ?? null;
    if (stored === null) return undefined;
    return this.#identityOf(stored, stored.previous?.digest === digest ? stored.previous : stored.secret);
  }

  /** Undefined once the secret has expired. */
  #identityOf(stored: Token, secret: Secret): Identity | undefined {
    if (hasExpired(secret, Date.now())) return undefined;
    const identities = this.#stored.get(stored) ?? new Map<Secret, Identity>();
    const known = identities.get(secret);
    if (known !== undefined) return known;
    const { name, grants } = stored;
    const sha256 = Buffer.from(secret.digest, "hex");
    const token = { name, sha256, rights: [], namespace: null, servicePrefix: null, grants };
    const identity = { token, rights: new Rights(grantsOf(token)) };
    this.#stored.set(stored, identities.set(secret, identity));
    return identity;
  }

  /**
   * The duration of this lookup depends only on digests, so it reveals nothing about tokens. `echo TOKEN | sha256sum` makes the
   * digest of a token and a line break.
   */
  #withSecret(secret: string): Identity | undefined {
    const find = (ending: string): Identity | undefined => this.#withDigest(hash("sha256", secret + ending));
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
