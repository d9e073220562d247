/** Reads a DNS query, and writes a response of the size that its client takes. */

import {
  AUTHORITATIVE_ANSWER,
  decode,
  DNSSEC_OK,
  encode,
  encodingLength,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE,
  type Answer,
  type DecodedPacket,
  type OptAnswer,
  type Question,
} from "dns-packet";

/** RFC 1035, 4.1.1, and RFC 6891, 9. */
export const codes = {
  done: 0,
  malformed: 1,
  failed: 2,
  unknownName: 3,
  notImplemented: 4,
  refused: 5,
  badVersion: 16,
} as const;

export type Transport = "udp" | "tcp";

export interface Query {
  /** The header and the question, as they came: resolvers compare the name with its case. */
  readonly head: Buffer;
  readonly question: Question;
  readonly edns: OptAnswer | undefined;
  readonly transport: Transport;
}

export interface Records {
  /** As `fitting` has chosen them. */
  readonly answers?: readonly Answer[];
  /** Whether TCP would give more answers. */
  readonly isTruncated?: boolean;
  readonly authorities?: readonly Answer[];
  /** In groups that are sent whole or not at all (RFC 2181, 9). */
  readonly additionals?: Iterable<readonly Answer[]>;
}

const headerBytes = 12;
const codeBits = 0x000f;
const operationBits = 0x7800;
const responseBit = 0x8000;
/** Our OPT record, which has no options. */
const ednsBytes = 11;
/** No valid query is longer. */
export const queryBytesMax = 4_096;
/** The size that every client accepts over UDP (RFC 1035, 4.2.1), and the largest payload of a datagram. */
const udpBytes = { min: 512, max: 65_507 } as const;
const tcpBytesMax = 65_535;
/** Compression reaches only names before this place. systemd-resolved 252 drops a response that repeats a later one. */
const additionalsEndMax = 0x4000;
export const answersMax = 1_000;
/**
 * BIND fails on more records of one type (`max-records-per-type`). Like other resolvers that cache for many clients, it
 * always asks for DNSSEC. Programs that need the whole list, such as Prometheus and HAProxy, never do.
 */
const answersForResolversMax = 100;
/** A compressed name that stands for the name in the question (RFC 1035, 4.1.4). */
const questionPointer = Buffer.from([0xc0, headerBytes]);

/** Other messages get no response: a response to a response could go back and forth forever. */
export function isQuery(message: Buffer): boolean {
  return message.length >= headerBytes && message.readUInt16BE(2) < responseBit;
}

export function codeOf(response: Buffer): number {
  return response.readUInt16BE(2) & codeBits;
}

export function decodePacket(message: Buffer): DecodedPacket | null {
  try {
    return decode(message);
  } catch {
    return null;
  }
}

/** For a message that `isQuery`. Gives the response instead if nobody can answer it. */
export function readQuery(message: Buffer, transport: Transport): Query | Buffer {
  const packet = message.length > queryBytesMax ? null : decodePacket(message);
  const [question, ...others] = packet?.questions ?? [];
  const edns = packet?.additionals?.find((record) => record.type === "OPT");
  const head = question === undefined || others.length > 0 ? null : headOf(message, question);
  if (question === undefined || head === null)
    return responseTo({ head: message.subarray(0, headerBytes), edns, transport }, codes.malformed);
  const query = { head, question, edns, transport };
  if (message.readUInt16BE(2) & operationBits) return responseTo(query, codes.notImplemented);
  return edns === undefined || edns.ednsVersion === 0 ? query : responseTo(query, codes.badVersion);
}

/** Null if the name is compressed, or has characters that no name of ours has. */
function headOf(message: Buffer, { name }: Question): Buffer | null {
  const nameEnd = headerBytes + (name === "." ? 0 : name.length + 1);
  return /^[\x21-\x7e]+$/.test(name) && message[nameEnd] === 0 ? message.subarray(0, nameEnd + 5) : null;
}

/** The first of `offers` that fit into the response. Each has an answer with the name of the question. */
export function fitting<Offer extends { readonly answer: Answer }>(
  query: Query,
  offers: Iterable<Offer>,
): { readonly taken: Offer[]; readonly isTruncated: boolean } {
  const countMax = query.edns?.flag_do ? answersForResolversMax : answersMax;
  const taken: Offer[] = [];
  let left = roomIn(query);
  for (const offer of offers) {
    if (taken.length === countMax) break;
    left -= encodingLength({ answers: [{ ...offer.answer, name: "." }] }) - headerBytes + 1;
    if (left < 0) return { taken, isTruncated: query.transport === "udp" };
    taken.push(offer);
  }
  return { taken, isTruncated: false };
}

/** The bytes for records. HAProxy never retries over TCP, so the whole offered size is used. */
function roomIn({ head, edns, transport }: Omit<Query, "question">): number {
  const offered = Math.min(Math.max(edns?.udpPayloadSize ?? 0, udpBytes.min), udpBytes.max);
  return (transport === "udp" ? offered : tcpBytesMax) - head.length - (edns === undefined ? 0 : ednsBytes);
}

export function responseTo(query: Omit<Query, "question">, code: number, records: Records = {}): Buffer {
  const { head, edns } = query;
  const answers = (records.answers ?? []).map(encodeAnswer);
  let left = Math.min(roomIn(query), additionalsEndMax - head.length) - bytesOf(answers);
  const whileRoom = (groups: Iterable<readonly Answer[]>): Buffer[] => {
    const taken = [];
    for (const group of groups) {
      const encoded = group.map(encodeRecord);
      left -= bytesOf(encoded);
      if (left < 0) break;
      taken.push(...encoded);
    }
    return taken;
  };
  const authorities = whileRoom([records.authorities ?? []]);
  const additionals = whileRoom(records.additionals ?? []);
  if (edns !== undefined) additionals.push(encodeRecord(ownEdns(edns, code)));

  const response = Buffer.concat([head, ...answers, ...authorities, ...additionals]);
  const kept = head.readUInt16BE(2) & (operationBits | RECURSION_DESIRED);
  // glibc takes an empty response for a failure unless it is authoritative.
  const flags = responseBit | AUTHORITATIVE_ANSWER | (records.isTruncated ? TRUNCATED_RESPONSE : 0);
  response.writeUInt16BE(kept | flags | (code & codeBits), 2);
  response.writeUInt16BE(Number(head.length > headerBytes), 4);
  response.writeUInt16BE(answers.length, 6);
  response.writeUInt16BE(authorities.length, 8);
  response.writeUInt16BE(additionals.length, 10);
  return response;
}

/** Announces how much may be sent to this server over UDP (RFC 6891), and repeats the flag for DNSSEC (RFC 3225). */
function ownEdns({ flag_do }: OptAnswer, code: number): OptAnswer {
  return {
    type: "OPT",
    name: ".",
    udpPayloadSize: 1_232,
    extendedRcode: code >> 4,
    ednsVersion: 0,
    flags: flag_do ? DNSSEC_OK : 0,
    flag_do,
    options: [],
  };
}

function bytesOf(records: readonly Buffer[]): number {
  return records.reduce((bytes, { length }) => bytes + length, 0);
}

function encodeRecord(record: Answer): Buffer {
  return encode({ answers: [record] }).subarray(headerBytes);
}

/** dns-packet cannot compress names, and writes the root as one byte. */
function encodeAnswer(record: Answer): Buffer {
  return Buffer.concat([questionPointer, encodeRecord({ ...record, name: "." }).subarray(1)]);
}
