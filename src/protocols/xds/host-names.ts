/** The addresses of instances that are registered with a host name, because gRPC takes addresses only. */

import { hostLookups, type HostLookups } from "../../base/net/host-lookups.ts";

/** How long an address counts before the name is looked up again. */
const refreshMs = 30_000;

/** The same for a name without an address. The name of a new container may reach DNS after its registration. */
const retryMs = 3_000;

/** How long responses wait for the first lookup of a name. */
export const firstLookupMs = 2_000;

interface HostName {
  /** Null until it is found. */
  address: string | null;
  /** Until the first lookup ends, or has taken too long. */
  isPending: boolean;
  /** Ends the wait for the first lookup, or begins the next lookup. */
  timer: NodeJS.Timeout;
  /** Are called when it has another address or is no longer pending. They must not throw. */
  readonly watchers: Set<() => void>;
}

export class HostNames {
  readonly #lookups: HostLookups;
  readonly #names = new Map<string, HostName>();

  constructor(lookups = hostLookups.inBulk()) {
    this.#lookups = lookups;
  }

  /** Null while it is not known. Only names that are watched become known. */
  addressOf(host: string): string | null {
    return this.#names.get(host)?.address ?? null;
  }

  /** Whether the first lookup of a watched name is under way, and worth waiting for. */
  isPending(host: string): boolean {
    return this.#names.get(host)?.isPending ?? false;
  }

  watch(host: string, changed: () => void): void {
    const known = this.#names.get(host);
    if (known !== undefined) return void known.watchers.add(changed);
    const timer = setTimeout(() => settle(name), firstLookupMs).unref();
    const name: HostName = { address: null, isPending: true, timer, watchers: new Set([changed]) };
    this.#names.set(host, name);
    void this.#refresh(host, name);
  }

  unwatch(host: string, changed: () => void): void {
    const name = this.#names.get(host);
    name?.watchers.delete(changed);
    if (name?.watchers.size !== 0) return;
    clearTimeout(name.timer);
    this.#names.delete(host);
  }

  /** Goes on until the name is no longer watched. Never rejects. */
  async #refresh(host: string, name: HostName): Promise<void> {
    // While it cannot be found, the last address counts.
    const found = await this.#lookups.addressesOf(host).catch(() => []);
    if (name.watchers.size === 0) return;
    // DNS may give them in another order each time.
    const isChanged = found.length > 0 && !found.some(({ address }) => address === name.address);
    if (isChanged) name.address = found[0]!.address;
    clearTimeout(name.timer);
    const pauseMs = name.address === null ? retryMs : refreshMs;
    name.timer = setTimeout(() => void this.#refresh(host, name), pauseMs).unref();
    if (isChanged || name.isPending) settle(name);
  }
}

function settle(name: HostName): void {
  name.isPending = false;
  for (const changed of name.watchers) changed();
}
