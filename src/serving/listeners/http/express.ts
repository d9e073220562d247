/** Hands an admitted request to an Express application. Its errors return to `app.ts`, like those of any route. */

import type { Express, Response } from "express";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Caller, WriteLimits } from "../../contract.ts";
import { endsConnection } from "../../clients/sending-away.ts";
import type { Exchange } from "./exchange.ts";
import { commonHeaders, disconnectUnlessTaken, type HttpResponse } from "./response.ts";

/** What a handler finds in `response.locals`. */
export type Admitted = {
  readonly caller: Caller;
  readonly exchange: Exchange;
  /** For a write. */
  readonly limits?: WriteLimits;
};

export type AdmittedResponse<Json = unknown> = Response<Json, Admitted>;

/** `call.body` becomes `request.body`. Resolves when the response is over. */
export function handOver(
  app: Express,
  call: Admitted & { readonly body?: unknown },
): Promise<HttpResponse<never>> {
  const { server, request, response, requestId } = call.exchange;
  if (response.destroyed) return Promise.resolve({ kind: "sent" });
  for (const [name, value] of Object.entries(commonHeaders(server, requestId)))
    response.setHeader(name, value!);
  if (endsConnection(server.core.member, 200)) response.shouldKeepAlive = false;
  disconnectUnlessTaken(response);
  return new Promise((resolve, reject) => {
    response.once("close", () => resolve({ kind: "sent" }));
    const unhandled = (error?: unknown): void =>
      reject(error instanceof Error ? error : new RollcallError("not_found", "There is no such page."));
    // Express gives both objects its own methods.
    const extended = Object.assign(response, { locals: call }) as unknown as Response;
    app(Object.assign(request, { body: call.body }) as Response["req"], extended, unhandled);
  });
}
