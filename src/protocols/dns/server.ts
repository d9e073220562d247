/** The DNS port of a member. */

import { readerOf } from "../../serving/access/identity.ts";
import type { Config } from "../../base/config/options.ts";
import { DnsServer, type DnsServerOptions } from "../../base/net/dns-server.ts";
import { respond, type DnsOptions } from "./messages.ts";

export function openDnsPort(
  options: DnsOptions &
    Pick<DnsServerOptions, "listen" | "trustedProxies"> & { readonly reads?: Config["dnsReads"] },
): Promise<DnsServer> {
  const reader = readerOf(options.reads ?? null);
  return DnsServer.open({
    ...options,
    logger: options.core.logger,
    respond: (message, from) => respond(message, from, reader, options),
  });
}
