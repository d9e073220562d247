/** Forwards DNS queries to the members, and gives their last answers while no member can answer (RFC 8767). */

import { decode } from "dns-packet";
import { within } from "../../cluster/runtime/node-runtime.ts";
import { isQuery, type Origin } from "../../base/net/dns-server.ts";
import type { Logger } from "../../base/observability/logger.ts";
import { NoResponse, type Members } from "./contract.ts";

/** RFC 1035, 4.1.1. */
const codes = { done: 0, malformed: 1, failed: 2, unknownName: 3, notImplemented: 4, refused: 5 } as const;
const flags = { response: 0x8000, operation: 0x7800, truncated: 0x0200, recursion: 0x0100, code: 0x000f };
const headerBytes = 12;
/** A member ends its response with such a record, without options, if the query has one. */
const ednsBytes = 11;
const queryBytesMax = 4_096;

const openQueriesMax = 256;
/** Just below the 2 s after which many resolvers give up (RFC 8767, 5). */
const patienceMs = 1_800;
const lastAnswers = { bytesMax: 4 * 1024 * 1024, bytesForEach: 512, ageMsMax: 86_400_000 };

interface Query {
  /** The header and the question. */
  readonly head: Buffer;
  readonly key: string;
  /** Null without EDNS. */
  readonly offeredBytes: number | null;
}

export class DnsForwarder {
  readonly #members: Members;
  readonly #logger: Logger;
  /** The oldest first. As text, because a small Buffer keeps a whole pool alive. */
  readonly #last = new Map<string, { readonly answer: string; readonly atMs: number }>();
  #lastBytes = 0;
  #open = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #isAway = false;

  constructor(members: Members, logger: Logger) {
    this.#members = members;
    this.#logger = logger;
  }

  /** `token` is null for a caller that may not ask. */
  async respond(message: Buffer, { transport }: Origin, token: string | null): Promise<Buffer | null> {
    if (!isQuery(message)) return null;
    const query = readQuery(message);
    if (query === null) return withoutRecords(message.subarray(0, headerBytes), codes.malformed);
    if (message.readUInt16BE(2) & flags.operation) return withoutRecords(query.head, codes.notImplemented);
    if (token === null) return withoutRecords(query.head, codes.refused);

    const path = `/dns-query?stale&dns=${message.toString("base64url")}&udp=${transport === "udp"}`;
    const asked = this.#open < openQueriesMax ? this.#ask(query, path, token) : null;
    const fresh = asked && (await within(patienceMs, asked));
    if (asked !== null) this.#isAway = fresh === null;
    const last = fresh === null && this.#isAway ? this.#lastAnswer(query, transport) : null;
    return fresh ?? last ?? (await asked) ?? withoutRecords(query.head, codes.failed);
  }

  /** Null if no member can answer. */
  async #ask(query: Query, path: string, token: string): Promise<Buffer | null> {
    this.#open += 1;
    try {
      const { status, body } = await this.#members.send({ method: "GET", path, token });
      if (status >= 500) return null;
      if (status === 429) return withoutRecords(query.head, codes.failed);
      this.#forget(query.key);
      if (status === 200 && body.length >= headerBytes) {
        this.#keep(query, body);
        return body;
      }
      this.#warn(status, body);
      return withoutRecords(query.head, codes.refused);
    } catch (error) {
      if (!(error instanceof NoResponse)) this.#logger.error({ err: error }, "DNS query failed");
      return null;
    } finally {
      this.#open -= 1;
    }
  }

  /** A DNS response cannot say why. */
  #warn(status: number, body: Buffer): void {
    if (performance.now() < this.#warnedAtMs + 60_000) return;
    this.#warnedAtMs = performance.now();
    this.#logger.warn(
      { status, why: body.toString("utf8", 0, 300).trim() },
      "a member refused a DNS query: it needs acl.tokens.dns, acl.tokens.default or anonymous grants",
    );
  }

  #keep({ key, offeredBytes }: Query, response: Buffer): void {
    const code = response.readUInt16BE(2) & flags.code;
    if (code !== codes.done && code !== codes.unknownName) return;
    // Without EDNS, it suits every client.
    const plain = Buffer.from(offeredBytes === null ? response : response.subarray(0, -ednsBytes));
    if (offeredBytes !== null) plain.writeUInt16BE(plain.readUInt16BE(10) - 1, 10);
    this.#last.set(key, { answer: plain.toString("latin1"), atMs: Date.now() });
    this.#lastBytes += plain.length + lastAnswers.bytesForEach;
    for (const oldest of this.#last.keys()) {
      if (this.#lastBytes <= lastAnswers.bytesMax) break;
      this.#forget(oldest);
    }
  }

  #forget(key: string): void {
    const kept = this.#last.get(key);
    if (kept === undefined) return;
    this.#last.delete(key);
    this.#lastBytes -= kept.answer.length + lastAnswers.bytesForEach;
  }

  #lastAnswer({ head, key, offeredBytes }: Query, transport: Origin["transport"]): Buffer | null {
    const kept = this.#last.get(key);
    if (kept === undefined || Date.now() - kept.atMs > lastAnswers.ageMsMax) return null;
    if (transport === "udp" && kept.answer.length > Math.max(512, offeredBytes ?? 0))
      return withoutRecords(head, flags.truncated);
    const answer = Buffer.from(kept.answer, "latin1");
    // Resolvers compare the id, and the name with its case.
    head.copy(answer, 0, 0, 2);
    head.copy(answer, headerBytes, headerBytes);
    // TCP would give no more records than these.
    const keptFlags = answer.readUInt16BE(2) & ~(flags.truncated | flags.recursion);
    answer.writeUInt16BE(keptFlags | (head.readUInt16BE(2) & flags.recursion), 2);
    return answer;
  }
}

/** Null unless it has one question, with an uncompressed name. */
function readQuery(message: Buffer): Query | null {
  if (message.length > queryBytesMax || message.readUInt16BE(4) !== 1) return null;
  try {
    const { questions = [], additionals = [] } = decode(message);
    const { name, type, class: kind } = questions[0]!;
    const nameEnd = headerBytes + (name === "." ? 0 : Buffer.byteLength(name) + 1);
    if (message[nameEnd] !== 0) return null;
    return {
      head: message.subarray(0, nameEnd + 5),
      key: `${name.toLowerCase()} ${type} ${kind}`,
      offeredBytes: additionals.find((record) => record.type === "OPT")?.udpPayloadSize ?? null,
    };
  } catch {
    return null;
  }
}

/** `bits`: a code, or a flag. */
function withoutRecords(head: Buffer, bits: number): Buffer {
  const response = Buffer.from(head).fill(0, 4, headerBytes);
  response.writeUInt16BE(
    flags.response | (head.readUInt16BE(2) & (flags.operation | flags.recursion)) | bits,
    2,
  );
  response.writeUInt16BE(Number(head.length > headerBytes), 4);
  return response;
}
