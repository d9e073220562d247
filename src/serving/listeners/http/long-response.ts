/** Turns a long text into the body of a response, in steps. */

import { constants, crc32, deflateRawSync } from "node:zlib";
import { jsonText, type LongText } from "../../../base/lib/long-text.ts";
import type { Steps } from "../../../base/lib/steps.ts";
import type { Caller } from "../../contract.ts";
import { inTurns } from "../../overload/long-work.ts";
import type { HttpResponse, ResponseHeaders, Body } from "./response.ts";

/** The work ends when this request's client has gone. */
interface Request {
  readonly caller: Pick<Caller, "signal">;
}

/** `json` for a value with long lists. `jsonText` says how to write them. After a write, pass `restOfWriteInTurns`. */
export async function longJson(
  { caller }: Request,
  status: number,
  value: unknown,
  headers: ResponseHeaders = {},
  run = inTurns,
): Promise<HttpResponse<never>> {
  const { body } = await run(bodyOf(jsonText(value), false), caller);
  return { kind: "whole", status, headers, content: { mediaType: "application/json", body } };
}

export async function longText(
  { caller }: Request,
  text: LongText,
  mediaType: string,
): Promise<HttpResponse<never>> {
  const { body } = await inTurns(bodyOf(text, false), caller);
  return { kind: "whole", status: 200, headers: {}, content: { mediaType, body } };
}

/** Smaller lists are sent as they are: the client would spend more time on them than the network saves. */
const compressedFromBytes = 8 * 1024;

/**
 * Node sends a string in one write with the headers, and bytes in a second one. That is a seventh of the processor
 * time of a request. Beyond 16 KiB with the headers, libuv has to allocate memory for a string, and bytes are faster.
 */
const stringBytesMax = 15 * 1024;

const chunkChars = 256 * 1024;

export function* bodyOf(
  text: LongText,
  mayCompress: boolean,
): Steps<{ readonly body: Body; readonly isCompressed: boolean }> {
  const chunks: Uint8Array[] = [];
  const gzip = mayCompress ? new GzipChunks() : null;
  let rest = "";
  for (const part of text) {
    rest += part ?? "";
    if (rest.length >= chunkChars) {
      chunks.push(gzip?.next(Buffer.from(rest), false) ?? Buffer.from(rest));
      rest = "";
    }
    yield;
  }
  const last = Buffer.from(rest);
  const isLong = chunks.length > 0;
  const isCompressed = gzip !== null && (isLong || last.length >= compressedFromBytes);
  chunks.push(isCompressed ? gzip.next(last, true) : last);
  if (isLong) return { body: chunks, isCompressed };
  return { body: !isCompressed && last.length <= stringBytesMax ? rest : chunks[0]!, isCompressed };
}

/** One gzip stream (RFC 1952), chunk by chunk. Node's streams would use the threads that also write the log. */
class GzipChunks {
  #head = Buffer.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 4, 3]);
  #checksum = 0;
  #length = 0;

  next(plain: Buffer, isLast: boolean): Buffer {
    // Node's crc32 returns 0 for some empty buffers, whatever it starts from.
    if (plain.length > 0) this.#checksum = crc32(plain, this.#checksum);
    this.#length += plain.length;
    // The default level takes three times as long, for a tenth less.
    const packed = deflateRawSync(plain, {
      level: 1,
      finishFlush: isLast ? constants.Z_FINISH : constants.Z_SYNC_FLUSH,
    });
    const tail = Buffer.alloc(isLast ? 8 : 0);
    if (isLast) {
      tail.writeUInt32LE(this.#checksum);
      tail.writeUInt32LE(this.#length >>> 0, 4);
    }
    const chunk = Buffer.concat([this.#head, packed, tail]);
    this.#head = Buffer.alloc(0);
    return chunk;
  }
}
