/** Reads the files that options name. Throws a ConfigError for the operator when one cannot be used. */

import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import type { AccessToken } from "../lib/access-token.ts";
import type { TlsCredentials } from "../lib/tls-credentials.ts";
import { decodeFile } from "./json-file.ts";
import { ConfigError } from "./start-error.ts";
import { readTokens } from "./read-tokens.ts";

const reasons: Readonly<Record<string, string>> = {
  ENOENT: "there is no such file",
  EACCES: "this user may not read it",
  EISDIR: "it is a folder",
};

export function readConfigFile(path: string): { readonly path: string; readonly text: string } {
  return { path, text: readNamedFile(`The config file ${path}`, path) };
}

/** The first line of the file, trimmed; at least 16 characters. `what` names the file in messages. */
export function readSecret(path: string, what = "peer secret file"): string {
  // Always as UTF-8, because members of the first release read it so, and all must have the same secret.
  const text = readNamedFile(`The ${what} ${path}`, path, (bytes) => bytes.toString());
  const secret = (text.split("\n")[0] ?? "").trim();
  if (secret.length < 16) {
    throw new ConfigError([`The first line of the ${what} ${path} must have at least 16 characters.`]);
  }
  return secret;
}

/** The access tokens that the file lists. `doubt` receives a warning for each likely mistake. */
export function readTokensFile(path: string, doubt?: (doubt: string) => void): readonly AccessToken[] {
  return readTokens({ path, text: readNamedFile(`The token file ${path}`, path), doubt });
}

/** A certificate, its key, and perhaps the CA of the other side. Null without a certificate. */
export function readTls(
  certFile: string | null,
  keyFile: string | null,
  caFile: string | null,
): TlsCredentials | null {
  if (certFile === null || keyFile === null) return null;
  const credentials = {
    cert: readNamedFile(`The certificate file ${certFile}`, certFile),
    key: readNamedFile(`The key file ${keyFile}`, keyFile),
    ca: caFile === null ? null : readNamedFile(`The CA file ${caFile}`, caFile),
  };
  try {
    createSecureContext({ ...credentials, ca: credentials.ca ?? undefined });
  } catch (error) {
    const files = [certFile, keyFile, ...(caFile === null ? [] : [caFile])].join(", ");
    throw new ConfigError([
      `The certificate and the key cannot be used (${files}): ${(error as Error).message}.`,
    ]);
  }
  return credentials;
}

function readNamedFile(what: string, path: string, decode: (bytes: Buffer) => string = decodeFile): string {
  try {
    return decode(readFileSync(path));
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? "";
    throw new ConfigError([`${what} cannot be read: ${reasons[code] ?? (error as Error).message}.`]);
  }
}
