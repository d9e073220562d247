/**
 * Clients may send further requests on a connection before they have the response to the first. Each then waits
 * for the one before it, because it must see what that one has changed (RFC 9112, 9.3.2). Reads could run
 * side by side, but hardly any client sends them like this.
 */

import type { ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { Exchange } from "../exchange.ts";

/** The requests of one connection that have no response yet. */
class OpenRequests {
  newest: ServerResponse | null = null;
  #count = 0;

  add(response: ServerResponse): void {
    this.#count += 1;
    this.newest = response;
    response.on("close", this.#closed);
  }

  /** An idle connection must not hold its last request in memory. */
  readonly #closed = (): void => {
    this.#count -= 1;
    if (this.#count === 0) this.newest = null;
  };
}

export class Pipelining {
  // Written once for each connection, and not with each request: see base/lib/bag.ts.
  readonly #open = new WeakMap<Duplex, OpenRequests>();

  /** The newest request of the connection, unless it has its response already. */
  pendingResponse(socket: Duplex): ServerResponse | null {
    const newest = this.#open.get(socket)?.newest ?? null;
    return newest === null || newest.writableFinished || newest.closed ? null : newest;
  }

  /**
   * Resolves once the request before this one has its response, and never if the connection breaks before that.
   * Undefined if there is none to wait for.
   */
  enter({ request, response }: Exchange): Promise<void> | undefined {
    const open = this.#openOn(request.socket);
    const before = open.newest;
    open.add(response);
    if (before === null || before.writableFinished) return undefined;
    // When the connection breaks, this closes without having finished. Its write may still be carried out,
    // and must not be overtaken.
    return new Promise((next) => before.once("close", () => before.writableFinished && next()));
  }

  #openOn(socket: Duplex): OpenRequests {
    const known = this.#open.get(socket);
    if (known !== undefined) return known;
    const open = new OpenRequests();
    this.#open.set(socket, open);
    return open;
  }
}
