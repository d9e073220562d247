/** Reads the header `Authorization`. */

/**
 * The token, or the password of Basic authentication: clients that know only an address can have the token in it, as
 * `http://any:TOKEN@HOST:PORT`. Any text counts, so that a malformed token is wrong and does not get the anonymous grants.
 */
export function tokenIn(header = ""): string | null {
  const [, scheme = "", credentials = ""] = /^(Basic|Bearer)\s+(.*)/is.exec(header.trimEnd()) ?? [];
  if (scheme.toLowerCase() !== "basic") return credentials || null;
  const userAndPassword = Buffer.from(credentials, "base64").toString().trimEnd();
  return userAndPassword.replace(/^[^:]*:?/, "") || null;
}
