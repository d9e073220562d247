/**
 * Encoded lists: one for each query, valid while what it lists has the same revision. Large ones are compressed for
 * clients that accept it. A list of many services is built from pieces, each valid while its service has the same
 * revision. Lists and pieces share one bound in bytes, and the one that was not used for longest is dropped first.
 *
 * Encoding each time would cost much more processor time a request: 110 µs instead of 40 for a list of 30
 * instances, 690 instead of 65 for 300.
 */

import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { LRUCache } from "lru-cache";
import type { LongText } from "../../../base/lib/long-text.ts";
import type { Steps } from "../../../base/lib/steps.ts";
import type { Caller } from "../../contract.ts";
import { inTurns } from "../../long-work.ts";
import { takesGzip } from "./accept.ts";
import { lengthOf, type Body } from "./response.ts";
import { bodyOf } from "./long-response.ts";

export interface List {
  /** Names the list, and everything that decides what is in it. */
  readonly query: string;
  /** The current revision. */
  revision(): number;
  /** Must read the state before the first step of its text has ended. The text then belongs to `revision()`. */
  encode(piece: Piece): LongText;
}

/** The text of one service at one revision. `name` has the service, and whatever else decides the text. */
export type Piece = (name: string, revision: number, encode: () => LongText) => LongText;

interface EncodedList {
  readonly body: Body;
  readonly headers: Readonly<Record<string, string>>;
  /** A strong validator: equal exactly when the bytes are. */
  readonly etag: string;
  /** Not older than the revision at the time of the request. */
  readonly revision: number;
}

interface EncodedPiece {
  readonly body: Buffer;
  readonly revision: number;
}

export const answerCacheBytesMax = 64 * 1024 * 1024;

/** What an entry costs beside its bytes and its key, roughly: the tag and the map's own memory. */
const entryOverheadBytes = 512;

/** A piece is copied in one step. A service with a longer text is encoded each time. */
const pieceCharsMax = 4 * 1024 * 1024;

/** The list, compressed if the request accepts that. Tokens that see different services never share one. */
export function encodedOnce(
  { caller, exchange }: { readonly caller: Caller; readonly exchange: { readonly request: IncomingMessage } },
  list: List,
): Promise<EncodedList> {
  const { scope } = caller.rights;
  const scoped = scope === "" ? list : { ...list, query: JSON.stringify([list.query, scope]) };
  return caller.core.shared(AnswersOfMember).answer(exchange.request, scoped);
}

export class AnswerCache {
  readonly #entries: LRUCache<string, EncodedList | EncodedPiece>;
  readonly #building = new Map<string, Promise<EncodedList>>();

  constructor(bytesMax = answerCacheBytesMax) {
    this.#entries = new LRUCache({
      maxSize: bytesMax,
      sizeCalculation: ({ body }, key) => costOf(key, body),
    });
  }

  /** A query is built once at a time. All requests that come too late for that build share the next one. */
  async answer(request: IncomingMessage, list: List): Promise<EncodedList> {
    const mayCompress = takesGzip(request);
    const key = `${mayCompress ? "gzip" : "plain"} ${list.query}`;
    const wanted = list.revision();
    const known = this.#entries.get(key);
    if (known?.revision === wanted) return known as EncodedList;
    for (let other = this.#building.get(key); other !== undefined; other = this.#building.get(key)) {
      const built = await other;
      if (built.revision >= wanted) return built;
    }
    const building = inTurns(this.#build(key, list, mayCompress)).finally(() => this.#building.delete(key));
    this.#building.set(key, building);
    return building;
  }

  *#build(key: string, list: List, mayCompress: boolean): Steps<EncodedList> {
    const revision = list.revision();
    // A list that is larger than the cache would otherwise push out each of its pieces before it needs it again.
    const room = { bytes: this.#entries.maxSize * 0.75 };
    const text = list.encode((name, at, encode) => this.#piece(`piece ${name}`, at, encode, room));
    const { body, isCompressed } = yield* bodyOf(text, mayCompress);
    // The digest tells apart two clusters at the same address that have reached the same revision.
    const digest = createHash("sha256");
    for (const chunk of [body].flat()) {
      digest.update(chunk);
      yield;
    }
    const encoded = {
      body,
      headers: { Vary: "Accept-Encoding", ...(isCompressed ? { "Content-Encoding": "gzip" } : {}) },
      etag: `"${revision}-${digest.digest("base64url").slice(0, 22)}"`,
      revision,
    };
    // It does not push out its own pieces either.
    if (costOf(key, body) <= room.bytes + this.#entries.maxSize * 0.25) this.#entries.set(key, encoded);
    else this.#entries.delete(key);
    return encoded;
  }

  *#piece(key: string, revision: number, encode: () => LongText, room: { bytes: number }): LongText {
    const known = this.#entries.get(key) as EncodedPiece | undefined;
    if (known?.revision === revision) {
      room.bytes -= costOf(key, known.body);
      return yield known.body.toString();
    }
    let text = "";
    for (const part of encode()) {
      if (text.length <= pieceCharsMax) text += part ?? "";
      yield part;
    }
    if (text.length > pieceCharsMax || text.length > room.bytes) return;
    // Outside the heap, and not in a pool that would stay as long as any of its parts.
    const body = Buffer.allocUnsafeSlow(Buffer.byteLength(text));
    body.write(text);
    room.bytes -= costOf(key, body);
    this.#entries.set(key, { body, revision });
  }
}

class AnswersOfMember extends AnswerCache {
  constructor() {
    super(answerCacheBytesMax);
  }
}

function costOf(key: string, body: Body): number {
  return lengthOf(body) + 2 * key.length + entryOverheadBytes;
}
