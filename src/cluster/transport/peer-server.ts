/**
 * The HTTP server on the peer port. It checks a request in this order: route, proof of the secret, handshake.
 * Only then its body is read, so a stranger costs little.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { createServer as createTlsServer, type Server as TlsServer, type TLSSocket } from "node:tls";
import { isFromBrowser } from "../../base/net/from-browser.ts";
import type { TlsCredentials } from "../../base/lib/tls-credentials.ts";
import { Connections } from "../../base/net/connections.ts";
import { beginsWithTls, firstBytes } from "../../base/net/first-bytes.ts";
import type { ForeignCall } from "../replica/bootstrap/bootstrap-port.ts";
import type { Authenticator } from "./authenticator.ts";
import { needsCertificate } from "./dialer.ts";
import { PeerExchange, sendReason } from "./exchange.ts";
import { checkAsker, readHandshake, type Handshake, type PeerIdentity, type Refusal } from "./handshake.ts";
import type { TransportLimits } from "./limits.ts";
import type { Problems } from "./problems.ts";

export interface PeerRoute {
  readonly method: "GET" | "POST";
  readonly path: string;
  /** Whether only members of the same cluster may ask. */
  readonly sameCluster: boolean;
  handle(exchange: PeerExchange): void;
}

export interface PeerServerOptions {
  readonly self: () => PeerIdentity;
  readonly authenticator: Authenticator;
  /** Null: plain HTTP. */
  readonly tls: TlsCredentials | null;
  /** Whether connections without TLS are served, although there is a certificate. */
  readonly acceptsPlain: boolean;
  readonly limits: TransportLimits;
  readonly problems: Problems;
  readonly routes: readonly PeerRoute[];
  /** Paths that are refused with 405, as a proxy might. For tests of the fallback. */
  readonly blockedPaths: ReadonlySet<string>;
  /** The incarnation of a member by this member's membership; null if it does not know the member. */
  readonly knownIncarnation: (id: string) => string | null;
  /** A member of a cluster to which this member does not belong has asked for it by name. */
  readonly onForeignCall: (call: ForeignCall) => void;
}

/**
 * `requestTimeout` is off, because each body has its own timer. `keepAliveTimeout` is longer than the 30 s
 * after which askers close idle connections, so that an asker never uses one that this server is just
 * closing.
 */
export const serverOptions = {
  requestTimeout: 0,
  headersTimeout: 5000,
  keepAliveTimeout: 65_000,
  connectionsCheckingInterval: 1000,
  maxHeaderSize: 8 * 1024,
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: 10_000,
} as const;
const headersMax = 64;

/** "TLS server authentication" (RFC 5280, 4.2.1.12). */
export const forServers = "1.3.6.1.5.5.7.3.1";

export class PeerServer {
  readonly #options: PeerServerOptions;
  readonly #routes: ReadonlyMap<string, PeerRoute>;
  readonly #server: Server;
  /** Does not listen itself. Null without TLS. */
  readonly #tlsServer: TlsServer | null;
  /** Includes those that the HTTP server does not know yet. */
  readonly #sockets = new Set<Socket>();

