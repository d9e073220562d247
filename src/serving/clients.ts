/**
 * The clients of this member, and the services that they read. They are kept in memory only, so a restart forgets them.
 */

import { AgedMap } from "../base/lib/aged-map.ts";
import { anonymousName } from "../base/lib/anonymous.ts";
import { joinNames, serviceNameChars } from "../base/lib/names.ts";
import type { ClientsQuery, SeenClient, ClientsReport } from "../cluster/replica/ports.ts";
import type { IncomingRequest } from "./request.ts";
import { serviceResource, type Rights } from "./rights.ts";

/** A `Caller`, or what a protocol without tokens knows of its client. */
export interface Requester {
  readonly request: Pick<IncomingRequest, "protocol" | "address" | "isEncrypted" | "isConsole">;
  /** The name of the token. */
  readonly name: string | null;
  readonly rights: Rights;
}

/** A service, or all services whose names begin with a prefix. */
export type Consumed = { readonly namespace: string } & (
  | { readonly service: string }
  | { readonly prefix: string }
);

export const clientLimits = {
  /** Estimated. Beyond it, the client that has been silent for longest is forgotten. */
  bytes: 32 * 1024 * 1024,
  /** A client that reads more counts as a consumer of its whole namespace. */
  servicesPerClient: 1_000,
} as const;

const overheadBytes = { client: 500, use: 150 } as const;

/** Reordering the clients at each request would cost more than recording it. */
const reorderEveryMs = 10_000;

/** How many subscribed clients are passed over before one of them is forgotten. */
const sparedMax = 8;

interface Use {
  /** Monotonic clock. */
  atMs: number;
  subscriptions: number;
}

interface Client extends Use, Pick<SeenClient, "protocol" | "address" | "token" | "isEncrypted"> {
  readonly key: string;
  orderedAtMs: number;
  bytes: number;
  /** Both by `joinNames` of the namespace and the name. */
  services: Map<string, Use> | null;
  prefixes: Map<string, Use> | null;
}

export class Clients {
  readonly #clients = new AgedMap<string, Client>();
  readonly #tlsOptional: readonly string[];
  #bytes = 0;
  #memberIds: readonly string[] = [];
  /** Every client that has come since then is in the list. Monotonic clock. */
  #completeSinceMs = performance.now();

  /** `tlsOptional`: the protocols whose port takes connections with and without TLS. */
  constructor(tlsOptional: readonly string[] = []) {
    this.#tlsOptional = tlsOptional;
  }

  /** The core calls it for every request. */
  requested(requester: Requester): void {
    this.#clientOf(requester);
  }

