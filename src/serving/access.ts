/**
 * Checks the rights of a request. Without configured tokens every client may do everything. That is the
 * default, for a trusted network.
 *
 * A member stores only the SHA-256 of a token. A fast hash is enough, because tokens are random; passwords
 * would need a slow one.
 */

import { createHash, timingSafeEqual } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { TLSSocket } from "node:tls";
import type { AccessRight, AccessToken } from "../lib/access-token.ts";
import { RollcallError } from "../lib/errors.ts";
import type { Policy, Scope } from "./policy.ts";

/** A service that a request reads or changes. With `isPrefix`, every service whose name begins like this. */
export interface TouchedService {
  readonly namespace: string;
  readonly service: string;
  readonly isPrefix?: boolean;
}

/**
 * After this many wrong tokens from one address within the window, further wrong ones get 429. A right token
 * always works: otherwise one client with an old token would lock out all others behind the same proxy, and
 * their leases would run out.
 */
export const failureLimits = { failuresMax: 20, windowMs: 60_000, addressesMax: 10_000 } as const;

/** What the token of one request allows. */
export interface Grant {
  /** The token's name, for the history; null without tokens. */
  readonly by: string | null;
  /** Null without tokens. */
  readonly token: AccessToken | null;
  /** Whether the token is limited to some services. */
  readonly isLimited: boolean;
  /** Throws `forbidden` unless the token has this right too. */
  mustHave(right: AccessRight): void;
  /** Throws `forbidden` unless the token covers all of these. */
  mustReach(touched: readonly TouchedService[]): void;
  /** Throws `forbidden` if the token is limited to some services. */
  mustReachEverything(): void;
}

const unlimited: Grant = {
  by: null,
  token: null,
  isLimited: false,
  mustHave: () => {},
  mustReach: () => {},
  mustReachEverything: () => {},
};

export class Access {
  /** Null: no tokens are configured. */
  #tokens: readonly AccessToken[] | null;
  readonly #nowMs: () => number;
  #failures = new Map<string, number>();
  #windowEndsMs = 0;

  constructor(tokens: readonly AccessToken[] | null, nowMs: () => number = () => performance.now()) {
    this.#tokens = tokens;
    this.#nowMs = nowMs;
  }

  setTokens(tokens: readonly AccessToken[] | null): void {
    this.#tokens = tokens;
  }

  /** Whether everybody may do everything. */
  get isOpen(): boolean {
    return this.#tokens === null;
  }

