/**
 * How much each namespace and each token has stored. It is counted from the instances and keys, so it has no record of
 * its own, and is the same on every member.
 */

export interface Amount {
  readonly instances: number;
  /** The size of instances and keys, as `bytesOfInstance` and `bytesOf` count them. */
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

export interface UsageView {
  /** The size of all instances, without keys. */
  readonly instanceBytes: number;
  /** The size of the histories of all services. They count for no namespace and no token. */
  readonly historyBytes: number;
  of(scope: Scope, name: string): Amount;
  /** The accounts that have stored something, in no order. */
  accounts(scope: Scope): Iterable<Account>;
}

export class Usage implements UsageView {
  readonly #accounts: Readonly<Record<Scope, Map<string, OpenAccount>>> = {
    namespace: new Map(),
    token: new Map(),
  };
  instanceBytes = 0;
  historyBytes = 0;

  of(scope: Scope, name: string): Amount {
    return this.#accounts[scope].get(name) ?? nothing;
  }

  accounts(scope: Scope): Iterable<Account> {
    return this.#accounts[scope].values();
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
