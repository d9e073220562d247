/** The addresses of instances that are registered with a host name, because gRPC takes addresses only. */

import { lookup } from "node:dns/promises";
import { setTimeout as sleep } from "node:timers/promises";

/** How long an address counts before the name is looked up again. */
const refreshMs = 30_000;

/** The same for a name without an address. The name of a new container may reach DNS after its registration. */
const retryMs = 3_000;

/** How long responses wait for the first lookup of a name. */
export const firstLookupMs = 2_000;

/** How often new names are looked for. */
const lookEveryMs = 100;

interface HostName {
  /** Null until it is found. */
  address: string | null;
  dueAtMs: number;
  /** Until the first lookup ends, or has taken too long. */
  isPending: boolean;
  /** Are called when it has another address or is no longer pending. They must not throw. */
  readonly watchers: Set<() => void>;
}

/** The addresses of a name, IPv4 first. Rejects if it has none. */
type LookUp = (host: string) => Promise<readonly string[]>;

/**
 * The names of a domain are looked up one after the other: if its server hangs, it holds up no others, and takes one of
 * the two threads that Node has for lookups.
 */
export class HostNames {
  readonly #lookUp: LookUp;
  readonly #domains = new Map<string, Map<string, HostName>>();

  constructor(lookUp: LookUp = askSystem) {
    this.#lookUp = lookUp;
  }

  /** Null while it is not known. Only names that are watched become known. */
  addressOf(host: string): string | null {
    return this.#domains.get(domainOf(host))?.get(host)?.address ?? null;
  }

  /** Whether the first lookup of a watched name is under way, and worth waiting for. */
  isPending(host: string): boolean {
    return this.#domains.get(domainOf(host))?.get(host)?.isPending ?? false;
  }

  watch(host: string, changed: () => void): void {
    const known = this.#domains.get(domainOf(host));
    const domain = known ?? new Map<string, HostName>();
    const name = domain.get(host) ?? newHostName();
    domain.set(host, name);
    name.watchers.add(changed);
    if (known !== undefined) return;
    this.#domains.set(domainOf(host), domain);
    void this.#follow(domainOf(host), domain);
  }

  unwatch(host: string, changed: () => void): void {
    const domain = this.#domains.get(domainOf(host));
    const name = domain?.get(host);
    name?.watchers.delete(changed);
    if (name?.watchers.size === 0) domain?.delete(host);
  }

  /** Resolves when no name of the domain is watched any more. Never rejects. */
  async #follow(domainName: string, domain: ReadonlyMap<string, HostName>): Promise<void> {
    while (domain.size > 0) {
      for (const [host, name] of domain)
        if (performance.now() >= name.dueAtMs) await this.#refresh(host, name);
      await sleep(lookEveryMs, null, { ref: false });
    }
    this.#domains.delete(domainName);
  }

  async #refresh(host: string, name: HostName): Promise<void> {
    // While it cannot be found, the last address counts.
    const addresses = await this.#lookUp(host).catch((): readonly string[] => []);
    // DNS may give them in another order each time.
    const isChanged = addresses.length > 0 && !addresses.includes(name.address ?? "");
    if (isChanged) name.address = addresses[0]!;
    name.dueAtMs = performance.now() + (name.address === null ? retryMs : refreshMs);
    if (isChanged || name.isPending) settle(name);
  }
}

function newHostName(): HostName {
  const name: HostName = { address: null, dueAtMs: 0, isPending: true, watchers: new Set() };
  setTimeout(() => name.isPending && settle(name), firstLookupMs).unref();
  return name;
}

function settle(name: HostName): void {
  name.isPending = false;
  for (const changed of name.watchers) changed();
}

/** `example.com` for `a1.example.com`. Names without a dot are together in one domain. */
function domainOf(host: string): string {
  return host.includes(".") ? host.slice(host.indexOf(".") + 1) : "";
}

async function askSystem(host: string): Promise<readonly string[]> {
  const found = await lookup(host, { all: true, order: "ipv4first" });
  return found.map(({ address }) => address);
}
