/** The value of a key in the editor. It is any bytes, so it is either text or Base64. */

export interface KeyValue {
  readonly text: string;
  readonly isBase64: boolean;
}

/** Text has no control characters but tabs and line breaks. A small Protobuf message is often valid UTF-8 too. */
const controlCharacter = /[^\P{Cc}\t\n\r]/u;

export function valueOfBytes(bytes: Uint8Array): KeyValue {
  const text = textOfBytes(bytes);
  return text === null || controlCharacter.test(text)
    ? { text: bytes.toBase64(), isBase64: true }
    : { text, isBase64: false };
}

/** Null if it should be Base64, and is not. White space in Base64 is skipped. */
export function bytesOfValue({ text, isBase64 }: KeyValue): Uint8Array | null {
  if (!isBase64) return new TextEncoder().encode(text);
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    return null;
  }
}

/** The same bytes as text, or as Base64. Null if they cannot be written so. */
export function converted(value: KeyValue, isBase64: boolean): KeyValue | null {
  if (value.isBase64 === isBase64) return value;
  const bytes = bytesOfValue(value);
  const text = bytes && (isBase64 ? bytes.toBase64() : textOfBytes(bytes));
  return text === null ? null : { text, isBase64 };
}

export function hasSameBytes(one: KeyValue, other: KeyValue): boolean {
  if (!one.isBase64 && !other.isBase64) return one.text === other.text;
  return one === other || bytesOfValue(one)?.toBase64() === bytesOfValue(other)?.toBase64();
}

/** Null unless they are UTF-8. A byte order mark stays. */
export function textOfBytes(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return null;
  }
}
