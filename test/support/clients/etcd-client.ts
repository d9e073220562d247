/** A client of etcd's API that sends exactly what a test says, and shows exactly what comes back. */

import {
  connect,
  type ClientHttp2Session,
  type ClientHttp2Stream,
  type IncomingHttpHeaders,
  type SecureClientSessionOptions,
} from "node:http2";
import { onTestFinished } from "vitest";
import * as of from "../../../src/protocols/etcd/messages.ts";
import { MessageReader } from "../../../src/serving/listeners/grpc/framing.ts";
import { withPrefix } from "./grpc-frame.ts";
import type { Decoded, Message, Sendable } from "../../../src/serving/listeners/grpc/protobuf.ts";

export class EtcdError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

const unaries = {
  range: ["KV/Range", of.rangeRequest, of.rangeResponse],
  put: ["KV/Put", of.putRequest, of.putResponse],
  deleteRange: ["KV/DeleteRange", of.deleteRangeRequest, of.deleteRangeResponse],
  txn: ["KV/Txn", of.txnRequest, of.txnResponse],
  compact: ["KV/Compact", of.compactionRequest, of.headerOnly],
  leaseGrant: ["Lease/LeaseGrant", of.leaseGrantRequest, of.leaseGrantResponse],
  leaseRevoke: ["Lease/LeaseRevoke", of.leaseRevokeRequest, of.headerOnly],
  leaseTimeToLive: ["Lease/LeaseTimeToLive", of.leaseTimeToLiveRequest, of.leaseTimeToLiveResponse],
  leaseLeases: ["Lease/LeaseLeases", of.emptyRequest, of.leaseLeasesResponse],
  memberList: ["Cluster/MemberList", of.emptyRequest, of.memberListResponse],
  status: ["Maintenance/Status", of.emptyRequest, of.statusResponse],
  authenticate: ["Auth/Authenticate", of.authenticateRequest, of.authenticateResponse],
} as const;

type Unaries = typeof unaries;
type Method = keyof Unaries;

/** A method with its request. */
export type Asked = {
  readonly [Name in Method]: readonly [Name, Sendable<Decoded<Unaries[Name][1]>>];
}[Method];

/** One call: requests go out, and the responses come in order. */
export class EtcdStream<Request, Response> {
  readonly #stream: ClientHttp2Stream;
  readonly #request: Message<Request>;
  readonly #responses: AsyncGenerator<Response, void>;

  constructor(stream: ClientHttp2Stream, request: Message<Request>, response: Message<Response>) {
    this.#stream = stream;
    this.#request = request;
    this.#responses = this.#read(response);
  }

  send(request: Sendable<Request>): void {
    this.#stream.write(withPrefix(this.#request.encode(request)));
  }

  end(): void {
    this.#stream.end();
  }

  /** Frees the call. After `end()` a watch goes on, and its unread events count against the connection's memory. */
  cancel(): void {
    this.#stream.destroy();
  }

  /** The next response. Rejects with an EtcdError if the call has ended with one. */
  async next(): Promise<Response> {
    const { value } = await this.#responses.next();
    if (value === undefined) throw new Error("the call has ended");
    return value;
  }

  async *#read(type: Message<Response>): AsyncGenerator<Response, void> {
    let ending: IncomingHttpHeaders = {};
    // An error without any response comes in the headers, all others in the trailers.
    this.#stream.on("response", (headers) => (ending = headers));
    this.#stream.on("trailers", (trailers) => (ending = trailers));
    yield* new MessageReader(this.#stream, Infinity, (message) => type.decode(message));
    if (ending["grpc-status"] !== "0")
      throw new EtcdError(Number(ending["grpc-status"]), decodeURI(String(ending["grpc-message"])));
  }
}

export class EtcdConnection {
  readonly #session: ClientHttp2Session;
  /** Metadata of every call. */
  readonly headers: Record<string, string> = {};

  constructor(url: string, options?: SecureClientSessionOptions) {
    this.#session = connect(url, options);
    this.#session.on("error", () => {});
  }

  /** Whether new calls need a new connection. */
  get isClosed(): boolean {
    return this.#session.closed || this.#session.destroyed;
  }

  get isConnecting(): boolean {
    return this.#session.connecting;
  }

  /** Resolves with true when the server's settings have arrived, or with false if the connection ends first. */
  established(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#session.once("remoteSettings", () => resolve(true)).once("close", () => resolve(false));
    });
  }

  /** Resolves when new calls need a new connection. After a GOAWAY, the open calls go on. */
  async closed(): Promise<void> {
    if (!this.isClosed)
      await new Promise((resolve) => this.#session.once("goaway", resolve).once("close", resolve));
  }

  kill(): void {
    this.#session.destroy();
  }

  /** Rejects with an EtcdError. */
  async ask<Name extends Method>(
    method: Name,
    asked: Sendable<Decoded<Unaries[Name][1]>>,
  ): Promise<Decoded<Unaries[Name][2]>> {
    const [path, request, response] = unaries[method];
    const call = new EtcdStream(this.open(path), request as Message<unknown>, response as Message<unknown>);
    call.send(asked as Sendable<unknown>);
    call.end();
    return (await call.next()) as Decoded<Unaries[Name][2]>;
  }

  watch(): EtcdStream<Decoded<typeof of.watchRequest>, of.WatchResponse> {
    return new EtcdStream(this.open("Watch/Watch"), of.watchRequest, of.watchResponse);
  }

  keepAlive(): EtcdStream<
    Decoded<typeof of.leaseKeepAliveRequest>,
    Decoded<typeof of.leaseKeepAliveResponse>
  > {
    return new EtcdStream(
      this.open("Lease/LeaseKeepAlive"),
      of.leaseKeepAliveRequest,
      of.leaseKeepAliveResponse,
    );
  }

  /** Tells the server that the client will disconnect when it has its answers. */
  announceEnd(): void {
    this.#session.goaway();
  }

  open(path: string): ClientHttp2Stream {
    return this.#session.request({
      ":method": "POST",
      ":path": `/etcdserverpb.${path}`,
      "content-type": "application/grpc",
      te: "trailers",
      ...this.headers,
    });
  }
}

/** Disconnects when the test ends. */
export class EtcdClient extends EtcdConnection {
  constructor(url: string, options?: SecureClientSessionOptions) {
    super(url, options);
    onTestFinished(() => this.kill());
  }
}
