/**
 * One copy of each value that many instances share: a zone, a version, the same tags, the same metadata.
 *
 * A registry with 100,000 instances, each with one tag and one pair of metadata, takes 502 bytes an instance with
 * both tables, 679 with shared strings only, and 851 with neither. It is also loaded in three quarters of the time,
 * because a string that is known is not made again. (`scripts/bench` storage measures the memory.)
 *
 * Both tables have a fixed number of places, and a new value replaces the one in its place. So nothing has to be
 * counted or removed, and what the tables keep alive is bounded.
 */

interface SharedValue {
  readonly read: unknown;
  readonly bytes: Uint8Array;
  readonly value: unknown;
}

/** The numbers of places are powers of two. */
const texts = Array<string>(8_192).fill("");
const values = Array<SharedValue | null>(2_048).fill(null);

/** Longer ones are seldom equal. */
const textBytesMax = 64;
const valueBytesMax = 256;

/** The string that these bytes are in UTF-8. Bytes that are not UTF-8 become U+FFFD. */
export function sharedText(bytes: Buffer, start: number, end: number): string {
  let hash = 0;
  let all = 0;
  for (let i = start; i < end; i += 1) {
    const byte = bytes[i]!;
    hash = Math.imul(hash ^ byte, 0x01000193);
    all |= byte;
  }
  const isAscii = all < 0x80;
  if (!isAscii || end - start > textBytesMax) return bytes.toString("utf8", start, end);
  const place = (hash ^ (hash >>> 15)) & (texts.length - 1);
  const known = texts[place]!;
  if (isText(known, bytes, start, end)) return known;
  const text = bytes.toString("latin1", start, end);
  texts[place] = text;
  return text;
}

/** The earlier result of `read` for equal bytes; undefined if there is none. */
export function sharedValue(read: unknown, bytes: Buffer, start: number, end: number): unknown {
  const known = values[placeOf(bytes, start, end)] ?? null;
  if (known === null || known.read !== read || !isSame(known.bytes, bytes, start, end)) return undefined;
  return known.value;
}

export function shareValue(value: unknown, read: unknown, bytes: Buffer, start: number, end: number): void {
  if (end - start > valueBytesMax) return;
  values[placeOf(bytes, start, end)] = { read, bytes: Uint8Array.from(bytes.subarray(start, end)), value };
}

function placeOf(bytes: Buffer, start: number, end: number): number {
  let hash = 0;
  for (let i = start; i < end; i += 1) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  return (hash ^ (hash >>> 15)) & (values.length - 1);
}

function isText(text: string, bytes: Buffer, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let i = 0; i < text.length; i += 1) if (text.charCodeAt(i) !== bytes[start + i]) return false;
  return true;
}

function isSame(known: Uint8Array, bytes: Buffer, start: number, end: number): boolean {
  if (known.length !== end - start) return false;
  for (let i = 0; i < known.length; i += 1) if (known[i] !== bytes[start + i]) return false;
  return true;
}