  constructor(options: PeerServerOptions) {
    this.#options = options;
    this.#routes = new Map(options.routes.map((route) => [`${route.method} ${route.path}`, route]));
    const connections = new Connections(options.limits.connectionsMax, () => {});
    const take = (request: IncomingMessage, response: ServerResponse): void => {
      connections.requested(request.socket, response, false);
      this.#take(request, response);
    };
    this.#server = createServer(serverOptions, take);
    this.#tlsServer = options.tls === null ? null : this.#addTls(options.tls);
    this.#server.maxHeadersCount = headersMax;
    this.#server.on("connection", (socket) => {
      this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
      connections.opened(socket);
    });
    this.#server.on("upgrade", (_request, socket: Socket) => socket.destroy());
  }

  /** Resolves with the address that is open. Rejects with the system's error (EADDRINUSE, EACCES, ...). */
  listen(at: { readonly host: string; readonly port: number }): Promise<AddressInfo> {
    return new Promise((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen(at, () => {
        this.#server.off("error", reject);
        resolve(this.#server.address() as AddressInfo);
      });
    });
  }

  /** New connections use these. */
  setTls(tls: TlsCredentials): void {
    this.#tlsServer?.setSecureContext(tlsOptions(tls));
  }

  /** Closes all connections. Resolves when the port is free. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
      this.#server.closeAllConnections();
      for (const socket of this.#sockets) socket.destroy();
    });
  }

  /** Puts TLS before the HTTP server. The first byte of a connection says whether it uses TLS. */
  #addTls(tls: TlsCredentials): TlsServer {
    const [serveHttp] = this.#server.listeners("connection") as [(socket: Socket) => void];
    const tlsServer = createTlsServer(tlsOptions(tls), (socket) => {
      const fault = certificateFault(socket);
      if (fault === null) serveHttp.call(this.#server, socket);
      else this.#refuseTls(socket, `the certificate from there ${fault}`);
    });
    tlsServer.on("tlsClientError", (error: Error & { readonly reason?: string }, socket) =>
      this.#refuseTls(socket, `a TLS handshake from there failed: ${error.reason ?? error.message}`),
    );
    const sort = async (socket: Socket): Promise<void> => {
      const bytes = await firstBytes(socket, serverOptions.headersTimeout);
      if (bytes === null) return;
      if (beginsWithTls(bytes)) tlsServer.emit("connection", socket);
      else if (this.#options.acceptsPlain) serveHttp.call(this.#server, socket);
      else this.#refusePlain(socket);
    };
    this.#server.off("connection", serveHttp).on("connection", (socket) => void sort(socket));
    return tlsServer;
  }

  #refuseTls(socket: TLSSocket, reason: string): void {
    this.#reportTls(socket, reason);
    socket.destroy();
  }

  /** The request is not even parsed. The asker still learns why it is refused. */
  #refusePlain(socket: Socket): void {
    this.#reportTls(
      socket,
      "a connection from there had no TLS, and was refused: only --peer-tls-mode both accepts that",
    );
    const timer = setTimeout(() => socket.destroy(), serverOptions.headersTimeout);
    socket.once("close", () => clearTimeout(timer));
    const body = JSON.stringify({
      code: "tls_only",
      detail: `it accepts only TLS, and ${needsCertificate}`,
    });
    const head = `HTTP/1.1 403 Forbidden\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\nconnection: close`;
    socket.resume().end(`${head}\r\n\r\n${body}`);
  }

  /** Each reason once, because strangers can repeat them. */
  #reportTls(socket: Socket, reason: string): void {
    this.#options.problems.report(socket.remoteAddress ?? "an unknown address", reason, reason);
  }

  #take(request: IncomingMessage, response: ServerResponse): void {
    // A broken connection shows up where it is read or written.
    request.on("error", () => {});
    response.on("error", () => {});
    const path = request.url ?? "";
    const url = URL.parse(path, "http://peer");
    const route = this.#routes.get(`${request.method} ${url?.pathname ?? ""}`);
    if (url === null || route === undefined) return sendReason(response, unknownRoute);
    // Without a secret, a web page could send a handshake through DNS rebinding.
    if (isFromBrowser(request.headers)) return sendReason(response, noBrowsers);
    if (this.#options.blockedPaths.has(route.path))
      return void response.writeHead(405, { connection: "close" }).end();

    const asker = readHandshake(request.headers);
    if (asker === null) return sendReason(response, noHandshake);
    const { authenticator, self, problems } = this.#options;
    const address = request.socket.remoteAddress ?? "an unknown address";
    if (!authenticator.acceptsRequest(request.headers, asker, route.method, path)) {
      // By its address, because a stranger can choose any name.
      problems.report(address, "its requests", wrongSecretHere);
      return sendReason(response, wrongSecret);
    }
    const identity = self();
    const { id: from, clusterId, toIncarnation: incarnation } = asker;
    const isForeign = clusterId !== null && clusterId !== identity.clusterId;
    if (isForeign && asker.toId === identity.id)
      this.#options.onForeignCall({ from, clusterId, incarnation });
    const exchange = new PeerExchange({ request, response, url }, asker, identity, authenticator);
    const knownIncarnation = route.sameCluster ? this.#options.knownIncarnation(asker.id) : null;
    const refusal = checkAsker(asker, identity, { sameCluster: route.sameCluster, knownIncarnation });
    if (refusal !== null) {
      this.#report(asker, refusal);
      return exchange.refuse(refusal);
    }
    // Another cluster may ask who this member is, and is still refused everywhere else.
    if (!isForeign) for (const name of [asker.id, address]) problems.clear(name, "its requests");
    route.handle(exchange);
  }

  #report({ id }: Handshake, { code, detail }: Refusal): void {
    if (code === "not_ready") return;
    this.#options.problems.report(id, "its requests", `this member refused ${id} and told it: ${detail}`);
  }
}

/** `certificateFault` refuses a certificate. Node would close the connection without its address or a reason. */
function tlsOptions({ cert, key, ca }: TlsCredentials) {
  return { cert, key, ca: ca ?? undefined, requestCert: true, rejectUnauthorized: false };
}

/** Why the other side is no member; null if it is one. */
function certificateFault(socket: TLSSocket): string | null {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return "is missing";
  if (!socket.authorized) return `was refused: ${String(socket.authorizationError)}`;
  // A client's certificate may come from the same CA. Only members have one that is valid for servers too.
  if (certificate.keyUsage?.includes(forServers) === true) return null;
  return "is not valid for servers, so it is not a member's";
}

const membersOnly = "this port is for other members; clients use the port of --listen, such as 7401";
const unknownRoute: Refusal = {
  status: 404,
  code: "malformed",
  detail: membersOnly,
};
const noBrowsers: Refusal = {
  status: 403,
  code: "malformed",
  detail: `it takes no requests from browsers: ${membersOnly}`,
};
const noHandshake: Refusal = {
  status: 400,
  code: "malformed",
  detail: `the handshake headers are missing: ${membersOnly}`,
};
const wrongSecretHere = "a request from there had no valid proof of the peer secret, and was refused";
const wrongSecret: Refusal = {
  status: 403,
  code: "unauthenticated",
  detail:
    "it does not accept this member's proof of the peer secret: all members must have the same secret, or none",
};
