/**
 * The connections to the other members, over HTTP on a port of their own.
 *
 * Life: `listen`, `serveBootstrap`, `start` (messages and requests flow from now on), `stop`.
 */

import type { AddressInfo } from "node:net";
import { LRUCache } from "lru-cache";
import { connectionRefused } from "../../base/lib/connection-failure.ts";
import type { TlsCredentials } from "../../base/lib/tls-credentials.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type { Message } from "../raft/messages.ts";
import { noEntry, type EntryId, type Member, type NodeId, type SnapshotMeta } from "../raft/types.ts";
import type { BootstrapClient, BootstrapHandler, ForeignCall } from "../replica/bootstrap/bootstrap-port.ts";
import type {
  PeerConnection,
  PeerHandler,
  PeerNetwork,
  PeerOutcome,
  PeerRequest,
  PeerTlsReport,
  ProbeFailure,
  StorageDone,
} from "../replica/ports.ts";
import { every } from "../runtime/wake-ups.ts";
import { Authenticator } from "./authenticator.ts";
import { bootstrapRoutes, HttpBootstrapClient } from "./bootstrap.ts";
import { Dialer, Pool, Resolver, type DialTarget } from "./dialer.ts";
import { isWord, protocolRange, type PeerIdentity, type ProtocolRange } from "./handshake.ts";
import { defaultTransportLimits, type TransportLimits } from "./limits.ts";
import { messageRoutes } from "./messages.ts";
import { PeerLink } from "./peer-link.ts";
import { PeerServer } from "./peer-server.ts";
import { PlainFallback } from "./plain-fallback.ts";
import { PeerProbe } from "./probe.ts";
import { Problems } from "./problems.ts";
import { RequestClient, requestRoute } from "./requests.ts";
import { SnapshotFetch, snapshotRoute, TokenBucket } from "./snapshots.ts";
import { identityPath } from "./wire/bootstrap-wire.ts";
import { commandVersion } from "../../state/common/versions.ts";

export interface PeerNetworkOptions {
  readonly self: {
    readonly id: NodeId;
    readonly incarnation: string;
    /** Version of this build. */
    readonly version: string;
  };
  /** Null or absent if this member belongs to no cluster yet. */
  readonly clusterId?: string | null;
  readonly listen: { readonly host: string; readonly port: number };
  /** The `--members` list. Its addresses are tried before those in the membership. */
  readonly peers: readonly { readonly id: NodeId; readonly peerUrl: string }[];
  /** The peer secret, at least 16 characters; null for none. */
  readonly secret: string | null;
  /** With a CA, against which members check each other. Null or absent: plain HTTP. */
  readonly tls?: TlsCredentials | null;
  /** With `tls`. `both`: plain connections are accepted too, and made to a peer with which TLS fails. Default: `tls`. */
  readonly tlsMode?: "tls" | "both";
  readonly logger: Logger;
  readonly limits?: Partial<TransportLimits>;
  /** Paths such as /peer/stream that this member refuses with 405, as a proxy might. For tests. */
  readonly blockedPaths?: ReadonlySet<string>;
  /** For tests of upgrades. */
  readonly protocol?: ProtocolRange;
}

/** The state between `start` and `stop`. */
interface Running {
  readonly handler: PeerHandler;
  readonly stopHeartbeats: () => void;
}

/** How the members see each other, for `/metrics`. */
export interface LinkStatus {
  readonly id: NodeId;
  /** Where it is dialled; null for a member without a known address, which dials this one. */
  readonly address: string | null;
  readonly connected: boolean;
  /** The last round trip, milliseconds; null before the first. */
  readonly roundTripMs: number | null;
}

/** Less than the 65 s after which the server closes an idle connection. */
const idleConnectionMs = 30_000;

/** A member repeats its call every few seconds. */
const foreignCalls = { max: 64, ttl: 10_000 };

