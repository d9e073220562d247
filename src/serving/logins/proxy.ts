/**
 * The HTTP proxy between a member and its issuers, from the usual variables. Node's `proxyEnv` would not do, because its
 * `NO_PROXY` takes no networks.
 */

import { once } from "node:events";
import { request as httpRequest, type IncomingMessage, type RequestOptions } from "node:http";
import { request as httpsRequest } from "node:https";
import { isIP, type Socket } from "node:net";
import { unescape } from "node:querystring";
import { Duplex } from "node:stream";
import { canonicalIp } from "../../base/net/ip-address.ts";
import { isNetwork, Networks } from "../../base/net/networks.ts";

type Variables = Readonly<Record<string, string | undefined>>;

/**
 * Null for a direct connection. Throws if the variable is not the address of an HTTP proxy. `HTTP_PROXY` is for requests
 * without TLS. Those go only to loopback, and never through a proxy, because the proxy could replace the keys.
 */
export function proxyFor(url: URL, variables: Variables = process.env): URL | null {
  const valueOf = (name: string): string => (variables[name.toLowerCase()] || variables[name] || "").trim();
  const given = valueOf("HTTPS_PROXY");
  if (url.protocol !== "https:" || given === "") return null;
  const exceptions = valueOf("NO_PROXY")
    .toLowerCase()
    .split(/[\s,]+/);
  if (exceptions.some((exception) => covers(exception, url))) return null;
  const proxy = URL.parse(given.includes("://") ? given : `http://${given}`);
  if (proxy !== null && ["http:", "https:"].includes(proxy.protocol)) return proxy;
  // Without the value, which may hold a password.
  throw new Error("HTTPS_PROXY must be an address such as http://proxy.example.com:3128");
}

/** An item of `NO_PROXY` is `*`, a network, or an IP address or a domain with an optional port. */
function covers(exception: string, url: URL): boolean {
  const host = hostOf(url);
  if (exception === "*") return true;
  if (isNetwork(exception)) return isIP(host) !== 0 && new Networks([exception]).has(host);
  const [, name = exception, port] = /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(exception) ?? [];
  if (name === "" || (port !== undefined && port !== portOf(url))) return false;
  if (isIP(host) !== 0) return canonicalIp(hostOf({ hostname: name })) === canonicalIp(host);
  return `.${host}`.endsWith(name.replace(/^\*?\.?/, "."));
}

/** A connection to the host of `url` (RFC 9110, 9.3.6). TLS runs inside it, so the proxy can read and change nothing. */
export async function tunnel(
  proxy: URL,
  url: URL,
  { lookup, signal }: Pick<RequestOptions, "lookup" | "signal">,
): Promise<Duplex> {
  const path = `${url.hostname}:${portOf(url)}`;
  const user = Buffer.from(`${unescape(proxy.username)}:${unescape(proxy.password)}`).toString("base64");
  const headers = { host: path, ...(proxy.username !== "" && { "proxy-authorization": `Basic ${user}` }) };
  const options = { method: "CONNECT", path, headers, lookup, signal, agent: false };
  const request =
    proxy.protocol === "https:"
      ? // By default Node would expect the name in `Host` in the proxy's certificate.
        httpsRequest(proxy.origin, { ...options, servername: serverNameOf(proxy) })
      : httpRequest(proxy.origin, options);
  const [{ statusCode = 0 }, socket] = (await once(request.end(), "connect")) as [IncomingMessage, Socket];
  // Node fails a new request if its socket has unread bytes, such as an early ServerHello. A wrapper avoids that.
  // @ts-expect-error Node documents a pair of its own streams, but its types allow only web streams.
  if (statusCode >= 200 && statusCode < 300) return Duplex.from({ readable: socket, writable: socket });
  socket.destroy();
  throw new Error(`the proxy refuses with status ${statusCode}`);
}

/** Without the brackets of an IPv6 address. */
export function hostOf({ hostname }: Pick<URL, "hostname">): string {
  return hostname.replace(/^\[(.*)\]$/, "$1");
}

/** For TLS, which sends no IP address as a name (RFC 6066, 3). */
export function serverNameOf(url: URL): string {
  return isIP(hostOf(url)) === 0 ? url.hostname : "";
}

function portOf({ port }: URL): string {
  return port === "" ? "443" : port;
}
