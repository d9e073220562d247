/**
 * Encoded lists: one for each query, valid while what it lists has the same revision. Large ones are compressed for
 * clients that accept it. A list of many services is built from pieces, each valid while its service has the same
 * revision.
 *
 * Encoding each time would cost much more processor time a request: 110 µs instead of 40 for a list of 30
 * instances, 690 instead of 65 for 300.
 */

import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import type { LongText } from "../../../base/lib/long-text.ts";
import type { Steps } from "../../../base/lib/steps.ts";
import type { Caller } from "../../contract.ts";
import { inTurns } from "../../overload/long-work.ts";
import { costOf, ResponseCache, unpooled } from "../../reads/response-cache.ts";
import { Rights } from "../../access/rights.ts";
import { takesGzip } from "./accept.ts";
import type { Body } from "./response.ts";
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

/** A piece is copied in one step. A service with a longer text is encoded each time. */
const pieceCharsMax = 4 * 1024 * 1024;

/** The list, compressed if the request accepts that. */
export function encodedOnce(
  { caller, exchange }: { readonly caller: Caller; readonly exchange: { readonly request: IncomingMessage } },
  list: List,
  cache = caller.core.shared(ResponseCache),
): Promise<EncodedList> {
  const { rights } = caller;
  const mayCompress = takesGzip(exchange.request);
  const name = `list ${mayCompress ? "gzip" : "plain"} ${list.query}`;
  function* build(): Steps<EncodedList> {
    const revision = list.revision();
    // A list that is larger than the cache would otherwise push out each of its pieces before it needs it again.
    const room = { bytes: cache.bytesMax * 0.75 };
    const text = list.encode((service, at, encode) => piece(cache, `piece ${service}`, at, encode, room));
    const { body, isCompressed } = yield* bodyOf(text, mayCompress);
    // The protocol may have filtered out all that the view has found.
    if (body === "[]" || body === "{}" || body === "null") caller.requireCaughtUp();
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
    if (costOf(name, body) <= room.bytes + cache.bytesMax * 0.25) cache.set(rights, name, encoded);
    return encoded;
  }
  return cache.getOrBuild(rights, name, list.revision(), () => inTurns(build(), null));
}

/** All tokens share the pieces, because a token sees all of a service or nothing. */
function* piece(
  cache: ResponseCache,
  name: string,
  revision: number,
  encode: () => LongText,
  room: { bytes: number },
): LongText {
  const known = cache.get<EncodedPiece>(Rights.all, name, revision);
  if (known !== null) {
    room.bytes -= costOf(name, known.body);
    return yield known.body.toString();
  }
  let text = "";
  for (const part of encode()) {
    if (text.length <= pieceCharsMax) text += part ?? "";
    yield part;
  }
  if (text.length > pieceCharsMax || text.length > room.bytes) return;
  const body = unpooled(text);
  room.bytes -= costOf(name, body);
  cache.set(Rights.all, name, { body, revision });
}
