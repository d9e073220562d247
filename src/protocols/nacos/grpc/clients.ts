/** Finds the client that has sent a request. Requests have no client id, so it is the one with the same connection. */

import type { Socket } from "node:net";
import { z } from "zod";
import { shortCopy, type Program } from "../../../serving/clients/configuration-listeners.ts";
import { parseWith } from "../../../serving/input/json.ts";
import { GrpcError } from "../../../serving/listeners/grpc/errors.ts";
import type { GrpcCall } from "../../../serving/listeners/grpc/method.ts";
import { Client } from "./client.ts";
import { fieldsOf, typeOf, type PayloadStream } from "./payload.ts";

/** Clients send their first request shortly after their setup, without waiting for a response. It may be read first. */
const setUpWithinMs = 2_000;

const label = z.string().transform(shortCopy).catch("");
const setup = z
  .object({ clientVersion: label, labels: z.object({ AppName: label }).catch({ AppName: "" }) })
  .transform(({ clientVersion, labels }): Program => ({ client: clientVersion, application: labels.AppName }))
  .catch({ client: "", application: "" });
const acknowledgement = z.object({ requestId: z.string().nullish(), resultCode: z.number().nullish() });

export class Clients {
  readonly #byConnection = new WeakMap<Socket, Client>();
  /** Connections with requests that wait for the setup. */
  readonly #awaited = new WeakMap<Socket, PromiseWithResolvers<void>>();

  /** Null if the connection has none. Then the client connects again, and repeats everything. */
  async of(connection: Socket): Promise<Client | null> {
    if (!this.#byConnection.has(connection)) await this.#setUp(connection);
    const client = this.#byConnection.get(connection);
    return client?.presence.isOver === false ? client : null;
  }

  async #setUp(connection: Socket): Promise<void> {
    const awaited = this.#awaited.getOrInsertComputed(connection, () => Promise.withResolvers<void>());
    const timer = setTimeout(awaited.resolve, setUpWithinMs);
    await awaited.promise;
    clearTimeout(timer);
    this.#awaited.delete(connection);
  }

  /** Serves the stream on which a client sets up its connection, receives pushes, and acknowledges them. */
  async serve(call: GrpcCall, stream: PayloadStream): Promise<void> {
    let client: Client | null = null;
    try {
      for await (const message of stream.requests) {
        if (client === null) {
          if (typeOf(message) !== "ConnectionSetupRequest")
            throw new GrpcError("failedPrecondition", "the first message must be a ConnectionSetupRequest");
          const program = parseWith(setup, fieldsOf(message));
          client = new Client(call.stayOpen(), stream, program);
          this.#byConnection.set(call.socket, client);
          this.#awaited.get(call.socket)?.resolve();
        } else {
          client.presence.heard();
          const { requestId, resultCode } = parseWith(acknowledgement, fieldsOf(message));
          if (resultCode === 200) client.pushes.acknowledged(Number(requestId));
        }
      }
    } finally {
      client?.presence.broke("the client ended the connection");
    }
  }
}
