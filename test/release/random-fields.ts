/**
 * Stands in for the bytes of a log entry: it gives a decoder a random value for each field that the decoder asks for.
 * So a new field is in the random commands as soon as it can be decoded, and nobody has to add it to a generator.
 */

import { DecodeError, type FieldReader } from "../../src/base/lib/message-pack.ts";

/** `first`: the first integer, which is the kind of a command. */
export function randomFields(random: () => number, first: number): FieldReader {
  const pick = <Value>(choices: readonly Value[]): Value => choices[Math.floor(random() * choices.length)]!;
  const boolean = (): boolean => random() < 0.5;
  const given = [first];
  // Small integers are also the kinds of the operations in a batch.
  const integer = (min = 0): number =>
    given.pop() ?? Math.max(min, pick([0, 1, 2, 3, 4, 5, 1_000, 1_000, 30_000]));
  const fields: Pick<FieldReader, keyof FieldReader> = {
    text: () => pick(["a", "a", "b", "b", "", "ä/ß"]),
    integer,
    number: integer,
    boolean,
    bytes: () => Uint8Array.of(1),
    oneOf: pick,
    nested: (_, read) => read(reader),
    list: (_, read) => Array.from({ length: pick([0, 1, 1, 2]) }, () => read(reader)),
    shared: (read) => read(reader),
    textOrNull: () => (boolean() ? null : fields.text()),
    integerOrNull: (min) => (boolean() ? null : integer(min)),
    numberOrNull: (min) => (boolean() ? null : integer(min)),
    oneOfOrNull: (choices) => (boolean() ? null : pick(choices)),
    nestedOrNull: (_, read) => (boolean() ? null : read(reader)),
    listOrNull: (what, read) => (boolean() ? null : fields.list(what, read)),
    hasMore: () => random() < 0.7,
    isNull: boolean,
    acceptAnyNumber: () => {},
    end: () => {},
    refuse: (reason) => {
      throw new DecodeError(reason);
    },
  };
  const reader = fields as FieldReader;
  return reader;
}
