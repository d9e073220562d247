/** The DNS port of a member. */

import { DnsServer, type DnsServerOptions } from "../../base/net/dns-server.ts";
import { respond, type DnsOptions } from "./messages.ts";

export function openDnsPort(
  options: DnsOptions & Pick<DnsServerOptions, "listen" | "trustedProxies">,
): Promise<DnsServer> {
  return DnsServer.open({
    ...options,
    logger: options.core.logger,
    respond: (message, from) => respond(message, from, options),
  });
}
