/** A real OpenID provider on loopback. Its page asks only for a name, and everybody is in the group `shop`. */

import { generateKeyPairSync, randomUUID, type KeyObject } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { SignJWT, type JWTPayload } from "jose";
import { Provider, type JWK } from "oidc-provider";
import { onTestFinished } from "vitest";
import type { TlsCredentials } from "../../../src/base/lib/tls-credentials.ts";

export const audience = "rollcall";

interface Options {
  /** Where it may send a browser back to, beside the address of `rollcall login`. */
  readonly consoleUrls?: readonly string[];
  readonly clientSecret?: string;
  /** It takes the secret only in this way, as Ory Hydra and Authelia do. By default it takes both. */
  readonly secretIn?: "header" | "body";
  /** By default only UserInfo has the groups and the email address. */
  readonly hasFullIdTokens?: true;
  readonly tls?: TlsCredentials;
}

export class TestIssuer {
  url = "";
  /** The paths that it was asked for. */
  readonly asked: string[] = [];
  /** Answers in place of the provider. */
  override: RequestListener | null = null;
  readonly #options: Options;
  #key = newKey();
  #provider!: RequestListener;

  private constructor(options: Options) {
    this.#options = options;
  }

  /** It stops with the test. */
  static async start(options: Options = {}): Promise<TestIssuer> {
    const issuer = new TestIssuer(options);
    const listener: RequestListener = (request, response) => {
      issuer.asked.push(request.url!);
      (issuer.override ?? issuer.#provider)(request, response);
    };
    const { tls } = options;
    const server =
      tls === undefined
        ? createServer(listener)
        : createSecureServer({ cert: tls.cert, key: tls.key }, listener);
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    issuer.url = `${tls === undefined ? "http" : "https"}://127.0.0.1:${(server.address() as AddressInfo).port}`;
    issuer.#provider = provider(issuer.url, issuer.#key, options);
    return issuer;
  }

  /** Answers one path in place of the provider. */
  replace(path: string, listener: RequestListener): void {
    this.override = (request, response) =>
      (request.url === path ? listener : this.#provider)(request, response);
  }

  /** For `issuers` in a token file. */
  entry(changes: object = {}): object {
    const rules = [{ when: [{ claim: "groups", contains: "shop" }], token: "shop" }];
    const signIn = { consoleUrls: this.#options.consoleUrls };
    return { name: "corp", issuer: this.url, audience, signIn, rules, ...changes };
  }

  /** A valid JWT of ada, unless `claims` spoil it. */
  jwt(claims: JWTPayload = {}): Promise<string> {
    const exp = Math.floor(Date.now() / 1_000) + 600;
    return new SignJWT({ iss: this.url, aud: audience, exp, ...claimsOf("ada"), ...claims })
      .setProtectedHeader({ alg: "ES256", kid: this.#key.kid })
      .sign(this.#key.privateKey);
  }

  /** Withdraws the old key. */
  rotateKey(): void {
    this.#key = newKey();
    this.#provider = provider(this.url, this.#key, this.#options);
  }

  /** Does what a person does in a browser. Resolves with the address that the browser is sent back to. */
  async signIn(url: string, name = "ada"): Promise<URL> {
    const cookies: string[] = [];
    let next = new URL(url);
    while (next.origin === this.url) {
      const form = next.pathname.startsWith("/interaction/") && {
        method: "POST",
        body: new URLSearchParams({ name }),
      };
      const response = await fetch(next, {
        redirect: "manual",
        headers: { cookie: cookies.join("; ") },
        ...form,
      });
      cookies.unshift(...response.headers.getSetCookie().map((cookie) => cookie.split(";")[0]!));
      const [location, body] = [response.headers.get("location"), await response.text()];
      if (location === null) throw new Error(`the issuer answered ${response.status}: ${body}`);
      next = new URL(location, next);
    }
    return next;
  }
}

interface Key {
  readonly kid: string;
  readonly privateKey: KeyObject;
}

function newKey(): Key {
  return { kid: randomUUID(), privateKey: generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey };
}

function claimsOf(sub: string): { readonly sub: string; readonly email: string; readonly groups: string[] } {
  return { sub, email: `${sub}@example.com`, groups: sub === "stranger" ? ["guests"] : ["shop"] };
}

function provider(
  url: string,
  { kid, privateKey }: Key,
  { consoleUrls = [], clientSecret, secretIn, hasFullIdTokens }: Options,
): RequestListener {
  const oidc: Provider = new Provider(url, {
    clients: [
      {
        client_id: audience,
        // Only a native client may use any port of a loopback address, and only a web client may use TLS there.
        application_type: consoleUrls.some((one) => one.startsWith("https://127.")) ? "web" : "native",
        redirect_uris: [...consoleUrls, "http://127.0.0.1/callback"],
        id_token_signed_response_alg: "ES256",
        ...(clientSecret === undefined
          ? { token_endpoint_auth_method: "none" }
          : { client_secret: clientSecret }),
      },
    ],
    jwks: { keys: [{ ...privateKey.export({ format: "jwk" }), kid } as JWK] },
    cookies: { keys: [kid] },
    claims: { email: ["email"], profile: ["groups"] },
    ...(hasFullIdTokens && { conformIdTokenClaims: false }),
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
    // Its own pages load fonts from the internet.
    features: { devInteractions: { enabled: false } },
    renderError: (context, error) => void (context.body = JSON.stringify(error)),
    findAccount: (_context, accountId) => ({ accountId, claims: () => claimsOf(accountId) }),
  });
  const others = oidc.callback();
  return (request, response) => {
    const given = request.headers.authorization === undefined ? "body" : "header";
    if (request.url === "/token" && given !== (secretIn ?? given))
      response.writeHead(401, { "content-type": "application/json" }).end('{"error":"invalid_client"}');
    else if (request.url!.startsWith("/interaction/")) void askForName(oidc, request, response);
    else void others(request, response);
  };
}

async function askForName(oidc: Provider, request: IncomingMessage, response: ServerResponse): Promise<void> {
  if (request.method === "GET") {
    response.setHeader("content-type", "text/html");
    return void response.end(
      '<form method="post"><label>Name <input name="name"></label><button>Continue</button></form>',
    );
  }
  const accountId = new URLSearchParams(await text(request)).get("name")!;
  const grant = new oidc.Grant({ accountId, clientId: audience });
  grant.addOIDCScope("openid email profile");
  await oidc.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}
