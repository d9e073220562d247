/** The definition of a gRPC method: its messages, the rights that it needs, and its handler. */

import type { IncomingHttpHeaders } from "node:http2";
import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import type { Caller, Subscription } from "../../contract.ts";
import type { Policy } from "../../policy.ts";
import type { GrpcError } from "./errors.ts";
import type { Encoded, Frame } from "./framing.ts";
import type { Message, Sendable } from "./protobuf.ts";

/** A call that has passed admission. */
export interface GrpcCall {
  /** Admitted under the policy of the method. */
  readonly caller: Caller;
  readonly headers: IncomingHttpHeaders;
  /** The same object for all calls of a connection. */
  readonly socket: Socket;
  /** How long a request may take to arrive, milliseconds. */
  readonly bodyMs: number;
  /**
   * The subscription of this call, made at the first use. Streaming calls have one from their start, and a unary call
   * needs one before a long wait. When it ends, so does the call. Throws a RollcallError if there are too many.
   */
  readonly stayOpen: () => Subscription;
  /** For a protocol that has the type of a request, and its failure, in the message. `status`: as in HTTP. */
  readonly measureAs: (route: string, status: number) => void;
}

/** A call that stays open, with messages in both directions. */
export interface Stream<Request, Response> {
  /** Ends when the client sends no more. */
  readonly requests: AsyncIterable<Request>;
  /** Does nothing if the call has ended. Messages that the client has not read yet take memory: see `isBlocked`. */
  send(response: Sendable<Response>): void;
  /** Sends a response that was encoded for several calls, with its prefix. */
  sendFrame(frame: Frame): void;
  /** Ends the call. It also ends when `handle` returns or throws. */
  end(error: GrpcError | null): void;
  /** Emits `drain` when a client that was too slow has read everything, and `close` when the call is over. */
  readonly output: Writable;
}

interface MethodBase<Request, Response> {
  readonly policy: Policy;
  readonly request: Message<Request>;
  readonly response: Message<Response>;
}

/** A response that is encoded in turns. */
export class LongResponse<Response> {
  readonly message: Sendable<Response>;

  constructor(message: Sendable<Response>) {
    this.message = message;
  }
}

/** One request, one response. */
interface Unary<Request, Response> extends MethodBase<Request, Response> {
  readonly kind: "unary";
  /** `encoded`: the bytes of the request, as a key for a cache. It may return a response that is encoded already. */
  handle(
    call: GrpcCall,
    request: Request,
    encoded: Uint8Array,
  ): Promise<Sendable<Response> | LongResponse<Response> | Encoded> | Sendable<Response>;
}

interface Streaming<Request, Response> extends MethodBase<Request, Response> {
  readonly kind: "stream";
  handle(call: GrpcCall, stream: Stream<Request, Response>): Promise<void>;
}

export type Method = Unary<unknown, unknown> | Streaming<unknown, unknown>;

export function unary<Request, Response>(
  policy: Policy,
  request: Message<Request>,
  response: Message<Response>,
  handle: Unary<Request, Response>["handle"],
): Method {
  return { kind: "unary", policy, request, response, handle } as Method;
}

export function streaming<Request, Response>(
  policy: Policy,
  request: Message<Request>,
  response: Message<Response>,
  handle: Streaming<Request, Response>["handle"],
): Method {
  return { kind: "stream", policy, request, response, handle } as Method;
}
