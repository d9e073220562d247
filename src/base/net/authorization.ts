/** Reads the header `Authorization`. */

import { readBase64 } from "../lib/base64.ts";

/**
 * The token, or the password of Basic authentication: clients that know only an address can have the token in it, as
 * `http://any:TOKEN@HOST:PORT`. Any text counts, so that a malformed token is wrong and does not get the anonymous grants.
 */
export function tokenIn(header = ""): string | null {
  const [, scheme = "", credentials = ""] = /^(Basic|Bearer)\s+(.*)/is.exec(header.trimEnd()) ?? [];
  if (scheme.toLowerCase() !== "basic") return credentials || null;
  const userAndPassword = readBase64(credentials, "loose")?.toString().trimEnd();
  if (userAndPassword === undefined) return header;
  return userAndPassword.replace(/^[^:]*:?/, "") || null;
}
