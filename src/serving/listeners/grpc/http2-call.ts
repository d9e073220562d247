/** One call over HTTP/2, from its headers to its trailers. */

import type { Subscription } from "../../contract.ts";
import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { RollcallError } from "../../../base/lib/errors.ts";
import { clientAddress } from "../../../base/net/client-address.ts";
import type { ServedRequest } from "../../request.ts";
import type { Credentials } from "../../access/identity.ts";
import { credentialsOf } from "../http/credentials.ts";
import type { SharedServer } from "../http/http-server.ts";
import type { BodyMemory } from "../../overload/body-memory.ts";
import { policies, type Priority } from "../../policy.ts";
import { inTurns } from "../../overload/long-work.ts";
import { errorOf, openCall, openStream, type IncomingCall } from "./calls.ts";
import { GrpcError } from "./errors.ts";
import { isEncoded, MessageReader, onlyMessage, prefixBytes, Responder } from "./framing.ts";
import { LongResponse, type Method, type Stream } from "./method.ts";
import type { Message } from "./protobuf.ts";
import type { GrpcProtocol } from "./protocol.ts";
import { endsConnection } from "../../clients/sending-away.ts";

/** The largest message. etcd's own limit is 1.5 MiB for a request, and gRPC adds to it. */
const messageBytesMax = 2 * 1024 * 1024;

/** After the end of a call, a client has this long to read the rest of the response, without a pause. */
const lastReadMs = 30_000;

export interface Http2Connection {
  readonly shared: SharedServer;
  readonly protocol: GrpcProtocol;
  readonly socket: Socket;
  /** Sends GOAWAY. The connection ends with its last call. */
  readonly close: () => void;
}

export class Http2Call implements IncomingCall, ServedRequest {
  readonly method = "POST";
  readonly protocol: string;
  readonly address: string;
  readonly isEncrypted: boolean;
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
  readonly output: ServerHttp2Stream;
  readonly bodyMs: number;
  route: string;
  #status = 200;
  readonly #connection: Http2Connection;
  readonly #responder: Responder;
  /** Why it has failed, or was ended before its method returned. */
  #endedBy: GrpcError | null = null;

  constructor(connection: Http2Connection, stream: ServerHttp2Stream, headers: IncomingHttpHeaders) {
    this.protocol = connection.shared.protocol;
    this.address = clientAddress(connection.socket, headers);
    this.isEncrypted = connection.socket instanceof TLSSocket;
    this.headers = headers;
    this.socket = connection.socket;
    this.output = stream;
    this.bodyMs = connection.shared.bodyMs;
    this.route = headers[":path"] ?? "";
    this.#connection = connection;
    this.#responder = new Responder(stream);
  }

  serve(): void {
    const { protocol, shared } = this.#connection;
    const path = this.route;
    const method = protocol.methods.get(path);
    if (method === undefined) this.route = "other";
    const policy = method?.policy ?? policies.documentation;
    shared.connections.requested(this.socket, this.output, policy.priority === "high");
    void shared.core.serve(this, policy, async (caller) => {
      if (method === undefined) throw new GrpcError("unimplemented", `unknown method ${path}`);
      const call = openCall(protocol, this, caller);
      if (method.kind === "unary") {
        const encoded = await this.#readRequest(policy.priority);
        const response = await method.handle(call, decode(method.request, encoded), encoded);
        if (response instanceof LongResponse)
          this.#responder.send(await inTurns(method.response.encodeInSteps(response.message), caller));
        else this.#responder.send(isEncoded(response) ? response : method.response.encode(response));
      } else {
        const subscription = await openStream(call, method);
        await method.handle(call, this.#streamOf(method, subscription));
      }
      this.end(null);
    });
  }

  get status(): number {
    return this.#endedBy?.httpStatus ?? this.#status;
  }

  credentials(): Credentials {
    const token = this.#connection.protocol.tokenOf?.(this.headers);
    return credentialsOf(this.socket, this.headers.authorization, token);
  }

  begin(): undefined {
    this.#connection.shared.core.mustBeRunning();
  }

  fail(thrown: unknown): void {
    const { protocol, shared } = this.#connection;
    // A client that cancels its call breaks the stream of requests.
    const isCancelled = this.output.destroyed && !(thrown instanceof RollcallError);
    const error = isCancelled ? null : errorOf(protocol, thrown, this.headers);
    if (error?.isBug === true) shared.core.reportBug(`a call of ${this.route} failed`, thrown);
    if (error !== null && endsConnection(shared.core.member, error.httpStatus)) this.closeConnection();
    this.end(error);
  }

  end(error: GrpcError | null): void {
    this.#endedBy ??= error;
    const { output } = this;
    if (this.#responder.end(error))
      output.setTimeout(lastReadMs, () => output.close(constants.NGHTTP2_CANCEL));
  }

  closeConnection(): void {
    this.#connection.close();
  }

  measureAs(route: string, status: number): void {
    this.route = route;
    this.#status = status;
  }

  /** Counts the part of a message that has arrived among the bodies that this member holds. */
  #track(priority: Priority): ReturnType<BodyMemory["track"]> {
    const memory = this.#connection.shared.core.overload.bodyMemory(priority);
    return memory.track(this.output, () =>
      this.fail(new RollcallError("overloaded", "This member holds too many requests.")),
    );
  }

  async #readRequest(priority: Priority): Promise<Buffer> {
    const deadline = setTimeout(
      () => this.fail(new RollcallError("unavailable", "the request did not arrive in time")),
      this.bodyMs,
    );
    const tracked = this.#track(priority);
    try {
      const request = await onlyMessage(this.output, messageBytesMax, tracked.add);
      // The client has already been sent the error.
      if (this.#endedBy !== null) throw this.#endedBy;
      return request;
    } finally {
      clearTimeout(deadline);
      tracked.complete();
    }
  }

  #streamOf({ request, response, policy }: Method, subscription: Subscription): Stream<unknown, unknown> {
    const tracked = this.#track(policy.priority);
    const read = (message: Buffer): unknown => {
      // A client whose token was removed may go on sending.
      if (this.#endedBy !== null) throw this.#endedBy;
      subscription.caller.core.requests.add(this.address, subscription.holder);
      tracked.add(-prefixBytes - message.length);
      return decode(request, message);
    };
    return {
      requests: new MessageReader(this.output, messageBytesMax, read, (bytes) => tracked.add(bytes)),
      send: (message) => this.#responder.send(response.encode(message)),
      sendFrame: (frame) => this.#responder.sendFrame(frame),
      end: (error) => this.end(error),
      output: this.output,
    };
  }
}

function decode<Value>(type: Message<Value>, message: Uint8Array): Value {
  try {
    return type.decode(message);
  } catch {
    throw new GrpcError("invalidArgument", "grpc: the request cannot be decoded");
  }
}
