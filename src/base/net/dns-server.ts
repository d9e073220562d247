/** Listens for DNS queries over UDP and TCP, at the same port. */

import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, isIPv6, type AddressInfo, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { clientAddress, TrustedProxies } from "./client-address.ts";
import { Connections } from "./connections.ts";
import { remoteIp } from "./ip-address.ts";

export interface Origin {
  readonly transport: "udp" | "tcp";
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
/** No valid query is longer. */
const queryBytesMax = 4_096;

export class DnsServer {
  readonly port: number;
  readonly #udp: UdpSocket;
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
    const udp = createSocket(isIPv6(address) ? "udp6" : "udp4");
    try {
      udp.bind(port, address);
      await once(udp, "listening");
    } catch (error) {
      tcp.close();
      throw error;
    }
    return new DnsServer(udp, tcp, port, options);
  }

  private constructor(udp: UdpSocket, tcp: Server, port: number, options: DnsServerOptions) {
    this.port = port;
    this.#udp = udp;
    this.#tcp = tcp;
    this.#options = options;
    // Node reads at most 32 datagrams in a row, so a flood of queries leaves time for everything else.
    udp.on("message", (message, client) => {
      // It fails if the port has closed meanwhile.
      this.#serveDatagram(message, client).catch(() => {});
    });
    udp.on("error", (err) => options.logger.warn({ err }, "DNS over UDP failed"));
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
    await Promise.all([
      new Promise<void>((resolve) => this.#udp.close(resolve)),
      new Promise((resolve) => this.#tcp.close(resolve)),
    ]);
  }

  async #serveDatagram(
    message: Buffer,
    client: { readonly address: string; readonly port: number },
  ): Promise<void> {
    // Nothing can be sent to port 0, which only forged queries have.
    const response =
      client.port === 0
        ? null
        : await this.#options.respond(message, {
            transport: "udp",
            address: remoteIp({ remoteAddress: client.address }),
          });
    if (response === null) return;
    // A client that gets no response asks again.
    this.#udp.send(response, client.port, client.address, () => {});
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

/** Other messages get no response: a response to a response could go back and forth forever. */
export function isQuery(message: Buffer): boolean {
  return message.length >= 12 && message.readUInt16BE(2) < 0x8000;
}
