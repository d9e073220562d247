/** Decodes a text file as editors and shells save it. PowerShell 5 and Notepad write UTF-16. */

export interface DecodeOptions {
  /** Gives U+FFFD for each byte that cannot be decoded. For a reader that reports these itself, or skips them. */
  readonly replaces?: boolean;
}

/** The text without a byte order mark, and with \n for each line break. Throws an Error that says why there is none. */
export function decodeText(bytes: Uint8Array, { replaces = false }: DecodeOptions = {}): string {
  const encoding = encodingOf(bytes);
  const text = new TextDecoder(encoding).decode(bytes).replaceAll(/\r\n?/g, "\n");
  if (replaces) return text;
  if (text.includes("\0")) throw new Error("it is not text in UTF-8 or UTF-16");
  try {
    new TextDecoder(encoding, { fatal: true }).decode(bytes);
    return text;
  } catch {
    const line = text.slice(0, text.indexOf("\ufffd")).split("\n").length;
    throw new Error(
      `a character in line ${line} is not ${encoding.toUpperCase()}, so save the file as UTF-8`,
    );
  }
}

/** UTF-16 without a byte order mark shows by the zero byte of its first character, which is ASCII. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  return (first === 0xfe && second === 0xff) || first === 0 ? "utf-16be" : "utf-8";
}
