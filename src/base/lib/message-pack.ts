/**
 * MessagePack (https://github.com/msgpack/msgpack/blob/master/spec.md), the format of everything that members store
 * and send each other.
 *
 * Things are written as arrays of their fields, and read back field by field in the same order. Input is not trusted:
 * the reader names the type of each field, and any other type throws a DecodeError.
 */

// Without the native addon, which only decodes.
import { Packr, RESERVE_START_SPACE } from "msgpackr/pack";
import { sharedText, sharedValue, shareValue } from "./shared-values.ts";

/** The bytes are not what their reader expects: a damaged disk, another version, or a faulty peer. */
export class DecodeError extends Error {
  override readonly name = "DecodeError";
}

// By default an `undefined` becomes an extension type, which no reader takes.
const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true });

/**
 * Encodes an array of strings, numbers, booleans, null, bytes and further arrays. The result is part of a
 * larger buffer, which lives as long as any part of it: copy what you keep for long.
 *
 * @param headerBytes How many bytes to leave free before the array, for a header of the caller. At most 255.
 */
export function encode(fields: readonly unknown[], headerBytes = 0): Buffer {
  return packr.pack(fields, RESERVE_START_SPACE + headerBytes);
}

/** Reads all fields of an array. `what` names it in error messages. Throws a DecodeError. */
export function decode<Value>(bytes: Uint8Array, what: string, read: (fields: FieldReader) => Value): Value {
  const fields = new FieldReader(bytes, what);
  const value = read(fields);
  fields.end();
  return value;
}

/**
 * The first byte of a value gives its type. For small values it also holds the length, or the value itself.
 */
const type = {
  positiveEnd: 0x80,
  array: 0x90,
  arrayEnd: 0xa0,
  text: 0xa0,
  textEnd: 0xc0,
  null: 0xc0,
  false: 0xc2,
  true: 0xc3,
  bytes8: 0xc4,
  bytes32: 0xc6,
  double: 0xcb,
  unsigned8: 0xcc,
  unsigned16: 0xcd,
  unsigned32: 0xce,
  signed8: 0xd0,
  signed16: 0xd1,
  signed32: 0xd2,
  text8: 0xd9,
  text32: 0xdb,
  array16: 0xdc,
  array32: 0xdd,
  negative: 0xe0,
} as const;

/**
 * The fields of an array, read one after the other, straight from the bytes. Every method may throw a
 * DecodeError.
 */
export class FieldReader {
  readonly #bytes: Buffer;
  #position = 0;
  /** The name of the value that is being read, for error messages. */
  #what: string;
  /** Fields of the present array that have not been read. */
  #left = 1;
  #acceptsAnyNumber = false;

  constructor(bytes: Uint8Array, what: string) {
    this.#bytes = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#what = what;
    this.#left = this.#arrayLength();
  }

