// What thousands of gRPC clients send and get, without an HTTP/2 library: Node's own would need more processor time
// than the member that is measured. RFC 9113, and RFC 7541 for the headers.

import { prefixBytes } from "../../../src/serving/listeners/grpc/framing.ts";

export const frameTypes = { data: 0, headers: 1, reset: 3, settings: 4, windowUpdate: 8 } as const;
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

/** Finds the gRPC messages in what a connection receives. */
export class MessageFrames {
  readonly #heard: (stream: number, message: Buffer) => void;
  readonly #ended: (stream: number) => void;
  #rest: Buffer = Buffer.alloc(0);
  /** The beginning of a message that continues in the next frame, by stream. */
  readonly #begun = new Map<number, Buffer>();

  /** `heard` gets each message without its prefix. `ended` is called when the server ends or resets a stream. */
  constructor(heard: (stream: number, message: Buffer) => void, ended: (stream: number) => void = () => {}) {
    this.#heard = heard;
    this.#ended = ended;
  }

  take(chunk: Buffer): void {
    this.#rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    while (this.#rest.length >= headerBytes) {
      const end = headerBytes + this.#rest.readUIntBE(0, 3);
      if (this.#rest.length < end) return;
      const [type, flags, stream] = [this.#rest[3]!, this.#rest[4]!, this.#rest.readUInt32BE(5)];
      if (type === frameTypes.data) this.#takeData(stream, this.#rest.subarray(headerBytes, end));
      if (stream !== 0 && (type === frameTypes.reset || (flags & endStream) !== 0)) this.#ended(stream);
      this.#rest = this.#rest.subarray(end);
    }
  }

  #takeData(stream: number, payload: Buffer): void {
    const begun = this.#begun.get(stream);
    let data = begun === undefined ? payload : Buffer.concat([begun, payload]);
    while (data.length >= prefixBytes && data.length >= prefixBytes + data.readUInt32BE(1)) {
      const end = prefixBytes + data.readUInt32BE(1);
      this.#heard(stream, data.subarray(prefixBytes, end));
      data = data.subarray(end);
    }
    if (data.length > 0) this.#begun.set(stream, data);
    else this.#begun.delete(stream);
  }
}
