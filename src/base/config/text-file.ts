/**
 * The one reader of the files that users give to a command or a member. It decodes text as editors and shells save it,
 * or throws a ConfigError that names the file and the cause. `what` names the file, such as "The token file a.json".
 */

import { readFileSync } from "node:fs";
import { decodeAnyBytes, decodeText, type DecodeOptions } from "../text/decode-text.ts";
import { ConfigError } from "./start-error.ts";

const reasons: Readonly<Record<string, string>> = {
  ENOENT: "there is no such file",
  EACCES: "this user may not read it",
  EISDIR: "it is a folder",
};

function unreadable(what: string, error: unknown): ConfigError {
  const { code = "", message } = error as NodeJS.ErrnoException;
  return new ConfigError([`${what} cannot be read: ${reasons[code] ?? message}.`], { cause: error });
}

/** For a file whose bytes are a value. */
export function readFileBytes(what: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw unreadable(what, error);
  }
}

export function readFileText(what: string, path: string, options?: DecodeOptions): string {
  const bytes = readFileBytes(what, path);
  try {
    return decodeText(bytes, options);
  } catch (error) {
    throw unreadable(what, error);
  }
}

/** A token or a password: the first line that is not empty, trimmed. */
export function readFirstLine(what: string, path: string): string {
  return readFileText(what, path).trim().split("\n", 1)[0]!.trim();
}

/** Certificates or a key. OpenSSL skips the text around them, which may be in any encoding. */
export function readPem(what: string, path: string): string {
  const text = decodeAnyBytes(readFileBytes(what, path));
  if (text.trim() === "" || text.includes("-----BEGIN ")) return text;
  throw unreadable(
    what,
    new Error("it is not PEM, which has a line that begins with -----BEGIN. UTF-16 needs a byte order mark"),
  );
}
