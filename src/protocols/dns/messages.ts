/** Turns the bytes of a query into those of its response: refuses invalid queries, and truncates long answers. */

import {
  AUTHORITATIVE_ANSWER,
  decode,
  encode,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE,
  type Answer,
  type DecodedPacket,
  type Packet,
  type Question,
} from "dns-packet";
import { RollcallError } from "../../base/lib/errors.ts";
import { isQuery, type Origin } from "../../base/net/dns-server.ts";
import type { Identity } from "../../serving/access/identity.ts";
import type { Caller, ServingCore } from "../../serving/contract.ts";
import { policies } from "../../serving/policy.ts";
import { datagram } from "../../serving/request.ts";
import { domainOf } from "./names.ts";
import { recordsFor, startOfAuthority, type Records } from "./records.ts";

export interface DnsOptions {
  readonly core: ServingCore;
  /** Names outside of these are refused. In lower case. */
  readonly domains: readonly string[];
  /** May stand before the domain: `web.service.dc1.consul`. */
  readonly datacenter: string;
}

/** RFC 1035, 4.1.1. */
const codes = { done: 0, malformed: 1, failed: 2, unknownName: 3, notImplemented: 4, refused: 5 } as const;

/** For the metrics. Other codes count as 400. */
const httpStatuses: Readonly<Record<number, number>> = {
  [codes.done]: 200,
  [codes.unknownName]: 404,
};

const codeBits = 0x000f;
const headerBytes = 12;
/** The bits of the operation in the flags of the header. */
const operationBits = 0x7800;
/** The size that every client accepts over UDP (RFC 1035, 4.2.1), and the largest payload of a datagram. */
const udpBytes = { min: 512, max: 65_507 } as const;
const tcpBytesMax = 65_535;
/** The most instances in one response. */
const instancesMax = 1_000;
/** An A record with a compressed name. No record is shorter. */
const recordBytesMin = 16;
/** A compressed name that stands for the name in the question (RFC 1035, 4.1.4). */
const questionPointer = Buffer.from([0xc0, headerBytes]);

/** Announces how much may be sent to this server over UDP (RFC 6891). */
const ownEdns: Answer = {
  type: "OPT",
  name: ".",
  udpPayloadSize: 1_232,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
};

/**
 * Without a leader, answers come from this member's own state, but not forever: DNS cannot report their age.
 * Milliseconds.
 */
const staleMsMax = 3_600_000;
/** A member that has just started catches up first. Clients ask another server after a few seconds. */
const waitMs = 2_000;

/** Null: no response, because the message is not a query, or after a bug. */
export async function respond(
  message: Buffer,
  from: Origin,
  reader: Identity,
  options: DnsOptions,
): Promise<Buffer | null> {
  if (!isQuery(message)) return null;
  const { core } = options;
  let response: Buffer | null = null;
  const request = datagram("dns", from.transport, from.address, reader, (thrown) => {
    if (!(thrown instanceof RollcallError)) return core.reportBug("DNS query failed", thrown);
    const question = decodePacket(message)?.questions?.find(({ name }) => isPlain(name));
    response = encode(
      responseTo(message, thrown.code === "forbidden" ? codes.refused : codes.failed, question),
    );
  });
  await core.serve(request, policies.discover, async (caller) => {
    response = await responseFor(caller, message, from, options);
    request.status = httpStatuses[response.readUInt16BE(2) & codeBits] ?? 400;
  });
  return response;
}

export async function responseFor(
  caller: Caller,
  message: Buffer,
  from: Pick<Origin, "transport">,
  { domains, datacenter }: Omit<DnsOptions, "core">,
): Promise<Buffer> {
  const query = decodePacket(message);
  const [question, ...others] = query?.questions ?? [];
  if (query === null || question === undefined || others.length > 0 || !isPlain(question.name))
    return encode(responseTo(message, codes.malformed));
  const refuse = (code: number): Buffer => encode(responseTo(message, code, question));

  if (operationOf(message) !== 0) return refuse(codes.notImplemented);
  const domain = domainOf(question.name, domains);
  if (domain === null || question.class !== "IN") return refuse(codes.refused);
  await caller.read({ waitMs, maxStaleMs: staleMsMax });

  const edns = query.additionals?.find((record) => record.type === "OPT");
  // HAProxy never retries over TCP, and removes every server that a response lacks. So the whole offered size is used.
  const offered = Math.min(Math.max(edns?.udpPayloadSize ?? 0, udpBytes.min), udpBytes.max);
  const bytesMax = from.transport === "udp" ? offered : tcpBytesMax;
  const records = await recordsFor({
    question,
    domain,
    datacenter,
    caller,
    instancesMax: Math.min(instancesMax, Math.ceil(bytesMax / recordBytesMin)),
  });
  const head = encode({
    ...responseTo(message, records.isKnown ? codes.done : codes.unknownName, question),
    authorities: records.answers.length === 0 ? [startOfAuthority(domain)] : [],
  });
  return withRecords(head, records, edns === undefined ? [] : [encodeRecord(ownEdns)], bytesMax);
}

export function decodePacket(message: Buffer): DecodedPacket | null {
  try {
    return decode(message);
  } catch {
    return null;
  }
}

/** Others could not be encoded as they came. No name of ours has any. */
function isPlain(name: string): boolean {
  return /^[\x21-\x7e]+$/.test(name);
}

/** 0 for a query. */
function operationOf(message: Buffer): number {
  return (message.readUInt16BE(2) & operationBits) >> 11;
}

function responseTo(message: Buffer, code: number, question?: Question): Packet {
  const kept = message.readUInt16BE(2) & (operationBits | RECURSION_DESIRED);
  return {
    type: "response",
    id: message.readUInt16BE(0),
    flags: kept | AUTHORITATIVE_ANSWER | code,
    questions: question === undefined ? [] : [question],
  };
}

/**
 * Appends as many records as fit, and then `last`. If an answer does not fit, the response is marked as truncated.
 * Additional records may always be left out (RFC 2181, 9).
 */
function withRecords(head: Buffer, records: Records, last: readonly Buffer[], bytesMax: number): Buffer {
  let left = last.reduce((bytes, { length }) => bytes - length, bytesMax - head.length);
  const take = (all: readonly Answer[], encoded: (record: Answer) => Buffer): Buffer[] => {
    const taken = [];
    for (const record of all) {
      const bytes = encoded(record);
      left -= bytes.length;
      if (left < 0) break;
      taken.push(bytes);
    }
    return taken;
  };
  const answers = take(records.answers, (record) =>
    record.name === records.answers[0]!.name ? encodeAnswer(record) : encodeRecord(record),
  );
  const additionals = [...take(records.additionals, encodeRecord), ...last];
  const response = Buffer.concat([head, ...answers, ...additionals]);
  if (answers.length < records.answers.length)
    response.writeUInt16BE(head.readUInt16BE(2) | TRUNCATED_RESPONSE, 2);
  response.writeUInt16BE(answers.length, 6);
  response.writeUInt16BE(additionals.length, 10);
  return response;
}

function encodeRecord(record: Answer): Buffer {
  return encode({ answers: [record] }).subarray(headerBytes);
}

/** For a record with the name of the question, as the first answer has. dns-packet cannot compress names, and writes the root as one byte. */
function encodeAnswer(record: Answer): Buffer {
  return Buffer.concat([questionPointer, encodeRecord({ ...record, name: "." }).subarray(1)]);
}