  /** Throws `unauthenticated` or `forbidden`, or `rate_limited` after too many wrong tokens. */
  grant(request: Pick<IncomingMessage, "headers" | "socket">, { right }: Policy): Grant {
    if (this.#tokens === null || right === "open") return unlimited;
    const token =
      certified(this.#tokens, request) ?? find(this.#tokens, tokenIn(request.headers.authorization));
    if (token === null) {
      const address = request.socket.remoteAddress ?? "";
      this.#checkFailures(address);
      this.#countFailure(address);
      throw new RollcallError("unauthenticated", "This cluster does not know the token.");
    }
    checkRight(token, right);
    return grantOf(token);
  }

  #checkFailures(address: string): void {
    const leftMs = this.#windowEndsMs - this.#nowMs();
    if (leftMs <= 0) this.#failures = new Map();
    else if ((this.#failures.get(address) ?? 0) >= failureLimits.failuresMax)
      throw new RollcallError("rate_limited", `Too many wrong tokens came from ${address}.`, {
        retryAfterMs: Math.ceil(leftMs),
      });
  }

  #countFailure(address: string): void {
    if (this.#failures.size === 0) this.#windowEndsMs = this.#nowMs() + failureLimits.windowMs;
    // Further addresses are not counted, so that the map cannot grow without bound.
    if (this.#failures.size < failureLimits.addressesMax || this.#failures.has(address))
      this.#failures.set(address, (this.#failures.get(address) ?? 0) + 1);
  }
}

/**
 * The token with the name in the client's certificate. `authorized` means that the certificate comes from the
 * CA in --tls-ca-file. A token in the request wins.
 */
function certified(
  tokens: readonly AccessToken[],
  { headers, socket }: Pick<IncomingMessage, "headers" | "socket">,
): AccessToken | null {
  if (headers.authorization !== undefined || !(socket instanceof TLSSocket) || !socket.authorized)
    return null;
  const name = socket.getPeerCertificate().subject.CN;
  return tokens.find((token) => token.name === name) ?? null;
}

/**
 * The token, or the password of Basic authentication: clients that know only an address can have the token in
 * it, as `http://:TOKEN@HOST:PORT`.
 */
function tokenIn(header: string | undefined): string {
  const [, scheme = "", credentials = ""] =
    /^(Basic|Bearer) +([\x21-\x7e]{1,2048})\s*$/i.exec(header ?? "") ?? [];
  const token =
    scheme.toLowerCase() === "basic"
      ? Buffer.from(credentials, "base64")
          .toString()
          .trimEnd()
          .replace(/^[^:]*:?/, "")
      : credentials;
  if (token !== "") return token;
  throw new RollcallError("unauthenticated", "This needs a token: send `Authorization: Bearer TOKEN`.");
}

/**
 * Compares with every token in constant time, so that the time it takes does not tell which token was close.
 * `echo TOKEN | sha256sum` has made the digest of a token and a line break.
 */
function find(tokens: readonly AccessToken[], presented: string): AccessToken | null {
  let found: AccessToken | null = null;
  for (const ending of ["", "\n", "\r\n"]) {
    const digest = createHash("sha256")
      .update(presented + ending)
      .digest();
    for (const token of tokens) if (timingSafeEqual(token.sha256, digest)) found ??= token;
    if (found !== null) break;
  }
  return found;
}

function checkRight({ name, rights }: AccessToken, right: AccessRight): void {
  if (!rights.includes(right))
    throw new RollcallError(
      "forbidden",
      `The token "${name}" does not have the right to ${right}. It has: ${rights.join(", ")}.`,
    );
}

function grantOf(token: AccessToken): Grant {
  const { name, namespace, servicePrefix } = token;
  const refuse = (what: string): never => {
    const limit = `services "${servicePrefix ?? ""}*" of ${namespace === null ? "any namespace" : `namespace "${namespace}"`}`;
    throw new RollcallError(
      "forbidden",
      `The token "${name}" is limited to ${limit}. It does not cover ${what}.`,
    );
  };
  const isLimited = namespace !== null || servicePrefix !== null;
  return {
    by: name,
    token,
    isLimited,
    mustHave: (right) => checkRight(token, right),
    mustReach: (touched) => {
      for (const one of touched)
        if (!reaches(token, one))
          refuse(`"${one.namespace}/${one.service}${one.isPrefix === true ? "*" : ""}"`);
    },
    mustReachEverything: () => {
      if (isLimited) refuse("everything");
    },
  };
}

function reaches({ namespace, servicePrefix }: AccessToken, touched: TouchedService): boolean {
  if (namespace !== null && namespace !== touched.namespace) return false;
  return servicePrefix === null || touched.service.startsWith(servicePrefix);
}

/**
 * Checks the services that the path and the query name. Without any name a request is about the whole
 * namespace. Services in a body are checked by the endpoint's function.
 */
export function checkScope(grant: Grant, scope: Scope, named: Readonly<Record<string, unknown>>): void {
  switch (scope) {
    case "everything":
      return grant.mustReachEverything();
    case "service in path":
    case "services in query": {
      const [namespace = ""] = textsIn(named["namespace"]);
      const touched = [
        ...textsIn(named["service"]).map((service) => ({ namespace, service })),
        ...textsIn(named["prefix"]).map((service) => ({ namespace, service, isPrefix: true })),
      ];
      return grant.mustReach(touched.length > 0 ? touched : [{ namespace, service: "", isPrefix: true }]);
    }
    case "services in body":
    case "nothing":
  }
}

function textsIn(value: unknown): string[] {
  return [value].flat().filter((one) => typeof one === "string");
}
