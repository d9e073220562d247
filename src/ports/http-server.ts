/**
 * The HTTP server for clients: its connections, their limits and times, and its graceful end. What happens to
 * a request is in app.ts.
 *
 * It can listen before a member runs. Until then /livez answers, /readyz says what the member waits for, and
 * everything under /v1 is `unavailable`.
 */

import { createServer, type Server } from "node:http";
import { createServer as createTlsServer, Server as TlsServer } from "node:https";
import type { AddressInfo, Server as NetServer } from "node:net";
import type { AccessToken } from "../lib/access-token.ts";
import type { TlsCredentials } from "../lib/tls-credentials.ts";
import type { Logger } from "../observability/logger.ts";
import type { Metrics } from "../observability/metrics.ts";
import type { ReadinessCheck } from "../diagnosis/member.ts";
import type { RegistryMember } from "../replica/registry-member.ts";
import { Connections } from "../net/connections.ts";
import { Access } from "../serving/access.ts";
import { createApp } from "./app.ts";
import { listenAtOnePort, listenersDefault } from "./connections/listeners.ts";
import { Pipelining } from "./connections/pipelining.ts";
import { refuseUnreadable, type UnreadableError } from "./connections/unreadable.ts";
import type { Route } from "./endpoint.ts";
import { endpoints as ownEndpoints } from "../http/endpoints.ts";
import { openApiDocument } from "../http/docs/openapi.ts";
import { admissionGate, type Overload } from "./admission-gate.ts";
import { Admission, defaultAdmissionLimits, type AdmissionLimits } from "../serving/overload/admission.ts";
import { Backpressure, defaultBackpressureLimits, type BackpressureLimits } from "./backpressure.ts";
import { BodyMemory } from "../serving/overload/body-memory.ts";
import { noRates, RateLimits, type Rates } from "../serving/overload/rate-limits.ts";
import { RecentPause } from "../runtime/recent-pause.ts";
import { defaultPressureLimits, Pressure, type PressureLimits } from "../serving/overload/pressure.ts";
import { Turns } from "../serving/overload/turns.ts";
import { priorities } from "../serving/policy.ts";
import { defaultPresenceLimits, type PresenceLimits } from "../http/presence/sessions.ts";
import { readinessOf } from "../http/routes/health.ts";
import { routing } from "./routing.ts";
import { newRunningMember, type ServerState } from "./server-state.ts";
import { defaultWatchLimits, type WatchLimits } from "../http/watch/hub.ts";

export interface HttpTimeouts {
  /** For the headers of a request to arrive. */
  readonly headersMs: number;
  /** For the body of a request to arrive. The answer may take longer. */
  readonly bodyMs: number;
  /** For an idle connection, until it is closed. */
  readonly keepAliveMs: number;
  /** How often these are checked. */
  readonly checkEveryMs: number;
}

export interface HttpServerOptions {
  readonly listen: { readonly host: string; readonly port: number };
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Endpoints beside those of the HTTP API, for the protocols of other registries. */
  readonly gateways?: readonly Route[];
  /** For the headers of answers, until the member runs. */
  readonly memberId?: string;
  /** In [0, 1). */
  readonly random?: () => number;
  readonly timeouts?: Partial<HttpTimeouts>;
  readonly watchLimits?: Partial<WatchLimits>;
  readonly presenceLimits?: Partial<PresenceLimits>;
  readonly admissionLimits?: AdmissionLimits;
  readonly pressureLimits?: PressureLimits;
  readonly backpressureLimits?: BackpressureLimits;
  /** Open connections, including those of watches. For a further one, an idle one is closed. */
  readonly connectionsMax?: number;
  /** The request bodies that are held at a time, bytes; as much again for those of high priority. */
  readonly bodyBytesMax?: number;
  /** For each token and each address. */
  readonly rates?: Rates;
  /** Null or absent: everybody may do everything. */
  readonly tokens?: readonly AccessToken[] | null;
  /** Null or absent: plain HTTP. With a CA, certificates of clients stand for tokens (access.ts). */
  readonly tls?: TlsCredentials | null;
  /** One for each certificate that expires soon. */
  readonly certificateChecks?: () => readonly ReadinessCheck[];
  /** Host names that lead to this member. Without tokens, others with a dot in them are refused (browsers.ts). */
  readonly hostNames?: readonly string[];
  /** Those whose web pages may use this member, on any port: addresses of proxies. */
  readonly allowedHosts?: readonly string[];
}

/** What a protocol that is not HTTP/1.1 shares with the HTTP API: the member, tokens and limits. */
export interface SharedServer {
  readonly state: ServerState;
  readonly overload: Overload;
  readonly logger: Logger;
  readonly tls: TlsCredentials | null;
  /** How long a request may take to arrive, milliseconds. */
  readonly bodyMs: number;
  /**
   * Makes a server with these endpoints, for a port that speaks HTTP/1.1 too. `protocols`: all that it speaks, as TLS
   * names them.
   */
  readonly serverFor: (endpoints: readonly Route[], protocols?: string[]) => Server;
}

