import * as fc from "fast-check";
import { Packr } from "msgpackr";
import { expect, test } from "vitest";
import { decode, DecodeError, encode, type FieldReader } from "../../../src/base/lib/message-pack.ts";
import { checkProperty } from "../../support/property.ts";

/** A field as it is written, and what reads it back. */
interface Field {
  readonly value: unknown;
  readonly read: (fields: FieldReader) => unknown;
}

const fieldOf = <Value>(values: fc.Arbitrary<Value>, read: Field["read"]): fc.Arbitrary<Field> =>
  values.map((value) => ({ value, read }));

const text = fc.oneof(
  fc.string({ unit: "binary", maxLength: 40 }),
  fc.constantFrom("", "\ufeff", "\ufeff\ufeff".padEnd(90, "ä"), "x".repeat(70_000)),
);
const integer = fc.oneof(fc.maxSafeInteger(), fc.integer({ min: -70_000, max: 70_000 }));

const field = fc.letrec<{ field: Field }>((tie) => ({
  field: fc.oneof(
    { maxDepth: 4 },
    fieldOf(text, (fields) => fields.text()),
    fieldOf(integer, (fields) => fields.integer()),
    fieldOf(fc.double({ noNaN: true, noDefaultInfinity: true }), (fields) => fields.number(-Infinity)),
    fieldOf(fc.boolean(), (fields) => fields.boolean()),
    fieldOf(
      fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
      (fields) => fields.bytes(),
    ),
    fieldOf(fc.option(text), (fields) => fields.textOrNull()),
    fieldOf(fc.option(integer), (fields) => fields.integerOrNull()),
    fieldOf(fc.array(integer, { maxLength: 20 }), (fields) =>
      fields.list("numbers", (item) => item.integer()),
    ),
    fieldOf(fc.array(text, { maxLength: 20 }), (fields) => fields.shared(readTexts)),
    fc.array(tie("field"), { maxLength: 20 }).map((parts): Field => ({
      value: parts.map((part) => part.value),
      read: (fields) => fields.nested("parts", () => parts.map((part) => part.read(fields))),
    })),
  ),
})).field;

function readTexts(fields: FieldReader): string[] {
  return fields.list("texts", (item) => item.text());
}

function bytesOf(...values: readonly unknown[]): Buffer {
  return encode(values);
}

/** Half of a character pair cannot be written in UTF-8, and -0 is written as 0. */
function asWritten(value: unknown): unknown {
  if (typeof value === "string") return value.toWellFormed();
  if (Array.isArray(value)) return value.map(asWritten);
  return value === 0 ? 0 : value;
}

test("fields come back as they were written", async () => {
  await checkProperty("message-pack", 500, fc.array(field, { maxLength: 20 }), (written) => {
    const bytes = bytesOf(...written.map(({ value }) => value));
    const read = decode(bytes, "fields", (fields) => written.map((one) => one.read(fields)));
    expect(read.map(asWritten)).toEqual(written.map(({ value }) => asWritten(value)));
  });
});

test("bytes that were cut or changed are read or refused, and nothing else happens", async () => {
  const damaged = fc.tuple(
    fc.array(field, { minLength: 1, maxLength: 5 }),
    fc.nat(),
    fc.nat(255),
    fc.boolean(),
  );
  await checkProperty("message-pack", 2_000, damaged, ([written, position, byte, isCut]) => {
    const bytes = bytesOf(...written.map(({ value }) => value));
    const place = position % bytes.length;
    bytes[place] = byte;
    const read = (): unknown =>
      decode(isCut ? bytes.subarray(0, place) : bytes, "fields", (fields) =>
        written.map((one) => one.read(fields)),
      );
    expect(["read", "refused"]).toContain(outcomeOf(read));
  });
});

