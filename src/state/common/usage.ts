/**
 * How much each namespace and each token has stored. It is counted from what is stored, so it has no record of
 * its own, and is the same on every member.
 */

export interface Amount {
  readonly instances: number;
  /** The size of everything that counts for it, with a token's shares of the pools. */
  readonly bytes: number;
}

/** Whose an instance or a key is. Most keys have no namespace, and without tokens nothing has an owner. */
export interface Holder {
  readonly namespace: string | null;
  /** The name of the token that registered the instance, or wrote the key's value. */
  readonly token: string | null;
}

export const scopes = ["namespace", "token"] as const;
export type Scope = (typeof scopes)[number];

export interface Account extends Amount {
  readonly name: string;
}

type OpenAccount = { -readonly [Field in keyof Account]: Account[Field] };

export const nothing: Amount = { instances: 0, bytes: 0 };

/** What the cluster keeps of things that are over. It drops them when a token has too many, and refuses no write. */
export const retainedPools = [
  "deletedConfigurations",
  "emptyServices",
  "retainedOverrides",
  "removedServices",
  "idempotencyResults",
] as const;

/** What all tokens share, besides memory. */
export type Pool = "leases" | (typeof retainedPools)[number];

/** What one token holds of a pool. */
export interface Share {
  readonly name: string;
  readonly count: number;
  readonly bytes: number;
}

export interface UsageView {
  /** The size of all instances, without keys. */
  readonly instanceBytes: number;
  /** The size of the histories of all services. They count for no namespace and no token. */
  readonly historyBytes: number;
  of(scope: Scope, name: string): Amount;
  /** The accounts that have stored something, in no order. */
  accounts(scope: Scope): Iterable<Account>;
  share(pool: Pool, token: string): Share;
  /** The tokens that hold something of the pool, in no order. */
  shares(pool: Pool): Iterable<Share>;
}

export class Usage implements UsageView {
  readonly #accounts: Readonly<Record<Scope, Map<string, OpenAccount>>> = {
    namespace: new Map(),
    token: new Map(),
  };
  readonly #shares: Readonly<Record<Pool, Map<string, Share>>> = {
    leases: new Map(),
    deletedConfigurations: new Map(),
    emptyServices: new Map(),
    retainedOverrides: new Map(),
    removedServices: new Map(),
    idempotencyResults: new Map(),
  };
  instanceBytes = 0;
  historyBytes = 0;

  of(scope: Scope, name: string): Amount {
    return this.#accounts[scope].get(name) ?? nothing;
  }

  accounts(scope: Scope): Iterable<Account> {
    return this.#accounts[scope].values();
  }

  share(pool: Pool, token: string): Share {
    return this.#shares[pool].get(token) ?? { name: token, count: 0, bytes: 0 };
  }

  shares(pool: Pool): Iterable<Share> {
    return this.#shares[pool].values();
  }

  /** Counts in the token's account too. Negative amounts subtract. */
  addToPool(pool: Pool, token: string | null, count: number, bytes: number): void {
    if (token === null) return;
    addTo(this.#accounts.token, token, 0, bytes);
    const before = this.share(pool, token);
    if (before.count + count === 0) this.#shares[pool].delete(token);
    else
      this.#shares[pool].set(token, {
        name: token,
        count: before.count + count,
        bytes: before.bytes + bytes,
      });
  }

  /** Negative amounts subtract. */
  add({ namespace, token }: Holder, instances: number, bytes: number): void {
    if (instances !== 0) this.instanceBytes += bytes;
    if (namespace !== null) addTo(this.#accounts.namespace, namespace, instances, bytes);
    if (token !== null) addTo(this.#accounts.token, token, instances, bytes);
  }

  /** The same text, as one string that all instances and keys of the token share. */
  sharedName(token: string | null): string | null {
    return token === null ? null : (this.#accounts.token.get(token)?.name ?? token);
  }
}

function addTo(accounts: Map<string, OpenAccount>, name: string, instances: number, bytes: number): void {
  const account = accounts.get(name);
  if (account === undefined) return void accounts.set(name, { name, instances, bytes });
  account.instances += instances;
  account.bytes += bytes;
  if (account.bytes === 0) accounts.delete(name);
}
