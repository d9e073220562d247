/** The addresses of the host names that instances and nodes have registered. */

import { LRUCache } from "lru-cache";
import { hostLookups, type HostLookups } from "../../base/net/host-lookups.ts";
import { within } from "../../cluster/runtime/node-runtime.ts";

/** How long a result counts. Managed databases fail over through names with this TTL. */
const freshMs = 5_000;

/**
 * Queries wait only for the beginning of a lookup, so that a hanging DNS server holds few of them. A name that is in use
 * has a recent result, which is better than a delay every few seconds.
 */
const waitMs = { usual: 1_000, withRecentResult: 50 } as const;
const recentMs = 60_000;

interface Alias {
  addresses: readonly string[];
  /** Infinite during a lookup. */
  freshUntilMs: number;
  wait: Promise<void | null>;
}

export class AliasAddresses {
  readonly #aliases = new LRUCache<string, Alias>({ maxSize: 10_000, sizeCalculation: () => 1 });
  readonly #lookups = hostLookups.inBulk();

  /** While the DNS server fails or hangs, these are the last known ones. Never rejects. */
  async of(host: string): Promise<readonly string[]> {
    const alias = this.#aliases.get(host) ?? {
      addresses: [],
      freshUntilMs: -Infinity,
      wait: Promise.resolve(),
    };
    const staleMs = performance.now() - alias.freshUntilMs;
    if (staleMs >= 0) {
      this.#aliases.set(host, alias);
      const ms = staleMs < recentMs ? waitMs.withRecentResult : waitMs.usual;
      alias.wait = within(ms, refresh(this.#lookups, host, alias));
    }
    await alias.wait;
    return alias.addresses;
  }
}

async function refresh(lookups: HostLookups, host: string, alias: Alias): Promise<void> {
  alias.freshUntilMs = Infinity;
  try {
    alias.addresses = [...new Set((await lookups.addressesOf(host)).map(({ address }) => address))];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOTFOUND") alias.addresses = [];
  }
  alias.freshUntilMs = performance.now() + freshMs;
}