/** The port of such a protocol. */
export interface ProtocolServer {
  readonly listener: NetServer;
  setTls(tls: TlsCredentials): void;
  /** Finishes what clients have asked for, and disconnects them after `deadlineMs`. */
  stop(deadlineMs: number): Promise<void>;
}

export interface HttpServer {
  /** Resolves with the address when it listens. Rejects if the port is taken. */
  start(): Promise<{ readonly host: string; readonly port: number; readonly url: string }>;
  /**
   * Opens a further port with its own endpoints, for a protocol whose paths would collide with those of the HTTP
   * API. All limits count the requests of all ports together. Resolves with the port; rejects if it is taken.
   */
  open(listen: HttpServerOptions["listen"], endpoints: readonly Route[]): Promise<number>;
  /** The same for a protocol that is not HTTP/1.1. */
  openProtocol(
    listen: HttpServerOptions["listen"],
    create: (shared: SharedServer) => ProtocolServer,
  ): Promise<number>;
  /** From now on this member answers requests. */
  setMember(member: RegistryMember): void;
  /** What the member waits for before it can serve, one line each. */
  setWaiting(lines: readonly string[]): void;
  /** Tokens count from the next request on, certificates from the next connection on. */
  setCredentials(tokens: readonly AccessToken[] | null, tls: TlsCredentials | null): void;
  /** Is not ready from now on, but still answers everything. */
  setStopping(): void;
  /**
   * Accepts no more connections, tells watches to reconnect elsewhere, finishes requests, and disconnects
   * what is left after `deadlineMs`. Resolves when no connection is open.
   */
  stop(deadlineMs: number): Promise<void>;
}

export const defaultHttpTimeouts: HttpTimeouts = {
  headersMs: 5_000,
  bodyMs: 10_000,
  keepAliveMs: 65_000,
  checkEveryMs: 1_000,
};

export const connectionLimits = {
  headerBytesMax: 16 * 1024,
  connectionsMax: 40_000,
} as const;

const bodyBytesMax = 128 * 1024 * 1024;

export function createHttpServer(options: HttpServerOptions): HttpServer {
  const { metrics, logger, tokens = null, tls = null, memberId = "", random = Math.random } = options;
  const timeouts = { ...defaultHttpTimeouts, ...options.timeouts };
  const { bodyMs } = timeouts;
  const state: ServerState = {
    metrics,
    access: new Access(tokens),
    rateLimits: new RateLimits(options.rates ?? noRates),
    pause: new RecentPause(),
    hostNames: new Set(options.hostNames?.map((name) => name.toLowerCase())),
    allowedHosts: new Set(options.allowedHosts),
    memberId,
    openapi: openApiDocument,
    running: null,
    waiting: [],
    isStopping: false,
  };
  const overload = overloadProtection(options, state, random);
  const pipelining = new Pipelining();
  sampleLoad(state, overload);

  const servers: Server[] = [];
  const protocols: ProtocolServer[] = [];
  const serverFor: SharedServer["serverFor"] = (endpoints, protocols = ["http/1.1"]) => {
    const { turns } = overload;
    const find = routing(endpoints);
    const hasDocs = endpoints.some(({ path }) => path === "/docs");
    const app = createApp({ server: state, hasDocs, logger, pipelining, turns, bodyMs });
    const gate = admissionGate(state, overload, find, bodyMs, app);
    const server = newServer(timeouts, tls, protocols);
    server.on("request", gate);
    // Node would refuse an unknown `Expect`, without a reason. It may be ignored (RFC 9110, 10.1.1).
    server.on("checkExpectation", gate);
    server.on("clientError", (error: UnreadableError, socket) =>
      refuseUnreadable(state, error, socket, pipelining.unanswered(socket)),
    );
    servers.push(server);
    return server;
  };
  const open = (listen: HttpServerOptions["listen"], endpoints: readonly Route[]): Promise<AddressInfo> => {
    const opened = Array.from({ length: listenersDefault }, () => serverFor(endpoints));
    for (const server of opened) server.on("connection", (socket) => overload.connections.opened(socket));
    return listenAtOnePort(opened, listen);
  };

  return {
    start: async () => {
      const endpoints = [...ownEndpoints, ...(options.gateways ?? [])];
      const { address: host, family, port } = await open(options.listen, endpoints);
      const scheme = tls === null ? "http" : "https";
      return { host, port, url: `${scheme}://${family === "IPv6" ? `[${host}]` : host}:${port}` };
    },
    open: async (listen, endpoints) => (await open(listen, endpoints)).port,
    openProtocol: async (listen, create) => {
      const protocol = create({ state, overload, logger, tls, bodyMs, serverFor });
      protocols.push(protocol);
      protocol.listener.on("connection", (socket) => overload.connections.opened(socket));
      return (await listenAtOnePort([protocol.listener], listen)).port;
    },
    setMember: (member) => {
      state.running = newRunningMember(member, {
        metrics,
        logger,
        certificateChecks: options.certificateChecks ?? (() => []),
        watchLimits: { ...defaultWatchLimits, ...options.watchLimits },
        presenceLimits: { ...defaultPresenceLimits, ...options.presenceLimits },
        bodyMemory: {
          high: new BodyMemory(options.bodyBytesMax ?? bodyBytesMax),
          others: new BodyMemory(options.bodyBytesMax ?? bodyBytesMax),
        },
        bodyMs,
        random,
        load: () => overload.pressure.load,
      });
    },
    setCredentials: (newTokens, newTls) => {
      state.access.setTokens(newTokens);
      if (newTls === null) return;
      for (const server of servers)
        if (server instanceof TlsServer) server.setSecureContext(tlsOptions(newTls));
      for (const protocol of protocols) protocol.setTls(newTls);
    },
    setWaiting: (lines) => {
      state.waiting = lines;
    },
    setStopping: () => {
      state.isStopping = true;
    },
    stop: async (deadlineMs) => {
      state.isStopping = true;
      const closed = Promise.all([
        closeAll(servers, deadlineMs),
        ...protocols.map((protocol) => protocol.stop(deadlineMs)),
      ]);
      state.running?.hub.stop(random);
      state.running?.presence.stop();
      await closed;
      overload.pressure.stop();
      state.pause.stop();
    },
  };
}

