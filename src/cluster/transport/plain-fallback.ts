/**
 * For `--peer-tls-mode both`: remembers with which peers TLS works, and which are dialled without it. Every peer is tried
 * with TLS first, so the cluster uses TLS, and has tested its certificates, before any member refuses plain connections.
 */

import { LRUCache } from "lru-cache";
import type { Logger } from "../../base/observability/logger.ts";

/** How often TLS is tried again with a peer that is dialled without. It may have read a new certificate. */
const probeEveryMs = 2_000;

interface PlainPeer {
  /** Why TLS has failed. */
  readonly reason: string;
  isLogged: boolean;
  probedAtMs: number;
}

/** An `address` is a host and a port. */
export class PlainFallback {
  readonly #logger: Logger;
  readonly #peers = new LRUCache<string, PlainPeer | "tls">({ max: 256 });

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  isPlain(address: string): boolean {
    return this.#plain(address) !== null;
  }

  /** Whether the latest request has succeeded, with TLS. */
  isTls(address: string): boolean {
    return this.#peers.get(address) === "tls";
  }

  tlsWorked(peer: string, address: string): void {
    if (this.#plain(address)?.isLogged === true) this.#logger.info({ peer }, "TLS to peer works");
    this.#peers.set(address, "tls");
  }

  tlsFailed(address: string, reason: string): void {
    const isLogged = this.#plain(address)?.isLogged ?? false;
    this.#peers.set(address, { reason, isLogged, probedAtMs: performance.now() });
  }

  /** Only now is it certain that the peer runs, and that TLS was the problem. */
  plainWorked(peer: string, address: string): void {
    const plain = this.#plain(address);
    if (plain === null || plain.isLogged) return;
    plain.isLogged = true;
    this.#logger.warn({ peer, reason: plain.reason }, "talking to peer without TLS");
  }

  /** The peer may come back with other options, so the next attempt uses TLS. */
  forget(address: string): void {
    this.#peers.delete(address);
  }

  /** Returns true once in each interval for a peer that is dialled without TLS. */
  takeProbe(address: string): boolean {
    const plain = this.#plain(address);
    if (plain === null || performance.now() - plain.probedAtMs < probeEveryMs) return false;
    plain.probedAtMs = performance.now();
    return true;
  }

  #plain(address: string): PlainPeer | null {
    const peer = this.#peers.get(address);
    return typeof peer === "object" ? peer : null;
  }
}
