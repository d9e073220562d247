/**
 * The HTTP proxy between a member and its issuers, from the usual variables. Node and undici read them too, but
 * their `NO_PROXY` takes no networks.
 */

import { isIP } from "node:net";
import { unescape } from "node:querystring";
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
  // Without the value, which may hold a password.
  if (proxy === null || !["http:", "https:"].includes(proxy.protocol))
    throw new Error("HTTPS_PROXY must be an address such as http://proxy.example.com:3128");
  // undici refuses a percent sign that begins no escape.
  proxy.password = encodeURIComponent(unescape(proxy.password));
  return proxy;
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

/** Without the brackets of an IPv6 address. */
function hostOf({ hostname }: Pick<URL, "hostname">): string {
  return hostname.replace(/^\[(.*)\]$/, "$1");
}

function portOf({ port }: URL): string {
  return port === "" ? "443" : port;
}
