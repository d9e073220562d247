/** An issuer of JWTs and its rules, as the token file describes them. */

import { hasLoopbackHost } from "./host-and-port.ts";

export interface IssuerSettings {
  /** The first part of the ids of its people. */
  readonly name: string;
  /** The exact claim `iss`. */
  readonly issuer: string;
  /** Must be in the claim `aud`. For sign-in it is also the client id. */
  readonly audience: string;
  /** The claims that may hold a person's name. The first one that a JWT has is used. */
  readonly nameClaims: readonly string[];
  /** Without this and `keysFile`, the issuer's discovery document says where its keys are. */
  readonly keysUrl: string | null;
  readonly keysFile: string | null;
  /** Holds the bearer token for `keysUrl`. */
  readonly keysTokenFile: string | null;
  /** Null: the CAs that Node trusts. */
  readonly caFile: string | null;
  /** Null if people cannot sign in with a browser. */
  readonly signIn: SignInSettings | null;
  /** The first one that matches is the default. */
  readonly rules: readonly LoginRule[];
}

export interface SignInSettings {
  /** Where the issuer may send a browser back to. Each ends with a slash. */
  readonly consoleUrls: readonly string[];
  /** Null for a public client. */
  readonly clientSecretFile: string | null;
  readonly scopes: readonly string[];
}

export interface LoginRule {
  /** All must hold. Never empty. */
  readonly when: readonly Condition[];
  /** The name of a stored token. */
  readonly token: string;
  readonly lifetimeMs: number;
}

export const comparisons = ["equals", "contains", "prefix"] as const;

export interface Condition {
  /** The name of a claim, then the names of the fields inside it. */
  readonly claim: readonly string[];
  readonly comparison: (typeof comparisons)[number];
  readonly value: string;
}

/** A week. It is a limit of the state machine. */
export const loginMsMax = 604_800_000;

/** Anybody on the way could replace keys that come without TLS, and then log in as anyone. */
export function isSafeIssuerUrl(text: string): boolean {
  const url = URL.parse(text);
  if (url === null || url.username !== "" || url.password !== "") return false;
  return url.protocol === "https:" || (url.protocol === "http:" && hasLoopbackHost(url));
}
