/**
 * The open connections of one port, up to a limit. When a further one comes, the connection that has been without a
 * request for the longest is closed. So idle connections, however many, never keep out an active client. Connections
 * that have sent renewals are closed last.
 */

import type { Socket } from "node:net";
import type { Writable } from "node:stream";

export class Connections {
  readonly #max: number;
  readonly #closed: () => void;
  /** The number of open requests of each connection. */
  readonly #open = new Map<Socket, number>();
  /** Connections without a request, the longest idle first. */
  readonly #idle = new Set<Socket>();
  /** The same, for connections that have sent renewals. */
  readonly #idleRenewers = new Set<Socket>();
  readonly #renewers = new WeakSet<Socket>();
  /** With TLS, a request has another socket object than its connection. */
  readonly #byEndpoints = new Map<string, Socket>();

  /** `closed` is called for each connection that is closed because of the limit. */
  constructor(max: number, closed: () => void) {
    this.#max = max;
    this.#closed = closed;
  }

  get count(): number {
    return this.#open.size;
  }

  /** Call it with every new connection. `mayHaveTls`: its requests may come with a socket that wraps this one. */
  opened(socket: Socket, mayHaveTls = true): void {
    if (this.#open.size >= this.#max) {
      this.#closed();
      const idlest = firstOf(this.#idle) ?? firstOf(this.#idleRenewers);
      if (idlest === undefined) return void socket.destroy();
      this.#forget(idlest);
      idlest.destroy();
    }
    this.#open.set(socket, 0);
    this.#idle.add(socket);
    if (!mayHaveTls) return void socket.once("close", () => this.#forget(socket));
    const endpoints = endpointsOf(socket);
    this.#byEndpoints.set(endpoints, socket);
    socket.once("close", () => {
      this.#forget(socket);
      if (this.#byEndpoints.get(endpoints) === socket) this.#byEndpoints.delete(endpoints);
    });
  }

  /** Call it with every request. The connection is not idle until `response` closes. */
  requested(used: Socket, response: Writable, isRenewal: boolean): void {
    const socket = this.#connectionOf(used);
    if (socket === undefined) return;
    if (isRenewal) this.#renewers.add(socket);
    this.#count(socket, 1);
    response.on("close", () => this.#count(socket, -1));
  }

  /** Whether a renewal has come on this connection. */
  hasRenewed(used: Socket): boolean {
    const socket = this.#connectionOf(used);
    return socket !== undefined && this.#renewers.has(socket);
  }

  #connectionOf(used: Socket): Socket | undefined {
    return this.#open.has(used) ? used : this.#byEndpoints.get(endpointsOf(used));
  }

  #count(socket: Socket, change: number): void {
    const before = this.#open.get(socket);
    if (before === undefined) return;
    this.#open.set(socket, before + change);
    if (before === 0) {
      this.#idle.delete(socket);
      this.#idleRenewers.delete(socket);
    }
    if (before + change === 0) (this.#renewers.has(socket) ? this.#idleRenewers : this.#idle).add(socket);
  }

  #forget(socket: Socket): void {
    this.#open.delete(socket);
    this.#idle.delete(socket);
    this.#idleRenewers.delete(socket);
  }
}

/** Names an open connection. A TLS socket has the same endpoints as the socket that it wraps. */
export function endpointsOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}

function firstOf<Value>(set: ReadonlySet<Value>): Value | undefined {
  const [first] = set;
  return first;
}
