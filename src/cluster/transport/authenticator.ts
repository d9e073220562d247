/**
 * Both sides prove that they know the peer secret, before anything else they send is decoded.
 *
 * The asker signs its handshake, method, path and a random nonce. The responder signs its handshake and the
 * same nonce. Bodies are not signed, and somebody who can read the network could repeat a request. So the
 * secret keeps out strangers and misconfigured members, but not an attacker on the network. TLS does.
 */

import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import type { PeerSecrets } from "../../base/lib/peer-secrets.ts";
import { handshakeHeaders, headerNames, readWord, type Handshake } from "./handshake.ts";

const secretCharactersMin = 16;

export class Authenticator {
  #secrets: PeerSecrets | null;
  /** The members whose last proof was not made with the previous secret. */
  readonly #moved = new Set<string>();

  /** `secret`: null for no proofs. Throws RangeError for a secret with fewer than 16 characters. */
  constructor(secret: string | null) {
    if (secret !== null && secret.length < secretCharactersMin) {
      throw new RangeError(
        `the peer secret has ${secret.length} characters, and at least ${secretCharactersMin} are needed`,
      );
    }
    this.#secrets = secret === null ? null : { current: secret, next: null, previous: null };
  }

  /** They count from the next request on. Open streams stay. */
  set(secrets: PeerSecrets): void {
    this.#secrets = secrets;
    this.#moved.clear();
  }

  /** Whether this member has sent a proof since `set`, and no longer signs with the previous secret. */
  hasMoved(id: string): boolean {
    return this.#moved.has(id);
  }

  /** The headers of a request. `path` includes the query. */
  requestHeaders(handshake: Handshake, method: string, path: string): Record<string, string> {
    const nonce = randomBytes(16).toString("base64url");
    const proof = this.#proof(["request", method, path, nonce], handshake);
    return { ...handshakeHeaders(handshake), [headerNames.nonce]: nonce, ...proof };
  }

  acceptsRequest(headers: IncomingHttpHeaders, handshake: Handshake, method: string, path: string): boolean {
    const nonce = readWord(headers, headerNames.nonce) ?? "";
    return this.#accepts(headers, ["request", method, path, nonce], handshake);
  }

  /** The headers of the response to a request with this nonce. */
  responseHeaders(handshake: Handshake, nonce: string): Record<string, string> {
    return { ...handshakeHeaders(handshake), ...this.#proof(["answer", nonce], handshake) };
  }

  acceptsResponse(headers: IncomingHttpHeaders, handshake: Handshake, nonce: string): boolean {
    return this.#accepts(headers, ["answer", nonce], handshake);
  }

  #accepts(headers: IncomingHttpHeaders, context: readonly string[], handshake: Handshake): boolean {
    const signer = this.#signer(headers, context, handshake);
    if (signer === "previous") this.#moved.delete(handshake.id);
    else if (signer !== null && this.#secrets?.previous != null) this.#moved.add(handshake.id);
    return signer !== null;
  }

  /** The secret that has made the proof. Null if the proof is refused. */
  #signer(
    headers: IncomingHttpHeaders,
    context: readonly string[],
    handshake: Handshake,
  ): keyof PeerSecrets | null {
    // A member without a secret refuses one with a secret, which expects a proof from the other side too.
    if (this.#secrets === null) return headers[headerNames.proof] === undefined ? "current" : null;
    const given = Buffer.from(readWord(headers, headerNames.proof) ?? "");
    for (const kind of ["current", "next", "previous"] as const) {
      const secret = this.#secrets[kind];
      if (secret === null) continue;
      const expected = Buffer.from(sign(secret, context, handshake));
      if (given.byteLength === expected.byteLength && timingSafeEqual(given, expected)) return kind;
    }
    return null;
  }

  #proof(context: readonly string[], handshake: Handshake): Record<string, string> {
    return this.#secrets === null
      ? {}
      : { [headerNames.proof]: sign(this.#secrets.current, context, handshake) };
  }
}

/** HMAC-SHA256 over a JSON array, because two different handshakes never have the same JSON. */
function sign(secret: string, context: readonly string[], handshake: Handshake): string {
  const signed = JSON.stringify([...context, ...Object.values(handshakeHeaders(handshake))]);
  return createHmac("sha256", secret).update(signed).digest("base64url");
}
