/** The tokens that are stored in the cluster, and the grants of requests without a token, each with its record. */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import { type ChangedRecords, Recorded } from "../common/records.ts";
import { grantFields, readGrants, anonymousFields } from "./codec.ts";
import type { Secret, Token, TokensView, AnonymousGrants } from "./view.ts";

export class TokenRecord extends Recorded {
  readonly token: Token;

  constructor(token: Token) {
    super();
    this.token = token;
  }

  override get recordKey(): string {
    return `token/${this.token.name}`;
  }

  override recordValue(): readonly unknown[] {
    const { name, grants, createdAt, lifetimeMs, secret, previous, defaultNamespace } = this.token;
    const secrets = [secret, previous].map((one) => one && [one.digest, one.expiresAt]);
    const fields = [name, grants.map(grantFields), createdAt, lifetimeMs, ...secrets];
    return defaultNamespace === undefined ? fields : [...fields, defaultNamespace];
  }

  static read(fields: FieldReader): TokenRecord {
    return new TokenRecord({
      name: fields.text(),
      grants: fields.nested("grants", readGrants),
      createdAt: fields.integer(),
      lifetimeMs: fields.integerOrNull(),
      secret: fields.nested("secret", readSecret),
      previous: fields.nestedOrNull("previous secret", readSecret),
      ...(fields.hasMore() && { defaultNamespace: fields.text() }),
    });
  }
}

function readSecret(fields: FieldReader): Secret {
  return { digest: fields.text(), expiresAt: fields.integerOrNull() };
}

export class AnonymousRecord extends Recorded {
  /** This key must sort after `meta`, so that an older release asks for an upgrade before it meets this record. */
  override readonly recordKey = "tokenless";
  readonly stored: AnonymousGrants;

  constructor(stored: AnonymousGrants) {
    super();
    this.stored = stored;
  }

  override recordValue(): readonly unknown[] {
    return anonymousFields(this.stored);
  }
}

/** All that lets a request in without a token file. */
export interface Access {
  readonly tokens: readonly Token[];
  readonly anonymous: AnonymousGrants | null;
}

export class StoredTokens implements TokensView {
  readonly #changed: ChangedRecords;
  readonly #byName = new Map<string, TokenRecord>();
  readonly #byDigest = new Map<string, Token>();
  #anonymous: AnonymousRecord | null = null;
  edition: object = {};

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  get size(): number {
    return this.#byName.size;
  }

  get anonymous(): AnonymousGrants | null {
    return this.#anonymous?.stored ?? null;
  }

  setAnonymous(stored: AnonymousGrants | null): void {
    if (this.#anonymous !== null) this.#changed.remove(this.#anonymous);
    this.loadAnonymous(stored && new AnonymousRecord(stored));
    if (this.#anonymous !== null) this.#changed.put(this.#anonymous);
  }

  loadAnonymous(record: AnonymousRecord | null): void {
    this.#anonymous = record;
    this.edition = {};
  }

  named(name: string): Token | null {
    return this.#byName.get(name)?.token ?? null;
  }

  withDigest(digest: string): Token | null {
    return this.#byDigest.get(digest) ?? null;
  }

  all(): Iterable<Token> {
    return this.#byName.values().map(({ token }) => token);
  }

  /** Replaces the token with this name, if there is one. */
  put(token: Token): void {
    this.remove(token.name);
    const record = new TokenRecord(token);
    this.load(record);
    this.#changed.put(record);
  }

  remove(name: string): void {
    const record = this.#byName.get(name);
    if (record === undefined) return;
    this.#byName.delete(name);
    for (const digest of digestsOf(record.token)) this.#byDigest.delete(digest);
    this.#changed.remove(record);
    this.edition = {};
  }

  /** For a restore: each token becomes what it is in `later`, or is removed. None is added. */
  follow(later: Access): void {
    const names = new Set(this.#byName.keys());
    for (const name of names) this.remove(name);
    for (const token of later.tokens) if (names.has(token.name)) this.put(token);
    if (this.#anonymous !== null) this.setAnonymous(later.anonymous);
  }

  load(record: TokenRecord): void {
    const { token } = record;
    this.#byName.set(token.name, record);
    for (const digest of digestsOf(token)) this.#byDigest.set(digest, token);
    this.edition = {};
  }
}

function digestsOf({ secret, previous }: Token): readonly string[] {
  return previous === null ? [secret.digest] : [secret.digest, previous.digest];
}
