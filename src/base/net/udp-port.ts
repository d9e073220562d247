/**
 * A UDP port that responds from the address that was asked (RFC 2181, 4.1). At 0.0.0.0 the kernel chooses the sender by
 * its routes, and Node cannot name another. So each address of the machine gets a socket of its own.
 */

import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";

export interface UdpPortOptions {
  /** An IP address. */
  readonly address: string;
  readonly port: number;
  /** Null: no response. Never rejects. */
  readonly respond: (message: Buffer, from: RemoteInfo) => Promise<Buffer | null>;
  readonly onError: (error: Error) => void;
  /** For tests. */
  readonly ownAddresses?: () => readonly string[];
}

/** The machine's addresses are read at most this often, milliseconds. */
const scanMs = 1_000;
/** On Linux, `reusePort` shares the port only with our own user. Elsewhere Node does not have it. */
const sharing = process.platform === "linux" ? { reusePort: true } : { reuseAddr: true };

export class UdpPort {
  readonly #options: UdpPortOptions;
  readonly #isWildcard: boolean;
  /** By their addresses. */
  readonly #sockets = new Map<string, Socket>();
  #scannedAtMs = Number.NEGATIVE_INFINITY;

  /** Rejects if the port is taken. */
  static async open(options: UdpPortOptions): Promise<UdpPort> {
    const port = new UdpPort(options);
    await port.#bind(options.address);
    if (port.#isWildcard) await port.#scan();
    return port;
  }

  private constructor(options: UdpPortOptions) {
    this.#options = options;
    this.#isWildcard = options.address === "0.0.0.0" || options.address === "::";
  }

  async close(): Promise<void> {
    await Promise.all(this.#sockets.keys().map((address) => this.#unbind(address)));
  }

  async #bind(address: string): Promise<void> {
    const { port, respond, onError } = this.#options;
    const socket = createSocket({
      type: isIPv6(address) ? "udp6" : "udp4",
      ...(this.#isWildcard && sharing),
    });
    this.#sockets.set(address, socket);
    try {
      await once(socket.bind(port, address), "listening");
    } catch (error) {
      await this.#unbind(address);
      throw error;
    }
    socket.on("error", onError);
    // Node reads at most 32 datagrams in a row, so a flood leaves time for everything else.
    socket.on("message", (message, from) => {
      // Only an address without a socket leads here, such as a virtual IP that has just moved to this machine.
      if (this.#isWildcard && address === this.#options.address) this.#scan().catch(onError);
      // Nothing can be sent to port 0, which only forged datagrams have.
      if (from.port === 0) return;
      respond(message, from)
        .then((response) => response && socket.send(response, from.port, from.address, () => {}))
        // The socket has closed meanwhile. A client that gets no response asks again.
        .catch(() => {});
    });
  }

  async #unbind(address: string): Promise<void> {
    const socket = this.#sockets.get(address);
    this.#sockets.delete(address);
    await socket?.[Symbol.asyncDispose]();
  }

  async #scan(): Promise<void> {
    if (performance.now() < this.#scannedAtMs + scanMs) return;
    this.#scannedAtMs = performance.now();
    const { address: wildcard, ownAddresses = addressesOfMachine } = this.#options;
    const wanted = new Set([wildcard, ...ownAddresses().filter((one) => isIPv6(wildcard) || !isIPv6(one))]);
    const [gone, added] = [
      new Set(this.#sockets.keys()).difference(wanted),
      wanted.difference(this.#sockets),
    ];
    // A new IPv6 address cannot be bound for a moment. The next scan tries again.
    await Promise.allSettled([
      ...gone.values().map((address) => this.#unbind(address)),
      ...added.values().map((address) => this.#bind(address)),
    ]);
  }
}

function addressesOfMachine(): readonly string[] {
  return Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses.map(({ address, scopeid }) => (scopeid ? `${address}%${name}` : address)),
  );
}
