/** Everything that a member reads for an issuer: its HTTP responses, and the files that its settings name. */

import { readFile } from "node:fs/promises";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";
import type { LookupFunction } from "node:net";
import { connect } from "node:tls";
import { connectionFailure, unknownAuthority } from "../../base/lib/connection-failure.ts";
import { decodeText } from "../../base/lib/decode-text.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { isSafeIssuerUrl, type IssuerSettings } from "../../base/lib/issuer.ts";
import { hostLookups } from "../../base/net/host-lookups.ts";
import { readBody } from "../../base/net/read-body.ts";
import { hostOf, proxyFor, serverNameOf, tunnel } from "./proxy.ts";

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
  const target = new URL(url);
  const proxy = proxyFor(target);
  const options = {
    method,
    // Some firewalls refuse a request without a user agent.
    headers: { "user-agent": "rollcall", ...Object.fromEntries(new Headers(headers)) },
    lookup,
    signal: AbortSignal.timeout(issuerLimits.timeoutMs),
    ...(caFile !== null && { ca: await textOfFile(caFile) }),
  };
  try {
    const response = await send(
      target,
      proxy,
      options,
      body instanceof URLSearchParams ? body.toString() : undefined,
    );
    const {
      statusCode: status = 0,
      headers: { "content-type": type = "" },
    } = response;
    const bytes = await bodyOf(response);
    // These two carry the errors of OAuth (RFC 6749, 5.2).
    if (status !== 200 && !(method === "POST" && [400, 401].includes(status)))
      throw new Error(`status ${status}`);
    return new Response(bytes.toString(), { status, headers: { "content-type": type } });
  } catch (error) {
    const why = options.signal.aborted
      ? `no response in ${issuerLimits.timeoutMs / 1_000} s`
      : connectionFailure(error);
    const remedy = why === unknownAuthority ? ": name it in caFile" : "";
    // Without a cause, because `issuerUnavailable` reports the innermost message.
    throw new Error(`${url}${proxy === null ? "" : ` through the proxy ${proxy.host}`}: ${why}${remedy}`);
  }
}

async function send(
  url: URL,
  proxy: URL | null,
  options: RequestOptions,
  body: string | undefined,
): Promise<IncomingMessage> {
  const request = url.protocol === "https:" ? httpsRequest : httpRequest;
  const socket = proxy && (await tunnel(proxy, url, options));
  const peer = { host: hostOf(url), servername: serverNameOf(url), ca: options.ca };
  // A kept connection may close just as it is used, and a code cannot be sent twice.
  const connection: RequestOptions =
    socket === null
      ? { agent: false }
      : { defaultPort: 443, createConnection: () => connect({ ...peer, socket }) };
  return new Promise((resolve, reject) =>
    request(url, { ...options, ...connection }, resolve)
      .on("error", reject)
      .end(body),
  );
}

function bodyOf(response: IncomingMessage): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    readBody(response, { bytesMax: issuerLimits.responseBytesMax, timeoutMs: null }, (failure, body) => {
      if (failure === null) return resolve(body);
      response.destroy();
      reject(new Error(failure === "tooLarge" ? "the response is too large" : "the response is incomplete"));
    });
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
