/**
 * Lets calls be collected as garbage as soon as they have ended. Node would keep each until the next full collection,
 * in two ways. That costs a fifth of the processor time of a read, for a client with several calls at a time.
 */

import type { ServerHttp2Session, ServerHttp2Stream } from "node:http2";
import { isMap } from "node:util/types";

/** Copying a table costs as much as there are open calls, so it is done after at least as many new ones. */
const callsPerTableMin = 64;

/** Call it before anything else listens to the session. */
export function releaseEndedCalls(session: ServerHttp2Session): void {
  const state = stateOf(session);
  let calls = 0;
  session.on("stream", (stream) => {
    stream.on("close", removeListeners);
    calls += 1;
    if (state === null || calls < Math.max(callsPerTableMin, state.streams.size)) return;
    // A `Map` holds on to what has left it, and a new one is free of that for a while: see `base/lib/bag.ts`.
    state.streams = new Map(state.streams);
    calls = 0;
  });
}

/** Where Node keeps the open streams. Null if it keeps them in another way. */
export function stateOf(session: ServerHttp2Session): { streams: Map<number, unknown> } | null {
  const key = Object.getOwnPropertySymbols(session).find(({ description }) => description === "state");
  const state = key === undefined ? undefined : (Reflect.get(session, key) as { streams?: unknown });
  return isMap(state?.streams) ? (state as { streams: Map<number, unknown> }) : null;
}

/** V8 treats the table of a stream's listeners as long-lived, and so all that the listeners refer to. */
function removeListeners(this: ServerHttp2Stream): void {
  for (const event of ["data", "end", "wantTrailers", "finish", "timeout", "error", "close"])
    this.removeAllListeners(event);
  this.on("error", ignore);
}

/** The client has gone, or has broken the protocol. */
export function ignore(): void {}
