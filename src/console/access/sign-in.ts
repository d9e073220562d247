/**
 * Signing in at an issuer, and ending the login. The tab keeps the sign-in while the browser is at the issuer, so any
 * member can finish it.
 */

import type { Json } from "../../api/types.ts";
import { loginPrefix } from "../../base/lib/person.ts";
import { ApiError, ask, memberUrl, token } from "../api.ts";

const begunKey = "rollcall-sign-in";
const choicesKey = "rollcall-login-choices";
/** Longest wait for the member to end a login, milliseconds. */
const logOutMs = 10_000;

interface Begun {
  readonly pending: Json<"signIn">["pending"];
  /** The page that the person wanted. */
  readonly fragment: string;
  readonly token: string | undefined;
}

/** Where the person has signed in, and all tokens that its rules allow them. */
export interface Choices {
  readonly issuer: string;
  readonly tokens: readonly string[];
}

/** The secret of this tab, if it is a login. */
export function loginSecret(): string | null {
  const secret = token.get();
  return secret?.startsWith(loginPrefix) === true ? secret : null;
}

export function loginChoices(): Choices | null {
  return stored<Choices>(choicesKey);
}

export function forgetSecret(): void {
  token.clear();
  sessionStorage.removeItem(choicesKey);
}

/** Leaves for the issuer's page. `wanted`: the token to log in as. Rejects with an ApiError. */
export async function beginSignIn(issuer: string, wanted?: string): Promise<void> {
  const body = { issuer, redirectUrl: `${memberUrl}/` };
  const { url, pending } = await ask<Json<"signIn">>("/v1/sign-in", { method: "POST", body, secret: null });
  const begun: Begun = { pending, fragment: location.hash, token: wanted };
  sessionStorage.setItem(begunKey, JSON.stringify(begun));
  location.assign(url);
}

/** Whether an issuer has sent the browser here. */
export function isBackFromIssuer(): boolean {
  const query = new URLSearchParams(location.search);
  return query.has("code") || query.has("error");
}

/** Exchanges the code in the address for a login. Resolves with what went wrong, or with null. */
export async function finishSignIn(): Promise<string | null> {
  const response = location.search.slice(1);
  const begun = stored<Begun>(begunKey);
  // Before any request: a code works once, so a reload must not find it.
  sessionStorage.removeItem(begunKey);
  history.replaceState(null, "", `${memberUrl}/${begun?.fragment ?? ""}`);
  if (begun?.pending.state !== new URLSearchParams(response).get("state"))
    return "This tab did not begin that sign-in, so it was ignored. Sign in again.";

  const former = loginSecret();
  try {
    const body = { signIn: { ...begun.pending, response }, token: begun.token };
    const { secret, tokens } = await ask<Json<"newLogin">>("/v1/login", {
      method: "POST",
      body,
      secret: null,
    });
    const choices: Choices = { issuer: begun.pending.issuer, tokens };
    token.set(secret);
    sessionStorage.setItem(choicesKey, JSON.stringify(choices));
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error.status === 0
      ? "The sign-in failed: the member does not answer. Sign in again."
      : error.message;
  }
  return former === null || (await endLogin(former))
    ? null
    : "The cluster did not confirm the end of your former login. It may stay valid until it expires.";
}

/** Resolves with whether the login has certainly ended. */
export async function endLogin(secret: string): Promise<boolean> {
  try {
    await ask("/v1/logout", { method: "POST", secret, signal: AbortSignal.timeout(logOutMs) });
    return true;
  } catch (error) {
    return error instanceof ApiError && error.code === "unauthenticated";
  }
}

function stored<Value>(key: string): Value | null {
  return JSON.parse(sessionStorage.getItem(key) ?? "null") as Value | null;
}
