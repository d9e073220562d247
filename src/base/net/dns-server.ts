/** Listens for DNS queries over UDP and TCP, at the same port. */

import { once } from "node:events";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { clientAddress, TrustedProxies } from "./client-address.ts";
import { Connections } from "./connections.ts";
import { queryBytesMax, type Transport } from "./dns-message.ts";
import { remoteIp } from "./ip-address.ts";
import { UdpPort } from "./udp-port.ts";

export interface Origin {
  readonly transport: Transport;
  readonly address: string;
}

export interface DnsServerOptions {
  /** Null: no response. */
  readonly respond: (message: Buffer, from: Origin) => Promise<Buffer | null>;
  readonly logger: { warn(fields: { readonly err: Error }, message: string): void };
  readonly listen: { readonly host: string; readonly port: number };
  /** The networks of the proxies that may name their clients over TCP, in CIDR notation. */
  readonly trustedProxies?: readonly string[];
}

/** For a further TCP connection, the oldest one is closed. */
const connectionsMax = 200;
/** A TCP connection that is idle for this long is closed, milliseconds. */
const idleMs = 10_000;

export class DnsServer {
  readonly port: number;
  readonly #udp: UdpPort;
  readonly #tcp: Server;
  readonly #options: DnsServerOptions;
  readonly #connections = new Set<Socket>();

  /** Resolves when it listens. Rejects if the port is taken. */
  static async open(options: DnsServerOptions): Promise<DnsServer> {
    // A client may close its own direction before it has the response.
    const tcp = createServer({ allowHalfOpen: true });
    tcp.listen(options.listen);
    await once(tcp, "listening");
    const { address, port } = tcp.address() as AddressInfo;
    const udp = await UdpPort.open({
      address,
      port,
      respond: (message, from) =>
        options.respond(message, { transport: "udp", address: remoteIp({ remoteAddress: from.address }) }),
      onError: (err) => options.logger.warn({ err }, "DNS over UDP failed"),
    }).catch((error: unknown) => {
      tcp.close();
      throw error;
    });
    return new DnsServer(udp, tcp, port, options);
  }

  private constructor(udp: UdpPort, tcp: Server, port: number, options: DnsServerOptions) {
    this.port = port;
    this.#udp = udp;
    this.#tcp = tcp;
    this.#options = options;
    const connections = new Connections(connectionsMax, () => {});
    const proxies = new TrustedProxies(options.trustedProxies);
    tcp.on("connection", (socket) => {
      connections.opened(socket);
      this.#connections.add(socket);
      socket.once("close", () => this.#connections.delete(socket));
      socket.setTimeout(idleMs, () => socket.destroy());
      // A connection that breaks concerns only its client.
      this.#serveConnection(socket, proxies).catch(() => {});
    });
  }

  async close(): Promise<void> {
    for (const socket of this.#connections) socket.destroy();
    await Promise.all([this.#udp.close(), new Promise((resolve) => this.#tcp.close(resolve))]);
  }

  async #serveConnection(socket: Socket, proxies: TrustedProxies): Promise<void> {
    if (proxies.has(remoteIp(socket))) await proxies.readHeader(socket, idleMs);
    const address = clientAddress(socket);
    await pipeline(socket, (chunks: AsyncIterable<Buffer>) => this.#serveStream(chunks, address), socket);
  }

  /** Over TCP, the length comes before each message, in two bytes. */
  async *#serveStream(chunks: AsyncIterable<Buffer>, address: string): AsyncGenerator<Buffer> {
    let received: Buffer = Buffer.alloc(0);
    for await (const chunk of chunks) {
      received = Buffer.concat([received, chunk]);
      while (received.length >= 2) {
        const length = received.readUInt16BE();
        if (length > queryBytesMax) return;
        if (received.length < 2 + length) break;
        const response = await this.#options.respond(received.subarray(2, 2 + length), {
          transport: "tcp",
          address,
        });
        if (response === null) return;
        const prefix = Buffer.alloc(2);
        prefix.writeUInt16BE(response.length);
        yield Buffer.concat([prefix, response]);
        received = received.subarray(2 + length);
      }
    }
  }
}
