/** Reads the files that options name. Throws a ConfigError for the operator when one cannot be used. */

import { createSecureContext } from "node:tls";
import type { AccessToken } from "../lib/access-token.ts";
import type { IssuerSettings } from "../lib/issuer.ts";
import type { PeerSecrets } from "../lib/peer-secrets.ts";
import type { TlsCredentials } from "../lib/tls-credentials.ts";
import { ConfigError } from "./start-error.ts";
import { readIssuers } from "./read-issuers.ts";
import { readTokens, type Doubt } from "./read-tokens.ts";
import { readFileBytes, readFileText, readFirstLine, readPem } from "./text-file.ts";

/** A member starts with a character that cannot be decoded, such as in a comment. `parseJsonFile` warns of it. */
const ofMember = { replaces: true };

export function readConfigFile(path: string): { readonly path: string; readonly text: string } {
  return { path, text: readFileText(`The config file ${path}`, path, ofMember) };
}

export function readPeerSecrets(path: string): PeerSecrets {
  // It may be random bytes, even those of a byte order mark. So it is always read as UTF-8, and all members agree.
  return peerSecretsIn(readFileBytes(`The peer secret file ${path}`, path).toString(), path);
}

/** The first line is the secret. A further line counts only as `next=SECRET` or `previous=SECRET`, so a comment is no secret. */
export function peerSecretsIn(text: string, path: string): PeerSecrets {
  const file = `peer secret file ${path}`;
  const [first = "", ...lines] = text.split("\n").map((line) => line.trim());
  const after = (label: string): string | null => {
    const line = lines.find((one) => one.startsWith(label));
    return line === undefined
      ? null
      : longEnough(line.slice(label.length).trim(), file, `secret after ${label} in`);
  };
  return { current: longEnough(first, file), next: after("next="), previous: after("previous=") };
}

export function readJoinToken(path: string): string {
  return longEnough(readFirstLine(`The token file ${path}`, path), `token file ${path}`);
}

function longEnough(secret: string, file: string, place = "first line of"): string {
  if (secret.length >= 16) return secret;
  throw new ConfigError([`The ${place} the ${file} must have at least 16 characters.`]);
}

export interface TokenFile {
  readonly tokens: readonly AccessToken[];
  readonly issuers: readonly IssuerSettings[];
}

/** `doubt` receives a warning for each likely mistake. */
export function readTokensFile(path: string, doubt?: Doubt): TokenFile {
  const text = readFileText(`The token file ${path}`, path, ofMember);
  return { tokens: readTokens({ path, text, doubt }), issuers: readIssuers({ path, text, doubt }) };
}

/** A certificate, its key, and perhaps the CA of the other side. Null without a certificate. */
export function readTls(
  certFile: string | null,
  keyFile: string | null,
  caFile: string | null,
): TlsCredentials | null {
  if (certFile === null || keyFile === null) return null;
  const credentials = {
    cert: readPem(`The certificate file ${certFile}`, certFile),
    key: readPem(`The key file ${keyFile}`, keyFile),
    ca: caFile === null ? null : readPem(`The CA file ${caFile}`, caFile),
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
