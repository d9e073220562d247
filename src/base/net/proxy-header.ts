/**
 * The header that a proxy sends before the bytes of its client, in versions 1 and 2 of the PROXY protocol:
 * https://www.haproxy.org/download/2.8/doc/proxy-protocol.txt
 */

import { isIP } from "node:net";
import { ipOfBytes } from "./ip-address.ts";

export interface ProxyHeader {
  /** In bytes. */
  readonly length: number;
  /** The IP address of the client. Null if the proxy names none, as in its own health checks. */
  readonly address: string | null;
}

type Reading = ProxyHeader | "absent" | "incomplete" | "invalid";

const textSignature = Buffer.from("PROXY ");
const binarySignature = Buffer.from("\r\n\r\n\0\r\nQUIT\n");

/** The limit of the specification. */
const textBytesMax = 107;
/** The specification allows 64 KiB of extensions. The usual ones, such as facts about TLS, are far shorter. */
const binaryBytesMax = 4_096;
/** The signature, the command, the address family, and the length of the rest. */
const binaryHeadBytes = 16;

/** `bytes`: what a connection has sent so far. The result is `incomplete` only for a bounded length. */
export function readProxyHeader(bytes: Buffer): Reading {
  if (mayBeginWith(bytes, textSignature)) return readText(bytes);
  return mayBeginWith(bytes, binarySignature) ? readBinary(bytes) : "absent";
}

function mayBeginWith(bytes: Buffer, signature: Buffer): boolean {
  return bytes.subarray(0, signature.length).equals(signature.subarray(0, bytes.length));
}

function readText(bytes: Buffer): Reading {
  const text = bytes.toString("latin1", 0, textBytesMax);
  const end = text.indexOf("\r\n");
  if (end === -1) return text.length < textBytesMax ? "incomplete" : "invalid";
  const [line, length] = [text.slice(0, end), end + 2];
  if (/^PROXY UNKNOWN(?: |$)/.test(line)) return { length, address: null };
  const [, family, address = ""] = /^PROXY TCP([46]) (\S+) \S+ \d{1,5} \d{1,5}$/.exec(line) ?? [];
  return isIP(address) === Number(family) ? { length, address } : "invalid";
}

const commands = { local: 0x20, proxy: 0x21 } as const;

/** By address family: IPv4 and IPv6. */
const addressBytes = new Map([
  [1, 4],
  [2, 16],
]);

function readBinary(bytes: Buffer): Reading {
  if (bytes.length < binaryHeadBytes) return "incomplete";
  const command = bytes.readUInt8(12);
  const length = binaryHeadBytes + bytes.readUInt16BE(14);
  if ((command !== commands.local && command !== commands.proxy) || length > binaryBytesMax) return "invalid";
  if (bytes.length < length) return "incomplete";
  const size = addressBytes.get(bytes.readUInt8(13) >> 4);
  if (command === commands.local || size === undefined) return { length, address: null };
  // The addresses of source and destination, and their ports.
  if (length < binaryHeadBytes + 2 * size + 4) return "invalid";
  return { length, address: ipOfBytes(bytes.subarray(binaryHeadBytes, binaryHeadBytes + size)) };
}
