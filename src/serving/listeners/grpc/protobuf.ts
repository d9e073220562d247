/**
 * Protocol Buffers without generated code: `messages.ts` describes the messages in TypeScript, and reads like a
 * .proto file. Each can be sent in bytes (https://protobuf.dev/programming-guides/encoding/) and in JSON
 * (https://protobuf.dev/programming-guides/json/).
 */

import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { readBase64 } from "../../../base/lib/base64.ts";
import { itemsPerStep, type Steps } from "../../../base/lib/steps.ts";

/** The type of a field. */
interface Kind<Value> {
  readonly wireType: WireType;
  /** The value of a field that was not sent. */
  readonly absent: Value;
  readonly isRepeated?: true;
  /** The type of an embedded message. */
  readonly type?: () => Message<unknown>;
  read(reader: BinaryReader): Value;
  write(writer: BinaryWriter, value: Value): void;
  toJson(value: Value): unknown;
  /** Throws for any other value. */
  fromJson(json: unknown): Value;
}

/** `name`: the one in the .proto file, if it is not ours in snake case. Only JSON has names. */
type Fields = Readonly<Record<string, readonly [number: number, kind: Kind<unknown>, name?: string]>>;

type Values<Described extends Fields> = {
  readonly [Name in keyof Described]: Described[Name][1] extends Kind<infer Value> ? Value : never;
};

/** A message to send: fields with their default value can be left out, and a long list can be an iterator. */
export type Sendable<Value> = Value extends Uint8Array | null
  ? Value
  : Value extends readonly (infer Item)[]
    ? readonly Sendable<Item>[] | IteratorObject<Sendable<Item>>
    : Value extends object
      ? { readonly [Name in keyof Value]?: Sendable<Value[Name]> }
      : Value;

export interface Message<Value> {
  /** Every field has a value. Skips unknown fields. Throws for bytes that are not such a message. */
  decode(bytes: Uint8Array): Value;
  encode(value: Sendable<Value>): Uint8Array;
  /** The same bytes, for a message with long lists. */
  encodeInSteps(value: Sendable<Value>): Steps<Uint8Array>;
  /** Appends the fields to a larger message. */
  write(writer: BinaryWriter, value: Sendable<Value>): void;
  /** The same from and to JSON. Responses leave out fields with their default value. */
  fromJson(json: unknown): Value;
  toJson(value: Sendable<Value>): Readonly<Record<string, unknown>>;
}

export type Decoded<Type> = Type extends Message<infer Value> ? Value : never;

/** It keeps its buffer for the next message, unless that has grown large. Growing one takes half of the encoding time. */
let idleWriter: BinaryWriter | null = null;
const idleBytesMax = 64 * 1024;

