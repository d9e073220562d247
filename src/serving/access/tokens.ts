/**
 * Finds the token that a client has shown, in the token file or else in the replicated state. A login is one more secret
 * of a stored token. Without a token file every client may do everything, which is the default for a trusted network.
 * With one, a client that shows no token gets the anonymous grants.
 *
 * A member stores only the SHA-256 of a token. A fast hash is enough, because tokens are random.
 */

import { hash } from "node:crypto";
import { grantsOf, type AccessToken } from "../../base/lib/access-token.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { loginPrefix } from "../../base/lib/person.ts";
import type { ProtocolTraits } from "../../base/lib/protocol-traits.ts";
import { Anonymous } from "./anonymous.ts";
import type { Credentials, Identity } from "./identity.ts";
import { Rights } from "./rights.ts";
import type { IncomingRequest } from "../request.ts";
import { isSealed, seal, TemporarySecrets } from "./temporary-secrets.ts";
import {
  hasExpired,
  type Login,
  type LoginsView,
  type Secret,
  type Token,
  type TokensView,
} from "../../state/administration/view.ts";
import { unknownStaleMs, type RegistryMember } from "../../cluster/replica/registry-member.ts";

/**
 * After this many wrong tokens from one address within the window, further wrong ones get 429. A valid token always
 * works. Otherwise one client with an old token would lock out all others behind the same proxy.
 */
export const failureLimits = { failuresMax: 20, windowMs: 60_000, addressesMax: 10_000 } as const;

const rotated = "-old";

/** `echo TOKEN | sha256sum` makes the digest of a token and a line break. */
const endings = ["", "\n", "\r\n"];

type Member = Pick<RegistryMember, "registry" | "staleMs">;
type Origin = Pick<IncomingRequest, "protocol" | "address">;

export class Tokens {
  readonly #member: () => Member | null;
  readonly #traits: ProtocolTraits;
  /** Made at the first use of a stored secret, and dropped with it. */
  readonly #stored = new WeakMap<Token, WeakMap<Secret, Identity>>();
  /** The editions of the stored tokens and of the logins, as `haveChanged` saw them last. */
  #seen: { readonly tokens?: object; readonly logins?: object } = {};
  /** When the next secret expires that may be in use. */
  #nextExpiryMs = 0;
  readonly #anonymous = new Anonymous();
  inFile: readonly AccessToken[] = [];
  #isOpen = true;
  #byDigest = new Map<string, Identity>();
  #byName = new Map<string, Identity>();
  readonly #temporary = new TemporarySecrets({
    edition: () => [this.#byDigest, this.#storedTokens?.edition, this.#logins?.edition, this.#logins?.size],
    digests: () => [...this.#byDigest.keys(), ...this.#storedSecrets().map(({ digest }) => digest)],
    digestOf: (secret) => {
      const token = this.#withSecret(secret)?.token;
      return token ? digestOf(token) : null;
    },
  });
  #failures = new Map<string, number>();
  #windowEndsMs = 0;

