/** Finds the client that has sent a request. Requests have no client id, so it is the one with the same connection. */

import type { Socket } from "node:net";
import { z } from "zod";
import { parseWith } from "../../serving/input/json.ts";
import type { Logger } from "../../observability/logger.ts";
import type { GrpcCall } from "../grpc/method.ts";
import { GrpcError } from "../grpc/errors.ts";
import { Client } from "./client.ts";
import { fieldsOf, typeOf, type PayloadStream } from "./payload.ts";
import { ProvidedAddresses } from "./provided-address.ts";
import { ServiceLists } from "./service-lists.ts";

/**
 * Clients send their first request shortly after they have announced themselves, without waiting for an answer. It may
 * be read first.
 */
const announcedWithinMs = 2_000;

const acknowledgement = z.object({ requestId: z.string().nullish(), resultCode: z.number().nullish() });

export class Clients {
  readonly #logger: Logger;
  readonly #lists: ServiceLists;
  #addresses: ProvidedAddresses | null = null;
  readonly #byConnection = new WeakMap<Socket, PromiseWithResolvers<Client>>();

  constructor(logger: Logger) {
    this.#logger = logger;
    this.#lists = new ServiceLists((err) =>
      logger.error({ err }, "a service could not be followed: this is a bug in Rollcall"),
    );
  }

  /** Null if the connection has none. Then the client connects again, and repeats everything. */
  async of(connection: Socket): Promise<Client | null> {
    const announced = this.#announced(connection).promise;
    const client = await new Promise<Client | null>((resolve) => {
      const timer = setTimeout(() => resolve(null), announcedWithinMs);
      void announced.then((one) => {
        clearTimeout(timer);
        resolve(one);
      });
    });
    return client?.isGone === false ? client : null;
  }

  /** Answers the stream with which a client announces itself. It takes pushes and acknowledges them there. */
  async serve(call: GrpcCall, stream: PayloadStream): Promise<void> {
    let client: Client | null = null;
    try {
      for await (const message of stream.requests) {
        if (client === null) {
          if (typeOf(message) !== "ConnectionSetupRequest")
            throw new GrpcError("failedPrecondition", "the first message must be a ConnectionSetupRequest");
          client = new Client(
            call,
            stream,
            this.#lists,
            (this.#addresses ??= new ProvidedAddresses(call.member)),
            this.#logger,
          );
          this.#announced(call.socket).resolve(client);
        } else {
          client.heard();
          const { requestId, resultCode } = parseWith(acknowledgement, fieldsOf(message));
          if (resultCode === 200) client.acknowledged(requestId ?? "");
        }
      }
    } finally {
      client?.end("the client ended the connection");
    }
  }

  #announced(connection: Socket): PromiseWithResolvers<Client> {
    const known = this.#byConnection.get(connection) ?? Promise.withResolvers<Client>();
    this.#byConnection.set(connection, known);
    return known;
  }
}
