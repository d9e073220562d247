/** One call over HTTP/2, from its headers to its trailers. */

import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Deadlines } from "../../../base/net/deadlines.ts";
import { credentialsOf } from "../http/credentials.ts";
import type { SharedServer } from "../http/http-server.ts";
import type { IncomingRequest } from "../../request.ts";
import type { BodyMemory } from "../../overload/body-memory.ts";
import type { Priority } from "../../policy.ts";
import { inTurns } from "../../long-work.ts";
import type { Calls, IncomingCall } from "./calls.ts";
import { GrpcError } from "./errors.ts";
import { isEncoded, MessageReader, onlyMessage, prefixBytes, Responder } from "./framing.ts";
import { LongResponse, type Method, type Stream } from "./method.ts";
import type { Message } from "./protobuf.ts";

/** The largest message. etcd's own limit is 1.5 MiB for a request, and gRPC adds to it. */
const messageBytesMax = 2 * 1024 * 1024;

/** After the end of a call, a client has this long to read the rest of the answer, without a pause. */
const lastReadMs = 30_000;

export interface Http2Connection {
  readonly shared: SharedServer;
  readonly calls: Calls;
  readonly deadlines: Deadlines;
  readonly socket: Socket;
  readonly address: string;
  /** Sends GOAWAY. The connection ends with its last call. */
  readonly close: () => void;
}

export class Http2Call implements IncomingCall {
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
  readonly output: ServerHttp2Stream;
  readonly #connection: Http2Connection;
  readonly #responder: Responder;
  readonly #startedAtMs = performance.now();
  #parkedAtMs: number | null = null;
  /** Gives back its slot among the requests. */
  #leave: (() => void) | null = null;
  #measured: { readonly route: string; readonly status: number } | null = null;
  /** Why it was ended before its method returned. */
  #endedBy: GrpcError | null = null;

  constructor(connection: Http2Connection, stream: ServerHttp2Stream, headers: IncomingHttpHeaders) {
    this.headers = headers;
    this.socket = connection.socket;
    this.output = stream;
    this.#connection = connection;
    this.#responder = new Responder(stream);
  }

  /** Never rejects. `method`: undefined for an unknown path. */
  async answer(method: Method | undefined): Promise<void> {
    const { calls, shared } = this.#connection;
    const path = this.headers[":path"] ?? "";
    let error: GrpcError | null = null;
    try {
      if (method === undefined) throw new GrpcError("unimplemented", `unknown method ${path}`);
      const { priority } = method.policy;
      shared.connections.requested(this.socket, this.output, priority === "high");
      await this.enter(priority);
      const call = await calls.admit(this, method);
      if (method.kind === "unary") {
        const encoded = await this.#readRequest(priority);
        const response = await method.handle(call, decode(method.request, encoded), encoded);
        if (response instanceof LongResponse)
          this.#responder.send(await inTurns(method.response.encodeInSteps(response.message), this.output));
        else this.#responder.send(isEncoded(response) ? response : method.response.encode(response));
      } else {
        call.stayOpen();
        await method.handle(call, this.#streamOf(method));
      }
    } catch (thrown) {
      // A client that cancels its call breaks the stream of requests.
      const isCancelled = this.output.destroyed && !(thrown instanceof RollcallError);
      error = isCancelled ? null : calls.errorOf(thrown, this);
      if (error?.isBug === true) shared.core.reportBug(`a call of ${path} failed`, thrown);
    }
    this.#endResponse(error);
    shared.core.metrics.httpRequest({
      protocol: shared.protocol,
      route: this.#measured?.route ?? (method === undefined ? "other" : path),
      method: "POST",
      status: (this.#endedBy ?? error)?.httpStatus ?? this.#measured?.status ?? 200,
      ms: (this.#parkedAtMs ?? performance.now()) - this.#startedAtMs,
    });
  }

  arrival(token: string | null): IncomingRequest {
    return {
      protocol: this.#connection.shared.protocol,
      address: this.#connection.address,
      output: this.output,
      credentials: () => credentialsOf(this.socket, this.headers.authorization, token),
      park: () => {
        this.#parkedAtMs ??= performance.now();
        this.#leave?.();
      },
    };
  }

  enter(priority: Priority): Promise<void> | undefined {
    // A stream has a slot among the subscriptions.
    if (this.#parkedAtMs !== null) return undefined;
    const { overload } = this.#connection.shared.core;
    this.#leave?.();
    this.#leave = overload.enter(priority, this.output);
    const request = { priority, startedAtMs: this.#startedAtMs, response: this.output };
    return new Promise<void>((begin) => overload.turns.enter(request, begin));
  }

  end(error: GrpcError | null): void {
    this.#endedBy ??= error;
    this.#endResponse(error);
  }

  #endResponse(error: GrpcError | null): void {
    if (!this.#responder.end(error)) return;
    const { deadlines } = this.#connection;
    const { output } = this;
    // Most calls have closed by the next check, and need no timer.
    const check = deadlines.after(0, () => {
      output.setTimeout(lastReadMs, () => output.close(constants.NGHTTP2_CANCEL));
    });
    output.on("close", () => deadlines.cancel(check));
  }

  closeConnection(): void {
    this.#connection.close();
  }

  measureAs(route: string, status: number): void {
    this.#measured = { route, status };
  }

  #refuse(error: RollcallError): void {
    this.end(this.#connection.calls.errorOf(error, this));
  }

  /** Counts the part of a message that has arrived among the bodies that this member holds. */
  #hold(priority: Priority): ReturnType<BodyMemory["hold"]> {
    const memory = this.#connection.shared.core.overload.bodyMemory(priority);
    return memory.hold(this.output, () =>
      this.#refuse(new RollcallError("overloaded", "This member holds too many requests.")),
    );
  }

  async #readRequest(priority: Priority): Promise<Buffer> {
    const { deadlines, shared } = this.#connection;
    const deadline = deadlines.after(shared.bodyMs, () =>
      this.#refuse(new RollcallError("unavailable", "the request did not arrive in time")),
    );
    const held = this.#hold(priority);
    try {
      const request = await onlyMessage(this.output, messageBytesMax, held.add);
      // The client has been told that its call failed.
      if (this.#endedBy !== null) throw this.#endedBy;
      return request;
    } finally {
      deadlines.cancel(deadline);
      held.complete();
    }
  }

  #streamOf({ request, response, policy }: Method): Stream<unknown, unknown> {
    const held = this.#hold(policy.priority);
    const read = (message: Buffer): unknown => {
      // A client whose token was removed may go on sending.
      if (this.#endedBy !== null) throw this.#endedBy;
      held.add(-prefixBytes - message.length);
      return decode(request, message);
    };
    return {
      requests: new MessageReader(this.output, messageBytesMax, read, (bytes) => held.add(bytes)),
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
