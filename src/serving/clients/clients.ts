/**
 * The clients of this member, the services that they read, and the credentials that they show. They are kept in memory only, so a restart forgets them.
 */

import { AgedMap } from "../../base/lib/aged-map.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { joinNames, serviceNameChars } from "../../base/lib/names.ts";
import type { ProtocolTraits } from "../../base/lib/protocol-traits.ts";
import type {
  ClientsQuery,
  CredentialUse,
  SeenClient,
  SeenPoller,
  ClientsReport,
} from "../../cluster/replica/ports.ts";
import type { Identity } from "../access/identity.ts";
import { pollTimes } from "./polling.ts";
import type { IncomingRequest } from "../request.ts";
import { Rights, serviceResource } from "../access/rights.ts";

/** A `Caller`, or what a protocol without tokens knows of its client. */
export interface Requester {
  readonly request: Pick<
    IncomingRequest,
    "protocol" | "address" | "isEncrypted" | "isConsole" | "isObserver" | "userAgent"
  >;
  /** The name of the token. */
  readonly name: string | null;
  readonly rights: Rights;
  readonly identity?: Identity;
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
  /** Beyond it, the secret or certificate that has been unused for longest is forgotten. */
  credentialsPerClient: 8,
} as const;

const overheadBytes = { client: 500, use: 170, poll: 100, showing: 250, certificate: 250 } as const;

/** Reordering the clients at each request would cost more than recording it. */
const reorderEveryMs = 10_000;

/** How many subscribed clients are passed over before one of them is forgotten. */
const sparedMax = 8;

/** Reads within this time are one poll, such as the queries for A and AAAA records. */
const burstMs = 500;

const ownCommand = "rollcall-client (rollcall command)";
/** A link has the client's transport, but does not balance calls. */
const nodeClient = /^rollcall-client \((?!link[ )])/;
/** People run these by hand, but a script may call what they find. Java's and Go's clients, for example, are programs. */
const tools = /^(?:curl|Wget|HTTPie|xh|PostmanRuntime|Mozilla)\//;

interface Activity {
  /** Monotonic clock. */
  atMs: number;
  subscriptions: number;
}

/** The fields of `SeenPoller`. Times are of the monotonic clock. */
interface Poll {
  atMs: number;
  /** The first read of the last burst. */
  beganAtMs: number;
  revision: number | null;
  gapMs: number | null;
  isRegular: boolean;
}

interface Use extends Activity {
  /** Apart, so that an operator's curl does not pass for the next read of a program on the same machine. */
  byProgram: Poll | null;
  byTool: Poll | null;
  /** False once anything else has read: programs with the same address and token are one client. */
  isNodeClient: boolean;
}

/** The uses of one secret or certificate. All logins of a token count as one. */
interface Showing extends Activity {
  identity: Identity;
  readonly firstAtMs: number;
}

interface Client extends Activity, Pick<SeenClient, "protocol" | "address" | "token" | "isEncrypted"> {
  readonly key: string;
  orderedAtMs: number;
  bytes: number;
  /** Both by `joinNames` of the namespace and the name. */
  services: Map<string, Use> | null;
  prefixes: Map<string, Use> | null;
  readonly showings: Showing[];
}

export class Clients {
  readonly #clients = new AgedMap<string, Client>();
  readonly #traits: ProtocolTraits;
  readonly #tlsOptional: readonly string[];
  #bytes = 0;
  #memberIds: readonly string[] = [];
  /** Every client that has come since then is in the list. Monotonic clock. */
  #completeSinceMs = performance.now();

  /** `tlsOptional`: the protocols whose port takes connections with and without TLS. */
  constructor(traits: ProtocolTraits, tlsOptional: readonly string[] = []) {
    this.#traits = traits;
    this.#tlsOptional = tlsOptional;
  }

  /** The core calls it for every request. */
  requested(requester: Requester): void {
    this.#showingOf(this.#clientOf(requester), requester);
  }

