/**
 * The server of an instance that this process registers: where it listens, and how it ends without losing a
 * request.
 */

import { Server as HttpsServer } from "node:https";
import type { Server } from "node:net";
import { endsWithin, sleep, type Clock } from "../lib/clock.ts";
import { clearInterval, setInterval } from "../lib/timers.ts";

/** The result of `http.createServer()`, `app.listen()` of Express and Koa, and `app.server` of Fastify. */
export type ListeningServer = Server & {
  closeIdleConnections?(): void;
  closeAllConnections?(): void;
};

export interface ServerAddress {
  /** Undefined when it listens on all addresses. */
  readonly host: string | undefined;
  readonly port: number;
  readonly scheme: string | undefined;
}

/** Requests of callers that picked this instance just before it left may still arrive. */
const lastCallsMs = 500;
const sweepEveryMs = 100;
/** Nobody waits this long on purpose. */
const listenWarningMs = 5_000;

/** Waits until the server listens. */
export async function addressOf(server: ListeningServer, clock: Clock): Promise<ServerAddress> {
  if (typeof server?.address !== "function") {
    throw new TypeError(
      "server must be a server of node:http or the like, such as what app.listen() returns",
    );
  }
  if (!server.listening) {
    const cancel = clock.after(listenWarningMs, () =>
      process.emitWarning("register() waits until its server listens: call listen() of the server first", {
        code: "ROLLCALL_NOT_LISTENING",
      }),
    );
    await new Promise<void>((resolve) => server.once("listening", resolve));
    cancel();
  }
  const address = server.address();
  if (address === null || typeof address === "string") {
    throw new TypeError(`server listens on ${address ?? "nothing"}; an instance needs a port`);
  }
  const isEverywhere = address.address === "::" || address.address === "0.0.0.0";
  return {
    host: isEverywhere ? undefined : address.address,
    port: address.port,
    scheme: server instanceof HttpsServer ? "https" : undefined,
  };
}

/** From now on every response ends its connection, so that callers open their next one elsewhere. */
export function endKeepAlive(server: ListeningServer): void {
  // Before the application's own listener, which may respond at once.
  server.prependListener("request", (_request: unknown, response: { shouldKeepAlive: boolean }) => {
    response.shouldKeepAlive = false;
  });
}

/** Finishes the open requests and closes the server. Cuts off requests that take longer than `withinMs`. */
export async function finishRequests(server: ListeningServer, clock: Clock, withinMs: number): Promise<void> {
  await sleep(clock, lastCallsMs);
  // It may be closed already, which is an error to `close`.
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  const sweep = setInterval(() => server.closeIdleConnections?.(), sweepEveryMs);
  await endsWithin(clock, withinMs, closed);
  clearInterval(sweep);
  server.closeAllConnections?.();
}
