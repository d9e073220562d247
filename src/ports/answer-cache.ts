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
import { preferred } from "./accept.ts";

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

export class AnswerCache {
  readonly #entries = new Map<string, Entry>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax = answerCacheBytesMax) {
    this.#bytesMax = bytesMax;
  }

  /**
   * The answer to `query` at `revision`, compressed if the request accepts that. Calls `encode` unless it is known.
   */
  answer(request: IncomingMessage, query: string, revision: number, encode: () => string): EncodedList {
    const takesGzip = preferred(request.headers["accept-encoding"], ["gzip"]) !== null;
    const key = takesGzip ? `${query} gzip` : query;
    const known = this.#entries.get(key);
    if (known !== undefined) this.#drop(key, known);
    const entry = known?.revision === revision ? known : newEntry(key, revision, takesGzip, encode());
    this.#keep(key, entry);
    return entry;
  }

  #keep(key: string, entry: Entry): void {
    if (entry.cost > this.#bytesMax) return;
    this.#entries.set(key, entry);
    this.#bytes += entry.cost;
    for (const [oldest, { cost }] of this.#entries) {
      if (this.#bytes <= this.#bytesMax) return;
      this.#entries.delete(oldest);
      this.#bytes -= cost;
    }
  }

  #drop(key: string, entry: Entry): void {
    this.#entries.delete(key);
    this.#bytes -= entry.cost;
  }
}

function newEntry(key: string, revision: number, takesGzip: boolean, json: string): Entry {
  const plain = Buffer.from(json);
  const isCompressed = takesGzip && plain.length >= compressedFromBytes;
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
