/** Decodes a text file: as UTF-8, unless a byte order mark says UTF-16. PowerShell 5 and Notepad write such files. */

import { isUtf8 } from "node:buffer";
import { legacyHookDecode } from "@exodus/bytes/encoding-lite.js";

export interface DecodeOptions {
  /** Gives U+FFFD for each byte that cannot be decoded. For a reader that reports these itself, or skips them. */
  readonly replaces?: boolean;
}

/** The Encoding Standard's `decode`, with \n for each line break. It takes any bytes. */
export function decodeAnyBytes(bytes: Uint8Array): string {
  return legacyHookDecode(bytes).replaceAll(/\r\n?/g, "\n");
}

/** Throws an Error that says why the bytes are no text. */
export function decodeText(bytes: Uint8Array, { replaces = false }: DecodeOptions = {}): string {
  const text = decodeAnyBytes(bytes);
  if (text.includes("\0"))
    throw new Error("it has zero bytes, as UTF-16 without a byte order mark does, so save the file as UTF-8");
  const replaced = text.indexOf("\ufffd");
  if (replaces || replaced < 0 || isUtf8(bytes)) return text;
  const line = text.slice(0, replaced).split("\n").length;
  throw new Error(`a character in line ${line} is not UTF-8, so save the file as UTF-8`);
}
