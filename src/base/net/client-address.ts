/**
 * Decides the address of a client, for all ports. It is the other end of the connection, unless that is a trusted proxy
 * which names its client with the PROXY protocol or in `X-Forwarded-For`.
 */

import type { IncomingHttpHeaders } from "node:http";
import { isIPv4, type Socket } from "node:net";
import ipaddr from "ipaddr.js";
import { parseHostAndPort } from "../lib/host-and-port.ts";
import { firstBytes } from "./first-bytes.ts";
import { canonicalIp, isLoopback, remoteIp } from "./ip-address.ts";
import { Networks } from "./networks.ts";
import { readProxyHeader } from "./proxy-header.ts";

interface Sender {
  readonly address: string;
  /** Null if the sender is not a trusted proxy, so that its `X-Forwarded-For` does not count. */
  readonly proxies: TrustedProxies | null;
}

/** Only for connections from trusted proxies. */
const senders = new WeakMap<Socket, Sender>();

/** How many entries of `X-Forwarded-For` are read, from the right. */
const hopsMax = 16;

export class TrustedProxies {
  /** Null for none, so that a member without proxies checks nothing. */
  readonly #networks: Networks | null;

  /** `cidrs`: such as `10.0.0.0/8`. */
  constructor(cidrs: readonly string[] = []) {
    this.#networks = cidrs.length === 0 ? null : new Networks(cidrs);
  }

  has(ip: string): boolean {
    return this.#networks?.has(ip) ?? false;
  }

  /**
   * Call it with each new connection from a trusted proxy. It removes the PROXY header, if there is one. It destroys the
   * socket if the header is invalid, or if the first bytes take longer than `timeoutMs`.
   */
  async readHeader(socket: Socket, timeoutMs: number): Promise<void> {
    const proxy = remoteIp(socket);
    const bytes = await firstBytes(socket, timeoutMs, (begin) => readProxyHeader(begin) !== "incomplete");
    const header = bytes === null ? "invalid" : readProxyHeader(bytes);
    if (header === "absent") return void senders.set(socket, { address: proxy, proxies: this });
    if (typeof header === "string") return void socket.destroy();
    socket.read(header.length);
    // What follows was written by the client, which may have forged `X-Forwarded-For`.
    const address = header.address === null ? null : namedBy(proxy, header.address);
    const isProxy = address !== null && this.has(address);
    senders.set(socket, { address: address ?? proxy, proxies: isProxy ? this : null });
  }
}

/** TLS wraps a connection in another socket, which has the same client. */
export function copyClientAddress(from: Socket, to: Socket): void {
  const sender = senders.get(from);
  if (sender !== undefined) senders.set(to, sender);
}

/** The IP address of the client of a connection, or of the request with these headers. */
export function clientAddress(socket: Socket, headers?: IncomingHttpHeaders): string {
  const sender = senders.get(socket);
  if (sender === undefined) return remoteIp(socket);
  const { proxies } = sender;
  let { address } = sender;
  const forwarded = headers?.["x-forwarded-for"];
  if (proxies === null || typeof forwarded !== "string") return address;
  // Each proxy appends the address that it sees. Everything to the left of the client's address may be forged.
  for (const entry of forwarded.split(",").slice(-hopsMax).toReversed()) {
    const named = namedBy(address, entry.trim());
    if (named === null) break;
    address = named;
    if (!proxies.has(address)) break;
  }
  return address;
}

/** Null unless `text` is an IP address. Some proxies add the port. */
function namedBy(proxy: string, text: string): string | null {
  const ip = isIPv4(text) ? text : (canonicalIp(text) ?? canonicalIp(parseHostAndPort(text)?.host ?? ""));
  if (ip === null) return null;
  const address = isIPv4(ip) ? ip : ipaddr.process(ip).toString();
  // The loopback address of another machine must not pass for this machine.
  return /^(?:127\.|::1$)/.test(address) && !isLoopback(proxy) ? proxy : address;
}
