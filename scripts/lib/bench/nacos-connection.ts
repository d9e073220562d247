// The connection of one Nacos 2 client, with little processor time for each.

import { connect, type Socket } from "node:net";
import { connect as connectTls, type SecureContext } from "node:tls";
import { payload } from "../../../src/protocols/nacos/grpc/payload.ts";
import { withPrefix } from "../../../test/support/clients/grpc-frame.ts";
import {
  callHeaders,
  connectionPreface,
  endStream,
  frame,
  frameTypes,
  MessageFrames,
} from "./http2-frames.ts";

/** Clients send a health check after this much silence. */
export const checkEveryMs = 5_000;

function encode(type: string, fields: object, accessToken?: string): Buffer {
  const headers = accessToken === undefined ? [] : [{ key: "accessToken", value: accessToken }];
  const value = Buffer.from(JSON.stringify(fields));
  return withPrefix(payload.encode({ metadata: { type, headers }, body: { value } }));
}

export const requests = {
  serverCheck: encode("ServerCheckRequest", {}),
  healthCheck: encode("HealthCheckRequest", {}),
  register: (serviceName: string, instance: object, accessToken?: string) =>
    encode("InstanceRequest", { serviceName, type: "registerInstance", instance }, accessToken),
  subscribe: (serviceName: string, accessToken?: string) =>
    encode("SubscribeServiceRequest", { serviceName, subscribe: true, clusters: "" }, accessToken),
};

const labels = { source: "sdk", module: "naming" };
const setup = encode("ConnectionSetupRequest", { labels });
const javaSetup = encode("ConnectionSetupRequest", { labels, clientVersion: "Nacos-Java-Client:v2.5.1" });

export interface NacosListener {
  /** `message`: a pushed list, whose JSON can be searched as text. */
  readonly pushed: (message: string) => void;
  /** The connection or its stream for pushes has ended, and not through `close`. */
  readonly broke: () => void;
  /** The member asks it to move. With this, it calls itself Java's client, because members ask no other. */
  readonly reset?: (() => void) | undefined;
}

export class NacosConnection {
  readonly #socket: Socket;
  readonly #listener: NacosListener;
  /** The calls without a response, by their streams. */
  readonly #asked = new Map<number, (failure: string | null) => void>();
  #nextStream = 1;
  #pushStream = 0;
  #isClosed = false;

  /** `port`: for gRPC. `secureContext`: for TLS. */
  constructor(port: number, listener: NacosListener, secureContext?: SecureContext) {
    this.#listener = listener;
    const address = { host: "127.0.0.1", port };
    this.#socket =
      secureContext === undefined
        ? connect(address)
        : connectTls({ ...address, secureContext, ALPNProtocols: ["h2"] });
    this.#socket.setNoDelay();
    const frames = new MessageFrames(
      (stream, message) => this.#hear(stream, message.toString("latin1")),
      (stream) => (stream === this.#pushStream ? this.#break() : this.#settle(stream, "no response")),
    );
    this.#socket.on("data", (chunk: Buffer) => frames.take(chunk));
    this.#socket.on("error", () => {}).on("close", () => this.#break());
    this.#socket.write(connectionPreface);
  }

  /** Opens the stream for pushes. Only the server check may come before. */
  setUp(): void {
    const message = this.#listener.reset === undefined ? setup : javaSetup;
    this.#pushStream = this.#call("/BiRequestStream/requestBiStream", message, 0);
  }

  /** Resolves with null, or with why the request failed. */
  ask(request: Buffer, timeoutMs = 60_000): Promise<string | null> {
    if (this.#isClosed) return Promise.resolve("connection closed");
    let timer: NodeJS.Timeout | undefined;
    // This process stands for thousands, and its own delays must not count. So the time runs from when the request has
    // left, and a response that has arrived is read first.
    const stream = this.#call("/Request/request", request, endStream, () => {
      timer = setTimeout(() => setImmediate(() => this.#settle(stream, "timeout")), timeoutMs).unref();
    });
    return new Promise((resolve) =>
      this.#asked.set(stream, (failure) => {
        clearTimeout(timer);
        resolve(failure);
      }),
    );
  }

  close(): void {
    this.#isClosed = true;
    this.#socket.destroy();
    for (const stream of this.#asked.keys()) this.#settle(stream, "connection closed");
  }

  #call(path: string, message: Buffer, flags: number, sent?: () => void): number {
    const stream = this.#nextStream;
    this.#nextStream += 2;
    this.#socket.write(
      Buffer.concat([callHeaders(stream, path), frame(frameTypes.data, flags, stream, message)]),
      sent,
    );
    return stream;
  }

  #hear(stream: number, message: string): void {
    if (stream !== this.#pushStream) {
      const isSuccess = message.includes('"resultCode":200');
      return this.#settle(stream, isSuccess ? null : `error ${/"errorCode":(\d+)/.exec(message)?.[1]}`);
    }
    if (message.includes("ConnectResetRequest")) return this.#listener.reset?.();
    const isList = message.includes("NotifySubscriberRequest");
    const requestId = /"requestId":"(\d+)"/.exec(message)?.[1];
    const type = isList ? "NotifySubscriberResponse" : "ClientDetectionResponse";
    this.#socket.write(frame(frameTypes.data, 0, stream, encode(type, { resultCode: 200, requestId })));
    if (isList) this.#listener.pushed(message);
  }

  #settle(stream: number, failure: string | null): void {
    this.#asked.get(stream)?.(failure);
    this.#asked.delete(stream);
  }

  #break(): void {
    if (this.#isClosed) return;
    this.close();
    this.#listener.broke();
  }
}
