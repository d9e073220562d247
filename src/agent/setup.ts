/** Joins the flags and Consul's settings. A flag wins. Running and validating both go through here. */

import { isIP } from "node:net";
import { hostname } from "node:os";
import { ConfigError } from "../base/config/start-error.ts";
import type { HostAndPort } from "../base/lib/host-and-port.ts";
import { isServiceName, serviceNameRule } from "../base/lib/names.ts";
import { isLoopback } from "../base/net/ip-address.ts";
import { withAddresses } from "./address-templates.ts";
import type { Settings } from "./files/contract.ts";
import { labelsFault } from "./files/definitions.ts";

export interface AgentFlags {
  /** Folders and files, in the order in which they are read. */
  readonly paths: readonly string[];
  /** The URLs of the members' Consul ports. */
  readonly server: readonly string[];
  readonly token?: string;
  readonly caFile?: string;
  readonly dataDir?: string;
  readonly node?: string;
  readonly advertise?: string;
  readonly client?: string;
  readonly clientNetworks?: readonly string[];
  readonly httpPort?: number;
  readonly dnsPort?: number;
  readonly enableLocalScriptChecks?: boolean;
}

export interface Setup {
  readonly nodeName: string;
  /** Null: the address from which this machine reaches the members. */
  readonly address: string | null;
  readonly http: readonly HostAndPort[];
  readonly dns: readonly HostAndPort[];
  readonly dataDir: string | null;
  readonly caFile: string | null;
  readonly warnings: readonly string[];
}

/** Throws a ConfigError with everything that would not work. */
export function setupOf(flags: AgentFlags, settings: Settings): Setup {
  const problems = new Set<string>();
  /** `split`: separates several addresses. */
  const ips = (text: string, what: string, flag: string, split?: RegExp): string[] => {
    try {
      const filled = withAddresses(text).trim();
      if (filled.includes("{{"))
        throw new Error('the only templates are {{ GetPrivateIP }} and {{ GetInterfaceIP "NAME" }}');
      const hosts = (split ? filled.split(split) : [filled]).map((one) => one.replace(/^\[(.*)\]$/, "$1"));
      if (hosts.some((host) => isIP(host) === 0))
        throw new Error("only IP addresses are supported, and no names or Unix sockets");
      return [...new Set(hosts)];
    } catch (error) {
      problems.add(
        `${what} is ${JSON.stringify(text)}, but ${(error as Error).message}. Give the address with ${flag}.`,
      );
      return [];
    }
  };
  const listeners = (own: string | undefined, port: number): HostAndPort[] => {
    const text = flags.client || own || settings.clientAddr || "127.0.0.1";
    return port <= 0
      ? []
      : ips(text, "The client address", "--client", /[\s,]+/).map((host) => ({ host, port }));
  };
  const http = listeners(settings.httpAddr, flags.httpPort ?? settings.httpPort ?? 8500);
  const dns = listeners(settings.dnsAddr, flags.dnsPort ?? settings.dnsPort ?? 8600);
  const advertised = flags.advertise || settings.advertiseAddr || settings.bindAddr || "0.0.0.0";
  const [address = ""] = ips(advertised, "The address of the node", "--advertise");

  const plain = flags.server.filter((url) => url.startsWith("http:"));
  if (settings.requiresTls && plain.length > 0)
    problems.add(`The files ask for TLS to the servers, but --server has ${plain[0]}. Use https://.`);
  const caFile = flags.caFile || settings.caFile || null;
  if (!settings.requiresTls && caFile !== null && plain.length > 0)
    problems.add(
      `The files name a CA, but tokens would go to ${plain[0]} without TLS. Use https:// in --server, or remove ca_file.`,
    );
  const token = agentTokenOf(flags.token, settings);
  if (/[^ -~]/.test([token, settings.defaultToken, settings.dnsToken].join("")))
    problems.add("A token has a character that is not printable ASCII.");
  const nodeName = flags.node || settings.nodeName || hostname();
  if (!isServiceName(nodeName)) problems.add(`The name of the node must be ${serviceNameRule}.`);
  const metaFault = labelsFault(settings.nodeMeta ?? {});
  if (metaFault !== null) problems.add(`In node_meta, ${metaFault}.`);
  if (http.some(({ host, port }) => dns.some((other) => other.host === host && other.port === port)))
    problems.add("HTTP and DNS have the same port. Change ports.http or ports.dns.");
  if (problems.size > 0) throw new ConfigError([...problems]);

  const dataDir = flags.dataDir || settings.dataDir || null;
  const warnings = [];
  if (dataDir === null)
    warnings.push("Without --data-dir, a restart loses the services that registered through the API.");
  if (flags.clientNetworks === undefined && [...http, ...dns].some(({ host }) => !isLoopback(host)))
    warnings.push("Containers and other machines are refused until --client-networks names them.");
  return {
    nodeName,
    address: ["0.0.0.0", "::"].includes(address) ? null : address,
    http,
    dns,
    dataDir,
    caFile,
    warnings,
  };
}

/** Empty for none. */
export function agentTokenOf(flagToken: string | undefined, settings: Settings): string {
  return flagToken || settings.agentToken || settings.defaultToken || "";
}