  /** `member`: null until it runs. */
  constructor(member: () => Member | null, traits: ProtocolTraits) {
    this.#member = member;
    this.#traits = traits;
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

  /** Whether this member may lack tokens and anonymous grants that the cluster has. */
  get areUnknown(): boolean {
    const member = this.#member();
    return member === null || member.staleMs() === unknownStaleMs;
  }

  /** Null for a token that this member does not know. Without a token the identity may be anonymous, and have no grant. */
  identify(shown: Credentials, { protocol, address }: Origin): Identity | null {
    const { token, certificateName } = shown;
    const found =
      token === null
        ? this.withoutSecret(shown, address)
        : (this.#withTemporary(token, protocol) ?? this.#withSecret(token));
    const isMissing =
      found === undefined || (certificateName !== null && found.token?.name === anonymousName);
    if (isMissing && this.areUnknown) throw stillStarting();
    return found ?? null;
  }

  /**
   * A value that stands for this secret in Nacos' protocol.
   * Throws `unauthenticated` for a temporary secret, and `unavailable` while the member starts.
   */
  temporarySecret(secret: string, lifetimeMs: number): string {
    const digests = endings
      .map((ending) => hash("sha256", secret + ending))
      .filter((one) => this.#isOpen || this.#withDigest(one) !== undefined);
    if (digests.length === 0)
      throw new RollcallError(
        "unauthenticated",
        "The password must be a token, and not the result of a login.",
      );
    if (this.#member() === null) throw stillStarting();
    return seal({ secret, endsAt: Date.now() + lifetimeMs }, digests);
  }

  /** Counts a wrong token. Returns `unauthenticated`, or `rate_limited` after too many from the address. */
  refusalOf(token: string, address: string): RollcallError {
    // Not counted: a whole fleet's logins may end together, and clients do not log in again after `rate_limited`.
    if (this.#temporary.isGenuine(token))
      return new RollcallError(
        "unauthenticated",
        "An access token from Nacos' login works only for Nacos' API, and only until it or its token ends. Log in again.",
      );
    if (token.startsWith(loginPrefix))
      return new RollcallError("unauthenticated", "This login has ended. Log in again.", {
        subcode: "login_ended",
      });
    const expired = this.#storedTokens?.withDigest(hash("sha256", token)) ?? null;
    const why =
      expired === null
        ? "This cluster does not know the token."
        : `This secret of the token "${expired.name}" has expired.`;
    return this.#countFailure(address) ?? new RollcallError("unauthenticated", why);
  }

  /** By its certificate, or else anonymous. */
  withoutSecret(shown: Credentials, address: string): Identity {
    const { token, rights } =
      this.#withName(shown.certificateName ?? "") ??
      this.#anonymous.identityOf(this.#storedTokens?.anonymous ?? null, shown, address);
    return { token, rights, shown };
  }

  /** The same client with the grants of now. Null if its secret no longer works, or if it has none and no grant is left. */
  current(identity: Identity, address: string): Identity | null {
    const { token, shown, rights } = identity;
    if (token === null) return identity;
    if (shown === undefined) return this.#withDigest(digestOf(token)) ?? null;
    const found = this.withoutSecret(shown, address);
    return found.rights.isEmpty && !rights.isEmpty ? null : found;
  }

  /** Whether a token of this name exists, with whatever secret. */
  exists(name: string): boolean {
    return this.#byName.has(name) || this.#isStored(name);
  }

  /**
   * The names under which a token owns leases and ACLs. The first one stays when the token is rotated. A rotation in the
   * token file keeps the earlier secret as NAME-old. A stored token with such a name is a token of its own.
   */
  namesOf(name: string): readonly [string, ...string[]] {
    if (!name.endsWith(rotated)) return this.#isStored(name + rotated) ? [name] : [name, name + rotated];
    const lasting = name.slice(0, -rotated.length);
    if (!this.#isStored(name)) return [lasting, name];
    // Earlier releases wrote the short name into its ACLs.
    return this.exists(lasting) ? [name] : [name, lasting];
  }

  /** The stored token whose secret, login or name this is. Null for a token of the file. */
  storedBehind(token: AccessToken): Token | null {
    return this.#byDigest.has(digestOf(token)) ? null : (this.#storedTokens?.named(token.name) ?? null);
  }

  /** The names of the tokens whose previous secret still works. */
  inOverlap(): ReadonlySet<string> {
    const inFile = this.inFile.map(({ name }) => name).filter((name) => this.isPrevious(name));
    const stored = [...(this.#storedTokens?.all() ?? [])].filter(
      ({ previous }) => previous !== null && !hasExpired(previous, Date.now()),
    );
    return new Set([...inFile.map((name) => this.namesOf(name)[0]), ...stored.map(({ name }) => name)]);
  }

  /** Whether this is the NAME-old of a token NAME. */
  isPrevious(name: string): boolean {
    const [lasting] = this.namesOf(name);
    return lasting !== name && this.exists(lasting);
  }

  #isStored(name: string): boolean {
    return (this.#storedTokens?.named(name) ?? null) !== null;
  }

  *allRights(): Generator<Rights> {
    for (const { rights } of this.#byName.values()) yield rights;
    for (const stored of this.#storedTokens?.all() ?? [])
      yield this.#identityOf(stored, stored.secret)?.rights ?? Rights.none;
    yield new Rights(this.#storedTokens?.anonymous?.grants ?? []);
  }

  /** Whether a stored token has changed or expired, or a login has ended, since the last call. */
  haveChanged(): boolean {
    const [tokens, logins] = [this.#storedTokens?.edition, this.#logins?.edition];
    const nowMs = Date.now();
    if (tokens === undefined || logins === undefined) return false;
    if (tokens === this.#seen.tokens && logins === this.#seen.logins && nowMs < this.#nextExpiryMs)
      return false;
    this.#seen = { tokens, logins };
    this.#nextExpiryMs = Infinity;
    for (const secret of this.#storedSecrets()) if (!hasExpired(secret, nowMs)) this.#noteExpiry(secret);
    return true;
  }

  #noteExpiry({ expiresAt }: Secret): void {
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresAt ?? Infinity);
  }

  #storedSecrets(): readonly Secret[] {
    const tokens = [...(this.#storedTokens?.all() ?? [])];
    const ofTokens = tokens.flatMap(({ secret, previous }) =>
      previous === null ? [secret] : [secret, previous],
    );
    return [...ofTokens, ...(this.#logins?.all() ?? [])];
  }

  get #storedTokens(): TokensView | null {
    return this.#member()?.registry.administration.tokens ?? null;
  }

  get #logins(): LoginsView | null {
    return this.#member()?.registry.administration.logins ?? null;
  }

  #withName(name: string): Identity | undefined {
    const stored = this.#storedTokens?.named(name) ?? null;
    return this.#byName.get(name) ?? (stored === null ? undefined : this.#identityOf(stored, stored.secret));
  }

  #withDigest(digest: string): Identity | undefined {
    const inFile = this.#byDigest.get(digest);
    if (inFile !== undefined) return inFile;
    const stored = this.#storedTokens?.withDigest(digest) ?? null;
    if (stored === null) return this.#withLogin(digest);
    const secret = stored.previous?.digest === digest ? stored.previous : stored.secret;
    return this.#identityOf(stored, secret);
  }

  #withLogin(digest: string): Identity | undefined {
    const login = this.#logins?.withDigest(digest);
    const stored = login && this.#storedTokens?.named(login.token);
    if (!stored || hasExpired(stored.secret, Date.now())) return undefined;
    return this.#identityOf(stored, login);
  }

  /** Undefined once the secret has expired. */
  #identityOf(stored: Token, secret: Secret | Login): Identity | undefined {
    if (hasExpired(secret, Date.now())) return undefined;
    const identities = this.#stored.get(stored) ?? new WeakMap<Secret, Identity>();
    const known = identities.get(secret);
    if (known !== undefined) return known;
    const token = accessTokenOf(stored, secret);
    // A token with 100 grants has large rights, so its logins share them.
    const shared = secret === stored.secret ? undefined : this.#identityOf(stored, stored.secret)?.rights;
    const identity = { token, rights: shared ?? new Rights(grantsOf(token), stored.defaultNamespace) };
    // A new login is no change for `haveChanged`.
    this.#noteExpiry(secret);
    this.#stored.set(stored, identities.set(secret, identity));
    return identity;
  }

  /** The duration of this lookup depends only on digests, so it reveals nothing about tokens. */
  #withSecret(secret: string): Identity | undefined {
    for (const ending of endings) {
      const found = this.#withDigest(hash("sha256", secret + ending));
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #withTemporary(value: string, protocol: string): Identity | undefined {
    if (!isSealed(value) || !this.#traits.of(protocol).acceptsTemporarySecrets) return undefined;
    const digest = this.#temporary.digestIn(value);
    return digest === null ? undefined : this.#withDigest(digest);
  }

  #countFailure(address: string): RollcallError | null {
    const nowMs = performance.now();
    if (nowMs >= this.#windowEndsMs) {
      this.#failures = new Map();
      this.#windowEndsMs = nowMs + failureLimits.windowMs;
    }
    const failures = this.#failures.get(address) ?? 0;
    if (failures >= failureLimits.failuresMax)
      return new RollcallError("rate_limited", `Too many wrong tokens came from ${address}.`, {
        subcode: "too_many_wrong_tokens",
        retryAfterMs: Math.ceil(this.#windowEndsMs - nowMs),
      });
    // Further addresses are not counted, so that the map cannot grow without bound.
    if (failures > 0 || this.#failures.size < failureLimits.addressesMax)
      this.#failures.set(address, failures + 1);
    return null;
  }
}

export function accessTokenOf(
  { name, grants }: Pick<Token, "name" | "grants">,
  secret: Secret | Pick<Login, "digest" | "person" | "expiresAt">,
): AccessToken {
  // Copied, because the client list retains tokens, and a pooled Buffer would keep its whole 64 KiB block alive.
  const sha256 = new Uint8Array(Buffer.from(secret.digest, "hex"));
  const token = { name, sha256, rights: [], namespace: null, servicePrefix: null, grants };
  return "person" in secret ? { ...token, login: secret } : token;
}

/** Clients give up after a refusal, so a member that cannot judge a token sends them elsewhere. */
export function stillStarting(): RollcallError {
  const message = "This member is starting, and does not know all tokens yet. Ask another member.";
  return new RollcallError("unavailable", message, { outcome: "not_applied" });
}

export function cannotJudge(): RollcallError {
  const message =
    "This member does not know the token, and cannot ask a leader now whether it is new. Check the token, or ask another member.";
  return new RollcallError("unavailable", message, { outcome: "not_applied" });
}

function digestOf({ sha256 }: AccessToken): string {
  return Buffer.from(sha256).toString("hex");
}
