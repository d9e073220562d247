/** What calls in gRPC's frames and in JSON have in common: admission, and the end of calls that stay open. */

import type { IncomingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import type { SharedServer } from "../http/http-server.ts";
import type { IncomingRequest } from "../../request.ts";
import type { Caller, Core, Subscription } from "../../contract.ts";
import type { Policy, Priority } from "../../policy.ts";
import { toGrpcError, type GrpcError } from "./errors.ts";
import type { GrpcCall, Method } from "./method.ts";
import type { GrpcProtocol } from "./protocol.ts";

/** A call that has just arrived, in either form. */
export interface IncomingCall {
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
  readonly output: Writable;
  /** `token`: null for the one in `authorization`. */
  arrival(token: string | null): IncomingRequest;
  /** Resolves when it is the call's turn. Throws `overloaded` if requests of this priority are refused. */
  enter(priority: Priority): Promise<void> | undefined;
  /** Ends the call before its response. */
  end(error: GrpcError): void;
  /** Tells the client to connect again, which can lead it to another member. */
  closeConnection(): void;
  measureAs(route: string, status: number): void;
}

export class Calls {
  readonly core: Core;
  readonly #shared: SharedServer;
  readonly #protocol: GrpcProtocol;

  constructor(shared: SharedServer, protocol: GrpcProtocol) {
    this.core = shared.core;
    this.#shared = shared;
    this.#protocol = protocol;
  }

  errorOf(thrown: unknown, { headers }: Pick<IncomingCall, "headers">): GrpcError {
    return this.#protocol.errorOf?.(thrown, headers) ?? toGrpcError(thrown);
  }

  /** Checks the token of a call, and counts it. Rejects with a RollcallError. */
  async admit(incoming: IncomingCall, method: Method): Promise<GrpcCall> {
    const { headers, socket, output } = incoming;
    this.core.mustBeRunning();
    const given = this.#protocol.tokenOf?.(headers) ?? null;
    const caller = await this.core.admit(incoming.arrival(given), method.policy);
    let subscription: Subscription | undefined;
    return {
      caller,
      headers,
      socket,
      output,
      bodyMs: this.#shared.bodyMs,
      admit: async (policy: Policy, token) => {
        if (policy.priority !== method.policy.priority) await incoming.enter(policy.priority);
        return this.core.admit(incoming.arrival(token ?? given), policy);
      },
      stayOpen: () => (subscription ??= this.#subscribe(incoming, caller, method)),
      measureAs: (route, status) => incoming.measureAs(route, status),
    };
  }

  #subscribe(incoming: IncomingCall, caller: Caller, method: Method): Subscription {
    const subscription = caller.subscribe(method.kind === "stream" ? method.subscription : {});
    subscription.onEnd((end) => {
      if (end.cause === "closed") return;
      // First, or the client would open its next call on the same connection.
      if (end.cause === "cutOff") incoming.closeConnection();
      incoming.end(this.errorOf(end.error, incoming));
    });
    return subscription;
  }
}
