/**
 * Encoded lists: one for each query, valid while what it lists has the same revision. Large ones are compressed for
 * clients that accept it. Bounded by size; the list that was not used for longest is dropped first.
 *
 * Encoding each time would cost much more processor time a request: 110 µs instead of 40 for a list of 30
 * instances, 690 instead of 65 for 300.
 */

import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { gzipSync } from "node:zlib";
import { LRUCache } from "lru-cache";
import type { Caller } from "../serving/contract.ts";
import { takesGzip } from "./accept.ts";

interface EncodedList {
  readonly body: string | Uint8Array;
  readonly headers: Readonly<Record<string, string>>;
  /** A strong validator: equal exactly when the bytes are. */
  readonly etag: string;
}

/** Smaller lists are sent as they are: the client would spend more time on them than the network saves. */
const compressedFromBytes = 8 * 1024;

/**
 * Node sends a string in one write with the headers, and bytes in a second one. That is a seventh of the processor
 * time of a request. Beyond 16 KiB with the headers, libuv has to allocate memory for a string, and bytes are faster.
 */
const stringBytesMax = 15 * 1024;

export const answerCacheBytesMax = 32 * 1024 * 1024;

/** What an entry costs beside its bytes and its key, roughly: the tag and the map's own memory. */
const entryOverheadBytes = 512;

interface Entry extends EncodedList {
  readonly revision: number;
  readonly cost: number;
}

/**
 * The response to `query` at `revision`, compressed if the request accepts that. Calls `encode` unless the response is
 * known. Tokens that see different services never share one.
 */
export function encodedOnce(
  { caller, exchange }: { readonly caller: Caller; readonly exchange: { readonly request: IncomingMessage } },
  query: string,
  revision: number,
  encode: () => string,
): EncodedList {
  const { scope } = caller.rights;
  const key = scope === "" ? query : JSON.stringify([query, scope]);
  return caller.core.shared(AnswersOfMember).answer(exchange.request, key, revision, encode);
}

export class AnswerCache {
  readonly #entries: LRUCache<string, Entry>;

  constructor(bytesMax = answerCacheBytesMax) {
    this.#entries = new LRUCache({ maxSize: bytesMax, sizeCalculation: ({ cost }) => cost });
  }

  answer(request: IncomingMessage, query: string, revision: number, encode: () => string): EncodedList {
    const mayCompress = takesGzip(request);
    const key = mayCompress ? `${query} gzip` : query;
    const known = this.#entries.get(key);
    if (known?.revision === revision) return known;
    const entry = newEntry(key, revision, mayCompress, encode());
    this.#entries.set(key, entry);
    return entry;
  }
}

class AnswersOfMember extends AnswerCache {
  constructor() {
    super(answerCacheBytesMax);
  }
}

function newEntry(key: string, revision: number, mayCompress: boolean, json: string): Entry {
  const plain = Buffer.from(json);
  const isCompressed = mayCompress && plain.length >= compressedFromBytes;
  // The default level takes three times as long, for a tenth less.
  const bytes = isCompressed ? gzipSync(plain, { level: 1 }) : plain;
  // The digest tells apart two clusters at the same address that have reached the same revision.
  const digest = createHash("sha256").update(bytes).digest("base64url").slice(0, 22);
  return {
    body: !isCompressed && bytes.length <= stringBytesMax ? json : bytes,
    headers: { Vary: "Accept-Encoding", ...(isCompressed ? { "Content-Encoding": "gzip" } : {}) },
    etag: `"${revision}-${digest}"`,
    revision,
    cost: bytes.length + 2 * key.length + entryOverheadBytes,
  };
}
