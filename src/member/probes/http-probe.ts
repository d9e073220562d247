/** Sends the request of an HTTP check, and follows redirects as Go's client does for Consul. */

import { request, type IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { hostAndPort, hostOfUrl, withBrackets } from "../../base/lib/host-and-port.ts";
import type { HttpCheck } from "../../state/registry/checks.ts";
import type { Endpoint } from "./connector.ts";

type Request = Endpoint & Pick<HttpCheck, "path" | "method" | "headers" | "body">;

const redirectsMax = 10;

/** The body is read only so that the target does not log a broken connection, and only within these bounds. */
const bodyWaitMs = 100;
const bodyBytesMax = 65_536;

/** The status code of the last response; null after too many redirects. Rejects if a connection fails. */
export async function httpStatus(
  open: (endpoint: Endpoint) => Socket,
  check: HttpCheck & Endpoint,
  userAgent: string,
): Promise<number | null> {
  let next: Request = check;
  for (let redirects = 0; redirects <= redirectsMax; redirects += 1) {
    const response = await send(open(next), next, userAgent);
    const followed: Request | null = check.followsRedirects ? redirectOf(next, response) : null;
    if (followed === null) return response.statusCode ?? 0;
    next = followed;
  }
  return null;
}

function send(socket: Socket, given: Request, userAgent: string): Promise<IncomingMessage> {
  const { method, path, body } = given;
  return new Promise((resolve, reject) => {
    const headers = headersOf(given, userAgent);
    const outgoing = request({ method, path, headers, createConnection: () => socket }, (response) => {
      const timer = setTimeout(() => resolve(response), bodyWaitMs);
      response.on("data", () => socket.bytesRead > bodyBytesMax && response.destroy());
      response.on("close", () => {
        clearTimeout(timer);
        resolve(response);
      });
    });
    outgoing
      .on("upgrade", resolve)
      .on("error", reject)
      .end(body === "" ? undefined : body);
  });
}

/** They say where a request ends, so a check must not set them. */
const framingHeaders = ["connection", "content-length", "transfer-encoding"];

/** Name, value, name, value. */
function headersOf(given: Request, userAgent: string): string[] {
  const headers = ["Connection", "close"];
  const defaults = new Map([
    ["host", ["Host", authorityOf(given)]],
    ["user-agent", ["User-Agent", userAgent]],
    ["accept", ["Accept", "text/plain, text/*, */*"]],
  ]);
  for (const [name, value] of given.headers) {
    if (framingHeaders.includes(name.toLowerCase())) continue;
    defaults.delete(name.toLowerCase());
    // Node writes one byte for each character.
    headers.push(name, Buffer.from(value).toString("latin1"));
  }
  if (given.body !== "" || !["GET", "HEAD"].includes(given.method))
    headers.push("Content-Length", String(Buffer.byteLength(given.body)));
  for (const header of defaults.values()) headers.push(...header);
  return headers;
}

function authorityOf(endpoint: Endpoint): string {
  return endpoint.port === (endpoint.tls === null ? 80 : 443)
    ? withBrackets(endpoint.host)
    : hostAndPort(endpoint);
}

function redirectOf(from: Request, { statusCode = 0, headers }: IncomingMessage): Request | null {
  if (![301, 302, 303, 307, 308].includes(statusCode) || headers.location === undefined) return null;
  const url = URL.parse(
    headers.location,
    `${from.tls === null ? "http" : "https"}://${hostAndPort(from)}${from.path}`,
  );
  if (url === null || !["http:", "https:"].includes(url.protocol)) return null;
  const isTls = url.protocol === "https:";
  const [host, port] = [hostOfUrl(url), Number(url.port || (isTls ? 443 : 80))];
  // Another server must not get the secrets of this one.
  const isSameServer = host === from.host.toLowerCase() && port === from.port;
  const serverName = isSameServer ? (from.tls?.serverName ?? null) : null;
  const keepsMethod = statusCode === 307 || statusCode === 308 || from.method === "HEAD";
  return {
    host,
    port,
    tls: isTls ? { verify: from.tls?.verify ?? true, serverName } : null,
    path: url.pathname + url.search,
    method: keepsMethod ? from.method : "GET",
    headers: isSameServer ? from.headers : [],
    body: keepsMethod ? from.body : "",
  };
}
