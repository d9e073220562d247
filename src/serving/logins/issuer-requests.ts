/** Everything that a member reads for an issuer: its HTTP responses, and the files that its settings name. */

import { readFile } from "node:fs/promises";
import type { LookupFunction } from "node:net";
import { Agent, Pool, ProxyAgent, request, type buildConnector } from "undici";
import { connectionFailure, unknownAuthority } from "../../base/lib/connection-failure.ts";
import { decodeText } from "../../base/text/decode-text.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { isSafeIssuerUrl, type IssuerSettings } from "../../base/lib/issuer.ts";
import { hostLookups } from "../../base/net/host-lookups.ts";
import { proxyFor } from "./proxy.ts";

const issuerLimits = { timeoutMs: 5_000, responseBytesMax: 1024 * 1024 } as const;

/** Read at each use, because Kubernetes replaces such files while a pod runs. */
export async function textOfFile(path: string): Promise<string> {
  return decodeText(await readFile(path)).trim();
}

interface IssuerRequest {
  readonly method: string;
  readonly headers: Headers | Record<string, string>;
  readonly body?: unknown;
}

/**
 * `fetch` for the keys and for `openid-client`. Node's own has no option for a CA, and no bound on the size of a response. It follows
 * no redirect.
 */
export async function askIssuer(
  { caFile }: IssuerSettings,
  url: string,
  { method, headers, body }: IssuerRequest,
): Promise<Response> {
  if (!isSafeIssuerUrl(url)) throw new Error(`${url} does not use TLS`);
  const proxy = proxyFor(new URL(url));
  const tls = caFile === null ? {} : { ca: await textOfFile(caFile) };
  const signal = AbortSignal.timeout(issuerLimits.timeoutMs);
  const options = { maxResponseSize: issuerLimits.responseBytesMax, allowH2: false };
  // One for each request: a kept connection may close just as it is used, and a code cannot be sent twice.
  const dispatcher =
    proxy === null
      ? new Agent({ ...options, connect: { ...tls, lookup, signal } })
      : new ProxyAgent({
          ...options,
          uri: proxy.href,
          requestTls: { ...tls, signal },
          proxyTls: { lookup, signal },
          clientFactory: poolOfProxy,
        });
  try {
    const response = await request(url, {
      dispatcher,
      method,
      // Some firewalls refuse a request without a user agent.
      headers: { "user-agent": "rollcall", ...Object.fromEntries(new Headers(headers)) },
      body: body instanceof URLSearchParams ? body.toString() : null,
      signal,
    });
    const status = response.statusCode;
    const text = await response.body.text();
    // These two carry the errors of OAuth (RFC 6749, 5.2).
    if (status !== 200 && !(method === "POST" && [400, 401].includes(status)))
      throw new Error(`status ${status}`);
    return new Response(text, {
      status,
      headers: { "content-type": String(response.headers["content-type"] ?? "") },
    });
  } catch (error) {
    const why = signal.aborted
      ? `no response in ${issuerLimits.timeoutMs / 1_000} s`
      : connectionFailure(error);
    const remedy = why === unknownAuthority ? ": name it in caFile" : "";
    // Without a cause, because `issuerUnavailable` reports the innermost message.
    throw new Error(`${url}${proxy === null ? "" : ` through the proxy ${proxy.host}`}: ${why}${remedy}`);
  } finally {
    await dispatcher.destroy();
  }
}

/** undici would send even the IP address of a proxy as the server name of TLS, which Node refuses. */
function poolOfProxy(proxy: URL, options: object): Pool {
  const { connect } = options as { readonly connect: buildConnector.connector };
  return new Pool(proxy, {
    connect: (target, done) => connect({ ...target, host: proxy.host, servername: "" }, done),
  });
}

/** A DNS server that hangs must not take the threads that look up the other members. */
const lookup: LookupFunction = (host, { all }, done) => {
  hostLookups.addressesOf(host).then(
    (found) => (all === true ? done(null, [...found]) : done(null, found[0]!.address, found[0]!.family)),
    (error: NodeJS.ErrnoException) => done(error, ""),
  );
};

/** For every failure that is not the client's fault. */
export function issuerUnavailable({ name }: IssuerSettings, error: unknown): RollcallError {
  if (error instanceof RollcallError) return error;
  return new RollcallError(
    "unavailable",
    `This member cannot use the issuer "${name}" now: ${reasonOf(error)}. Tokens and existing logins still work.`,
  );
}

/** The libraries wrap errors. The message of a SyntaxError quotes the response, which may hold a secret. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return "an unknown error";
  if (error instanceof SyntaxError) return "it sent something that is not JSON";
  return error.cause instanceof Error ? reasonOf(error.cause) : error.message;
}
