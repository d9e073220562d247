/** Forwards DNS queries to the members, and gives their last answers while no member can answer (RFC 8767). */

import { LRUCache } from "lru-cache";
import { within } from "../../cluster/runtime/node-runtime.ts";
import { shuffled } from "../../base/lib/shuffled.ts";
import {
  codeOf,
  codes,
  decodePacket,
  fitting,
  isQuery,
  readQuery,
  responseTo,
  type Query,
} from "../../base/net/dns-message.ts";
import type { Origin } from "../../base/net/dns-server.ts";
import type { Logger } from "../../base/observability/logger.ts";
import { NoResponse, type Members } from "./contract.ts";

const openQueriesMax = 256;
/** Just below the 2 s after which many resolvers give up (RFC 8767, 5). */
const patienceMs = 1_800;
const lastAnswers = { bytesMax: 4 * 1024 * 1024, bytesForEach: 512, ageMsMax: 86_400_000 };

export class DnsForwarder {
  readonly #members: Members;
  readonly #logger: Logger;
  /** Responses as text, because a small Buffer keeps a whole pool alive. */
  readonly #last = new LRUCache<string, { readonly response: string; readonly atMs: number }>({
    maxSize: lastAnswers.bytesMax,
    sizeCalculation: ({ response }) => response.length + lastAnswers.bytesForEach,
  });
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
    const query = readQuery(message, transport);
    if (Buffer.isBuffer(query)) return query;
    if (token === null) return responseTo(query, codes.refused);

    const path = `/dns-query?stale&dns=${message.toString("base64url")}&udp=${transport === "udp"}`;
    const asked = this.#open < openQueriesMax ? this.#ask(query, path, token) : null;
    const fresh = asked && (await within(patienceMs, asked));
    if (asked !== null) this.#isAway = fresh === null;
    const last = fresh === null && this.#isAway ? this.#lastAnswer(query) : null;
    return fresh ?? last ?? (await asked) ?? responseTo(query, codes.failed);
  }

  /** Null if no member can answer. */
  async #ask(query: Query, path: string, token: string): Promise<Buffer | null> {
    this.#open += 1;
    try {
      const { status, body } = await this.#members.send({ method: "GET", path, token });
      if (status >= 500) return null;
      if (status === 429) return responseTo(query, codes.failed);
      this.#last.delete(keyOf(query));
      if (status === 200 && body.length >= query.head.length) {
        if (codeOf(body) === codes.done || codeOf(body) === codes.unknownName)
          this.#last.set(keyOf(query), { response: body.toString("latin1"), atMs: Date.now() });
        return body;
      }
      this.#warn(status, body);
      return responseTo(query, codes.refused);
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

  /** Each client gets its own selection and order, in its own size. */
  #lastAnswer(query: Query): Buffer | null {
    const kept = this.#last.get(keyOf(query));
    if (kept === undefined || Date.now() - kept.atMs > lastAnswers.ageMsMax) return null;
    const response = Buffer.from(kept.response, "latin1");
    const { answers = [], authorities = [], additionals = [] } = decodePacket(response) ?? {};
    // Members of 1.4.0 give the addresses of a host name after a CNAME.
    const asked = answers.filter(({ type }) => type === query.question.type);
    const offers = shuffled(asked.length > 0 ? asked : answers, Math.random).map((answer) => ({ answer }));
    const { taken, isTruncated } = fitting(query, offers);
    const addresses = additionals.filter(({ type }) => type !== "OPT");
    return responseTo(query, codeOf(response), {
      answers: taken.map(({ answer }) => answer),
      isTruncated,
      authorities,
      additionals: Map.groupBy(addresses, ({ name }) => name).values(),
    });
  }
}

function keyOf({ question }: Query): string {
  return `${question.name.toLowerCase()} ${question.type} ${question.class}`;
}