/** The number and type of each field. */
export function message<Described extends Fields>(described: Described): Message<Values<Described>> {
  const fields = Object.entries(described).map(([key, [number, kind, name = snakeCase(key)]]) => ({
    key,
    number,
    kind,
    name,
  }));
  const byNumber = new Map(fields.map((field) => [field.number, field]));
  // Requests may have either name.
  const byName = new Map(
    fields.flatMap((field) => [field.name, camelCase(field.name)].map((name) => [name, field])),
  );
  const absent = Object.fromEntries(fields.map(({ key, kind }) => [key, kind.absent]));
  const write = (writer: BinaryWriter, given: unknown): void => {
    for (const { key, number, kind } of fields) {
      const value = (given as Record<string, unknown>)[key] ?? kind.absent;
      if (value === kind.absent) continue;
      if (kind.isRepeated !== true) kind.write(writer.tag(number, kind.wireType), value);
      else for (const item of value as unknown[]) kind.write(writer.tag(number, kind.wireType), item);
    }
  };
  return {
    write,
    decode: (encoded) => {
      const value: Record<string, unknown> = { ...absent };
      const reader = new BinaryReader(encoded);
      while (reader.pos < reader.len) {
        const [number, wireType] = reader.tag();
        const field = byNumber.get(number);
        if (field === undefined) {
          reader.skip(wireType, number);
          continue;
        }
        const { key, kind } = field;
        if (kind.isRepeated === true) value[key] = readFurther(reader, wireType, kind, value[key]);
        else if (kind.wireType === wireType) value[key] = kind.read(reader);
        else throw new Error(`field ${number} has the wrong wire type`);
      }
      return value as Values<Described>;
    },
    encode: (given) => {
      const writer = idleWriter ?? new BinaryWriter();
      idleWriter = null;
      write(writer, given);
      const encoded = writer.finish();
      if (encoded.length <= idleBytesMax) idleWriter = writer;
      return encoded;
    },
    *encodeInSteps(given) {
      const chunks: Uint8Array[] = [];
      const writer = new BinaryWriter();
      for (const { key, number, kind } of fields) {
        const value = (given as Record<string, unknown>)[key] ?? kind.absent;
        if (value === kind.absent) continue;
        // The items of an iterator are small.
        const type = value instanceof Iterator ? undefined : kind.type?.();
        let count = 0;
        for (const item of kind.isRepeated === true ? (value as Iterable<unknown>) : [value]) {
          writer.tag(number, kind.wireType);
          if (type === undefined) kind.write(writer, item);
          else writer.bytes(yield* type.encodeInSteps(item as object));
          if ((count += 1) % itemsPerStep !== 0) continue;
          chunks.push(writer.finish());
          yield;
        }
      }
      return Buffer.concat([...chunks, writer.finish()]);
    },
    fromJson: (json) => {
      if (typeof json !== "object" || json === null || Array.isArray(json)) throw new Error("not an object");
      const value: Record<string, unknown> = { ...absent };
      for (const [name, given] of Object.entries(json)) {
        const field = byName.get(name);
        if (field !== undefined && given !== null) value[field.key] = field.kind.fromJson(given);
      }
      return value as Values<Described>;
    },
    toJson: (given) => {
      const json: Record<string, unknown> = {};
      for (const { key, name, kind } of fields) {
        const value = (given as Record<string, unknown>)[key] ?? kind.absent;
        if (value !== kind.absent && !isEmpty(value)) json[name] = kind.toJson(value);
      }
      return json;
    },
  };
}

function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

