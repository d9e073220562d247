/** The URLs at which a member is reached. */

import { hostAndPort, hostOfUrl } from "../lib/host-and-port.ts";
import type { Config } from "./options.ts";
import { tlsModeOf } from "./tls-modes.ts";
import { isWildcard } from "./validate.ts";

export interface Urls {
  readonly peerUrl: string;
  readonly clientUrl: string;
}

/** `ports`: the ports that are open. They differ from the configured ones if those are 0. */
export function advertisedUrls(
  config: Config,
  ports: { readonly client: number; readonly peer: number },
): Urls {
  const listed = config.members.find((member) => member.id === config.id)?.peerUrl;
  const peerCertFile = config.peerTlsMode === "tls" ? config.peerTlsCertFile : null;
  const peerUrl = config.peerAdvertise ?? listed ?? urlOf(peerCertFile, config.peerListen.host, ports.peer);
  // 0.0.0.0 is not an address that others can use. The peer URL has one that reaches this machine.
  const clientHost = isWildcard(config.listen.host) ? hostOfUrl(peerUrl) : config.listen.host;
  // A port in mode `both` keeps its plain URL, which every client can use.
  const clientCertFile = tlsModeOf(config, "native") === "tls" ? config.tlsCertFile : null;
  return { peerUrl, clientUrl: config.advertise ?? urlOf(clientCertFile, clientHost, ports.client) };
}

/** The host names in all URLs that the options give for members, and those that are allowed beside them. */
export function knownHostNames(config: Config): readonly string[] {
  const { advertise, peerAdvertise, members, listen, allowedHosts } = config;
  const urls = [advertise, peerAdvertise, ...members.map(({ peerUrl }) => peerUrl)];
  return [...allowedHosts, listen.host, ...urls.flatMap((url) => (url === null ? [] : [hostOfUrl(url)]))];
}

function urlOf(certFile: string | null, host: string, port: number): string {
  return `${certFile === null ? "http" : "https"}://${hostAndPort({ host, port })}`;
}
