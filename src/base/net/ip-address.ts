/** IP addresses: their canonical text, their bytes, and the address of a client. */

import { isIP } from "node:net";
import ipaddr from "ipaddr.js";

/** 4 or 16 bytes. Null for a host name. The zone of `fe80::1%eth0` is dropped. */
export function bytesOfIp(host: string): Buffer | null {
  const family = isIP(host);
  if (family === 0) return null;
  return Buffer.from(family === 4 ? host.split(".").map(Number) : parse(host).toByteArray());
}

/** The inverse of `bytesOfIp`. Throws unless there are 4 or 16 bytes. */
export function ipOfBytes(bytes: Uint8Array): string {
  return ipaddr.fromByteArray([...bytes]).toString();
}

/** One text for all spellings of an address (RFC 5952), without its zone. Null for a host name. */
export function canonicalIp(host: string): string | null {
  const family = isIP(host);
  if (family === 0) return null;
  return family === 4 ? host : parse(host).toString();
}

/**
 * The address of the other end, without a zone. A dual-stack socket reports an IPv4 client as `::ffff:10.0.0.7`, which
 * becomes `10.0.0.7`. Empty once the socket is closed.
 */
export function remoteIp({ remoteAddress = "" }: { readonly remoteAddress?: string | undefined }): string {
  // Every request asks, and nearly all come over IPv4.
  if (!remoteAddress.includes(":")) return remoteAddress;
  return withoutZone(remoteAddress).replace(/^::ffff:(?=\d+\.)/, "");
}

/** Whether a host, without brackets, leads to the machine that connects to it. */
export function isLoopback(host: string): boolean {
  return (
    host === "localhost" || (isIP(host) !== 0 && ipaddr.process(withoutZone(host)).range() === "loopback")
  );
}

function parse(ip: string): ipaddr.IPv4 | ipaddr.IPv6 {
  // ipaddr.js reads `::1.2.3.4` as `::ffff:1.2.3.4`, which is another address.
  return ipaddr.parse(withoutZone(ip).replace(/^::(?=\d+\.)/, "0::"));
}

function withoutZone(ip: string): string {
  return ip.replace(/%.*$/, "");
}
