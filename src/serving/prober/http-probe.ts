/**
 * Sends the request of an HTTP check, and follows redirects as Go's client does for Consul. Only the status and
 * `Location` are read: Node's parser refuses many responses that Consul accepts.
 */

import { validateHeaderName, validateHeaderValue } from "node:http";
import type { Socket } from "node:net";
import { hostAndPort, hostOfUrl, withBrackets } from "../../base/lib/host-and-port.ts";
import type { HttpCheck } from "../../state/registry/checks.ts";
import type { Endpoint } from "./connector.ts";

type Request = Endpoint & Pick<HttpCheck, "path" | "method" | "headers" | "body">;

interface Head {
  readonly status: number;
  /** Empty if there is none. */
  readonly location: string;
}

export const invalidResponseCode = "ROLLCALL_INVALID_RESPONSE";

const redirectsMax = 10;

/** A connection is closed after this many bytes of headers and body. */
const responseBytesMax = 256 * 1024;
const bodyWaitMs = 100;

/** The status code of the last response; null after too many redirects. Rejects if a connection fails. */
export async function httpStatus(
  open: (endpoint: Endpoint) => Socket,
  check: HttpCheck & Endpoint,
  userAgent: string,
): Promise<number | null> {
  let next: Request = check;
  for (let redirects = 0; redirects <= redirectsMax; redirects += 1) {
    const request = bytesOf(next, userAgent);
    const socket = open(next);
    socket.write(request);
    const head = await headOf(socket);
    const followed: Request | null = check.followsRedirects ? redirectOf(check, next, head) : null;
    if (followed === null) return head.status;
    // The target may serve one connection at a time.
    socket.destroy();
    next = followed;
  }
  return null;
}

/** Waits shortly for the rest of a response, so that the target does not log a broken connection. */
export async function endOfBody(socket: Socket): Promise<void> {
  if (socket.destroyed) return;
  const timer = setTimeout(() => socket.destroy(), bodyWaitMs);
  await new Promise((resolve) => socket.once("close", resolve));
  clearTimeout(timer);
}

/** Resolves when the headers of the final response have ended. Lines may end in LF alone (RFC 9112, section 2.2). */
function headOf(socket: Socket): Promise<Head> {
  const { promise, resolve, reject } = Promise.withResolvers<Head>();
  let [status, location, unfinished, isComplete] = [0, "", "", false];
  const fail = (code: string): void => {
    if (!isComplete) socket.destroy(Object.assign(new Error("the response cannot be read"), { code }));
  };
  const readLine = (line: string): void => {
    if (status === 0) {
      status = Number(/^HTTP\/\d\.\d +(\d{3})(?:\s|$)/.exec(line)?.[1] ?? 0);
      if (status === 0) fail(invalidResponseCode);
    } else if (line !== "" && line !== "\r") {
      if (location === "" && /^location:/i.test(line))
        location = Buffer.from(line.slice("location:".length), "latin1").toString().trim();
    } else if (status < 200 && status !== 101) {
      [status, location] = [0, ""];
    } else {
      isComplete = true;
      resolve({ status, location });
    }
  };
  socket.on("data", (chunk: Buffer) => {
    if (!isComplete) {
      const lines = chunk.toString("latin1").split("\n");
      lines[0] = unfinished + lines[0];
      unfinished = lines.pop()!;
      for (const line of lines) if (!isComplete && !socket.destroyed) readLine(line);
    }
    if (socket.bytesRead <= responseBytesMax) return;
    fail(invalidResponseCode);
    socket.destroy();
  });
  socket
    .on("error", reject)
    .on("end", () => fail(socket.bytesRead === 0 ? "ECONNRESET" : invalidResponseCode));
  return promise;
}

/** They say where a request ends, so a check must not set them. */
const framingHeaders = ["connection", "content-length", "transfer-encoding"];

/** Throws for a line break in the method or a header, which the checks of earlier releases may have. */
function bytesOf(given: Request, userAgent: string): string {
  const { path, body } = given;
  const method = given.method.toUpperCase();
  // Both are tokens.
  validateHeaderName(method);
  const own = without(framingHeaders, given.headers);
  const defaults = [
    ["Host", authorityOf(given)],
    ["User-Agent", userAgent],
    ["Accept", "text/plain, text/*, */*"],
    ["Connection", "close"],
  ] as const;
  const ownNames = own.map(([name]) => name.toLowerCase());
  const headers = [...without(ownNames, defaults), ...own];
  if (body !== "" || !["GET", "HEAD"].includes(method))
    headers.push(["Content-Length", String(Buffer.byteLength(body))]);
  const lines = headers.map(([name, value]) => {
    validateHeaderName(name);
    validateHeaderValue(name, Buffer.from(value).toString("latin1"));
    return `${name}: ${value}\r\n`;
  });
  return `${method} ${path} HTTP/1.1\r\n${lines.join("")}\r\n${body}`;
}

/** `names`: in lower case. */
function without(names: readonly string[], headers: Request["headers"]): Request["headers"] {
  return headers.filter(([name]) => !names.includes(name.toLowerCase()));
}

function authorityOf(endpoint: Endpoint): string {
  return endpoint.port === (endpoint.tls === null ? 80 : 443)
    ? withBrackets(endpoint.host)
    : hostAndPort(endpoint);
}

/** Go sends these only to the host of the first request and its subdomains. */
const loginHeaders = [
  "authorization",
  "www-authenticate",
  "cookie",
  "cookie2",
  "proxy-authorization",
  "proxy-authenticate",
];

function redirectOf(check: HttpCheck & Endpoint, from: Request, { status, location }: Head): Request | null {
  if (![301, 302, 303, 307, 308].includes(status) || location === "") return null;
  const url = URL.parse(
    location,
    `${from.tls === null ? "http" : "https"}://${hostAndPort(from)}${from.path}`,
  );
  if (url === null || !["http:", "https:"].includes(url.protocol)) return null;
  const isTls = url.protocol === "https:";
  const host = hostOfUrl(url);
  const isSameSite = `.${host}`.endsWith(`.${check.host.toLowerCase()}`);
  const dropped = [...(isSameSite ? [] : loginHeaders), ...(URL.canParse(location) ? ["host"] : [])];
  const keepsMethod = status === 307 || status === 308 || from.method === "HEAD";
  return {
    host,
    port: Number(url.port || (isTls ? 443 : 80)),
    tls: isTls ? (check.tls ?? check.redirectTls ?? { verify: true, serverName: null }) : null,
    path: url.pathname + url.search,
    method: keepsMethod ? from.method : "GET",
    headers: without(dropped, from.headers),
    body: keepsMethod ? from.body : "",
  };
}
