/** Which client ports take TLS, plain connections, or both. */

import type { TlsMode } from "../lib/tls-credentials.ts";
import { gatewaysWithPort, gateways, type GatewayName } from "./gateways.ts";
import type { Option } from "./option-kinds.ts";

const modes: readonly TlsMode[] = ["plain", "tls", "both"];

/** `native` is the port of the HTTP API. */
export type ClientPort = "native" | GatewayName;

/** By port. `others` is for the ports that are not named. */
export type TlsModes = Readonly<Partial<Record<ClientPort | "others", TlsMode>>>;

/** DNS has neither tokens nor TLS. */
const ports: readonly ClientPort[] = [
  "native",
  ...gatewaysWithPort.filter(({ port }) => port.hasTokens).map(({ name }) => name),
];

/** Without a certificate, every port is plain. */
export function tlsModeOf(
  { tlsCertFile, tlsMode }: { readonly tlsCertFile: string | null; readonly tlsMode: TlsModes },
  port: ClientPort,
): TlsMode {
  if (tlsCertFile === null || !ports.includes(port)) return "plain";
  return tlsMode[port] ?? tlsMode.others ?? "tls";
}

/** The protocols whose port has the mode `both`. A gateway without a port of its own is served at the native port. */
export function protocolsWithOptionalTls(config: Parameters<typeof tlsModeOf>[0]): readonly string[] {
  const portOf = (name: ClientPort): ClientPort =>
    gatewaysWithPort.some((one) => one.name === name) ? name : "native";
  const protocols = ["native" as const, ...gateways.map(({ name }) => name)];
  return protocols.filter((name) => tlsModeOf(config, portOf(name)) === "both");
}

export function tlsModeList(help: string): Option<TlsModes> {
  const limits = `MODE: ${modes.join(", ")}. PORT: ${ports.join(", ")}`;
  const parse = (text: string): TlsModes => {
    const parsed: Partial<Record<ClientPort | "others", TlsMode>> = {};
    for (const entry of text.toLowerCase().split(",")) {
      const [, name, value] = /^(?:(\w+)=)?(\w+)$/.exec(entry.trim()) ?? [];
      const port = name === undefined ? "others" : ports.find((one) => one === name);
      const mode = modes.find((one) => one === value);
      if (port === undefined || mode === undefined)
        throw new Error(`[PORT=]MODE,..., such as both,etcd=tls. ${limits}`);
      if (port in parsed)
        throw new Error(`a list with one mode for ${name ?? "the ports that it does not name"}`);
      parsed[port] = mode;
    }
    return parsed;
  };
  return { placeholder: "[PORT=]MODE,...", fallback: {}, limits, help, shownDefault: "tls", parse };
}
