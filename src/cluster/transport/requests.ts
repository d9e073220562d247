/**
 * Requests between members outside of Raft: the client and the route. Forwarded writes and health reports usually
 * take a stream instead.
 */

import { DecodeError } from "../../base/lib/message-pack.ts";
import type { NodeId } from "../raft/types.ts";
import type { PeerHandler, PeerOutcome, PeerRequest } from "../replica/ports.ts";
import { wasCallerGone } from "../../base/net/caller-gone.ts";
import { readBody } from "../../base/net/read-body.ts";
import type { Dialer, Pool, PendingDial, DialTarget } from "./dialer.ts";
import type { PeerExchange } from "./exchange.ts";
import type { TransportLimits } from "./limits.ts";
import type { PeerRoute } from "./peer-server.ts";
import { frameHeaderBytes } from "./wire/frames.ts";
import { decodeResponse, decodeRequest, encodeResponse, encodeRequest } from "./wire/request-wire.ts";

const requestPath = "/peer/request";

// ------------------------------------------------------------------ asking

interface Pending {
  readonly to: NodeId;
  cancel(reason: string): void;
}

export class RequestClient {
  readonly #dialer: Dialer;
  readonly #pool: Pool;
  readonly #limits: TransportLimits;
  readonly #pending = new Set<Pending>();

  constructor(dialer: Dialer, pool: Pool, limits: TransportLimits) {
    this.#dialer = dialer;
    this.#pool = pool;
    this.#limits = limits;
  }

  /** Calls `done` exactly once, never within this call. */
  ask(
    target: DialTarget,
    request: PeerRequest,
    timeoutMs: number,
    done: (outcome: PeerOutcome) => void,
  ): void {
    const { frameBytesMax, requestsInFlightMax } = this.#limits;
    const refuse = (reason: string): void => void setImmediate(() => done({ kind: "notSent", reason }));
    const body = encodeRequest(request);
    if (body.byteLength - frameHeaderBytes > frameBytesMax)
      return refuse(`a request of ${body.byteLength} bytes is over the limit of ${frameBytesMax}`);
    const inFlight = [...this.#pending].filter((pending) => pending.to === target.id).length;
    if (inFlight >= requestsInFlightMax)
      return refuse(`${inFlight} requests to ${target.id} are in flight already`);
    this.#ask(target, body, timeoutMs, done);
  }

  /** Ends every request in flight, as `broken` or `notSent`. */
  stop(): void {
    for (const pending of this.#pending) pending.cancel("this member is stopping");
  }

  #ask(target: DialTarget, body: Buffer, timeoutMs: number, done: (outcome: PeerOutcome) => void): void {
    const { responseBytesMax } = this.#limits;
    let cancelledFor: string | null = null;
    const pending: Pending = {
      to: target.id,
      cancel: (reason) => {
        cancelledFor ??= reason;
        dialled.cancel(reason);
      },
    };
    const end = (outcome: PeerOutcome): void => {
      if (!this.#pending.delete(pending)) return;
      clearTimeout(timer);
      done(outcome);
    };
    // The dialer's timeout ends with the head of the response. This one covers the body too.
    const timer = setTimeout(() => pending.cancel(`no answer within ${Math.round(timeoutMs)} ms`), timeoutMs);
    this.#pending.add(pending);

    const question = {
      target,
      method: "POST",
      path: requestPath,
      body,
      pool: this.#pool,
      sameCluster: true,
      timeoutMs: timeoutMs + 1000,
    } as const;
    const dialled: PendingDial = this.#dialer.ask(question, {
      onResponse: (response) => {
        const bytesMax = responseBytesMax + frameHeaderBytes;
        readBody(response, { bytesMax, timeoutMs: null }, (failure, bytes) => {
          if (failure === null) return end(readOutcome(bytes, responseBytesMax, target));
          response.destroy();
          end({ kind: "broken", reason: `the reply of ${target.id} broke off: ${cancelledFor ?? failure}` });
        });
      },
      onFailure: ({ kind, reason }) => {
        const mayBeHandled = kind === "broken" || kind === "distrusted";
        end({ kind: mayBeHandled ? "broken" : "notSent", reason });
      },
    });
  }
}

function readOutcome(bytes: Buffer, responseBytesMax: number, target: DialTarget): PeerOutcome {
  try {
    return { kind: "response", response: decodeResponse(bytes, responseBytesMax) };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return { kind: "broken", reason: `the reply of ${target.id} cannot be read: ${error.message}` };
  }
}

// ------------------------------------------------------------------ responding

/** `handler`: null while this member starts or stops. */
export function requestRoute(limits: TransportLimits, handler: () => PeerHandler | null): PeerRoute {
  const { frameBytesMax, responseBytesMax, bodyTimeoutMs } = limits;

  const handleBody = (exchange: PeerExchange, body: Buffer): void => {
    const current = handler();
    if (current === null)
      return exchange.refuse({ status: 503, code: "not_ready", detail: "it is starting or stopping" });
    let request: PeerRequest;
    try {
      request = decodeRequest(body, frameBytesMax);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      const detail = `the request cannot be read: ${error.message}`;
      return exchange.refuse({ status: 400, code: "malformed", detail });
    }
    current.handleRequest(exchange.asker.id, request, (response) => {
      const bytes = encodeResponse(response, exchange.protocol);
      if (bytes.byteLength - frameHeaderBytes <= responseBytesMax) exchange.end(bytes);
      else exchange.fail(`its reply of ${bytes.byteLength} bytes is over the limit of ${responseBytesMax}`);
    });
  };

  const handle = (exchange: PeerExchange): void => {
    exchange.readBody({ bytesMax: frameBytesMax + frameHeaderBytes, timeoutMs: bodyTimeoutMs }, (body) => {
      void wasCallerGone(exchange).then((isGone) => {
        if (!isGone) handleBody(exchange, body);
      });
    });
  };
  return { method: "POST", path: requestPath, sameCluster: true, handle };
}
