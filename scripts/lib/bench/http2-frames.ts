// What thousands of gRPC clients send and get, without an HTTP/2 library: Node's own would need more processor time
// than the member that is measured. RFC 9113, and RFC 7541 for the headers.

import { prefixBytes } from "../../../src/serving/listeners/grpc/framing.ts";

export const frameTypes = { data: 0, headers: 1, settings: 4, windowUpdate: 8 } as const;
/** The flag of the last frame of a stream in its direction. */
export const endStream = 1;
const endHeaders = 4;
const headerBytes = 9;

export function frame(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const header = Buffer.alloc(headerBytes);
  header.writeUIntBE(payload.length, 0, 3);
  header.writeUInt8(type, 3);
  header.writeUInt8(flags, 4);
  header.writeUInt32BE(stream, 5);
  return Buffer.concat([header, payload]);
}

const windowMax = 0x7fff_ffff;
const windowSetting = Buffer.from([0, 4, 0x7f, 0xff, 0xff, 0xff]);
const moreWindow = Buffer.alloc(4);
moreWindow.writeUInt32BE(windowMax - 65_535);

/** The beginning of each connection. The server may send without limit. */
export const connectionPreface = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  frame(frameTypes.settings, 0, 0, windowSetting),
  frame(frameTypes.windowUpdate, 0, 0, moreWindow),
]);

/** A text of less than 127 characters. */
function packed(text: string): Buffer {
  return Buffer.concat([Buffer.of(text.length), Buffer.from(text)]);
}

/** Opens a call. The numbers are names in HPACK's static table. */
export function callHeaders(stream: number, path: string): Buffer {
  const fields = Buffer.concat([
    // :method POST, :scheme http, :path, :authority, content-type, te
    Buffer.of(0x83, 0x86, 0x04),
    packed(path),
    Buffer.of(0x01),
    packed("member"),
    Buffer.of(0x0f, 0x10),
    packed("application/grpc"),
    Buffer.of(0x00),
    packed("te"),
    packed("trailers"),
  ]);
  return frame(frameTypes.headers, endHeaders, stream, fields);
}

/** The messages of gRPC in a frame, with their prefixes. No message here is larger than a frame. */
export function messagesIn(payload: Buffer): readonly Buffer[] {
  const messages: Buffer[] = [];
  for (let start = 0; start < payload.length;) {
    const end = start + prefixBytes + payload.readUInt32BE(start + 1);
    messages.push(payload.subarray(start, end));
    start = end;
  }
  return messages;
}

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
}

export class FrameReader {
  readonly #read: (one: Frame) => void;
  #rest: Buffer = Buffer.alloc(0);

  constructor(read: (one: Frame) => void) {
    this.#read = read;
  }

  take(chunk: Buffer): void {
    this.#rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    while (this.#rest.length >= headerBytes) {
      const end = headerBytes + this.#rest.readUIntBE(0, 3);
      if (this.#rest.length < end) return;
      const [type, flags, stream] = [this.#rest[3]!, this.#rest[4]!, this.#rest.readUInt32BE(5)];
      const payload = this.#rest.subarray(headerBytes, end);
      this.#rest = this.#rest.subarray(end);
      this.#read({ type, flags, stream, payload });
    }
  }
}
