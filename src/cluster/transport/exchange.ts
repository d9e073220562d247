/**
 * One request of another member, and the ways to respond to it. Every response carries this member's handshake and
 * proof.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { isCallerGone } from "../../base/net/caller-gone.ts";
import { readBody, type BodyFailure } from "../../base/net/read-body.ts";
import type { Authenticator } from "./authenticator.ts";
import {
  commonProtocol,
  headerNames,
  readWord,
  type Handshake,
  type PeerIdentity,
  type Refusal,
} from "./handshake.ts";

const bodyType = "application/octet-stream";

export class PeerExchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly query: URLSearchParams;
  /** The member that asks. Its handshake has been checked. */
  readonly asker: Handshake;
  /** The version that both speak. 0 if there is none, and the request is refused. */
  readonly protocol: number;
  readonly #headers: Record<string, string>;

  constructor(
    exchanged: { readonly request: IncomingMessage; readonly response: ServerResponse; readonly url: URL },
    asker: Handshake,
    self: PeerIdentity,
    authenticator: Authenticator,
  ) {
    this.request = exchanged.request;
    this.response = exchanged.response;
    this.query = exchanged.url.searchParams;
    this.asker = asker;
    this.protocol = commonProtocol(asker.protocol, self.protocol) ?? 0;
    const responder: Handshake = { ...self, toId: asker.id, toIncarnation: asker.incarnation };
    const nonce = readWord(this.request.headers, headerNames.nonce) ?? "";
    this.#headers = authenticator.responseHeaders(responder, nonce);
  }

  /** Whether the asker no longer waits for a response. */
  get isAbandoned(): boolean {
    return isCallerGone(this);
  }

  /** Begins a response with a body of unknown length. */
  begin(headers: Readonly<Record<string, string>> = {}): ServerResponse {
    this.response.writeHead(200, {
      ...this.#headers,
      ...headers,
      "content-type": bodyType,
      "cache-control": "no-store",
    });
    this.response.flushHeaders();
    return this.response;
  }

  end(body: Uint8Array): void {
    if (this.isAbandoned) return;
    const headers = { ...this.#headers, "content-type": bodyType, "content-length": body.byteLength };
    this.response.writeHead(200, headers).end(body);
  }

  endEmpty(): void {
    if (!this.isAbandoned) this.response.writeHead(204, this.#headers).end();
  }

  /** Nothing was done for this request. */
  refuse(refusal: Refusal): void {
    if (!this.isAbandoned) sendReason(this.response, refusal, this.#headers);
  }

  /** The request was handled, at least in part, but there is no response, so the asker does not know the outcome. */
  fail(detail: string): void {
    if (!this.isAbandoned) sendReason(this.response, { status: 500, code: "failed", detail }, this.#headers);
  }

  /** Calls `take` with the whole body, or refuses the request. */
  readBody(
    limits: { readonly bytesMax: number; readonly timeoutMs: number },
    take: (body: Buffer) => void,
  ): void {
    readBody(this.request, limits, (failure, body) => {
      if (failure === null) take(body);
      else this.refuse(bodyRefusal(failure, limits));
    });
  }
}

/** Closes the connection too, because a body may still be on its way. */
export function sendReason(
  response: ServerResponse,
  reason: { readonly status: number; readonly code: string; readonly detail: string },
  headers: Record<string, string> = {},
): void {
  const { status, code, detail } = reason;
  const body = JSON.stringify({ code, detail });
  response
    .writeHead(status, { ...headers, "content-type": "application/json", connection: "close" })
    .end(body);
}

function bodyRefusal(
  failure: BodyFailure,
  limits: { readonly bytesMax: number; readonly timeoutMs: number },
): Refusal {
  const details: Record<BodyFailure, string> = {
    tooLarge: `the body is over its limit of ${limits.bytesMax} bytes`,
    timeout: `the body did not arrive within ${limits.timeoutMs} ms`,
    broken: "the body broke off",
  };
  return { status: failure === "tooLarge" ? 413 : 400, code: "malformed", detail: details[failure] };
}