  text(): string {
    const first = this.#next();
    let length: number;
    if (first >= type.text && first < type.textEnd) length = first - type.text;
    else if (first >= type.text8 && first <= type.text32) length = this.#unsigned(1 << (first - type.text8));
    else return this.#unexpected("a string", first);
    const start = this.#skip(length);
    return sharedText(this.#bytes, start, this.#position);
  }

  /** A whole number that a JavaScript number holds exactly, at least `min`. */
  integer(min: number = Number.MIN_SAFE_INTEGER): number {
    const value = this.#number();
    if (!Number.isSafeInteger(value))
      return this.#acceptsAnyNumber ? value : this.refuse(`expected an integer, found ${value}`);
    return value >= min ? value : this.refuse(`expected an integer of at least ${min}, found ${value}`);
  }

  /** From here on, `integer` also returns fractions and numbers beyond 2^53. */
  acceptAnyNumber(): void {
    this.#acceptsAnyNumber = true;
  }

  /** A finite number, at least `min`. */
  number(min: number): number {
    const value = this.#number();
    if (Number.isFinite(value) && value >= min) return value;
    return this.refuse(`expected a number of at least ${min}, found ${value}`);
  }

  boolean(): boolean {
    const first = this.#next();
    if (first !== type.true && first !== type.false) return this.#unexpected("a boolean", first);
    return first === type.true;
  }

  /** A view on the bytes that are read. */
  bytes(): Uint8Array {
    const first = this.#next();
    if (first < type.bytes8 || first > type.bytes32) return this.#unexpected("bytes", first);
    const start = this.#skip(this.#unsigned(1 << (first - type.bytes8)));
    return this.#bytes.subarray(start, this.#position);
  }

  oneOf<Choice extends string>(choices: readonly Choice[]): Choice {
    const value = this.text();
    for (const choice of choices) if (choice === value) return choice;
    return this.refuse(`expected one of ${choices.join(", ")}, found ${JSON.stringify(value)}`);
  }

  /** A field that is an array of fields itself. */
  nested<Value>(what: string, read: (fields: FieldReader) => Value): Value {
    const length = this.#arrayLength();
    const outer = this.#what;
    const left = this.#left;
    this.#what = what;
    this.#left = length;
    const value = read(this);
    if (this.#left !== 0) this.refuse(`${this.#left} more fields than expected`);
    this.#what = outer;
    this.#left = left;
    return value;
  }

  /** A field that is a list. `read` reads one item. */
  list<Value>(what: string, read: (item: FieldReader) => Value): Value[] {
    return this.nested(what, () => {
      // Every value takes at least one byte, so a length above the number of remaining bytes is wrong.
      if (this.#left > this.#bytes.length - this.#position) this.refuse("the bytes end too early");
      const items = Array<Value>(this.#left);
      for (let i = 0; i < items.length; i += 1) items[i] = read(this);
      return items;
    });
  }

  /**
   * The result of `read` for the next field. Equal short lists of strings give the same object, for values that never
   * change and that many instances share.
   */
  shared<Value>(read: (fields: FieldReader) => Value): Value {
    const start = this.#position;
    const end = this.#endOfTexts();
    if (end === null || this.#left === 0) return read(this);
    const known = sharedValue(read, this.#bytes, start, end);
    if (known !== undefined) {
      this.#left -= 1;
      this.#position = end;
      return known as Value;
    }
    const value = read(this);
    shareValue(value, read, this.#bytes, start, end);
    return value;
  }

  textOrNull(): string | null {
    return this.isNull() ? null : this.text();
  }

  integerOrNull(min?: number): number | null {
    return this.isNull() ? null : this.integer(min);
  }

  numberOrNull(min: number): number | null {
    return this.isNull() ? null : this.number(min);
  }

  oneOfOrNull<Choice extends string>(choices: readonly Choice[]): Choice | null {
    return this.isNull() ? null : this.oneOf(choices);
  }

  nestedOrNull<Value>(what: string, read: (fields: FieldReader) => Value): Value | null {
    return this.isNull() ? null : this.nested(what, read);
  }

  listOrNull<Value>(what: string, read: (item: FieldReader) => Value): Value[] | null {
    return this.isNull() ? null : this.list(what, read);
  }

  /** Whether fields that may be absent at the end are there. */
  hasMore(): boolean {
    return this.#left > 0;
  }

  /** Refuses what has not been read, rather than ignoring it. */
  end(): void {
    if (this.#left !== 0) this.refuse(`${this.#left} more fields than expected`);
    if (this.#position !== this.#bytes.length) this.refuse("more bytes than expected");
  }

  /** For errors that the type of a field does not show. The message names what is read, and where. */
  refuse(reason: string): never {
    throw new DecodeError(`${this.#what}: ${reason} (byte ${this.#position})`);
  }

  /** Moves on if the next field is null. */
  isNull(): boolean {
    if (this.#left === 0 || this.#bytes[this.#position] !== type.null) return false;
    this.#next();
    return true;
  }

  /** The first byte of the next field. */
  #next(): number {
    if (this.#left === 0) this.refuse("fewer fields than expected");
    this.#left -= 1;
    return this.#bytes[this.#skip(1)]!;
  }

  /** Skips this many bytes. Returns where they begin. */
  #skip(length: number): number {
    const start = this.#position;
    this.#position += length;
    if (this.#position > this.#bytes.length) this.refuse("the bytes end too early");
    return start;
  }

  #unsigned(length: number): number {
    const start = this.#skip(length);
    return this.#bytes.readUIntBE(start, length);
  }

  #number(): number {
    const first = this.#next();
    if (first < type.positiveEnd) return first;
    if (first >= type.negative) return first - 0x100;
    switch (first) {
      case type.unsigned8:
      case type.unsigned16:
      case type.unsigned32:
        return this.#unsigned(1 << (first - type.unsigned8));
      case type.signed8:
        return this.#bytes.readInt8(this.#skip(1));
      case type.signed16:
        return this.#bytes.readInt16BE(this.#skip(2));
      case type.signed32:
        return this.#bytes.readInt32BE(this.#skip(4));
      case type.double:
        return this.#bytes.readDoubleBE(this.#skip(8));
      default:
        return this.#unexpected("a number", first);
    }
  }

  #arrayLength(): number {
    const first = this.#next();
    if (first >= type.array && first < type.arrayEnd) return first - type.array;
    if (first === type.array16 || first === type.array32) return this.#unsigned(2 << (first - type.array16));
    return this.#unexpected("an array", first);
  }

  /** Where the next field ends, if it is a short list of short strings; null if not. */
  #endOfTexts(): number | null {
    const first = this.#bytes[this.#position] ?? 0;
    if (first < type.array || first >= type.arrayEnd) return null;
    let end = this.#position + 1;
    for (let left = first - type.array; left > 0; left -= 1) {
      const text = this.#bytes[end] ?? 0;
      if (text < type.text || text >= type.textEnd) return null;
      end += 1 + text - type.text;
    }
    return end <= this.#bytes.length ? end : null;
  }

  #unexpected(expected: string, first: number): never {
    return this.refuse(`expected ${expected}, found the type 0x${first.toString(16)}`);
  }
}