export class HttpPeerNetwork implements PeerNetwork {
  readonly #options: PeerNetworkOptions;
  readonly #limits: TransportLimits;
  readonly #logger: Logger;
  readonly #tlsMode: PeerTlsReport["mode"];
  readonly #problems: Problems;
  readonly #dialer: Dialer;
  readonly #probe: PeerProbe;
  readonly #foreignCalls = new LRUCache<string, ForeignCall>(foreignCalls);
  readonly #server: PeerServer;
  readonly #requests: RequestClient;
  readonly #snapshotRate: TokenBucket;
  readonly #links = new Map<NodeId, PeerLink>();
  readonly #fetches = new Set<SnapshotFetch>();
  /** Each stream and each snapshot has a connection of its own. */
  readonly #pools: Readonly<Record<"streams" | "messages" | "requests" | "snapshots", Pool>>;
  readonly authenticator: Authenticator;
  readonly bootstrap: BootstrapClient;
  #clusterId: string | null = null;
  /** The newest membership; null while none is known. */
  #members: readonly Member[] | null = null;
  #membershipAt: EntryId = noEntry;
  #bootstrapHandler: BootstrapHandler | null = null;
  #running: Running | null = null;
  #isStopped = false;

  /** Throws RangeError when the secret is too short, or the id has other characters than printable ASCII. */
  constructor(options: PeerNetworkOptions) {
    mustBePrintable(options);
    this.#options = options;
    this.#limits = { ...defaultTransportLimits, ...options.limits };
    this.#logger = options.logger;
    this.#clusterId = options.clusterId ?? null;
    this.#problems = new Problems(this.#logger);
    const tls = options.tls ?? null;
    this.#tlsMode = tls === null ? "plain" : (options.tlsMode ?? "tls");
    const kept = { keepAlive: true, keepAliveMsecs: 10_000, timeout: idleConnectionMs };
    this.#pools = {
      streams: new Pool({ keepAlive: false }),
      messages: new Pool({ ...kept, maxSockets: 2 }),
      requests: new Pool(kept),
      snapshots: new Pool({ keepAlive: false }),
    };
    const authenticator = new Authenticator(options.secret);
    this.authenticator = authenticator;
    const self = (): PeerIdentity => this.#identity();
    const fallback = this.#tlsMode === "both" ? new PlainFallback(this.#logger) : null;
    const resolver = new Resolver();
    this.#dialer = new Dialer(self, authenticator, resolver, tls, fallback);
    this.#probe = new PeerProbe(this.#dialer, resolver, this.#limits);
    this.#snapshotRate = new TokenBucket(this.#limits.snapshotBytesPerSecond);
    this.#requests = new RequestClient(this.#dialer, this.#pools.requests, this.#limits);
    this.bootstrap = new HttpBootstrapClient(this.#dialer, this.#pools.requests, this.#limits);
    const handler = (): PeerHandler | null => this.#running?.handler ?? null;
    this.#server = new PeerServer({
      self,
      authenticator,
      tls,
      acceptsPlain: this.#tlsMode !== "tls",
      limits: this.#limits,
      problems: this.#problems,
      blockedPaths: options.blockedPaths ?? new Set(),
      knownIncarnation: (id) => this.#links.get(id)?.incarnation ?? null,
      onForeignCall: (call) => this.#foreignCalls.set(JSON.stringify(call), call),
      routes: [
        ...messageRoutes(this.#limits, (id) => this.#linkOfAsker(id)),
        requestRoute(this.#limits, handler),
        snapshotRoute(this.#snapshotRate, handler),
        ...bootstrapRoutes({
          limits: this.#limits,
          logger: this.#logger,
          handler: () => this.#bootstrapHandler,
        }),
      ],
    });
  }

  /** Opens the port. Rejects with the system's error, such as EADDRINUSE. */
  listen(): Promise<AddressInfo> {
    return this.#server.listen(this.#options.listen);
  }

  /** New connections use these; open ones stay. Only for a network that began with TLS. */
  setTls(tls: TlsCredentials): void {
    this.#dialer.setTls(tls);
    this.#server.setTls(tls);
  }

  /**
   * From now on, `handler` serves members that start for the first time. Until then they are asked to try
   * again.
   */
  serveBootstrap(handler: BootstrapHandler): void {
    this.#bootstrapHandler = handler;
  }

  /** This member now belongs to that cluster: it connects to its peers. */
  start(clusterId: string, handler: PeerHandler): void {
    if (this.#running !== null || this.#isStopped) throw new Error("a peer network can be started once");
    this.#clusterId = clusterId;
    this.#running = { handler, stopHeartbeats: every(this.#limits.linkHeartbeatMs, () => this.#tick()) };
    this.#connect();
  }

  /**
   * Resolves when all connections are closed, and all requests and transfers in flight have ended with an
   * outcome.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#running?.stopHeartbeats();
    this.#running = null;
    for (const link of this.#links.values()) link.close();
    this.#links.clear();
    for (const fetch of this.#fetches) fetch.stop("this member is stopping");
    this.#fetches.clear();
    this.#requests.stop();
    this.#probe.stop();
    this.#snapshotRate.stop();
    await this.#server.close();
    for (const pool of Object.values(this.#pools)) pool.destroy();
  }

  send(message: Message): void {
    this.#links.get(message.to)?.send(message);
  }

  request(to: NodeId, request: PeerRequest, timeoutMs: number, done: (outcome: PeerOutcome) => void): void {
    const link = this.#links.get(to);
    // During the move to TLS, each health report also tests whether TLS works with that peer.
    const mustDial = request.kind === "report" && this.#tlsMode === "both";
    if (!mustDial && link?.ask(request, timeoutMs, done) === true) return;
    const target = link?.target ?? null;
    if (target !== null) return this.#requests.ask(target, request, timeoutMs, done);
    const reason =
      this.#running === null ? "this member is starting or stopping" : `the address of ${to} is unknown`;
    setImmediate(() => done({ kind: "notSent", reason }));
  }

  setPeers(members: readonly Member[], at: EntryId = noEntry): void {
    this.#members = members.length === 0 ? null : members;
    this.#membershipAt = at;
    this.#connect();
  }

  fetchSnapshot(
    from: NodeId,
    meta: SnapshotMeta,
    onChunk: (chunk: Uint8Array, taken: StorageDone) => void,
    done: (failure: { readonly message: string } | null) => void,
  ): void {
    const fetch = new SnapshotFetch({
      dialer: this.#dialer,
      pool: this.#pools.snapshots,
      limits: this.#limits,
      id: meta.id,
      target: () => this.#links.get(from)?.target ?? memberIn(meta, from),
      onChunk,
      done: (failure) => {
        this.#fetches.delete(fetch);
        done(failure);
      },
    });
    this.#fetches.add(fetch);
    fetch.start();
  }

  connection(id: NodeId): PeerConnection {
    const link = this.#links.get(id);
    return {
      connected: link?.isConnected ?? false,
      version: link?.version ?? null,
      commandVersion: link?.commandVersion ?? null,
    };
  }

  probe(member: Member, done: (failure: ProbeFailure | null) => void): void {
    void this.#tryNewConnection(member).then(done);
  }

  async #tryNewConnection(member: Member): Promise<ProbeFailure | null> {
    const { id } = member;
    const link = this.#links.get(id);
    if (link?.target == null || this.#clusterId === null)
      return { cause: "connection", detail: `the address of ${id} is unknown` };
    const failure = await this.#probe.run(member, link.urls, this.#clusterId);
    const { copyInWords, origin, isConnected } = link;
    if (copyInWords !== null) return { cause: "copy", detail: copyInWords };
    // Without an open stream, the attempts to open one are logged already.
    if (failure !== null && isConnected)
      this.#problems.report(id, "probe", `a new connection fails: ${failure.detail}`);
    else this.#problems.clear(id, "probe");
    // This shows an old address in DNS, or a copy that runs in place of the member. A firewall usually stays silent.
    if (failure?.detail.endsWith(connectionRefused) !== true || origin === null || isConnected)
      return failure;
    return { ...failure, detail: `${failure.detail}, but ${id} connects from ${origin}` };
  }

  /** The calls of the last seconds from clusters to which this member does not belong. */
  foreignCalls(): readonly ForeignCall[] {
    return [...this.#foreignCalls.values()].filter(({ clusterId }) => clusterId !== this.#clusterId);
  }

  /** Whether each of the two members has dialled the other. */
  isConnectedBothWays(id: NodeId): boolean {
    const link = this.#links.get(id);
    return link !== undefined && link.isConnected && link.hasOutgoingStream;
  }

  tlsReport(): PeerTlsReport {
    const reached = [...this.#links.values()].filter(
      ({ isConnected, target }) => isConnected && target !== null && this.#dialer.usesTls(target),
    );
    return { mode: this.#tlsMode, reached: reached.map(({ id }) => id).sort() };
  }

  /** Sorted by id. */
  connections(): readonly LinkStatus[] {
    return [...this.#links.values()]
      .map((link) => ({
        id: link.id,
        address: link.target?.url ?? null,
        connected: link.isConnected,
        roundTripMs: link.roundTripMs,
      }))
      .toSorted((one, other) => (one.id < other.id ? -1 : 1));
  }

  #identity(): PeerIdentity {
    const { self, protocol } = this.#options;
    return {
      ...self,
      clusterId: this.#clusterId,
      membershipAt: this.#membershipAt,
      protocol: protocol ?? protocolRange,
      commands: this.#running?.handler.commandVersions ?? { inForce: 1, known: commandVersion },
    };
  }

  /** Has a link for each member of the membership, or of the configured list while there is none. */
  #connect(): void {
    if (this.#running === null) return;
    const wanted = new Map(this.#wantedPeers().map((peer) => [peer.id, peer]));
    for (const [id, link] of this.#links) {
      const peer = wanted.get(id);
      // An unknown member that was connected before still gets responses.
      if (peer === undefined ? link.target === null : link.isOf(peer.incarnation)) continue;
      link.close();
      this.#links.delete(id);
    }
    for (const peer of wanted.values()) (this.#links.get(peer.id) ?? this.#newLink(peer.id)).update(peer);
  }

  #wantedPeers(): readonly {
    readonly id: NodeId;
    readonly incarnation: string | null;
    readonly urls: readonly string[];
  }[] {
    const { self, peers } = this.#options;
    const configured = new Map(peers.map(({ id, peerUrl }) => [id, peerUrl]));
    const known = this.#members ?? peers.map(({ id, peerUrl }) => ({ id, peerUrl, incarnation: null }));
    return known
      .filter(({ id }) => id !== self.id)
      .map(({ id, incarnation, peerUrl }) => ({
        id,
        incarnation,
        urls: this.#usable([configured.get(id) ?? peerUrl, peerUrl]),
      }));
  }

  /** A member without TLS keeps an https:// URL only if it has no other, so that it can say why it does not connect. */
  #usable(urls: readonly string[]): readonly string[] {
    const plain = urls.filter((url) => !url.startsWith("https:"));
    return this.#tlsMode === "plain" && plain.length > 0 ? plain : urls;
  }

  #newLink(id: NodeId): PeerLink {
    if (this.#running === null) throw new Error("the network does not run");
    const link = new PeerLink(id, {
      self: this.#options.self.id,
      dialer: this.#dialer,
      pools: this.#pools,
      limits: this.#limits,
      handler: this.#running.handler,
      problems: this.#problems,
      logger: this.#logger,
    });
    this.#links.set(id, link);
    return link;
  }

  /**
   * Unknown members of the same cluster are accepted: this member's membership may be old, and a removed
   * member has to be notified.
   */
  #linkOfAsker(id: NodeId): PeerLink | null {
    const link = this.#links.get(id);
    if (link !== undefined) return link;
    if (this.#running === null || id === this.#options.self.id) return null;
    const unknown = [...this.#links.values()].filter((other) => other.target === null);
    return unknown.length < this.#limits.unknownMembersMax ? this.#newLink(id) : null;
  }

  #probeTls(target: DialTarget): void {
    const [pool, timeoutMs] = [this.#pools.requests, this.#limits.responseTimeoutMs];
    this.#dialer.probeTls({
      target,
      method: "GET",
      path: identityPath,
      body: null,
      pool,
      sameCluster: true,
      timeoutMs,
    });
  }

  #tick(): void {
    for (const link of this.#links.values()) {
      link.tick();
      if (this.#tlsMode === "both" && link.target !== null) this.#probeTls(link.target);
      if (link.target === null && !link.hasOutgoingStream) {
        link.close();
        this.#links.delete(link.id);
      }
    }
    for (const fetch of this.#fetches) fetch.tick();
  }
}

/** The address of a member by the snapshot itself: a new member may know no other membership yet. */
function memberIn({ membership }: SnapshotMeta, id: NodeId): DialTarget | null {
  const member = membership.members.find((one) => one.id === id);
  return member === undefined ? null : { id, incarnation: member.incarnation, url: member.peerUrl };
}

/** These values are sent in headers. */
function mustBePrintable({ self }: PeerNetworkOptions): void {
  for (const [name, value] of Object.entries(self)) {
    if (!isWord(value)) {
      throw new RangeError(
        `this member's ${name} ${JSON.stringify(value)} must be 1 to 128 printable ASCII characters`,
      );
    }
  }
}
