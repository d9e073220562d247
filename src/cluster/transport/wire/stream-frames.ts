/**
 * The frames of a stream between members: a Raft message, a request or its response, or a link heartbeat that
 * keeps the stream alive and measures the round trip.
 */

import { decode, encode, type FieldReader } from "../../../base/lib/message-pack.ts";
import type { Message } from "../../raft/messages.ts";
import { messageToArray, readMessage } from "../../raft/wire.ts";
import type { PeerResponse, PeerRequest } from "../../replica/ports.ts";
import { encodeFrame } from "./frames.ts";
import { readResponse, readRequest, responseToArray, requestToArray } from "./request-wire.ts";

/**
 * Times are milliseconds of the monotonic clock of the member that wrote them: they mean nothing to others.
 */
export interface LinkHeartbeat {
  readonly sentAt: number;
  /**
   * The `sentAt` of the last link heartbeat that the sender has received, and how long ago it came; null
   * before any.
   */
  readonly echo: { readonly sentAt: number; readonly delayMs: number } | null;
}

export type StreamFrame =
  | { readonly kind: "message"; readonly message: Message }
  | { readonly kind: "linkHeartbeat"; readonly heartbeat: LinkHeartbeat }
  /** The response has the number of the request. */
  | { readonly kind: "request"; readonly number: number; readonly request: PeerRequest }
  | { readonly kind: "response"; readonly number: number; readonly response: PeerResponse };

/** Members that speak only version 1 of the protocol do not know the last two. */
const kinds = { linkHeartbeat: 0, message: 1, request: 2, response: 3 } as const;

export function messageFrame(message: Message): Buffer {
  return encodeFrame(encode([kinds.message, messageToArray(message)]));
}

export function requestFrame(number: number, request: PeerRequest): Buffer {
  return encodeFrame(encode([kinds.request, number, requestToArray(request)]));
}

export function responseFrame(number: number, response: PeerResponse, protocol: number): Buffer {
  return encodeFrame(encode([kinds.response, number, responseToArray(response, protocol)]));
}

export function linkHeartbeatFrame({ sentAt, echo }: LinkHeartbeat): Buffer {
  return encodeFrame(
    encode([kinds.linkHeartbeat, sentAt, echo === null ? null : [echo.sentAt, echo.delayMs]]),
  );
}

/** Throws a DecodeError. */
export function readStreamFrame(body: Uint8Array): StreamFrame {
  return decode(body, "frame", (fields) => {
    const kind = fields.integer();
    switch (kind) {
      case kinds.message:
        return { kind: "message", message: fields.nested("message", readMessage) };
      case kinds.linkHeartbeat:
        return { kind: "linkHeartbeat", heartbeat: readLinkHeartbeat(fields) };
      case kinds.request:
        return { kind: "request", number: fields.integer(0), request: fields.nested("request", readRequest) };
      case kinds.response:
        return {
          kind: "response",
          number: fields.integer(0),
          response: fields.nested("reply", readResponse),
        };
      default:
        return fields.refuse(`${kind} is not a frame type`);
    }
  });
}

function readLinkHeartbeat(fields: FieldReader): LinkHeartbeat {
  return {
    sentAt: fields.number(0),
    echo: fields.nestedOrNull("echo", (echo) => ({ sentAt: echo.number(0), delayMs: echo.number(0) })),
  };
}