test("arbitrary bytes are read or refused, and nothing else happens", async () => {
  await checkProperty(
    "message-pack",
    2_000,
    fc.tuple(fc.uint8Array({ maxLength: 64 }), field),
    ([bytes, one]) => {
      expect(["read", "refused"]).toContain(outcomeOf(() => decode(bytes, "fields", one.read)));
    },
  );
});

function outcomeOf(read: () => unknown): string {
  try {
    read();
    return "read";
  } catch (error) {
    return error instanceof DecodeError ? "refused" : String(error);
  }
}

const integers = (fields: FieldReader): number[] => [fields.integer(), fields.integer()];

test.each([
  ["too few fields", [1], "pair: fewer fields than expected (byte 2)"],
  ["too many fields", [1, 2, 3], "pair: 1 more fields than expected (byte 3)"],
  ["a fraction", [1, 1.5], "pair: expected an integer, found 1.5 (byte 11)"],
  [
    "a number that is not exact",
    [1, 2 ** 60],
    "pair: expected an integer, found 1152921504606847000 (byte 11)",
  ],
  ["a string for a number", [1, "2"], "pair: expected a number, found the type 0xa1 (byte 3)"],
  ["a list for a number", [1, [2]], "pair: expected a number, found the type 0x91 (byte 3)"],
  ["undefined", [1, undefined], "pair: expected a number, found the type 0xc0 (byte 3)"],
])("an error for %s says what was expected, and where", (_, values, sentence) => {
  expect(() => decode(bytesOf(...values), "pair", integers)).toThrow(new DecodeError(sentence));
});

test("a number below its minimum is refused", () => {
  expect(() => decode(bytesOf(-1), "term", (fields) => fields.integer(0))).toThrow(
    "term: expected an integer of at least 0, found -1",
  );
  for (const value of [-0.5, Number.NaN, Infinity])
    expect(() => decode(bytesOf(value), "time", (fields) => fields.number(0))).toThrow(DecodeError);
});

const extensions = new Packr({ moreTypes: true, structuredClone: true, useRecords: false });

test.each([
  ["nothing", new Uint8Array()],
  ["a map", extensions.pack({ a: 1 })],
  ["a Set", extensions.pack([new Set([1])])],
  ["a Date", extensions.pack([new Date(0)])],
  ["a 64-bit integer", extensions.pack([2n ** 60n])],
  ["a list of 4 billion items in 5 bytes", Uint8Array.of(0x91, 0xdd, 0xff, 0xff, 0xff, 0xff)],
  ["a string beyond the end", Uint8Array.of(0x91, 0xdb, 0x7f, 0xff, 0xff, 0xff, 0x61)],
  ["a second value", Uint8Array.of(0x91, 0x90, 0x90)],
])("%s is refused by every method", (_, bytes) => {
  const reads: readonly Field["read"][] = [
    (fields) => fields.text(),
    (fields) => fields.number(-Infinity),
    (fields) => fields.bytes(),
    (fields) => fields.boolean(),
    (fields) => fields.list("items", (item) => item.integer()),
  ];
  for (const read of reads) expect(() => decode(bytes, "it", read)).toThrow(DecodeError);
});

test("equal short lists of strings are one object, but only for the same reader", () => {
  const sharedOf = (read: (fields: FieldReader) => unknown, ...list: readonly unknown[]): unknown =>
    decode(bytesOf(list), "list", (fields) => fields.shared(read));
  const tags = sharedOf(readTexts, "blue", "fast");
  expect(sharedOf(readTexts, "blue", "fast")).toBe(tags);
  expect(sharedOf(readTexts, "blue", "slow")).toEqual(["blue", "slow"]);
  const readPair = (fields: FieldReader): unknown =>
    fields.nested("pair", () => ({ key: fields.text(), value: fields.text() }));
  expect(sharedOf(readPair, "blue", "fast")).toEqual({ key: "blue", value: "fast" });
  for (const long of ["x".repeat(300), "ä".repeat(200)]) expect(sharedOf(readTexts, long)).toEqual([long]);
});
