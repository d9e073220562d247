/**
 * Reads and writes `HOST:PORT`. An IPv6 address has brackets there and in URLs, and nowhere else. What an IP address
 * means is in `base/net/ip-address.ts`.
 */

export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/** `10.0.0.7:8080`, or `[::1]:8080`. */
export function hostAndPort({ host, port }: HostAndPort): string {
  return `${withBrackets(host)}:${port}`;
}

/** The inverse of `hostAndPort`. Null if the host or the port is missing, or the port is above 65,535. */
export function parseHostAndPort(text: string): HostAndPort | null {
  const [, bracketed, plain, digits] = /^(?:\[([^[\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text) ?? [];
  const [host, port] = [bracketed ?? plain, Number(digits)];
  return host === undefined || port > 65_535 ? null : { host, port };
}

/** `[::1]` for `::1`. Any other host is unchanged. */
export function withBrackets(host: string): string {
  return host.includes(":") && !host.startsWith("[") ? `[${host}]` : host;
}

/** `::1` for `[::1]`. Any other host is unchanged. */
export function withoutBrackets(host: string): string {
  return host.startsWith("[") && host.endsWith("]") ? host.slice(1, -1) : host;
}

/** The host of a URL, as `connect` takes it. Throws a TypeError for an invalid URL. */
export function hostOfUrl(url: string | URL): string {
  return withoutBrackets(new URL(url).hostname);
}

/** Whether the URL leads to the machine that connects to it. */
export function hasLoopbackHost(url: string | URL): boolean {
  return isLoopbackHost(hostOfUrl(url));
}

export function isLoopbackHost(host: string): boolean {
  return /^(localhost|127(\.\d+){3}|::1)$/.test(host);
}

/** The URL of the same port for a client with TLS. A port that takes both is advertised with `http://`. */
export function withTls(url: string): string {
  if (!url.startsWith("http:")) return url;
  const { hostname, port } = new URL(url);
  return `https://${hostname}:${port || 80}`;
}

/** A server listens on such a host, but no other machine reaches it there. */
export function isWildcardHost(host: string): boolean {
  return ["0.0.0.0", "::"].includes(withoutBrackets(host));
}
