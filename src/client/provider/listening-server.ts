/**
 * The server of an instance that this process registers: where it listens, and how it ends without losing a
 * request.
 */

import { Server as HttpsServer } from "node:https";
import type { Server } from "node:net";
import type { Clock } from "../lib/clock.ts";
import { clearInterval, setInterval } from "../lib/timers.ts";
import { until } from "../lib/waiting.ts";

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

/** Finishes the open requests and closes the server. Cuts off the requests that are open at the deadline. */
export async function finishRequests(server: ListeningServer, deadline: AbortSignal): Promise<void> {
  // From now on the program may close the server too.
  closeListeners.get(server)?.clear();
  // It may be closed already, which is an error to `close`.
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  const sweep = setInterval(() => server.closeIdleConnections?.(), sweepEveryMs);
  await until(deadline, closed);
  clearInterval(sweep);
  server.closeAllConnections?.();
}

type CloseListener = () => Promise<unknown>;

const closeListeners = new WeakMap<ListeningServer, Set<CloseListener>>();

/**
 * Calls the listener as soon as the program calls `close()` of the server, and holds back the callback of that call until
 * the listener is done. The event `close` is too late: it waits for the last connection while new ones are refused, and
 * the usual callback ends the process before a request or a warning gets out.
 *
 * @param listener Must not reject, and must end soon.
 * @returns A function that removes the listener.
 */
export function onClosing(server: ListeningServer, listener: CloseListener): () => void {
  const listeners = closeListeners.get(server) ?? watchClose(server);
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

function watchClose(server: ListeningServer): Set<CloseListener> {
  const listeners = new Set<CloseListener>();
  closeListeners.set(server, listeners);
  const close = server.close.bind(server);
  const leave = (): Promise<unknown> | undefined => {
    if (listeners.size === 0) return undefined;
    process.emitWarning(
      "a registered server was closed without a drain, so calls to it can fail. Stop it with `await registry.shutDown()` instead. In NestJS, remove enableShutdownHooks()",
      { code: "ROLLCALL_NOT_DRAINED" },
    );
    const left = Promise.all([...listeners].map((listener) => listener()));
    listeners.clear();
    return left;
  };
  // For a program that has kept the original function.
  server.on("close", () => void leave());
  server.close = (callback) => {
    const left = leave();
    if (left === undefined || typeof callback !== "function") return close(callback);
    // In a tick of its own, so that the warning is printed first, and an exception is not a rejection.
    return close((...result) => void left.then(() => process.nextTick(callback, ...result)));
  };
  return listeners;
}