  /** A request that needs no token, such as a load balancer's health check. It counts only if TLS will lock it out. */
  probed(request: Requester["request"]): void {
    if (request.isEncrypted === false && this.#tlsOptional.includes(request.protocol))
      this.#clientOf({ request, name: null });
  }

  /** A client has a stream or a connection open, on which it may be silent. Returns how to end it. */
  connects(requester: Requester): () => void {
    const client = this.#clientOf(requester);
    const showing = this.#showingOf(client, requester);
    return countSubscription(showing === null ? [client] : [client, showing]);
  }

  /** A client discovers a service, or lists the instances of many. It gets the state of `revision`, or a newer one. */
  reads(requester: Requester, consumed: Consumed, revision: number): void {
    const client = this.#clientOf(requester);
    const uses = this.#usesOf(client, requester, consumed);
    const by = tools.test(requester.request.userAgent ?? "") ? "byTool" : "byProgram";
    const { atMs } = client;
    // The record of a whole namespace cannot tell which of its services was read.
    const isExact =
      !("service" in consumed) ||
      (client.services?.size ?? 0) < clientLimits.servicesPerClient ||
      client.services!.has(joinNames(consumed.namespace, consumed.service));
    for (const use of uses) {
      if (use[by] === null) this.#grow(client, overheadBytes.poll);
      const poll = (use[by] ??= { atMs, beganAtMs: atMs, revision, gapMs: null, isRegular: false });
      notePoll(poll, atMs, isExact ? revision : null);
    }
  }

  /** `reads` for a subscription. Returns how to end it. `follow` and feeds call it, except for keys. */
  subscribes(requester: Requester, consumed: Consumed): () => void {
    const client = this.#clientOf(requester);
    return countSubscription([client, ...this.#usesOf(client, requester, consumed)]);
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
    return { clients: this.list(query), security, ...(query !== null && { pollers: this.#pollers(query) }) };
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
      const seen = {
        protocol,
        address,
        token,
        isEncrypted,
        idleMs,
        isSubscribed,
        isByName: named !== undefined,
      };
      const isNodeClient = uses.every((use) => "isNodeClient" in use && use.isNodeClient);
      return [isNodeClient ? { ...seen, isNodeClient } : seen];
    });
  }

  /** The credentials that were used within this time, or that an open connection has shown. */
  *showings(
    withinMs: number,
  ): Generator<Omit<CredentialUse, "token" | "ending"> & Pick<Showing, "identity">> {
    const nowMs = performance.now();
    for (const { protocol, address, showings } of this.#clients.values())
      for (const { identity, atMs, firstAtMs, subscriptions } of showings) {
        const [idleMs, isConnected] = [nowMs - atMs, subscriptions > 0];
        if (isConnected || idleMs < withinMs)
          yield { protocol, address, identity, idleMs, ageMs: nowMs - firstAtMs, isConnected };
      }
  }

  /** Null for a client without a token. */
  #showingOf(client: Client, { identity, name }: Requester): Showing | null {
    if (identity === undefined || name === null || name === anonymousName) return null;
    const { showings, atMs } = client;
    for (const known of showings) {
      if (!isSameCredential(known.identity, identity)) continue;
      known.atMs = atMs;
      // An earlier login may have ended.
      if (known.identity.token !== identity.token) known.identity = withoutRights(identity);
      return known;
    }
    if (showings.length >= clientLimits.credentialsPerClient) {
      const usedAtMs = (one: Showing): number => (one.subscriptions > 0 ? atMs : one.atMs);
      const oldest = showings.reduce((left, right) => (usedAtMs(right) < usedAtMs(left) ? right : left));
      showings.splice(showings.indexOf(oldest), 1);
      this.#grow(client, -bytesOf(oldest));
    }
    const showing = { identity: withoutRights(identity), atMs, firstAtMs: atMs, subscriptions: 0 };
    showings.push(showing);
    this.#grow(client, bytesOf(showing));
    this.#makeRoom();
    return showing;
  }

  #pollers({ namespace, service }: NonNullable<ClientsQuery>): readonly SeenPoller[] {
    const nowMs = performance.now();
    const key = joinNames(namespace, service);
    const found: SeenPoller[] = [];
    for (const client of this.#clients.values()) {
      const { protocol, address, token } = client;
      const named = client.services?.get(key);
      const wide = [...(client.prefixes ?? [])].flatMap(([prefix, use]) =>
        key.startsWith(prefix) ? use : [],
      );
      const { wideWatchIsConsumer } = this.#traits.of(protocol);
      const watchesAll = wideWatchIsConsumer && wide.some(({ subscriptions }) => subscriptions > 0);
      for (const use of named === undefined ? wide : [named, ...wide]) {
        const [isByName, isWatching] = [use === named, watchesAll || use.subscriptions > 0];
        for (const poll of [use.byProgram, use.byTool]) {
          if (poll === null || nowMs - poll.atMs > pollTimes.intervalMsMax + pollTimes.lateMs) continue;
          const { revision, gapMs, isRegular } = poll;
          const [idleMs, isTool] = [nowMs - poll.atMs, poll === use.byTool];
          found.push({
            protocol,
            address,
            token,
            idleMs,
            isByName,
            isTool,
            revision,
            gapMs,
            isRegular,
            isWatching,
          });
        }
      }
    }
    return found;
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
    const empty = { subscriptions: 0, bytes: 0, services: null, prefixes: null, showings: [] };
    const client: Client = { key, protocol, address, token, isEncrypted, atMs, orderedAtMs: atMs, ...empty };
    this.#clients.set(key, client);
    this.#grow(client, overheadBytes.client);
    return client;
  }

  #usesOf(client: Client, requester: Requester, consumed: Consumed): readonly Use[] {
    const uses = this.#visibleUses(client, requester, consumed);
    for (const use of uses) use.isNodeClient &&= nodeClient.test(requester.request.userAgent ?? "");
    return uses;
  }

  #visibleUses(client: Client, { request, rights }: Requester, consumed: Consumed): readonly Use[] {
    if (onlyLooks(request)) return [];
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
    if (known === undefined && uses.size >= clientLimits.servicesPerClient) {
      if (kind === "prefixes") this.#completeSinceMs = client.atMs;
      return null;
    }
    const use = known ?? { atMs: 0, subscriptions: 0, byProgram: null, byTool: null, isNodeClient: true };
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

/** Such a client calls no instance, so it is no consumer. */
function onlyLooks({ isConsole, isObserver, userAgent }: Requester["request"]): boolean {
  return isConsole === true || isObserver === true || userAgent === ownCommand;
}

/** Both have a token of the same name. */
export function isSameCredential(left: Identity, right: Identity): boolean {
  if (left.shown !== undefined || right.shown !== undefined) {
    const [one, other] = [left.shown?.chain ?? [], right.shown?.chain ?? []];
    return (
      one.length === other.length && one.every(({ fingerprint }, i) => fingerprint === other[i]!.fingerprint)
    );
  }
  const [one, other] = [left.token, right.token];
  if (one === other || one === null || other === null) return one === other;
  return (
    (one.login !== undefined && other.login !== undefined) || Buffer.compare(one.sha256, other.sha256) === 0
  );
}

/** Rights can be large, and a silent client would keep those of long ago. */
function withoutRights({ token, shown }: Identity): Identity {
  return { token, rights: Rights.none, shown };
}

function bytesOf({ identity }: Showing): number {
  return overheadBytes.showing + overheadBytes.certificate * (identity.shown?.chain?.length ?? 0);
}

function notePoll(poll: Poll, atMs: number, revision: number | null): void {
  poll.atMs = atMs;
  poll.revision = revision;
  const gapMs = atMs - poll.beganAtMs;
  if (gapMs < burstMs) return;
  poll.beganAtMs = atMs;
  poll.isRegular = poll.gapMs !== null && Math.abs(gapMs - poll.gapMs) < gapMs / 10 + burstMs;
  poll.gapMs = gapMs > pollTimes.intervalMsMax ? null : gapMs;
}

/** Counts a subscription in each use. Returns how to end it, which may be called again. */
function countSubscription(uses: Activity[]): () => void {
  for (const use of uses) use.subscriptions += 1;
  return () => {
    const atMs = performance.now();
    for (const use of uses.splice(0)) Object.assign(use, { atMs, subscriptions: use.subscriptions - 1 });
  };
}
