/** Checks a request of a Eureka client before it is answered. The errors are those of the HTTP API. */

import type { HttpResponse } from "../../serving/listeners/http/response.ts";
import type { PathNames } from "../../serving/listeners/http/endpoint.ts";
import type { Exchange } from "../../serving/listeners/http/exchange.ts";
import type { Policy } from "../../serving/policy.ts";
import type { ServerState } from "../../serving/listeners/http/server-state.ts";
import { openCall, type GatewayCall } from "../common/call.ts";

export type Handler = (call: GatewayCall) => Promise<HttpResponse> | HttpResponse;

export async function answerCall(
  server: ServerState,
  exchange: Exchange,
  { names, policy, handle }: { readonly names: PathNames; readonly policy: Policy; readonly handle: Handler },
): Promise<HttpResponse> {
  const call = await openCall(server, exchange, { policy, names });
  return handle(call);
}

/** The service of the application in the path. Eureka writes names in upper case, and other protocols in lower case. */
export function serviceOf({ app = "" }: PathNames): string {
  return app.toLowerCase();
}
