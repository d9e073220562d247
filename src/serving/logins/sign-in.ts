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
import { lacksClaims, type Claims } from "./rules.ts";

/** What the client has kept of its sign-in, and the query with which the issuer has sent the browser back. */
export type SignInResult = Json<"signIn">["pending"] & { readonly response: string };

/** Where `rollcall login` listens (RFC 8252, 7.3). */
const loopbackUrl = /^http:\/\/127\.0\.0\.1:[1-9]\d{0,4}\/callback$/;

export interface Verified {
  readonly claims: Claims;
  /** Why the claims of UserInfo are missing, if it was asked and has failed. */
  readonly userInfoFailure?: RollcallError;
}

type Tokens = Awaited<ReturnType<typeof openId.authorizationCodeGrant>>;

/** `client_secret_post` or `client_secret_basic`. */
type SecretMethod = (secret: string) => openId.ClientAuth;

/** The method that each issuer has accepted last. */
const secretMethods = new WeakMap<Issuer, SecretMethod>();

export async function beginSignIn(issuer: Issuer, redirectUrl: string): Promise<Json<"signIn">> {
  const { name, signIn } = issuer.settings;
  mustBeOwnAddress(issuer, redirectUrl);
  const [state, nonce, verifier] = [
    openId.randomState(),
    openId.randomNonce(),
    openId.randomPKCECodeVerifier(),
  ];
  try {
    const url = openId.buildAuthorizationUrl(await clientOf(issuer, openId.None()), {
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

/** Redeems the code, and verifies the ID token. */
export async function finishSignIn(issuer: Issuer, result: SignInResult): Promise<Verified> {
  mustBeOwnAddress(issuer, result.redirectUrl);
  const tokens = await redeem(issuer, result).catch((error: unknown) => {
    throw refusalOf(issuer, error);
  });
  const claims = await issuer.verify(tokens.id_token!);
  if (!lacksClaims(claims, issuer.settings)) return { claims };
  // In the code flow, an issuer may keep the claims of scopes for UserInfo (OpenID Connect Core, 5.4).
  try {
    const client = await clientOf(issuer, openId.None());
    if (client.serverMetadata().userinfo_endpoint === undefined) return { claims };
    // It throws unless the response has this subject (5.3.2).
    const more = await openId.fetchUserInfo(client, tokens.access_token, claims["sub"] as string);
    return { claims: { ...more, ...claims } };
  } catch (error) {
    const failure = ownErrorIn(error) ?? new Error(`its UserInfo: ${shorten(300, reasonOf(error))}`);
    return { claims, userInfoFailure: issuerUnavailable(issuer.settings, failure) };
  }
}

/**
 * Discovery lists the methods of the issuer, but some issuers hold each client to one. So a refused secret is sent once
 * more, by the other method. The code is still unused then, because the client is checked first (RFC 6749, 4.1.3).
 */
async function redeem(issuer: Issuer, result: SignInResult): Promise<Tokens> {
  const { redirectUrl, response, state, nonce, verifier } = result;
  const grant = async (authentication: openId.ClientAuth): Promise<Tokens> =>
    openId.authorizationCodeGrant(
      await clientOf(issuer, authentication),
      Object.assign(new URL(redirectUrl), { search: response }),
      { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier, idTokenExpected: true },
    );
  const file = issuer.settings.signIn!.clientSecretFile;
  if (file === null) return grant(openId.None());
  const [secret, metadata] = await Promise.all([textOfFile(file), issuer.metadata()]).catch(failed(issuer));
  const { ClientSecretPost: post, ClientSecretBasic: basic } = openId;
  // Issuers disagree on how a secret is encoded in Basic authentication, so the body is preferred.
  const takesPost = metadata.token_endpoint_auth_methods_supported?.includes("client_secret_post") === true;
  const first = secretMethods.get(issuer) ?? (takesPost ? post : basic);
  try {
    return await grant(first(secret));
  } catch (error) {
    if (!refusesClient(error)) throw error;
    const other = first === post ? basic : post;
    const tokens = await grant(other(secret));
    secretMethods.set(issuer, other);
    return tokens;
  }
}

/** Signing in again does not help then (RFC 6749, 5.2). Keycloak sends `unauthorized_client`. */
function refusesClient(error: unknown): boolean {
  return (
    error instanceof openId.ResponseBodyError &&
    ["invalid_client", "unauthorized_client"].includes(error.error)
  );
}

function refusalOf({ settings }: Issuer, error: unknown): RollcallError {
  const why = shorten(300, failureInWords(error));
  if (refusesClient(error))
    return issuerUnavailable(settings, new Error(`${why}. Check signIn.clientSecretFile in the token file`));
  return (
    ownErrorIn(error) ?? new RollcallError("unauthenticated", `The sign-in failed: ${why}. Sign in again.`)
  );
}

/** The library wraps the errors of `askIssuer`. */
function ownErrorIn(error: unknown): RollcallError | undefined {
  return [error, (error as Error).cause].find((one) => one instanceof RollcallError);
}

function failed({ settings }: Issuer): (error: unknown) => never {
  return (error) => {
    throw issuerUnavailable(settings, error);
  };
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

async function clientOf(issuer: Issuer, authentication: openId.ClientAuth): Promise<openId.Configuration> {
  const { settings } = issuer;
  const metadata = await issuer.metadata().catch(failed(issuer));
  const own = { [openId.clockTolerance]: clockToleranceSeconds };
  const client = new openId.Configuration(metadata, settings.audience, own, authentication);
  client[openId.customFetch] = (url, request) => askIssuer(settings, url, request).catch(failed(issuer));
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