function camelCase(name: string): string {
  return name.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

function isEmpty(value: unknown): boolean {
  return (Array.isArray(value) || value instanceof Uint8Array) && value.length === 0;
}

/** Numbers come one by one or packed: all of them in one field. */
function readFurther(
  reader: BinaryReader,
  wireType: WireType,
  kind: Kind<unknown>,
  before: unknown,
): readonly unknown[] {
  const isPacked = kind.wireType === WireType.Varint && wireType === WireType.LengthDelimited;
  if (!isPacked && wireType !== kind.wireType) throw new Error("a repeated field has the wrong wire type");
  const end = isPacked ? reader.uint32() + reader.pos : reader.pos + 1;
  const values = before === kind.absent ? [] : (before as unknown[]);
  while (reader.pos < end) values.push(kind.read(reader));
  return values;
}

/** Far above any revision or count, and low enough that sums with it stay exact. */
export const intMax = 2 ** 52;

/** An integer. Larger ones than `intMax` are read as `intMax`, so identifiers are of the kind `id`. */
export const int: Kind<number> = {
  wireType: WireType.Varint,
  absent: 0,
  read: (reader) => clamped(reader.int64()),
  // The library writes 64 bits through a BigInt, which is several times slower.
  write: (writer, value) => (value >>> 0 === value ? writer.uint32(value) : writer.int64(value)),
  toJson: String,
  fromJson: (json) => clamped(wholeNumber(json)),
};

function clamped(value: bigint | string): number {
  return Math.max(-intMax, Math.min(Number(value), intMax));
}

/** In JSON it is a number. Larger ones are texts there. */
export const uint32: Kind<number> = { ...int, toJson: (value) => value };

export const id: Kind<bigint> = {
  wireType: WireType.Varint,
  absent: 0n,
  read: (reader) => BigInt(reader.int64()),
  write: (writer, value) => writer.int64(BigInt.asIntN(64, value)),
  toJson: (value) => String(BigInt.asIntN(64, value)),
  fromJson: wholeNumber,
};

/** An identifier that has no sign. */
export const unsignedId: Kind<bigint> = { ...id, toJson: (value) => String(BigInt.asUintN(64, value)) };

function wholeNumber(json: unknown): bigint {
  if (typeof json !== "number" && typeof json !== "string") throw new Error("not a number");
  // BigInt would read "" as 0, and take seconds for millions of digits.
  const digits = typeof json === "string" ? json.replace(/(?<=\d)\.0+$/, "") : json;
  const value = /^[-+]?\d{1,20}$/.test(String(digits)) ? BigInt(digits) : null;
  if (value === null || value < -(2n ** 63n) || value >= 2n ** 64n) throw new Error("not a 64-bit integer");
  return value;
}

/** One of these names, which only JSON has. Elsewhere it is the position of the name. */
export function choice(...names: readonly string[]): Kind<number> {
  return {
    ...int,
    toJson: (value) => names[value] ?? value,
    fromJson: (json) => {
      const position = typeof json === "number" ? json : names.indexOf(String(json));
      if (!Number.isSafeInteger(position) || position < 0) throw new Error(`not one of ${names.join(", ")}`);
      return position;
    },
  };
}

export const bool: Kind<boolean> = {
  wireType: WireType.Varint,
  absent: false,
  read: (reader) => reader.bool(),
  write: (writer, value) => writer.bool(value),
  toJson: (value) => value,
  fromJson: (json) => {
    if (typeof json !== "boolean") throw new Error("not true or false");
    return json;
  },
};

export const bytes: Kind<Uint8Array> = {
  wireType: WireType.LengthDelimited,
  absent: new Uint8Array(),
  read: (reader) => reader.bytes(),
  write: (writer, value) => writer.bytes(value),
  toJson: (value) => Buffer.from(value.buffer, value.byteOffset, value.length).toString("base64"),
  fromJson: (json) => {
    const read = typeof json === "string" ? readBase64(json, "loose") : null;
    if (read === null) throw new Error("not valid base64");
    return read;
  },
};

export const text: Kind<string> = {
  wireType: WireType.LengthDelimited,
  absent: "",
  read: (reader) => reader.string(),
  write: (writer, value) => writer.string(value),
  toJson: (value) => value,
  fromJson: (json) => {
    if (typeof json !== "string") throw new Error("not a string");
    return json;
  },
};

/** Null if it was not sent. `type` is a function, so that a message can contain itself. */
export function embedded<Value>(describe: () => Message<Value>): Kind<Value | null> {
  let described: Message<Value> | null = null;
  const type = (): Message<Value> => (described ??= describe());
  return {
    wireType: WireType.LengthDelimited,
    absent: null,
    type: type as () => Message<unknown>,
    read: (reader) => type().decode(reader.bytes()),
    write: (writer, value) => {
      type().write(writer.fork(), value as Sendable<Value>);
      writer.join();
    },
    toJson: (value) => type().toJson(value as Sendable<Value>),
    fromJson: (json) => type().fromJson(json),
  };
}

export function repeated<Value>(kind: Kind<Value>): Kind<readonly NonNullable<Value>[]> {
  return {
    ...kind,
    absent: [],
    isRepeated: true,
    toJson: (items: readonly Value[]) => items.map((item) => kind.toJson(item)),
    fromJson: (json: unknown) => {
      if (!Array.isArray(json)) throw new Error("not a list");
      return json.map((item) => kind.fromJson(item));
    },
  } as unknown as Kind<readonly NonNullable<Value>[]>;
}