function overloadProtection(options: HttpServerOptions, state: ServerState, random: () => number): Overload {
  const turns = new Turns();
  const waitMs = (): number => Math.max(turns.waitMs, state.running?.member.writeWaitMs() ?? 0);
  const { connectionsMax } = { ...connectionLimits, ...options };
  const pressure = new Pressure(options.pressureLimits ?? defaultPressureLimits, waitMs);
  return {
    connections: new Connections(connectionsMax, () => state.metrics.connectionRefused()),
    admission: new Admission(
      options.admissionLimits ?? defaultAdmissionLimits,
      pressure,
      (priority) => state.metrics.rejected(priority),
      random,
    ),
    pressure,
    backpressure: new Backpressure(options.backpressureLimits ?? defaultBackpressureLimits, random),
    turns,
  };
}

function sampleLoad(state: ServerState, { connections, admission, pressure, backpressure }: Overload): void {
  const { metrics } = state;
  for (const priority of priorities) metrics.rejected(priority, 0);
  metrics.sampleServerWith(() => ({
    checks: readinessOf(state),
    inFlight: admission.inFlight,
    pressure: pressure.level,
    loopLagMs: pressure.lagMs,
    connections: connections.count,
    paused: backpressure.paused,
    presences: state.running?.presence.count ?? 0,
  }));
}

/** A client with an unknown certificate is treated as one without any. */
export function tlsOptions({ cert, key, ca }: TlsCredentials) {
  return { cert, key, ca: ca ?? undefined, requestCert: ca !== null, rejectUnauthorized: false };
}

function newServer(timeouts: HttpTimeouts, tls: TlsCredentials | null, ALPNProtocols: string[]): Server {
  const options = {
    headersTimeout: timeouts.headersMs,
    // Each body has its own timer (schema/body.ts), because Node's would also end a presence, whose body
    // stays open.
    requestTimeout: 0,
    keepAliveTimeout: timeouts.keepAliveMs,
    connectionsCheckingInterval: timeouts.checkEveryMs,
    maxHeaderSize: connectionLimits.headerBytesMax,
    // app.ts checks it, so that the refusal looks like every other one.
    requireHostHeader: false,
    // Answers and events are small, and should leave at once.
    noDelay: true,
  };
  const server =
    tls === null ? createServer(options) : createTlsServer({ ...options, ...tlsOptions(tls), ALPNProtocols });
  // Node would silently drop headers beyond a number, perhaps a precondition. `maxHeaderSize` is limit
  // enough.
  server.maxHeadersCount = 0;
  return server;
}

/** How often idle connections are closed while the server stops. */
const closeIdleEveryMs = 20;

async function closeAll(servers: readonly Server[], deadlineMs: number): Promise<void> {
  const deadline = setTimeout(() => {
    for (const server of servers) server.closeAllConnections();
  }, deadlineMs);
  // A connection stays open after its answer, for a next request that will not come.
  const idle = setInterval(() => {
    for (const server of servers) server.closeIdleConnections();
  }, closeIdleEveryMs);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  clearTimeout(deadline);
  clearInterval(idle);
}
