/** Checks options against each other. The limits of each single option are in the options table. */

import { hostAndPort } from "../lib/host-and-port.ts";
import { gatewaysWithPort } from "./gateways.ts";
import { flagOf, type Config } from "./options.ts";

export function conflicts(config: Config): readonly string[] {
  return [...timing(config), ...membership(config), ...tls(config), ...security(config), ...dns(config)];
}

function tls(config: Config): readonly string[] {
  const { tlsCertFile, tlsKeyFile, tlsCaFile, authTokensFile, members, peerAdvertise } = config;
  const problems: string[] = [];
  if ((tlsCertFile === null) !== (tlsKeyFile === null))
    problems.push("--tls-cert-file and --tls-key-file belong together: give both or none.");
  if (tlsCaFile !== null && (tlsCertFile === null || authTokensFile === null))
    problems.push(
      "--tls-ca-file needs --tls-cert-file, and --auth-tokens-file, which has the rights of the clients.",
    );
  const ofPeers = [config.peerTlsCertFile, config.peerTlsKeyFile, config.peerTlsCaFile];
  const isPeerTls = ofPeers.every((file) => file !== null);
  if (!isPeerTls && ofPeers.some((file) => file !== null)) {
    problems.push(
      "--peer-tls-cert-file, --peer-tls-key-file and --peer-tls-ca-file belong together: give all or none.",
    );
    return problems;
  }
  const isBoth = config.peerTlsMode === "both";
  if (isBoth && !isPeerTls) return [...problems, "--peer-tls-mode both needs --peer-tls-cert-file."];
  const urls = [...members.map(({ peerUrl }) => peerUrl), ...(peerAdvertise === null ? [] : [peerAdvertise])];
  const wrong = urls.find((url) => url.startsWith("https:") !== (isPeerTls && !isBoth));
  if (wrong !== undefined) {
    const why = isBoth
      ? "with --peer-tls-mode both it must begin with http://"
      : isPeerTls
        ? "with --peer-tls-cert-file it must begin with https://. To move a running cluster to TLS, give --peer-tls-mode both first"
        : "https:// needs --peer-tls-cert-file";
    problems.push(`The peer URL ${wrong} cannot be used: ${why}.`);
  }
  return problems;
}

/** Nobody should learn from an incident that a port was open to everybody. */
function security(config: Config): readonly string[] {
  const { peerListen, authTokensFile, peerSecretFile, peerTlsCertFile } = config;
  if (config.insecure === "yes") return [];
  const remedy = "or --insecure yes for a trial on a network that you trust";
  const problems: string[] = [];
  const ofGateways = gatewaysWithPort
    .filter(({ port }) => port.hasTokens)
    .map(({ switchedBy }) => switchedBy);
  for (const name of ["listen", ...ofGateways] as const) {
    const address = config[name];
    if (address === null || isLoopback(address.host) || authTokensFile !== null) continue;
    problems.push(
      `--${flagOf(name)} ${hostAndPort(address)} lets anyone who can reach it use the registry: give --auth-tokens-file, ${remedy}.`,
    );
  }
  if (
    !isLoopback(peerListen.host) &&
    peerSecretFile === null &&
    (peerTlsCertFile === null || config.peerTlsMode === "both")
  ) {
    const proof =
      peerTlsCertFile === null
        ? "give --peer-tls-cert-file or --peer-secret-file"
        : "with --peer-tls-mode both a connection needs no certificate, so give --peer-secret-file";
    problems.push(
      `--peer-listen ${hostAndPort(peerListen)} trusts anyone who can reach it: ${proof}, ${remedy}.`,
    );
  }
  return problems;
}

/** Also on loopback, where a resolver passes on the queries of others. */
function dns({ dnsListen, dnsReads, authTokensFile }: Config): readonly string[] {
  if (dnsListen === null || authTokensFile === null || dnsReads !== null) return [];
  return [
    "DNS has no tokens, so say what anyone who reaches --dns-listen may look up: give --dns-reads default/services for the namespace default, or --dns-reads services for all namespaces.",
  ];
}

export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127\.\d+\.\d+\.\d+$/.test(host);
}

function timing({ tickMs, heartbeatMs, electionMs, diskStallMs, headerTtlMs }: Config): readonly string[] {
  const problems: string[] = [];
  if (heartbeatMs < tickMs) {
    problems.push(
      `--heartbeat-ms (${heartbeatMs}) must not be less than --tick-ms (${tickMs}): Raft only acts at ticks.`,
    );
  }
  if (electionMs < 3 * heartbeatMs) {
    problems.push(
      `--election-ms (${electionMs}) must be at least three times --heartbeat-ms (${heartbeatMs}), or one lost heartbeat can start an election.`,
    );
  }
  if (diskStallMs < electionMs) {
    problems.push(
      `--disk-stall-ms (${diskStallMs}) must not be less than --election-ms (${electionMs}): a slow disk write should not change the leader sooner than silence does.`,
    );
  }
  if (headerTtlMs > 0 && headerTtlMs < 1_000) {
    problems.push(`--header-ttl-ms (${headerTtlMs}) must be 0 or at least 1000, the shortest lease.`);
  }
  return problems;
}

function membership({ id, members, join, peerAdvertise, peerListen }: Config): readonly string[] {
  const problems: string[] = [];
  if (id === null) return ["--id is missing: every member needs a name, such as --id n1."];
  const own = members.find((one) => one.id === id);
  if (members.length > 0 && own === undefined) {
    problems.push(
      `--members names ${members.map((one) => one.id).join(", ")}, but not this member (--id ${id}); the list is the same for every member.`,
    );
  }
  if (members.length > 0 && join !== null) {
    problems.push("Give --members (to create a cluster) or --join (to be added to one), not both.");
  }
  if (own === undefined && peerAdvertise === null && isWildcard(peerListen.host)) {
    problems.push(
      `--peer-listen is ${peerListen.host}, which other members cannot use: give --peer-advertise URL.`,
    );
  }
  return problems;
}

/** Whether the host stands for all addresses of this machine, so that others cannot use it. */
export function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}
