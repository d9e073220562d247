/**
 * Cuts a stream of bytes into frames: `u32 length | u32 CRC-32 of the body | body`, both numbers big-endian.
 *
 * The checksum finds errors that TCP's checksum misses, and bugs of our own. It is no protection against
 * attackers.
 */

import { crc32 } from "node:zlib";
import { DecodeError } from "../../../base/lib/message-pack.ts";

export const frameHeaderBytes = 8;

/** The frame is a copy: it shares no memory with `body`. */
export function encodeFrame(body: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(frameHeaderBytes + body.byteLength);
  frame.writeUInt32BE(body.byteLength, 0);
  frame.writeUInt32BE(crc32(body), 4);
  frame.set(body, frameHeaderBytes);
  return frame;
}

/** Takes bytes as they arrive, and returns whole bodies. It cannot be used after an error. */
export class FrameDecoder {
  readonly #bodyBytesMax: number;
  #parts: Buffer[] = [];
  #bytes = 0;
  /** The length of the body whose header was read; null while the header is incomplete. */
  #bodyBytes: number | null = null;

  constructor(bodyBytesMax: number) {
    this.#bodyBytesMax = bodyBytesMax;
  }

  /** Whether the last frame is incomplete. A stream must not end then. */
  get isWithinFrame(): boolean {
    return this.#bytes > 0;
  }

  /**
   * Passes on the bodies that `chunk` completes, in order. Each is valid until the chunk's memory is reused.
   * Throws DecodeError at the first bad frame, when those before it have been passed on, and whatever
   * `take` throws.
   */
  push(chunk: Buffer, take: (body: Buffer) => void): void {
    this.#parts.push(chunk);
    this.#bytes += chunk.byteLength;
    for (let body = this.#take(); body !== null; body = this.#take()) take(body);
  }

  #take(): Buffer | null {
    if (this.#bytes < frameHeaderBytes) return null;
    this.#bodyBytes ??= this.#readLength();
    const frameBytes = frameHeaderBytes + this.#bodyBytes;
    if (this.#bytes < frameBytes) return null;

    const joined = this.#join();
    const body = joined.subarray(frameHeaderBytes, frameBytes);
    if (crc32(body) !== joined.readUInt32BE(4)) {
      throw new DecodeError(`a frame of ${body.byteLength} bytes does not match its checksum`);
    }
    this.#bytes -= frameBytes;
    this.#parts = this.#bytes === 0 ? [] : [joined.subarray(frameBytes)];
    this.#bodyBytes = null;
    return body;
  }

  #readLength(): number {
    const length = this.#join().readUInt32BE(0);
    if (length > this.#bodyBytesMax) {
      throw new DecodeError(`a frame of ${length} bytes is over the limit of ${this.#bodyBytesMax}`);
    }
    return length;
  }

  /**
   * One buffer of all parts. Called once for a header and once for a body, so a large frame in many chunks is
   * copied once.
   */
  #join(): Buffer {
    const first = this.#parts[0];
    if (first !== undefined && this.#parts.length === 1) return first;
    const joined = Buffer.concat(this.#parts, this.#bytes);
    this.#parts = [joined];
    return joined;
  }
}

/** All frames of a complete byte string. Throws DecodeError. */
export function decodeFrames(bytes: Buffer, bodyBytesMax: number): readonly Buffer[] {
  const decoder = new FrameDecoder(bodyBytesMax);
  const bodies: Buffer[] = [];
  decoder.push(bytes, (body) => bodies.push(body));
  if (decoder.isWithinFrame) throw new DecodeError("the bytes end within a frame");
  return bodies;
}
