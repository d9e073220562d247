/**
 * The authorization code flow with PKCE (OpenID Connect Core, 3.1; RFC 7636). A member keeps nothing between its two
 * steps, so any member can take either.
 */

import * as openId from "openid-client";
import type { Json } from "../../api/types.ts";
import { shorten } from "../../base/lib/characters.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { askIssuer, issuerUnavailable, reasonOf, textOfFile } from "./issuer-requests.ts";
import { clockToleranceSeconds, type Issuer } from "./issuer.ts";

/** What the client has kept of its sign-in, and the query with which the issuer has sent the browser back. */
export type SignInResult = Json<"signIn">["pending"] & { readonly response: string };

/** Where `rollcall login` listens (RFC 8252, 7.3). */
const loopbackUrl = /^http:\/\/127\.0\.0\.1:[1-9]\d{0,4}\/callback$/;

/** The issuer refuses this member, so signing in again does not help (RFC 6749, 5.2). Keycloak sends the second one. */
const clientErrors = ["invalid_client", "unauthorized_client"];

export async function beginSignIn(issuer: Issuer, redirectUrl: string): Promise<Json<"signIn">> {
  const { name, signIn } = issuer.settings;
  mustBeOwnAddress(issuer, redirectUrl);
  const [state, nonce, verifier] = [
    openId.randomState(),
    openId.randomNonce(),
    openId.randomPKCECodeVerifier(),
  ];
  try {
    const url = openId.buildAuthorizationUrl(await clientOf(issuer), {
      redirect_uri: redirectUrl,
      scope: signIn!.scopes.join(" "),
      code_challenge: await openId.calculatePKCECodeChallenge(verifier),
      code_challenge_method: "S256",
      state,
      nonce,
    });
    return { url: url.href, pending: { issuer: name, redirectUrl, state, nonce, verifier } };
  } catch (error) {
    throw issuerUnavailable(issuer.settings, error);
  }
}

/** Redeems the code, and resolves with the ID token. Its signature is not verified yet. */
export async function finishSignIn(issuer: Issuer, result: SignInResult): Promise<string> {
  const { redirectUrl, response, state, nonce, verifier } = result;
  mustBeOwnAddress(issuer, redirectUrl);
  const arrivedAt = Object.assign(new URL(redirectUrl), { search: response });
  const checks = {
    expectedState: state,
    expectedNonce: nonce,
    pkceCodeVerifier: verifier,
    idTokenExpected: true,
  };
  const client = await clientOf(issuer).catch((error: unknown) => {
    throw issuerUnavailable(issuer.settings, error);
  });
  try {
    return (await openId.authorizationCodeGrant(client, arrivedAt, checks)).id_token!;
  } catch (error) {
    if (error instanceof Error && error.cause instanceof RollcallError) throw error.cause;
    if (error instanceof openId.ResponseBodyError && clientErrors.includes(error.error)) {
      const why = `${shorten(300, failureInWords(error))}. Check signIn.clientSecretFile in the token file`;
      throw issuerUnavailable(issuer.settings, new Error(why));
    }
    throw new RollcallError(
      "unauthenticated",
      `The sign-in failed: ${shorten(300, failureInWords(error))}. Sign in again.`,
    );
  }
}

function mustBeOwnAddress({ settings: { signIn } }: Issuer, url: string): void {
  const { consoleUrls } = signIn!;
  if (consoleUrls.includes(url) || (loopbackUrl.test(url) && URL.canParse(url))) return;
  const remedy = consoleUrls.length === 0 ? "Add" : `Open the console at ${consoleUrls.join(" or ")}, or add`;
  throw new RollcallError(
    "invalid_argument",
    `Signing in is not set up for ${shorten(200, url)}. ${remedy} this address to consoleUrls in the token file.`,
  );
}

async function clientOf(issuer: Issuer): Promise<openId.Configuration> {
  const { settings } = issuer;
  const metadata = await issuer.metadata();
  const file = settings.signIn!.clientSecretFile;
  // Issuers disagree on how a secret is encoded in Basic authentication, so the body is preferred.
  const takesPost = metadata.token_endpoint_auth_methods_supported?.includes("client_secret_post") === true;
  const withSecret = takesPost ? openId.ClientSecretPost : openId.ClientSecretBasic;
  const authentication = file === null ? openId.None() : withSecret(await textOfFile(file));
  const own = { [openId.clockTolerance]: clockToleranceSeconds };
  const client = new openId.Configuration(metadata, settings.audience, own, authentication);
  client[openId.customFetch] = (url, request) =>
    askIssuer(settings, url, request).catch((error: unknown) => {
      throw issuerUnavailable(settings, error);
    });
  // `askIssuer` allows plain HTTP only on loopback.
  openId.allowInsecureRequests(client);
  return client;
}

function failureInWords(error: unknown): string {
  const isOfIssuer =
    error instanceof openId.ResponseBodyError || error instanceof openId.AuthorizationResponseError;
  if (!isOfIssuer) return reasonOf(error);
  return `the issuer said ${error.error}${error.error_description === undefined ? "" : ` (${error.error_description})`}`;
}
