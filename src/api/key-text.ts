/** A key is any bytes. As text, bytes that are not printable UTF-8 are written `\xNN`, so every key can be typed. */

import { isUtf8 } from "node:buffer";

/** As much as fits into a URL. */
export const keyChars = 16_384;

const escape = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;

/** `key`: one character for each byte. */
export function keyAsText(key: string): string {
  // A backslash is escaped only where it would begin an escape.
  const escaped = key.replaceAll(/\\(?=x[0-9a-f]{2})|[^ -~\x80-\xff]/g, escape);
  const bytes = Buffer.from(escaped, "latin1");
  return isUtf8(bytes) ? bytes.toString() : escaped.replaceAll(/[\x80-\xff]/g, escape);
}

/** The inverse of `keyAsText`. */
export function keyFromText(text: string): string {
  return Buffer.from(text)
    .toString("latin1")
    .replaceAll(/\\x([0-9a-f]{2})/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
}
