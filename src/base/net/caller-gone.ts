/**
 * Tells whether the caller of a request still waits for its answer. Both HTTP servers of a member, for clients and
 * for peers, use this.
 */

import type { IncomingMessage, ServerResponse } from "node:http";

export interface PendingRequest {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

/** The connection is closed, or the request has been answered. */
export function isCallerGone({ request, response }: PendingRequest): boolean {
  return request.socket.destroyed || request.socket.readableEnded || response.writableEnded;
}

/**
 * The same, once the rest of what has arrived is read. A process that was paused finds old requests in its
 * sockets, and behind each the end of the connection if its caller has given up. Node reads that end one turn
 * of the event loop after the request.
 */
export async function wasCallerGone(call: PendingRequest): Promise<boolean> {
  await nextTurn();
  await nextTurn();
  return isCallerGone(call);
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
