/**
 * The common part of calls in gRPC's frames and in JSON: checks of the token, and the end of calls that stay open.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import type { SharedServer } from "../../ports/http-server.ts";
import type { Policy } from "../../serving/policy.ts";
import { timeouts } from "../../serving/timeouts.ts";
import { runningMember, type ServerState } from "../../ports/server-state.ts";
import { RollcallError } from "../../lib/errors.ts";
import type { Logger } from "../../observability/logger.ts";
import { toGrpcError, type GrpcError } from "./errors.ts";
import type { GrpcCall } from "./method.ts";
import type { GrpcProtocol } from "./protocol.ts";

/** A call that has just arrived. */
interface IncomingCall {
  readonly headers: IncomingHttpHeaders;
  readonly socket: Socket;
  readonly output: Writable;
  /** For a header that tells the client about its limits. */
  setHeader(name: string, value: string): void;
  /** Gives back its place among the requests. */
  leave(): void;
  /** Ends the call before its answer. */
  end(error: GrpcError): void;
}

export class Calls {
  readonly errorOf: (thrown: unknown) => GrpcError;
  readonly #state: ServerState;
  readonly #logger: Logger;
  readonly #protocol: GrpcProtocol;
  /** The calls that stay open, such as watches, and whether they need a leader. */
  readonly #open = new Map<IncomingCall, boolean>();

  constructor({ state, logger }: SharedServer, protocol: GrpcProtocol) {
    this.#state = state;
    this.#logger = logger;
    this.#protocol = protocol;
    this.errorOf = protocol.errorOf ?? toGrpcError;
  }

  /** Checks the token of a call, and counts it. Throws a RollcallError. */
  admit(arrived: IncomingCall, policy: Policy): GrpcCall {
    const { access, rateLimits } = this.#state;
    const { headers, socket, output } = arrived;
    const running = runningMember(this.#state);
    const token = this.#protocol.tokenOf?.(headers);
    const withToken = token === undefined ? headers : { ...headers, authorization: `Bearer ${token}` };
    const grant = access.grant({ headers: withToken, socket }, policy);
    rateLimits.count({ request: { socket }, response: arrived }, policy, grant.by);
    if (policy.scope === "everything") grant.mustReachEverything();
    return {
      ...running,
      headers,
      socket,
      output,
      access,
      logger: this.#logger,
      options: { timeoutMs: timeouts.writeMsDefault, idempotencyKey: null, by: grant.by },
      stayOpen: () => {
        running.hub.takePlace(output);
        arrived.leave();
        this.#open.set(arrived, this.#protocol.needsLeader?.(headers) ?? false);
        output.once("close", () => this.#open.delete(arrived));
      },
    };
  }

  endAll(): void {
    const error = this.errorOf(new RollcallError("unavailable", "server stopped"));
    for (const call of this.#open.keys()) call.end(error);
  }

  endWithoutLeader(): void {
    const error = this.errorOf(new RollcallError("no_leader", "This member knows no leader."));
    for (const [call, needsLeader] of this.#open) if (needsLeader) call.end(error);
  }
}
