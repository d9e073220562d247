/**
 * The questions that members ask each other before they belong to a cluster (`cluster/replica/bootstrap/bootstrap-port.ts`):
 * the client and the routes. A member also responds to them while it belongs to a cluster.
 */

import { DecodeError } from "../../base/lib/message-pack.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type {
  BootstrapClient,
  BootstrapHandler,
  BootstrapIdentity,
  BootstrapOutcome,
  BootstrapPeer,
  PromiseResponse,
  PromiseQuestion,
} from "../replica/bootstrap/bootstrap-port.ts";
import { readBody } from "../../base/net/read-body.ts";
import type { Dialer, Pool } from "./dialer.ts";
import type { PeerExchange } from "./exchange.ts";
import type { TransportLimits } from "./limits.ts";
import type { PeerRoute } from "./peer-server.ts";
import {
  bootstrapBytesMax,
  encodeIdentity,
  encodePromiseResponse,
  encodePromiseQuestion,
  identityPath,
  paddingBytes,
  promisePath,
  readIdentity,
  readPromiseResponse,
  readPromiseQuestion,
  withPadding,
  withRestore,
} from "./wire/bootstrap-wire.ts";

// ------------------------------------------------------------------ asking

interface BootstrapRequest<Body> {
  readonly path: string;
  /** Null: a GET. */
  readonly body: Buffer | null;
  readonly read: (bytes: Buffer) => Body;
}

export class HttpBootstrapClient implements BootstrapClient {
  readonly #dialer: Dialer;
  readonly #pool: Pool;
  readonly #limits: TransportLimits;

  constructor(dialer: Dialer, pool: Pool, limits: TransportLimits) {
    this.#dialer = dialer;
    this.#pool = pool;
    this.#limits = limits;
  }

  identity(peer: BootstrapPeer): Promise<BootstrapOutcome<BootstrapIdentity>> {
    return this.#ask(peer, { path: `${identityPath}?${withRestore}`, body: null, read: readIdentity });
  }

  promise(peer: BootstrapPeer, question: PromiseQuestion): Promise<BootstrapOutcome<PromiseResponse>> {
    const body = encodePromiseQuestion(question);
    return this.#ask(peer, { path: promisePath, body, read: readPromiseResponse });
  }

  #ask<Body>(
    peer: BootstrapPeer,
    { path, body, read }: BootstrapRequest<Body>,
  ): Promise<BootstrapOutcome<Body>> {
    // The other side writes to its disk before it responds.
    const timeoutMs = this.#limits.bodyTimeoutMs;
    const question = {
      target: { id: peer.id, incarnation: null, url: peer.peerUrl },
      method: body === null ? "GET" : "POST",
      path,
      body,
      pool: this.#pool,
      sameCluster: false,
      timeoutMs,
    } as const;
    return new Promise((resolve) => {
      this.#dialer.ask(question, {
        onResponse: (response) => {
          readBody(response, { bytesMax: bootstrapBytesMax, timeoutMs }, (failure, bytes) => {
            if (failure === null) return resolve(parse(bytes, read, peer));
            response.destroy();
            resolve(unreachable(peer, `its response broke off (${failure})`));
          });
        },
        onFailure: ({ kind, reason, tooOld }) => {
          if (kind !== "refused" && kind !== "distrusted") return resolve({ kind: "unreachable", reason });
          const older = tooOld && { clusterId: tooOld.clusterId, commandVersion: tooOld.commands.known };
          resolve({ kind: "refused", reason, ...(older && { tooOld: older }) });
        },
      });
    });
  }
}

function parse<Body>(
  bytes: Buffer,
  read: (bytes: Buffer) => Body,
  peer: BootstrapPeer,
): BootstrapOutcome<Body> {
  try {
    return { kind: "response", response: read(bytes) };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return unreachable(peer, `its response cannot be read: ${error.message}`);
  }
}

function unreachable(
  peer: BootstrapPeer,
  what: string,
): { readonly kind: "unreachable"; readonly reason: string } {
  return { kind: "unreachable", reason: `${peer.id} at ${peer.peerUrl}: ${what}` };
}

// ------------------------------------------------------------------ responding

export interface BootstrapRoutesOptions {
  readonly limits: TransportLimits;
  readonly logger: Logger;
  /** Null while the member starts. */
  readonly handler: () => BootstrapHandler | null;
}

const notReady = { status: 503, code: "not_ready", detail: "it is starting" } as const;

export function bootstrapRoutes(options: BootstrapRoutesOptions): readonly PeerRoute[] {
  const { limits, logger, handler } = options;

  const sendIdentity = (exchange: PeerExchange): void => {
    const current = handler();
    if (current === null) exchange.refuse(notReady);
    else if (exchange.query.has(withPadding)) exchange.end(Buffer.alloc(paddingBytes));
    else exchange.end(encodeIdentity(current.identity()));
  };

  const promise = async (exchange: PeerExchange, body: Buffer): Promise<void> => {
    const current = handler();
    if (current === null) return exchange.refuse(notReady);
    exchange.end(encodePromiseResponse(await current.promise(readPromiseQuestion(body))));
  };

  const takeQuestion = (exchange: PeerExchange): void => {
    exchange.readBody({ bytesMax: bootstrapBytesMax, timeoutMs: limits.bodyTimeoutMs }, (body) => {
      promise(exchange, body).catch((error: unknown) => {
        if (error instanceof DecodeError)
          return exchange.refuse({ status: 400, code: "malformed", detail: error.message });
        const message = "could not answer a member that is creating the cluster";
        logger.error({ err: error, peer: exchange.asker.id }, message);
        exchange.fail("it could not answer; its log says why");
      });
    });
  };

  return [
    { method: "GET", path: identityPath, sameCluster: false, handle: sendIdentity },
    { method: "POST", path: promisePath, sameCluster: false, handle: takeQuestion },
  ];
}
