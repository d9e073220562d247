/** Turns the fields of a valid request into all requests that differ from it in one odd value. */

export type Field = string | number | boolean | null | Special | Fields | readonly Field[];

export interface Fields {
  readonly [name: string]: Field;
}

/** A field that `JSON.stringify` does not write as it is. */
abstract class Special {
  abstract toJSON(): unknown;
}

/** Never changed. For the hosts that members probe, which must stay on this machine. */
export class Fixed extends Special {
  readonly #value: Field;

  constructor(value: Field) {
    super();
    this.#value = value;
  }

  override toJSON(): unknown {
    return this.#value;
  }
}

/** A field within a text, such as JSON in a form or in Base64. */
export class Inner extends Special {
  readonly field: Field;
  readonly encode: (text: string) => string;

  constructor(field: Field, encode = (text: string): string => text) {
    super();
    this.field = field;
    this.encode = encode;
  }

  override toJSON(): string {
    return this.encode(textOf(this.field));
  }
}

/** A number that is sent digit for digit, although JavaScript cannot hold it. */
class Digits extends Special {
  readonly digits: string;

  constructor(digits: string) {
    super();
    this.digits = digits;
  }

  override toJSON(): unknown {
    return (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(this.digits);
  }
}

/** As it stands in a path, a form or a header. Lists and objects are JSON. */
export function textOf(field: Field): string {
  if (field instanceof Digits) return field.digits;
  const value = field instanceof Special ? field.toJSON() : field;
  return typeof value === "string" ? value : JSON.stringify(value);
}

const half = "\ud83d";
const longDigits = "80808080808080808080";
const oddNumbers = ["-0", "0.5", "9007199254740991", "9007199254740993", longDigits, "1e999"];

function oddTexts(text: string): readonly string[] {
  const numbers = [...text.matchAll(/\d+/g)].slice(-2);
  const withLongDigits = numbers.map(
    ({ index, 0: digits }) => text.slice(0, index) + longDigits + text.slice(index + digits.length),
  );
  return [text + half, `${text}\0`, "__proto__", longDigits, ...withLongDigits];
}

/** The order is the same for fields of the same shape. */
export function variantsOf(field: Field): readonly Field[] {
  if (field instanceof Inner) return variantsOf(field.field).map((one) => new Inner(one, field.encode));
  if (field instanceof Special || field === null || typeof field === "boolean") return [];
  if (typeof field === "string") return oddTexts(field);
  if (typeof field === "number") return oddNumbers.map((digits) => new Digits(digits));
  if (isList(field)) return field.flatMap((item, i) => variantsOf(item).map((odd) => field.with(i, odd)));
  const entries = Object.entries(field);
  const withOddValue = entries.flatMap(([name, value]) =>
    variantsOf(value).map((odd): Fields => ({ ...field, [name]: odd })),
  );
  const withOddName = entries
    .slice(0, 1)
    .flatMap(([name, value]) =>
      [name + half, `${name}\0`, "__proto__"].map((odd) => ({ ...field, [odd]: value })),
    );
  return [...withOddValue, ...withOddName];
}

function isList(field: Field): field is readonly Field[] {
  return Array.isArray(field);
}
