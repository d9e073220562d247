/**
 * Jute, ZooKeeper's binary format: fields in a fixed order, without names.
 * https://github.com/apache/zookeeper/blob/master/zookeeper-jute/src/main/resources/zookeeper.jute
 */

/** The bytes are not valid Jute. */
export class JuteError extends Error {}

export class JuteReader {
  readonly #bytes: Buffer;
  #position = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get hasMore(): boolean {
    return this.#position < this.#bytes.length;
  }

  /** Returns the position of the bytes. */
  #take(length: number): number {
    const start = this.#position;
    if (length < 0 || start + length > this.#bytes.length) throw new JuteError("the message ends too early");
    this.#position += length;
    return start;
  }

  boolean(): boolean {
    return this.#bytes[this.#take(1)] !== 0;
  }

  int(): number {
    return this.#bytes.readInt32BE(this.#take(4));
  }

  long(): bigint {
    return this.#bytes.readBigInt64BE(this.#take(8));
  }

  bufferOrNull(): Buffer | null {
    const length = this.int();
    return length === -1 ? null : this.#bytes.subarray(this.#take(length), this.#position);
  }

  /** Null counts as empty. */
  buffer(): Buffer {
    return this.bufferOrNull() ?? Buffer.alloc(0);
  }

  text(): string {
    const length = this.int();
    return length === -1 ? "" : this.#bytes.toString("utf8", this.#take(length), this.#position);
  }

  list<Value>(read: () => Value): Value[] {
    const values: Value[] = [];
    for (let left = this.int(); left > 0; left -= 1) values.push(read());
    return values;
  }
}

/** A frame begins with its length. */
const lengthBytes = 4;

/** A field of this size is sent from where it is. Copies of a list of 50,000 children cost 5 ms, mostly as garbage. */
export const uncopiedBytesMin = 64 * 1024;

export class JuteWriter {
  #bytes = Buffer.allocUnsafe(128);
  #end = lengthBytes;
  /** What comes before `#bytes`. Only a large field makes such parts. */
  readonly #parts: Uint8Array[] = [];

  /** Returns the position of the new bytes. It may replace `#bytes`. */
  #grow(length: number): number {
    const start = this.#end;
    this.#end += length;
    if (this.#end > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.#end, 2 * this.#bytes.length));
      this.#bytes.copy(larger, 0, 0, start);
      this.#bytes = larger;
    }
    return start;
  }

  /** Fields that are encoded already. They must not change afterwards. */
  raw(value: Uint8Array): this {
    if (value.length >= uncopiedBytesMin) {
      this.#parts.push(this.#bytes.subarray(0, this.#end), value);
      [this.#bytes, this.#end] = [Buffer.allocUnsafe(128), 0];
      return this;
    }
    const start = this.#grow(value.length);
    this.#bytes.set(value, start);
    return this;
  }

  boolean(value: boolean): this {
    const start = this.#grow(1);
    this.#bytes[start] = value ? 1 : 0;
    return this;
  }

  int(value: number): this {
    const start = this.#grow(4);
    this.#bytes.writeInt32BE(value, start);
    return this;
  }

  long(value: number | bigint): this {
    if (typeof value === "number") return this.int(Math.floor(value / 2 ** 32)).int(value | 0);
    const start = this.#grow(8);
    this.#bytes.writeBigInt64BE(value, start);
    return this;
  }

  buffer(value: Uint8Array | null): this {
    return value === null ? this.int(-1) : this.int(value.length).raw(value);
  }

  text(value: string): this {
    const length = Buffer.byteLength(value);
    const start = this.int(length).#grow(length);
    this.#bytes.write(value, start);
    return this;
  }

  /** The end of a text that has one character for each of its bytes. For short names, a loop is faster than `write`. */
  byteString(value: string, from = 0): this {
    const length = value.length - from;
    const start = this.int(length).#grow(length);
    const bytes = this.#bytes;
    for (let i = 0; i < length; i += 1) bytes[start + i] = value.charCodeAt(from + i);
    return this;
  }

  list<Value>(values: readonly Value[], write: (value: Value) => void): this {
    this.int(values.length);
    for (const value of values) write(value);
    return this;
  }

  append(other: JuteWriter): this {
    for (const [i, part] of other.frameParts().entries())
      this.raw(i === 0 ? part.subarray(lengthBytes) : part);
    return this;
  }

  bytes(): Buffer {
    return this.frame().subarray(lengthBytes);
  }

  /** With the length before it, as it is sent. */
  frame(): Buffer {
    const parts = this.frameParts();
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
  }

  /** `frame`, without a copy of its large fields. */
  frameParts(): readonly Uint8Array[] {
    const parts = [...this.#parts, this.#bytes.subarray(0, this.#end)];
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    (parts[0] as Buffer).writeInt32BE(length - lengthBytes);
    return parts;
  }
}
