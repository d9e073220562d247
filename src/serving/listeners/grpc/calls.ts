/** What calls in gRPC's frames and in JSON have in common: their errors, and the end of calls that stay open. */

import type { IncomingHttpHeaders } from "node:http";
import type { Caller, Subscription } from "../../contract.ts";
import { whenThereIsRoom } from "../../overload/waiting.ts";
import { toGrpcError, type GrpcError } from "./errors.ts";
import type { GrpcCall, Method } from "./method.ts";
import type { GrpcProtocol } from "./protocol.ts";

/** A call in either form. */
export interface IncomingCall extends Pick<GrpcCall, "headers" | "socket" | "bodyMs" | "measureAs"> {
  /** Ends the call before its response. */
  end(error: GrpcError): void;
  /** Asks the client to connect again, which can lead it to another member. */
  closeConnection(): void;
}

export function errorOf(protocol: GrpcProtocol, thrown: unknown, headers: IncomingHttpHeaders): GrpcError {
  return protocol.errorOf?.(thrown, headers) ?? toGrpcError(thrown);
}

export function openCall(protocol: GrpcProtocol, incoming: IncomingCall, caller: Caller): GrpcCall {
  const { headers, socket, bodyMs } = incoming;
  let subscription: Subscription | undefined;
  const stayOpen = (): Subscription => {
    if (subscription !== undefined) return subscription;
    subscription = caller.subscribe();
    subscription.onEnd((end) => {
      if (end.cause === "closed") return;
      // First, or the client would open its next call on the same connection.
      if (end.cause === "cutOff" || end.cause === "moved" || end.cause === "stopping")
        incoming.closeConnection();
      incoming.end(errorOf(protocol, end.error, headers));
    });
    return subscription;
  };
  return { caller, headers, socket, bodyMs, stayOpen, measureAs: (...as) => incoming.measureAs(...as) };
}

/** The subscription of a streaming call. A stream of renewals does not wait for room, so that its client tries another member. */
export async function openStream({ caller, stayOpen }: GrpcCall, { policy }: Method): Promise<Subscription> {
  return policy.priority === "high" ? stayOpen() : whenThereIsRoom(caller, stayOpen);
}
