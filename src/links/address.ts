/** The URL of the other registry: `consul://HOST:PORT`, or with several hosts and a path. */

import {
  hostAndPort,
  parseHostAndPort,
  withoutBrackets,
  type HostAndPort,
} from "../base/lib/host-and-port.ts";
import { LinkError } from "./link-error.ts";

/** `path`: what the path of the URL names, if it may have one. */
const kinds = {
  consul: { port: 8500, path: "datacenter" },
  eureka: { port: 8761, path: "path" },
  nacos: { port: 8848, path: "namespace" },
  etcd: { port: 2379, path: null },
  zookeeper: { port: 2181, path: null },
  kubernetes: { port: 443, path: "namespace" },
  rollcall: { port: 7401, path: "namespace" },
} as const;

export type Kind = keyof typeof kinds;

export interface Address {
  readonly kind: Kind;
  readonly isTls: boolean;
  readonly hosts: readonly HostAndPort[];
  /** Without slashes at its ends. Empty if there is none. */
  readonly path: string;
}

/** Throws a LinkError. */
export function parseAddress(url: string): Address {
  // Checked first, so that no message repeats a password.
  if (/^[^/]*\/\/[^/]*@/.test(url))
    throw new LinkError("The URL must not hold credentials. Use --remote-user and --remote-secret-file.");
  const [, kind = "", transport, hosts = "", path = ""] =
    /^([a-z]+)(?:\+(tls|plain))?:\/\/([^/?#\s]+)(?:\/([\w.:@/-]*?))?\/?$/.exec(url) ?? [];
  if (!isKind(kind))
    throw new LinkError(
      `${url} is not a URL such as consul://HOST:PORT. The schemes are ${Object.keys(kinds).join(", ")}.`,
    );
  if (path !== "" && kinds[kind].path === null)
    throw new LinkError(`${url} must not have a path. Choose keys with --prefix.`);
  if (path.includes("/") && kinds[kind].path !== "path")
    throw new LinkError(`The path of ${url} must be one ${kinds[kind].path}.`);
  if (path === "" && kind === "kubernetes")
    throw new LinkError(`${url} must name a Kubernetes namespace: kubernetes://HOST:PORT/NAMESPACE.`);
  return {
    kind,
    isTls: transport === undefined ? kind === "kubernetes" : transport === "tls",
    hosts: hosts.split(",").map((host) => hostOf(host, kinds[kind].port)),
    path,
  };
}

function isKind(text: string): text is Kind {
  return Object.hasOwn(kinds, text);
}

function hostOf(text: string, usualPort: number): HostAndPort {
  const host = parseHostAndPort(text) ?? { host: withoutBrackets(text), port: usualPort };
  if (text === "" || !URL.canParse(`http://${hostAndPort(host)}`))
    throw new LinkError(`"${text}" is not HOST or HOST:PORT.`);
  return host;
}

/** `http://HOST:PORT` or `https://HOST:PORT` for each host. */
export function httpUrls({ isTls, hosts }: Address): readonly string[] {
  return hosts.map((host) => `${isTls ? "https" : "http"}://${hostAndPort(host)}`);
}

/** `HOST:PORT` for each host. */
export function hostsOf(url: string): readonly string[] {
  return parseAddress(url).hosts.map(hostAndPort);
}

/** Whether two URLs share a host and port. Any text may be in the first. A registry under two names goes unnoticed. */
export function isSameRegistry(text: string, url: string): boolean {
  const own = parseAddress(url);
  try {
    const { kind, hosts } = parseAddress(text);
    return (
      kind === own.kind && hosts.map(hostAndPort).some((host) => own.hosts.map(hostAndPort).includes(host))
    );
  } catch (error) {
    if (error instanceof LinkError) return false;
    throw error;
  }
}
