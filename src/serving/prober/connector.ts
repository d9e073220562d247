/** Opens the connections of probes. Every one goes through here, so the rule of `base/net/check-networks.ts` holds for all. */

import type { LookupAddress } from "node:dns";
import { connect, isIP, type LookupFunction, type Socket } from "node:net";
import type { SecureContext } from "node:tls";
import { LRUCache } from "lru-cache";
import type { ProbeTls } from "../../state/registry/checks.ts";
import type { CheckNetworks } from "../../base/net/check-networks.ts";
import { hostLookups } from "../../base/net/host-lookups.ts";

export interface Endpoint {
  /** A name, or an IP address without brackets. */
  readonly host: string;
  readonly port: number;
  readonly tls: ProbeTls | null;
}

export const notAllowedCode = "ROLLCALL_NOT_ALLOWED";

export class Connector {
  readonly #networks: Pick<CheckNetworks, "allows">;
  /** After 10 s a probe waits for a new lookup, because the old address may belong to another program by then. */
  readonly #names = new LRUCache<string, readonly LookupAddress[]>({
    // With `max`, the cache would allocate 4 MiB at once.
    maxSize: 100_000,
    sizeCalculation: () => 1,
    ttl: 10_000,
    ignoreFetchAbort: true,
    fetchMethod: (host) => hostLookups.addressesOf(host),
  });
  /** One for all connections, because making one costs more than a handshake. */
  #secureContext: SecureContext | undefined;

  constructor(networks: Pick<CheckNetworks, "allows">) {
    this.#networks = networks;
  }

  /** Throws, or the socket fails, with the code `notAllowedCode` if the host has no address that may be probed. */
  connect({ host, port, tls }: Endpoint, protocol?: "h2"): Socket {
    const isName = isIP(host) === 0;
    if (!isName && !this.#networks.allows(host)) throw notAllowed();
    const options = { host, port, lookup: this.#lookUp, autoSelectFamily: true };
    if (tls === null) return connect(options);
    // Loaded at its first use, to keep agents small.
    const {
      checkServerIdentity,
      connect: connectTls,
      createSecureContext,
    } = process.getBuiltinModule("node:tls");
    // SNI has neither a final dot nor IP addresses (RFC 6066, section 3).
    const servername = (tls.serverName ?? host).replace(/\.$/, "");
    return connectTls({
      ...options,
      secureContext: (this.#secureContext ??= createSecureContext()),
      rejectUnauthorized: tls.verify,
      checkServerIdentity: (_, certificate) => checkServerIdentity(servername, certificate),
      ...(isIP(servername) === 0 && { servername }),
      ...(protocol !== undefined && { ALPNProtocols: [protocol] }),
    });
  }

  /** The socket connects to the very addresses that were tested, so a name cannot change its address in between. */
  readonly #lookUp: LookupFunction = (host, _options, done) => {
    this.#names.fetch(host).then(
      (found = []) => {
        const allowed = found.filter(({ address }) => this.#networks.allows(address));
        done(allowed.length === 0 ? notAllowed() : null, allowed);
      },
      (error: NodeJS.ErrnoException) => done(error, []),
    );
  };
}

function notAllowed(): Error {
  return Object.assign(new Error("the address may not be probed"), { code: notAllowedCode });
}
