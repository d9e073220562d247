/**
 * The ports for clients: their connections, limits and times, and their graceful end. What happens to an HTTP/1.1
 * request is in app.ts.
 *
 * It can listen before a member runs. Until then /livez responds, /readyz says what the member waits for, and
 * everything under /v1 is `unavailable`.
 */

import { createServer, type Server } from "node:http";
import { createServer as createTlsServer, Server as TlsServer } from "node:https";
import type { AddressInfo, Server as NetServer } from "node:net";
import type { TlsCredentials } from "../../../base/lib/tls-credentials.ts";
import { Connections } from "../../../base/net/connections.ts";
import { hostAndPort } from "../../../base/lib/host-and-port.ts";
import type { ServingCore } from "../../contract.ts";
import type { MemberCore } from "../../core.ts";
import { serveRequest } from "./app.ts";
import { listenAtOnePort, listenersDefault } from "./connections/listeners.ts";
import { Pipelining } from "./connections/pipelining.ts";
import { refuseUnreadable, type UnreadableError } from "./connections/unreadable.ts";
import type { Route } from "./endpoint.ts";
import { Backpressure, defaultBackpressureLimits, type BackpressureLimits } from "./backpressure.ts";
import { routing } from "./routing.ts";
import type { ServerState } from "./server-state.ts";

export interface HttpTimeouts {
  /** For the headers of a request to arrive. */
  readonly headersMs: number;
  /** For the body of a request to arrive. The response may take longer. */
  readonly bodyMs: number;
  /** For an idle connection, until it is closed. */
  readonly keepAliveMs: number;
  /** How often these are checked. */
  readonly checkEveryMs: number;
}

export interface Listen {
  readonly host: string;
  readonly port: number;
}

export interface HttpServerOptions {
  readonly listen: Listen;
  /** The endpoints at this address: the HTTP API, and the gateways without a port of their own. */
  readonly routes: readonly Route[];
  readonly openapi: ServerState["openapi"];
  readonly timeouts?: Partial<HttpTimeouts>;
  readonly backpressureLimits?: BackpressureLimits;
  /** Open connections, including those of watches. For a further one, an idle one is closed. */
  readonly connectionsMax?: number;
  /** Null or absent: plain HTTP. With a CA, certificates of clients stand for tokens (credentials.ts). */
  readonly tls?: TlsCredentials | null;
  /** Host names that lead to this member. Without tokens, others with a dot in them are refused (browsers.ts). */
  readonly hostNames?: readonly string[];
  /** Hosts whose web pages may use this member, on any port. Meant for the addresses of proxies. */
  readonly allowedHosts?: readonly string[];
}