  /** A request that needs no token, such as a load balancer's health check. It counts only if TLS will lock it out. */
  probed(request: Requester["request"]): void {
    if (request.isEncrypted === false && this.#tlsOptional.includes(request.protocol))
      this.#clientOf({ request, name: null });
  }

  /** A client has a stream or a connection open, on which it may be silent. Returns how to end it. */
  connects(requester: Requester): () => void {
    return held([this.#clientOf(requester)]);
  }

  /** A client discovers a service, or lists the instances of many. */
  reads(requester: Requester, consumed: Consumed): void {
    this.#usesOf(this.#clientOf(requester), requester.rights, consumed);
  }

  /** `reads` for a subscription. Returns how to end it. `follow` and feeds call it, so protocols do not. */
  subscribes(requester: Requester, consumed: Consumed): () => void {
    const client = this.#clientOf(requester);
    return held([client, ...this.#usesOf(client, requester.rights, consumed)]);
  }

  /** Call it regularly with the ids of all members. A member that leaves takes its list of clients along. */
  noteMembers(ids: readonly string[]): void {
    if (this.#memberIds.some((id) => !ids.includes(id))) this.#completeSinceMs = performance.now();
    this.#memberIds = ids;
  }

  report(query: ClientsQuery, hasTokens: boolean): ClientsReport {
    const security = {
      completeMs: performance.now() - this.#completeSinceMs,
      tlsOptional: this.#tlsOptional,
      hasTokens,
    };
    return { clients: this.list(query), security };
  }

  /** All clients, or the consumers of one service. */
  list(query: ClientsQuery): readonly SeenClient[] {
    const nowMs = performance.now();
    const key = query === null ? null : joinNames(query.namespace, query.service);
    return [...this.#clients.values()].flatMap((client) => {
      const named = key === null ? client : client.services?.get(key);
      const wide = [...(client.prefixes ?? [])].filter(([prefix]) => key?.startsWith(prefix));
      const uses = [...(named === undefined ? [] : [named]), ...wide.map(([, use]) => use)];
      if (uses.length === 0) return [];
      const { protocol, address, token, isEncrypted } = client;
      const idleMs = nowMs - Math.max(...uses.map(({ atMs }) => atMs));
      const isSubscribed = uses.some(({ subscriptions }) => subscriptions > 0);
      return [{ protocol, address, token, isEncrypted, idleMs, isSubscribed, isByName: named !== undefined }];
    });
  }

  #clientOf({ request, name }: Omit<Requester, "rights">): Client {
    const { protocol, address, isEncrypted = null } = request;
    const token = name === anonymousName && request.isConsole === true ? null : name;
    const key = `${protocol} ${address} ${isEncrypted} ${token ?? ""}`;
    const atMs = performance.now();
    const known = this.#clients.get(key);
    if (known !== null) {
      known.atMs = atMs;
      if (atMs - known.orderedAtMs < reorderEveryMs) return known;
      known.orderedAtMs = atMs;
      this.#clients.set(key, known);
      return known;
    }
    this.#makeRoom();
    const empty = { subscriptions: 0, bytes: 0, services: null, prefixes: null };
    const client: Client = { key, protocol, address, token, isEncrypted, atMs, orderedAtMs: atMs, ...empty };
    this.#clients.set(key, client);
    this.#grow(client, overheadBytes.client);
    return client;
  }

  #usesOf(client: Client, rights: Rights, consumed: Consumed): readonly Use[] {
    const { namespace } = consumed;
    const isNamed = "service" in consumed;
    const name = isNamed ? consumed.service : consumed.prefix;
    // No service has such a name.
    if (namespace.length + name.length > 2 * serviceNameChars) return [];
    const own =
      isNamed && rights.sees(serviceResource(consumed))
        ? this.#use(client, "services", namespace, name)
        : null;
    if (own !== null) return [own];
    if (isNamed && !rights.sees(serviceResource(consumed))) return [];
    // A list has only what the token covers.
    const prefixes = rights.prefixesWithin(serviceResource({ namespace, service: isNamed ? "" : name }));
    return prefixes.flatMap((prefix) => this.#use(client, "prefixes", namespace, prefix) ?? []);
  }

  /** Null if the client has too many. */
  #use(client: Client, kind: "services" | "prefixes", namespace: string, name: string): Use | null {
    const uses = (client[kind] ??= new Map());
    const key = joinNames(namespace, name);
    const known = uses.get(key);
    if (known === undefined && uses.size >= clientLimits.servicesPerClient) return null;
    const use = known ?? { atMs: 0, subscriptions: 0 };
    use.atMs = client.atMs;
    if (known !== undefined) return use;
    uses.set(key, use);
    this.#grow(client, overheadBytes.use + 2 * key.length);
    this.#makeRoom();
    return use;
  }

  #grow(client: Client, bytes: number): void {
    // It may just have been forgotten.
    if (this.#clients.get(client.key) !== client) return;
    client.bytes += bytes;
    this.#bytes += bytes;
  }

  #makeRoom(): void {
    let spared = 0;
    while (this.#bytes > clientLimits.bytes) {
      const oldest = this.#clients.oldest()!;
      if (oldest.subscriptions > 0 && spared < sparedMax) {
        spared += 1;
        this.#clients.set(oldest.key, oldest);
        continue;
      }
      this.#clients.deleteOldest();
      this.#bytes -= oldest.bytes;
      const seenAtMs = oldest.subscriptions > 0 ? performance.now() : oldest.atMs;
      this.#completeSinceMs = Math.max(this.#completeSinceMs, seenAtMs);
    }
  }
}

/** Counts a subscription in each use. Returns how to end it, which may be called again. */
function held(uses: Use[]): () => void {
  for (const use of uses) use.subscriptions += 1;
  return () => {
    const atMs = performance.now();
    for (const use of uses.splice(0)) Object.assign(use, { atMs, subscriptions: use.subscriptions - 1 });
  };
}