/** What a protocol that is not HTTP/1.1 shares with the other ports. */
export interface SharedServer {
  readonly core: ServingCore;
  /** The name of the gateway, for its requests and metrics. */
  readonly protocol: string;
  /** Must be notified of each request, so that connections in use are not closed as idle. */
  readonly connections: Connections;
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
  open(listen: Listen, endpoints: readonly Route[], protocol?: string): Promise<number>;
  /** The same for a protocol that is not HTTP/1.1. */
  openProtocol(
    listen: Listen,
    create: (shared: SharedServer) => ProtocolServer,
    protocol?: string,
  ): Promise<number>;
  /** Certificates are used from the next connection on. */
  setTls(tls: TlsCredentials): void;
  /**
   * Accepts no more connections, stops the core, which sends subscribers elsewhere, finishes requests, and disconnects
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

/** The protocol of the HTTP API, in metrics. */
export const nativeProtocol = "native";

export function createHttpServer(core: MemberCore, options: HttpServerOptions): HttpServer {
  const { tls = null, connectionsMax = connectionLimits.connectionsMax } = options;
  const timeouts = { ...defaultHttpTimeouts, ...options.timeouts };
  const { bodyMs } = timeouts;
  const state: ServerState = {
    core,
    hostNames: new Set(options.hostNames?.map((name) => name.toLowerCase())),
    allowedHosts: new Set(options.allowedHosts),
    openapi: options.openapi,
    bodyMs,
  };
  const connections = new Connections(connectionsMax, () => core.metrics.connectionRefused());
  const backpressure = new Backpressure(options.backpressureLimits ?? defaultBackpressureLimits, core.random);
  const pipelining = new Pipelining();
  sampleLoad(core, connections, backpressure);

  const servers: Server[] = [];
  const protocols: ProtocolServer[] = [];
  const serverFor = (
    protocol: string,
    endpoints: readonly Route[],
    names = ["http/1.1"],
    find = routing(endpoints),
  ): Server => {
    const hasDocs = endpoints.some(({ path }) => path === "/docs");
    const port = { server: state, protocol, find, hasDocs, connections, backpressure, pipelining };
    const serve = serveRequest.bind(null, port);
    const server = newServer(timeouts, tls, names);
    server.on("request", serve);
    // Node would refuse an unknown `Expect`, without a reason. It may be ignored (RFC 9110, 10.1.1).
    server.on("checkExpectation", serve);
    server.on("clientError", (error: UnreadableError, socket) =>
      refuseUnreadable(state, error, socket, pipelining.pendingResponse(socket)),
    );
    servers.push(server);
    return server;
  };
  const open = (listen: Listen, endpoints: readonly Route[], protocol: string): Promise<AddressInfo> => {
    const find = routing(endpoints);
    const opened = Array.from({ length: listenersDefault }, () =>
      serverFor(protocol, endpoints, undefined, find),
    );
    for (const server of opened) server.on("connection", (socket) => connections.opened(socket));
    return listenAtOnePort(opened, listen);
  };

  return {
    start: async () => {
      const { address: host, port } = await open(options.listen, options.routes, nativeProtocol);
      return { host, port, url: `${tls === null ? "http" : "https"}://${hostAndPort({ host, port })}` };
    },
    open: async (listen, endpoints, protocol = "other") => (await open(listen, endpoints, protocol)).port,
    openProtocol: async (listen, create, protocol = "other") => {
      const server = create({
        core,
        protocol,
        connections,
        tls,
        bodyMs,
        serverFor: (endpoints, names) => serverFor(protocol, endpoints, names),
      });
      protocols.push(server);
      server.listener.on("connection", (socket) => connections.opened(socket));
      return (await listenAtOnePort([server.listener], listen)).port;
    },
    setTls: (changed) => {
      for (const server of servers)
        if (server instanceof TlsServer) server.setSecureContext(tlsOptions(changed));
      for (const protocol of protocols) protocol.setTls(changed);
    },
    stop: async (deadlineMs) => {
      core.stop();
      await Promise.all([closeAll(servers, deadlineMs), ...protocols.map((one) => one.stop(deadlineMs))]);
    },
  };
}

function sampleLoad(core: MemberCore, connections: Connections, backpressure: Backpressure): void {
  const { admission, pressure } = core.overload;
  core.metrics.sampleServerWith(() => ({
    checks: core.readiness(),
    inFlight: admission.inFlight,
    pressure: pressure.level,
    loopLagMs: pressure.lagMs,
    connections: connections.count,
    paused: backpressure.paused,
    presences: core.presences,
  }));
}

/** A client with an unknown certificate is treated as one without any. */
export function tlsOptions({ cert, key, ca }: TlsCredentials) {
  return { cert, key, ca: ca ?? undefined, requestCert: ca !== null, rejectUnauthorized: false };
}

function newServer(timeouts: HttpTimeouts, tls: TlsCredentials | null, ALPNProtocols: string[]): Server {
  const options = {
    headersTimeout: timeouts.headersMs,
    // Each body has its own timer (body.ts), because Node's would also end a presence, whose body
    // stays open.
    requestTimeout: 0,
    keepAliveTimeout: timeouts.keepAliveMs,
    connectionsCheckingInterval: timeouts.checkEveryMs,
    maxHeaderSize: connectionLimits.headerBytesMax,
    // app.ts checks it, so that the refusal looks like every other one.
    requireHostHeader: false,
    // Responses and events are small, and should leave at once.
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
  // A connection stays open after its response, for a next request that will not come.
  const idle = setInterval(() => {
    for (const server of servers) server.closeIdleConnections();
  }, closeIdleEveryMs);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  clearTimeout(deadline);
  clearInterval(idle);
}
